"""A planted secret is in no error, plan, log, event log, checkpoint or catalog, and in no output of a command."""

import logging
import re
import traceback
from contextlib import contextmanager
from dataclasses import fields

import pytest
from pyspark.errors import PySparkException

import pbio_spark as pb
from pbio_spark.spark.credentials import refuse_credentials
from pbio_spark.spark.session import ADAPTER, REDACTED
from pbio_spark.tables.options.options import Options, option_name
from tests.storage.watched import DENIED

PLANTED = "PLANTED0123"
"""Spark's own patterns hide neither this value, nor the name `storage.key`."""
KEYS = {"storage.key": PLANTED, "storage.secret": PLANTED}
NUMBERS = {"r": {"id": "int64"}}
REFUSED = "PBIO_STORED_CREDENTIAL"


@pytest.fixture
def keys(s3, tmp_path):
    """The options of a bucket whose folder `in` has the row 1, which anyone may read."""
    with pb.open_writer(tmp_path / "a.ffs", NUMBERS) as writer:
        writer.write({"id": 1})
    s3.client.put_object(Bucket=s3.name, Key="in/a.ffs", Body=(tmp_path / "a.ffs").read_bytes(), ACL="public-read")
    return s3.options | KEYS


@contextmanager
def event_log(spark, folder):
    jvm, context = spark._jvm, spark.sparkContext._jsc.sc()
    settings, place = context.getConf().set("spark.eventLog.compress", "false"), jvm.java.net.URI(folder.as_uri())
    listener = jvm.org.apache.spark.scheduler.EventLoggingListener(
        "job", jvm.scala.Option.empty(), place, settings, context.hadoopConfiguration()
    )
    listener.start()
    context.addSparkListener(listener)
    try:
        yield
    finally:
        context.listenerBus().waitUntilEmpty()
        context.removeSparkListener(listener)
        listener.stop()


@contextmanager
def jvm_log(spark, path):
    log4j, text = spark._jvm.org.apache.logging.log4j, spark._jvm.java.io.StringWriter()
    appender = log4j.core.appender.WriterAppender.createAppender(None, None, text, "test", False, True)
    appender.start()
    log4j.LogManager.getRootLogger().addAppender(appender)
    spark.sparkContext.setLogLevel("INFO")
    try:
        yield
    finally:
        spark.sparkContext.setLogLevel("OFF")
        log4j.LogManager.getRootLogger().removeAppender(appender)
        path.write_text(text.toString())


def open_session(spark, request):
    """A new session that wants the adapter, and is the active one until the test ends."""
    own, activate = spark.newSession(), spark._jvm.org.apache.spark.sql.classic.SparkSession.setActiveSession
    own.conf.set(ADAPTER, "true")
    activate(own._jsparkSession)
    request.addfinalizer(lambda: activate(spark._jsparkSession))
    return own


@pytest.fixture
def session(spark, s3, tmp_path, capsys, request):
    """A session with the adapter and a database of its own. Afterwards, all that it has left behind is searched."""
    own = open_session(spark, request)
    assert pb.register(own)
    own.sql(f"CREATE DATABASE planted LOCATION '{tmp_path}/database'")
    own.sql("USE planted")
    with event_log(own, tmp_path), jvm_log(own, tmp_path / "jvm.log"):
        yield own
    catalog = own._jsparkSession.sessionState().catalog().externalCatalog()
    for name in (one.name for one in own.catalog.listTables() if not one.isTemporary and one.name != "old"):
        table = catalog.getTable("planted", name)
        print(table.properties(), table.storage().properties(), table.storage().locationUri(), table.viewText())
    own.sql("DROP DATABASE planted CASCADE")
    left = {str(path): path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()}
    left |= {key: s3.client.get_object(Bucket=s3.name, Key=key)["Body"].read() for key in s3.names()}
    left["output"] = capsys.readouterr().out.encode()
    assert any(b"physicalPlanDescription" in data for data in left.values())
    assert left[str(tmp_path / "jvm.log")]
    found = {
        name: re.findall(b".{0,120}" + PLANTED.encode(), data)[:2]
        for name, data in left.items()
        if PLANTED.encode() in data
    }
    assert found == {}


@contextmanager
def failing(code):
    with pytest.raises((PySparkException, pb.PbioError), match=code) as caught:
        yield caught
    assert PLANTED not in "".join(traceback.format_exception(caught.value))


def ids(rows):
    rows.explain("extended")
    return sorted(row.id for row in rows.collect())


def stream(rows, checkpoint, path=None, **options):
    writer = rows.writeStream.format("pbio").options(checkpointLocation=str(checkpoint), **options)
    query = writer.trigger(availableNow=True).start(path)
    query.awaitTermination()
    query.explain(True)
    print(query.recentProgress)


@pytest.mark.more
def test_jobs_leave_no_secret(session, s3, keys, tmp_path):
    pb.ChannelSpace.create(space := f"{s3.root}/space", storage_options=keys).create_channel("c", NUMBERS)
    rows = session.read.format("pbio").options(**keys).load(f"{s3.root}/in")
    rows.write.format("pbio").options(**keys).save(f"{s3.root}/copy")
    arriving = session.readStream.format("pbio").schema("id long").options(**keys).load(f"{s3.root}/copy")
    stream(arriving, tmp_path / "checkpoint", space, channel="c", **keys)
    assert ids(session.read.format("pbio").options(channel="c", **keys).load(space)) == [1]
    s3.answer = lambda request: DENIED
    with failing("PBIO_NO_PERMISSION"):
        rows.collect()
    with failing("PBIO_FILE_SYSTEM"):
        session.range(1).write.format("pbio").save(f"ftp://ann:{PLANTED}@127.0.0.1:1/out")
    with failing("PBIO_BAD_OPTION"):
        session.range(1).write.format("pbio").option("kafka.ssl.key.pem", PLANTED).save(str(tmp_path / "out"))


@pytest.mark.release
def test_streams_from_a_channel_and_to_tables_leave_no_secret(session, s3, keys, tmp_path):
    pb.ChannelSpace.create(space := f"{s3.root}/space", storage_options=keys).create_channel("c", NUMBERS).submit(
        {"id": 1}
    )
    events = session.readStream.format("pbio").options(channel="c", startingOffsets="earliest", **keys).load(space)
    stream(events, tmp_path / "first", f"{s3.root}/out", **keys)
    assert pb.read_arrow(f"{s3.root}/out", **keys)["id"].to_pylist() == [1]
    writer = events.writeStream.format("pbio").options(checkpointLocation=str(tmp_path / "second"), **KEYS)
    writer.trigger(availableNow=True).toTable("t").awaitTermination()
    session.range(2, 3).writeTo("u").using("pbio").options(**KEYS).create()
    assert ids(session.table("t").union(session.table("u"))) == [1, 2]


@pytest.mark.more
def test_no_statement_stores_a_secret(session, tmp_path):
    option, url = f"'storage.account_key' = '{PLANTED}'", f"'https://127.0.0.1:1/a?sv=1&sig={PLANTED}'"
    session.range(1).write.format("pbio").options(**KEYS).saveAsTable("t")
    session.sql("CREATE TABLE other (id LONG) USING parquet")
    for statement in (
        f"CREATE TABLE u USING pbio OPTIONS ({option}) LOCATION '{tmp_path}'",
        f"CREATE TABLE u (id LONG) USING BP5 TBLPROPERTIES ({option})",
        f"CREATE TABLE u (id LONG) USING pbio OPTIONS (path {url})",
        f"CREATE OR REPLACE TABLE t USING pbio OPTIONS ({option}) AS SELECT 7 AS id",
        f"CREATE TABLE u LIKE other USING pbio TBLPROPERTIES ({option})",
        f"ALTER TABLE t SET TBLPROPERTIES ('option.storage.key' = '{PLANTED}')",
        f"ALTER TABLE t SET LOCATION {url}",
        f"CREATE VIEW v AS SELECT * FROM t WITH ({option})",
    ):
        with failing(REFUSED):
            session.sql(statement)
    with failing(REFUSED):
        session.range(1).write.format("pbio").options(**KEYS).mode("overwrite").saveAsTable("other")
    with failing(REFUSED):
        session.catalog.createTable("u", str(tmp_path), "pbio", **KEYS)
    assert (ids(session.table("t")), {one.name for one in session.catalog.listTables()}) == ([0], {"t", "other"})


@pytest.mark.more
def test_each_place_in_the_hint_leads_to_the_rows(session, s3, keys):
    def declare(what, options):
        listed = ", ".join(f"'{name}' '{value}'" for name, value in options.items())
        session.sql(f"CREATE {what} USING pbio OPTIONS ({listed}, path '{s3.root}/in')")

    with failing(REFUSED) as caught:
        declare("TABLE t", keys)
    hint = str(caught.value).partition("hint:")[2]
    declare(re.search("CREATE (TEMPORARY VIEW)", hint)[1] + " v", keys)
    assert ids(session.table("v")) == [1]
    declare("TEMPORARY VIEW storage_events", {"storage": f'{{"key": "{PLANTED}"}}', **keys})
    session.sql("CREATE TEMPORARY VIEW above AS SELECT id FROM storage_events")
    for name in re.findall(r"fs\.[\w.]+\w", hint):
        session.conf.set(name, PLANTED)
    declare("TABLE t", {"storage.endpoint_url": s3.url})
    assert ids(session.table("t")) == [1]
    assert {request.access_key for request in s3.requests} == {PLANTED}


@pytest.mark.more
def test_a_table_that_has_a_key_opens_and_does_not_show_or_pass_it_on(session, s3, keys):
    jvm = session._jvm
    stored = {
        "provider": "pbio",
        "location": f"{s3.root}/in",
        **keys,
        **{f"option.{name}": keys[name] for name in keys},
    }
    catalog = session._jsparkSession.sessionState().catalogManager().v2SessionCatalog()
    name = jvm.org.apache.spark.sql.connector.catalog.Identifier.of(strings(session, "planted"), "old")
    columns = jvm.org.apache.spark.sql.types.StructType.fromDDL("id long")
    transforms = session.sparkContext._gateway.new_array(jvm.org.apache.spark.sql.connector.expressions.Transform, 0)
    catalog.createTable(name, columns, transforms, jvm.java.util.HashMap(stored | {"external": "true"}))  # as 1.8.0 did
    session.sql("INSERT INTO old VALUES (2)")
    session.sql("ALTER TABLE old SET TBLPROPERTIES (primary_key = 'id')")
    assert ids(session.table("old")) == [1, 2]
    for statement in ("DESCRIBE EXTENDED", "SHOW CREATE TABLE", "SHOW TBLPROPERTIES"):
        print(session.sql(f"{statement} old").collect())
    with failing(REFUSED):
        session.sql("CREATE TABLE copy LIKE old")
    session.sql("ALTER TABLE old UNSET TBLPROPERTIES ('option.storage.key', 'option.storage.secret')")
    session.conf.set("fs.s3a.access.key", "new")
    session.conf.set("fs.s3a.secret.key", "new")
    assert (ids(session.table("old")), s3.requests[-1].access_key) == ([1, 2], "new")


def strings(session, *texts):
    array = session.sparkContext._gateway.new_array(session._jvm.java.lang.String, len(texts))
    array[:] = texts
    return array


@pytest.mark.more
def test_a_stream_from_the_web_takes_its_secrets_as_the_hint_says(session, s3, keys, tmp_path):
    def copy(url, **options):
        rows = session.readStream.format("pbio").schema("id long").options(**options).load(url)
        stream(rows, tmp_path / "checkpoint", str(tmp_path / "out"))

    url = f"{s3.url}/{s3.name}/in/a.ffs"
    with failing(REFUSED) as caught:
        copy(url.replace("://", f"://ann:{PLANTED}@"))
    options = dict(re.findall(r"(storage\.\w+)=(\{.*?\})", str(caught.value).replace("...", PLANTED)))
    assert len(options) == 2
    copy(url, **options)
    assert pb.read_arrow(tmp_path / "out")["id"].to_pylist() == [1]


@pytest.mark.more
def test_without_the_adapter_the_catalog_gets_no_secret(spark, tmp_path):
    plain = spark.newSession()
    plain.conf.set(ADAPTER, "false")
    with failing(REFUSED):
        plain.sql(f"CREATE TABLE planted USING pbio OPTIONS ('storage.key' '{PLANTED}') LOCATION '{tmp_path}'")
    assert not plain.catalog.tableExists("planted")


@pytest.mark.more
def test_a_session_that_has_only_the_jar_hides_secrets_too(session, tmp_path, request):
    unregistered = open_session(session, request)
    unregistered.range(1).write.format("pbio").options(**KEYS).save(str(tmp_path / "out"))
    assert unregistered.conf.get(REDACTED) == session.conf.get(REDACTED)


@pytest.mark.more
@pytest.mark.parametrize("command", ["cat", "count", "formats", "verify", "space ls"])
def test_a_failing_command_shows_no_secret(pbio, s3, keys, caplog, command):
    s3.answer = lambda request: DENIED
    flags = [f"--storage={name}={value}" for name, value in keys.items()]
    urls = [f"{s3.root}/in", f"ftp://ann:{PLANTED}@127.0.0.1:1/in", f"{s3.url}/{s3.name}/in/a.ffs?sig={PLANTED}"]
    with caplog.at_level(logging.DEBUG, "pbio_spark"):
        for url in urls:
            ran = pbio(*command.split(), url, *(flags if url.startswith("s3") else ()))
            assert ran.code == 1
            assert PLANTED not in ran.out + ran.err + caplog.text


@pytest.mark.more
@pytest.mark.parametrize(
    "command", ["cat", "count", "formats", "schema", "verify", "hexdump", "lineage", "report -o r.html", "cat --json"]
)
def test_a_command_that_reads_a_url_shows_no_secret(pbio, s3, keys, tmp_path, monkeypatch, command):
    monkeypatch.chdir(tmp_path)
    url = f"{s3.url}/{s3.name}/in/a.ffs".replace("://", f"://ann:{PLANTED}@")
    ran = pbio(*command.split(), *[url] * (1 if command == "hexdump" else 2))
    assert ran.code == 0, ran.err
    assert PLANTED not in ran.out + ran.err + "".join(path.read_text() for path in tmp_path.glob("*.html"))


@pytest.mark.parametrize("login", ["*", "*:", "*:x-oauth-basic", "ann:*/*", "ann@example.org:*", "ann:*@*"])
def test_an_error_shows_no_part_of_a_login(s3, login):
    s3.answer = lambda request: DENIED
    with failing("PBIO_"):
        pb.read_arrow(f"{s3.url}/{s3.name}/a.ffs".replace("://", f"://{login.replace('*', PLANTED)}@"))


def test_a_warning_about_a_url_shows_no_secret(s3, keys, caplog):
    s3.client.put_object(Bucket=s3.name, Key="bad.ffs", Body=b"no records", ACL="public-read")
    urls = [f"{s3.url}/{s3.name}/{key}".replace("://", f"://ann:{PLANTED}@") for key in ("in/a.ffs", "bad.ffs")]
    assert pb.read_arrow(urls, ignoreCorruptFiles=True)["id"].to_pylist() == [1]
    assert "://***@" in caplog.text
    assert PLANTED not in caplog.text


@pytest.mark.parametrize(
    ("name", "value"),
    [
        *((f"option.storage.{name}", "x") for name in ("key", "secret", "token", "sas_token", "client_secret")),
        *((f"option.{name}", "x") for name in ("STORAGE.Account_Key", "storage.secret.account_key", "accountKey")),
        *((f"option.kafka.{name}", "x") for name in ("sasl.jaas.config", "sasl.password", "ssl.keystore.key")),
        ("fs.azure.account.key.a.dfs.core.windows.net", "x"),
        ("option.storage", '{"client_kwargs": {"aws_secret_access_key": "x"}}'),
        ("option.storage.headers", "{'Authorization': 'Basic x'}"),
        ("option.storage.params", '{"sig": "x"}'),
        ("option.storage.params", '{"delegation": "x"}'),
        ("option.storage.client_kwargs", '{"auth": ["ann", "x"]}'),
        ("location", "simplecache::http:/host/a?v=1&api_key=x"),
        ("option.storage.token", '{"type": "service_account", "private_key": "x"}'),
        ("option.storage.connection_string", "AccountName=a;AccountKey=x"),
        ("option.storage.endpoint_url", "https://ann:x@host"),
        ("option.formatStore", "sftp://ann:x@host/formats"),
        ("location", "s3a://AKIA:x/y+z@bucket/a"),
        ("location", "s3a://AKIA:/x@bucket/a"),
        ("location", "ftp://ann@example.org:x@host/a"),
        ("location", "ftp://ann:x#y@host/a"),
        ("location", "https://host/a?private_key=x"),
        ("option.storage.params.sig", "x"),
        ("location", "https://x@host/a"),
        ("location", "HTTP://x:@host/a"),
        ("location", "https://host/a?X-Amz-Signature=x"),
    ],
)
def test_each_spelling_of_a_credential_is_known(name, value):
    with failing(REFUSED):
        refuse_credentials({name: value})


def test_other_options_and_properties_are_no_credentials():
    harmless = {
        **{f"option.{option_name(field.name)}": "x" for field in fields(Options)},
        "option.readerFormat": '{"login": {"password": "string"}}',
        "option.storage": '{"anon": true, "client_kwargs": {"region_name": "eu-west-1"}}',
        "option.storage.token": "/etc/account.json",
        "option.storage.key_filename": "/home/ann/id",
        "option.storage.s3_additional_kwargs": '{"SSEKMSKeyId": "alias/a"}',
        "option.storage.connection_string": "AccountName=a;BlobEndpoint=https://host",
        "option.kafka.ssl.keystore.location": "/etc/store.p12",
        "location": "abfss://data@account.dfs.core.windows.net/key=1",
        "primary_key": "id",
        "storage_key": "id",
        "docs": "https://wiki.example/display?spaceKey=DATA",
        "home": "hdfs://host:8020/user/ann@example.org",
        "mirror": "http://[::1]:80/ann@example.org",
        "template": "hdfs://host:${port}/ann@example.org",
        "point": "s3://arn:aws:s3:eu-west-1:1:accesspoint/a/trip@2",
        "copies": "s3://bucket,abfs://data@account/a",
        "upload": "sftp://ann@host/in",
        "owner": "http://host:8080?mail=ann@example.org",
        "option.storage.config_kwargs": '{"signature_version": "s3v4"}',
        "option.storage.client_kwargs": '{"endpoint_url":"http://127.0.0.1:9000","project":"a@b"}',
        "option.storage.token_file": "/var/run/token",
        "option.kafka.sasl.kerberos.keytab": "/etc/ann.keytab",
    }
    assert refuse_credentials(harmless) is None
