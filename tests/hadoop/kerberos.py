"""A Kerberos realm on loopback, served by Hadoop's MiniKdc."""

import os
import shutil
import subprocess
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from tests.connectors.kafka.broker import free_ports
from tests.hadoop.servers import SUPERUSER, java_with
from tests.selection import missing
from tests.storage.servers import running

REALM = "EXAMPLE.COM"

_CLIENTS = """
[libdefaults]
    default_realm = {realm}
    udp_preference_limit = 1
    dns_lookup_kdc = false
    dns_lookup_realm = false
    dns_canonicalize_hostname = false
    rdns = false
[realms]
    {realm} = {{
        kdc = 127.0.0.1:{port}
    }}
"""


@dataclass(frozen=True)
class Realm:
    """All daemons share one principal, and all principals one keytab."""

    SERVICE = f"{SUPERUSER}/localhost"
    WEB = "HTTP/localhost"

    folder: Path

    @property
    def settings(self):
        """Those of HDFS and YARN."""
        keytab, principal = self.folder / "keytab", f"{self.SERVICE}@{REALM}"
        settings = {
            "hadoop.security.authentication": "kerberos",
            "hadoop.rpc.protection": "privacy",
            "dfs.data.transfer.protection": "privacy",
            "dfs.encrypt.data.transfer.cipher.suites": "AES/CTR/NoPadding",
            "dfs.block.access.token.enable": "true",
            "ignore.secure.ports.for.testing": "true",
            "dfs.web.authentication.kerberos.principal": f"{self.WEB}@{REALM}",
            "dfs.web.authentication.kerberos.keytab": keytab,
        }
        for daemon in ("dfs.namenode", "dfs.datanode"):
            settings |= {f"{daemon}.kerberos.principal": principal, f"{daemon}.keytab.file": keytab}
        for daemon in ("yarn.resourcemanager", "yarn.nodemanager"):
            settings |= {f"{daemon}.principal": principal, f"{daemon}.keytab": keytab}
        return settings

    def without_ticket(self, name="nobody"):
        """The environment variables of a process in this realm, whose ticket cache is empty until `log_in`."""
        conf = self.folder / "clients.conf"
        return {
            "KRB5_CONFIG": str(conf),
            "KRB5CCNAME": f"FILE:{self.folder}/{name.replace('/', '-')}.tickets",
            "JAVA_TOOL_OPTIONS": f"-Djava.security.krb5.conf={conf}",
        }

    def log_in(self, principal):
        """Runs `kinit`, and returns the environment variables of a process that has the ticket."""
        variables = self.without_ticket(principal)
        subprocess.run(["kinit", "-kt", self.folder / "keytab", principal], env=os.environ | variables, check=True)
        return variables


@contextmanager
def realm(folder, *users):
    if shutil.which("kinit") is None:
        missing("there is no kinit, the client of Kerberos")
    (port,) = free_ports(1)
    (folder / "clients.conf").write_text(_CLIENTS.format(realm=REALM, port=port), "utf-8")
    (folder / "kdc.properties").write_text(f"kdc.bind.address=127.0.0.1\nkdc.port={port}\n", "utf-8")
    command = [*java_with(folder, ("minikdc",)), "org.apache.hadoop.minikdc.MiniKdc", folder, "kdc.properties"]
    command += [folder / "keytab", Realm.SERVICE, Realm.WEB, *users]
    with running(command, folder, lambda: "to stop it" in (folder / "server.log").read_text("utf-8")):
        yield Realm(folder)
