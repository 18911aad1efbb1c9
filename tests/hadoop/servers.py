"""Hadoop's daemons from Maven's jars, which run on loopback until their parent ends."""

import os
import subprocess
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from tests.connectors.kafka.broker import FEW_THREADS, free_ports
from tests.connectors.kafka.maven import NoMavenError, jars, java
from tests.selection import missing
from tests.storage.servers import running

HADOOP = "3.5.0"
SUPERUSER = "hdfs"
HERE = Path(__file__).parent

_HDFS_JARS = ("common", "hdfs", "hdfs-client")
_LOGGING = """
log4j.rootLogger=WARN,console
log4j.appender.console=org.apache.log4j.ConsoleAppender
log4j.appender.console.target=System.err
log4j.appender.console.layout=org.apache.log4j.SimpleLayout
"""


def configure(folder, settings, names=("core", "hdfs")):
    """Writes the settings into each site file, since the defaults of HDFS and YARN override core-site.xml."""
    folder.mkdir(parents=True, exist_ok=True)
    lines = (f"<property><name>{name}</name><value>{value}</value></property>\n" for name, value in settings.items())
    text = f"<configuration>\n{''.join(lines)}</configuration>\n"
    for name in names:
        (folder / f"{name}-site.xml").write_text(text, "utf-8")


def java_with(folder, artifacts, options=FEW_THREADS):
    """The command that starts Java with these of Hadoop's artifacts, and with the settings in the folder."""
    try:
        classes = jars(tuple(f"org.apache.hadoop:hadoop-{name}:{HADOOP}" for name in artifacts), transitive=True)
    except NoMavenError as error:
        missing(str(error))
    (folder / "log4j.properties").write_text(_LOGGING, "utf-8")
    options = (*options, "-Djava.net.preferIPv4Stack=true", "--add-opens=java.base/java.lang=ALL-UNNAMED")
    return [java(), *options, "-cp", os.pathsep.join([str(folder), *classes])]


@dataclass(frozen=True)
class RunningHdfs:
    """The addresses of RPC and WebHDFS, the folder that HADOOP_CONF_DIR may name, and the superuser's commands."""

    rpc: str
    web: str
    conf: Path
    settings: dict
    superuser: dict
    """The environment variables with which a process acts as the superuser."""

    def admin(self, *arguments):
        """Runs `hdfs dfsadmin`, and returns its output."""
        return self._run(self.superuser, "org.apache.hadoop.hdfs.tools.DFSAdmin", *arguments)

    def shell(self, *arguments):
        """Runs `hdfs dfs`, and returns its output."""
        return self._run(self.superuser, "org.apache.hadoop.fs.FsShell", *arguments)

    def fetch_token(self, file, variables):
        """Runs `hdfs fetchdt` with the environment variables of a user who has a ticket."""
        self._run(variables, "org.apache.hadoop.hdfs.tools.DelegationTokenFetcher", file)

    def _run(self, variables, *arguments):
        command = [*java_with(self.conf, _HDFS_JARS), *map(str, arguments)]
        ran = subprocess.run(command, env=os.environ | variables, capture_output=True, text=True)
        assert ran.returncode == 0, ran.stderr[-2000:]
        return ran.stdout


@contextmanager
def hdfs(folder, realm=None, options=FEW_THREADS):
    """An HDFS with permissions on, where everyone may write in /tmp and /user. With a realm, it demands Kerberos."""
    rpc, web, *others = (f"127.0.0.1:{port}" for port in free_ports(5))
    conf, node = folder / "conf", ("dfs.datanode.address", "dfs.datanode.http.address", "dfs.datanode.ipc.address")
    settings = {
        "fs.defaultFS": f"hdfs://{rpc}",
        "hadoop.tmp.dir": folder / "data",
        "dfs.replication": 1,
        "dfs.namenode.http-address": web,
        "dfs.namenode.fs-limits.min-block-size": 0,
        "dfs.namenode.datanode.registration.ip-hostname-check": "false",
        "dfs.namenode.edits.noeditlogchannelflush": "true",
        "dfs.namenode.redundancy.considerLoad": "false",  # which would rule out the only data node
        "dfs.datanode.hostname": "127.0.0.1",
        **dict(zip(node, others, strict=True)),
        **(realm.settings if realm else {}),
    }
    variables = realm.log_in(realm.SERVICE) if realm else {"HADOOP_USER_NAME": SUPERUSER}
    configure(conf, settings)
    for name in ("hdfs", "datanode", "static"):  # the daemons need these folders, which may be empty
        (conf / "webapps" / name).mkdir(parents=True)
    command = [*java_with(conf, _HDFS_JARS, options), HERE / "Hdfs.java"]
    with running(command, folder, (folder / "ready").exists, **variables):
        yield RunningHdfs(rpc, web, conf, settings, variables)
