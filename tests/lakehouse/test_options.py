"""`pbio.schemaLocation` and `columnNotes`, which need neither Delta nor Iceberg."""

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.formats.arrow.metadata import metadata_to_notes
from tests.adapter import adapter
from tests.spark.ingest.job import Job, typed

OLD = typed(id="int64", temp="float64 degF", load="float64")
NEW = pbio.evolve(OLD, typed(id="int64", temp="float64 degC", load="float64"), changes={"load": "load / 100"})
ROWS = {"id": 1, "temp": 212.0, "load": 0.5}, {"id": 2, "temp": 20.0, "load": 75.0}
SHOWN = {
    "units": {"units": "degC"},
    "comment": {"units": "degC", "comment": "[pbio.units: degC]", "doc": "[pbio.units: degC]"},
}


@pytest.fixture
def job(tmp_path):
    job = Job(tmp_path / "landing")
    job.land(OLD, ROWS[0])
    job.land(NEW, ROWS[1])
    return job


def test_the_prefixed_name_continues_a_stream_that_began_with_the_older_one(job, tmp_path):
    assert len(job.run(schemaLocation=tmp_path / "schema")) == 2
    job.archive()
    job.land(NEW, ROWS[1] | {"id": 3})
    prefixed = {"pbio.schemaLocation": tmp_path / "schema"}
    assert job.run(**prefixed) == [pytest.approx({"id": 3, "temp": 68, "load": 0.75})]
    assert job.run(**prefixed, schemaLocation=tmp_path / "schema") == []
    with pytest.raises(Exception, match=r"PBIO_BAD_OPTION.*different values"):
        job.run(**prefixed, schemaLocation=tmp_path / "other")
    assert not (tmp_path / "other").exists()


@pytest.mark.parametrize("name", ["schemaLocation", "pbio.schemaLocation"])
def test_a_batch_refuses_both_names(job, name):
    with pytest.raises(pbio.PbioError, match="an option of readStream"):
        pbio.scan(job.folder, **{name: "state"})


@pytest.mark.more
@pytest.mark.parametrize("notes", SHOWN)
@pytest.mark.parametrize(
    "options", [{"readerFormat": "sensor@2"}, {"readerFormat": "sensor@1", "columns": ["load"], "predicate": "id = 2"}]
)
def test_notes_change_no_value_of_files_or_channels(job, tmp_path, notes, options):
    space = pbio.ChannelSpace.create(tmp_path / "space")
    space.create_channel("c", OLD).submit(ROWS[0])
    space.evolve_channel("c", NEW).submit(ROWS[1])
    for path, place in ((job.folder, {}), (tmp_path / "space", {"channel": "c"})):
        tagged = pbio.read_arrow(path, **place, **options)
        rows = pbio.scan(path, columnNotes=notes, **place, **options)
        assert rows.to_arrow().to_pylist() == rows.to_polars().collect().to_dicts() == tagged.to_pylist()
        assert tagged.field("load").metadata
        assert not any(table.schema.field("load").metadata for table in (rows, rows.head(), pa.table(rows)))


@pytest.mark.more
@pytest.mark.parametrize("stored", [True, False])
def test_a_stream_may_change_its_notes_at_a_restart(job, tmp_path, stored):
    job.options = {"pbio.schemaLocation": tmp_path / "schema"} if stored else {"readerFormat": "sensor@1"}
    job.run()
    for number, notes in enumerate(("comment", "units", "all"), 3):
        job.land(NEW, ROWS[1] | {"id": number})
        assert job.run(columnNotes=notes, strict="all") == [pytest.approx({"id": number, "temp": 68, "load": 0.75})]


@pytest.mark.parametrize(("notes", "has_adapter"), [("units", False), ("comment", True)])
def test_spark_shows_the_chosen_notes(spark, job, notes, has_adapter):
    with adapter(spark, has_adapter):
        rows = spark.read.format("pbio").load(str(job.folder), readerFormat="sensor@2", columnNotes=notes)
        assert [column.metadata for column in rows.schema] == [{}, SHOWN[notes], {}]
        assert rows.where("id = 1").select("temp", "load").first() == pytest.approx((100, 50))
        assert rows.count() == 2


def keep_comments(field):
    """A field as Iceberg gives it back."""
    if pa.types.is_struct(field.type):
        field = field.with_type(pa.struct(map(keep_comments, field.type)))
    elif pa.types.is_list(field.type):
        field = field.with_type(pa.list_(keep_comments(field.type.value_field)))
    return field.with_metadata({key: text for key, text in (field.metadata or {}).items() if key == b"comment"})


@pytest.mark.more
@pytest.mark.parametrize("comment", [None, "", "outside [K] ", "two\r\nlines, größer\n"])
@pytest.mark.parametrize("unit", ["degF", "[in_i] s-1"])
def test_comments_alone_give_the_same_format(tmp_path, comment, unit):
    notes = {"units": unit} | ({} if comment is None else {"comment": comment})
    value = pa.field("value", pa.float64(), metadata=notes)
    schema = pa.schema([value, ("parts", pa.list_(pa.struct([value])))])
    rows = [{"value": 1.0, "parts": [{"value": 2.0}]}]
    pbio.write(pa.Table.from_pylist(rows, schema), tmp_path / "first")
    kept = pa.schema(map(keep_comments, pbio.scan(tmp_path / "first", columnNotes="comment").schema))
    pbio.write(pa.Table.from_pylist(rows, kept), tmp_path / "second")
    assert pbio.read_formats(tmp_path / "second")[0].id == pbio.read_formats(tmp_path / "first")[0].id


def test_only_the_exact_ending_is_a_unit_and_a_stated_one_wins():
    def notes(**metadata):
        found = metadata_to_notes(pa.field("n", pa.int8(), metadata=metadata))
        return found.units, found.comment

    assert notes(comment="depth [pbio.units: m]", units="km") == ("km", "depth")
    assert notes(doc="depth") == (None, None)
    for comment in ("depth [m]", "[units: m]", "[pbio.units: m] or so", "[pbio.units: ]"):
        assert notes(comment=comment) == (None, comment)
