"""Sessions as companies set them up. `PBIO_DEPLOYMENT` names the one that the tests of a process share."""

import os
import zipfile

import pbio_spark as pbio
from tests.connectors.kafka.broker import free_ports
from tests.connectors.kafka.maven import jars
from tests.lakehouse.page import read_settings, with_adapter

CATALOG = "spark.sql.catalog.spark_catalog"
CONNECT_PORT = "spark.connect.grpc.binding.port"


def hive(builder, folder):
    options = f"-Dderby.stream.error.file={folder}/derby.log"
    builder = builder.config("spark.hadoop.javax.jdo.option.ConnectionURL", "jdbc:derby:memory:metastore;create=true")
    return builder.config("spark.driver.extraJavaOptions", options).enableHiveSupport().getOrCreate()


def extension(builder, folder):
    """A catalog that only passes calls on."""
    spark = builder.getOrCreate()
    compiler = spark._jvm.org.codehaus.janino.SimpleCompiler()
    compiler.cook("public class Idle extends org.apache.spark.sql.connector.catalog.DelegatingCatalogExtension {}")
    with zipfile.ZipFile(folder / "idle.jar", "w") as jar:
        jar.writestr("Idle.class", bytes(compiler.getBytecodes()["Idle"]))
    spark.sql(f"ADD JAR '{folder}/idle.jar'")
    spark.conf.set(CATALOG, "Idle")
    return spark


def delta(builder, folder):
    """For Spark 4.0."""
    builder = builder.config("spark.jars", ",".join(jars(("io.delta:delta-spark_2.13:4.0.1",), transitive=True)))
    builder = builder.config("spark.sql.extensions", "io.delta.sql.DeltaSparkSessionExtension")
    spark = builder.config(CATALOG, "org.apache.spark.sql.delta.catalog.DeltaCatalog").getOrCreate()
    spark.conf.set("spark.databricks.delta.snapshotPartitions", 1)
    return spark


def lakehouse(builder, folder):
    """Delta and Iceberg as the manual sets them up, for Spark 4.1."""
    return builder.config(map=read_settings(folder)).getOrCreate()


def shared_cluster(builder, folder):
    """The same, with the adapter among the extensions, and a Connect server."""
    return _with_server(builder).config(map=with_adapter(read_settings(folder))).getOrCreate()


def _with_server(builder):
    (port,) = free_ports(1)
    builder = builder.config("spark.plugins", "org.apache.spark.sql.connect.SparkConnectPlugin")
    return builder.config("spark.connect.grpc.binding.address", "127.0.0.1").config(CONNECT_PORT, port)


def connect(builder, folder):
    """The second client of a server. The first has used the adapter, and left."""
    from pyspark.sql.connect.session import SparkSession

    port = _with_server(builder).getOrCreate().conf.get(CONNECT_PORT)
    first, second = (SparkSession(f"sc://127.0.0.1:{port}") for _ in range(2))
    first.conf.set("spark.pbio.adapter.enabled", True)
    assert pbio.register(first)
    with pbio.open_writer(folder / "first.ffs", {"row": {"id": "int64"}}) as writer:
        writer.write({"id": 1})
    assert first.read.format("pbio").load(str(folder / "first.ffs")).count() == 1
    first.stop()
    second.range(1).write.parquet(str(folder / "second"))
    os.environ["SPARK_CONNECT_MODE_ENABLED"] = "1"  # for the functions of PySpark
    return second
