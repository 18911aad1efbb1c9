"""The calls that most programs use, each with its example. The examples run in this order, in one empty folder."""

EXAMPLES = {
    "Writing and reading files": {
        "open_writer": """
            >>> from pathlib import Path
            >>> import pbio_spark as pbio
            >>> Path("loads").mkdir()
            >>> v1 = {"Load": {"host": "string", "load": "float64"}}
            >>> with pbio.open_writer("loads/v1.ffs", v1) as writer:
            ...     writer.write({"host": "ada", "load": 0.5})
        """,
        "RecordWriter.write": """
            >>> import pyarrow as pa
            >>> with pbio.open_writer("loads/v1.ffs", v1, append=True) as writer:
            ...     writer.write([{"host": "bob", "load": 2.0}])
            ...     writer.write(pa.table({"host": ["cy"], "load": [1.5]}))
        """,
        "read": """
            >>> for row in pbio.read("loads", predicate="load > 1"):
            ...     print(row)
            {'host': 'bob', 'load': 2.0}
            {'host': 'cy', 'load': 1.5}
        """,
        "read_arrow": """
            >>> pbio.read_arrow("loads", columns=["host"]).to_pydict()
            {'host': ['ada', 'bob', 'cy']}
        """,
        "read_batches": """
            >>> batches = pbio.read_batches("loads", filter="{ return input.load < 2; }")
            >>> sum(batch.num_rows for batch in batches)
            2
        """,
        "write": """
            >>> pbio.write(pa.table({"day": [1, 2], "fare": [12.5, None]}), "trips", partitionColumns="day")
        """,
        "scan": """
            >>> pbio.scan("trips").head(1).to_pydict()
            {'fare': [12.5], 'day': [1]}
        """,
    },
    "Formats and their versions": {
        "evolve": """
            >>> fields = {"host": "string", "user": "float64", "system": "float64"}
            >>> v2 = pbio.evolve(v1, {"Load": fields}, changes={"load": "user + system"})
            >>> with pbio.open_writer("loads/v2.ffs", v2) as writer:
            ...     writer.write({"host": "dee", "user": 0.5, "system": 0.25})
            >>> list(pbio.read("loads/v2.ffs", readerFormat=v1))
            [{'host': 'dee', 'load': 0.75}]
        """,
        "read_formats": """
            >>> for form in pbio.read_formats("loads/v2.ffs"):
            ...     print(form.name, [field.name for field in form.record.fields])
            Load ['host', 'user', 'system']
            Load ['host', 'load']
        """,
        "describe": """
            >>> description = pbio.describe("loads")
            >>> [version["records"] for version in description.versions]
            [3, 1]
            >>> _ = Path("loads.html").write_text(description.to_html(), "utf-8")
        """,
        "Format.of": """
            >>> from dataclasses import dataclass
            >>> @dataclass
            ... class Alarm:
            ...     host: str
            ...     level: int
            >>> alarm = pbio.Format.of(Alarm, machine="sparc")
            >>> alarm.name, alarm.byte_order, alarm.pointer_size
            ('Alarm', 'big', 4)
        """,
        "Format.from_c": """
            >>> header = "struct frame { char tag[3]; double t; };"
            >>> pbio.Format.from_c(header, machine="i386").offsets()
            {'frame': {'tag': 0, 't': 4}}
        """,
    },
    "Using Spark": {
        "spark_session": """
            >>> spark = pbio.spark_session()
            >>> loads = spark.read.format("pbio").option("readerFormat", "oldest").load("loads")
            >>> loads.where("load < 1").orderBy("host").collect()
            [Row(host='ada', load=0.5), Row(host='dee', load=0.75)]
        """,
        "register": """
            >>> from pyspark.sql import SparkSession
            >>> pbio.register(SparkSession.builder.getOrCreate())
            True
        """,
        "to_pbio": """
            >>> from pyspark.sql.functions import struct
            >>> columns, store = "host string, load double", {"formatStore": "store"}
            >>> value = pbio.to_pbio(struct("host", "load"), columns, store)
            >>> messages = loads.select(value.alias("value"))
            >>> messages.dtypes
            [('value', 'binary')]
        """,
        "from_pbio": """
            >>> record = pbio.from_pbio("value", columns, options=store)
            >>> messages.select(record["host"].alias("host")).orderBy("host").first()
            Row(host='ada')
        """,
    },
    "Publishing and subscribing": {
        "ChannelSpace.create": """
            >>> space = pbio.ChannelSpace.create("space", exist_ok=True)
        """,
        "ChannelSpace.create_channel": """
            >>> channel = space.create_channel("loads", v1, keep="7d")
        """,
        "ChannelSpace.derive_channel": """
            >>> code = "{ return input.load > param.limit; }"
            >>> busy = space.derive_channel("busy", "loads", filter=code, parameters={"limit": 1.0})
        """,
        "Channel.submit": """
            >>> events = [{"host": "ada", "load": 0.5}, {"host": "bob", "load": 2.0}]
            >>> result = channel.submit(events, producer="monitor", sequence=0)
            >>> channel.last_sequence("monitor")
            1
        """,
        "Channel.subscribe": """
            >>> with busy.subscribe(lambda event: print(event.values), start="earliest") as subscription:
            ...     subscription.run()
            {'host': 'bob', 'load': 2.0}
            1
        """,
        "ChannelSpace.open": """
            >>> space = pbio.ChannelSpace.open("space")
            >>> [channel.name for channel in space.channels()]
            ['busy', 'loads']
        """,
    },
}
"""By heading and by the name below `pbio`."""
