"""YARN on loopback, and the settings with which Spark submits to it."""

import os
import signal
from contextlib import contextmanager, suppress
from pathlib import Path

import pyspark

from tests.connectors.kafka.broker import free_ports
from tests.hadoop.servers import HERE, configure, java_with
from tests.platforms.sparks import find_old_java
from tests.storage.servers import running

SPARK = Path(pyspark.__file__).parent

_JARS = ("yarn-client", *(f"yarn-server-{name}" for name in ("resourcemanager", "nodemanager", "timelineservice")))
_ADDRESSES = (
    *(f"resourcemanager.{name}" for name in ("", "scheduler.", "resource-tracker.", "admin.", "webapp.")),
    *(f"nodemanager.{name}" for name in ("", "localizer.", "collector-service.", "webapp.")),
)
_INHERITED = ("JAVA_HOME", "HADOOP_CONF_DIR", "PATH", "LANG", "SPARK_LOCAL_IP", "KRB5_CONFIG", "JAVA_TOOL_OPTIONS")
_QUICK = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Djava.net.preferIPv4Stack=true"
_SPARK_DEFAULTS = f"""
spark.yarn.jars local:{SPARK}/jars/*
spark.yarn.maxAppAttempts 1
spark.yarn.am.waitTime 600s
spark.yarn.am.extraJavaOptions {_QUICK}
spark.driver.extraJavaOptions {_QUICK}
spark.executor.extraJavaOptions {_QUICK}
spark.executor.instances 1
spark.driver.bindAddress 127.0.0.1
spark.ui.enabled false
spark.sql.shuffle.partitions 2
"""


def _settings(folder):
    ports = zip(_ADDRESSES, free_ports(len(_ADDRESSES)), strict=True)
    return {
        **{f"yarn.{name}address": f"127.0.0.1:{port}" for name, port in ports},
        "yarn.resourcemanager.scheduler.class": (
            "org.apache.hadoop.yarn.server.resourcemanager.scheduler.fifo.FifoScheduler"
        ),
        "yarn.nodemanager.local-dirs": folder / "local",
        "yarn.nodemanager.log-dirs": folder / "logs",
        "yarn.nodemanager.user-home-dir": "/dev/null",  # Containers usually cannot write to their home.
        "yarn.nodemanager.env-whitelist": ",".join(_INHERITED),
        "yarn.nodemanager.vmem-check-enabled": "false",
        "yarn.nodemanager.disk-health-checker.enable": "false",
    }


@contextmanager
def yarn(folder, hdfs):
    """Yields the environment variables for `spark-submit`. The containers' output is in `logs`, in the folder."""
    settings, sites = hdfs.settings | _settings(folder), ("core", "hdfs", "yarn")
    clients, daemons = folder / "clients", folder / "daemons"
    configure(clients, settings, sites)
    configure(daemons, settings | {"fs.AbstractFileSystem.file.impl": "Yarn$Disk"}, sites)
    (clients / "spark-defaults.conf").write_text(_SPARK_DEFAULTS, "utf-8")
    command = [*java_with(daemons, (*_JARS, "common", "hdfs-client")), HERE / "Yarn.java"]
    # On Java 25, the threads of Spark's own tasks lose the job's user (HADOOP-19906).
    variables = {"HADOOP_CONF_DIR": str(clients), "JAVA_HOME": find_old_java(), "SPARK_LOCAL_IP": "127.0.0.1"}
    try:
        with running(command, folder, (folder / "ready").exists, **variables, **hdfs.superuser):
            yield variables | {"SPARK_CONF_DIR": str(clients), "SPARK_HOME": str(SPARK)}
    finally:
        for container in folder.glob("local/nmPrivate/*/*/*.pid"):  # They would outlive the NodeManager.
            with suppress(ProcessLookupError):
                os.killpg(int(container.read_text("utf-8")), signal.SIGKILL)
