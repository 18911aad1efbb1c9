"""GCS gives an object a new ETag when only its metadata changes. The emulator does not, so a stub answers here."""

from unittest.mock import Mock

from pbio_spark.storage.buckets import bucket_of


class OneObject:
    """Answers the calls of gcsfs for one object, whose generation stays."""

    protocol = "gs"
    metageneration = 1

    def split_path(self, path):
        return *path.split("/"), None

    def url(self, path):
        return path

    def _process_object(self, bucket, metadata):
        return {**metadata, "name": f"{bucket}/{metadata['name']}"}

    def answer(self, *path, json_out=False, **arguments):
        changes = str(self.metageneration)
        if json_out:
            return {"name": "log.ffs", "size": 4, "generation": "7", "metageneration": changes, "etag": f"7.{changes}"}
        return {"x-goog-generation": "7", "x-goog-metageneration": changes}, b"data"


def test_a_download_has_the_etag_of_a_listing_after_the_metadata_has_changed():
    """A task would otherwise take the object for another one than the driver has listed."""
    store = OneObject()
    bucket = bucket_of(store)
    bucket._get = Mock(side_effect=store.answer)
    assert bucket.read("bucket/log.ffs", range(4))[1].identity == "7.1"
    store.metageneration = 2
    assert bucket.read("bucket/log.ffs", range(4))[1].identity == "7.2"
    bucket._get.reset_mock()
    assert bucket.read("bucket/log.ffs", range(4))[1].identity == "7.2"
    assert bucket._get.call_count == 1
