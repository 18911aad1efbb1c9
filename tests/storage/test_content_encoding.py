"""Objects with `Content-Encoding`, which the clients of some stores decode, although sizes count the stored bytes."""

import base64
import gzip
import random
import threading
from compression import zstd

import pytest
from werkzeug import Request, Response
from werkzeug.serving import make_server

import pbio_spark as pbio
from tests.storage.mock_gcs import StoredObject, serving
from tests.storage.watched import file_of

pytestmark = pytest.mark.more

NUMBERS = [random.Random(n).getrandbits(60) for n in range(20_000)]
"""Their file needs several requests, even if it is compressed."""


@pytest.fixture(scope="module")
def plain():
    return file_of(*NUMBERS)


def read(path, options):
    return pbio.read_arrow(path, **options)["n"].to_pylist()


def test_s3_gives_the_stored_bytes(s3, plain):
    s3.client.put_object(Bucket=s3.name, Key="a.ffs.gz", Body=gzip.compress(plain), ContentEncoding="gzip")
    assert read(f"s3://{s3.name}/a.ffs.gz", s3.options) == NUMBERS


def test_azure_gives_the_stored_bytes(plain):
    data = gzip.compress(plain)

    @Request.application
    def answer(request):
        if request.args.get("comp") == "list":
            return Response("<EnumerationResults><Blobs/><NextMarker/></EnumerationResults>", mimetype="text/xml")
        if request.path != "/account/box/a.ffs.gz":
            return Response(status=404, headers={"x-ms-error-code": "BlobNotFound"})
        headers = {"ETag": '"0x1"', "Last-Modified": "Mon, 01 Jan 2024 00:00:00 GMT", "Content-Encoding": "gzip"}
        asked = {"REQUEST_METHOD": request.method, "HTTP_RANGE": request.headers.get("x-ms-range")}
        reply = Response(data, headers=headers | {"x-ms-blob-type": "BlockBlob"})
        return reply.make_conditional(asked, accept_ranges=bool(asked["HTTP_RANGE"]), complete_length=len(data))

    server = make_server("127.0.0.1", 0, answer, threaded=True)
    threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
    key, endpoint = base64.b64encode(b"dummy").decode(), f"http://127.0.0.1:{server.server_port}/account"
    options = {"storage.connection_string": f"AccountName=account;AccountKey={key};BlobEndpoint={endpoint}"}
    try:
        assert read("az://box/a.ffs.gz", options) == NUMBERS
    finally:
        server.shutdown()
        server.server_close()


@pytest.mark.parametrize(("encoding", "codec"), [("gzip", gzip), ("GZIP", gzip), ("zstd", zstd)])
def test_gcs_is_refused_until_the_encoding_is_cleared(plain, encoding, codec):
    with serving() as gcs:
        options = {"storage.endpoint_url": gcs.url, "storage.token": "anon"}
        gcs.objects[f"{encoding}/a.ffs"] = stored = StoredObject(codec.compress(plain), {"contentEncoding": encoding})
        with pytest.raises(pbio.PbioError, match=r"PBIO_BAD_COMPRESSION(.|\n)*--clear-content-encoding"):
            read(f"gs://bucket/{encoding}", options | {"ignoreCorruptFiles": True})
        stored.metadata = {"metageneration": "2"}
        assert read(f"gs://bucket/{encoding}", options) == NUMBERS


def test_gcs_gives_the_bytes_of_an_encoding_that_nobody_decodes(plain):
    with serving() as gcs:
        gcs.objects["a.ffs"] = StoredObject(plain, {"contentEncoding": "utf-8"})
        assert read("gs://bucket/a.ffs", {"storage.endpoint_url": gcs.url, "storage.token": "anon"}) == NUMBERS
