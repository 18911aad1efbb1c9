"""The code of docs/lakehouse.md, with its paths in a folder."""

from pathlib import Path

from pbio_spark.spark.adapter.jar import adapter_jar
from tests.connectors.kafka.maven import jars
from tests.pages.guides import blocks_in_folder
from tests.pages.manual import DOCS, blocks, code, run_examples

PAGE = DOCS / "lakehouse.md"
RECORDS, INGEST = "The example's records", "The daily ingest"


def run(folder, *sections, **names):
    """Run some sections, compare their outputs, and return the names that they define."""
    return run_examples(blocks_in_folder(folder, PAGE.name, *sections), names)


def define_job(spark, folder):
    """The functions `land` and `ingest`."""
    names = run(folder, RECORDS, spark=spark)
    _, definition = blocks(PAGE, INGEST)[0]
    exec(definition.replace("build/", f"{folder}/"), names)
    return names["land"], names["ingest"]


def read_settings(folder):
    """Those of the session. Maven fetches the packages in Spark's place, since it knows this machine's mirrors."""
    before_start, _ = code(PAGE, "python", "").split("spark = ")
    exec(before_start.replace("build/", f"{folder}/"), names := {})
    settings = names["settings"]
    fetched = jars(tuple(settings.pop("spark.jars.packages").split(",")), transitive=True)
    beyond_spark = (jar for jar in fetched if Path(jar).name.startswith(("delta-", "iceberg-", "unitycatalog-")))
    return settings | {
        "spark.jars": ",".join(beyond_spark),
        "spark.pbio.adapter.enabled": "true",
        # For speed, since the tables are tiny.
        "spark.databricks.delta.snapshotPartitions": "1",
        "spark.sql.shuffle.partitions": "1",
        "spark.sql.codegen.wholeStage": "false",
    }


def with_adapter(settings):
    """The settings, with the adapter as one more extension."""
    added = {"spark.jars": adapter_jar(), "spark.sql.extensions": "pbio_spark.PbioExtensions"}
    return settings | {name: f"{settings[name]},{value}" for name, value in added.items()}
