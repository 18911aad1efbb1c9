"""Compiles the adapter with Janino, the compiler among Spark's own jars, and keeps the jar with the kernels."""

from __future__ import annotations

import hashlib
import io
import os
import tempfile
import zipfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from importlib.resources import files
from pathlib import Path
from typing import Any

import pyspark
from py4j.java_gateway import JavaGateway
from py4j.protocol import Py4JError
from pyspark import SparkContext
from pyspark.find_spark_home import _find_spark_home

from ecode.native.cache import folder, write_whole
from pbio_spark.errors import PbioError
from pbio_spark.source.compat import VERSION

SERVICE = "META-INF/services/org.apache.spark.sql.sources.DataSourceRegister"


def adapter_jar() -> Path:
    """The jar for the installed Spark, in the private cache. Raises PBIO_NO_ADAPTER."""
    minor = ".".join(map(str, VERSION))
    texts = [files(__package__).joinpath(name).read_text("utf-8") for name in ("Relay.java", "Columnar.java")]
    relay, columnar = (text.replace("@SPARK@", minor) for text in texts)
    key = hashlib.sha256(f"{pyspark.__version__}{relay}{columnar}".encode()).hexdigest()[:16]
    path = (folder() or Path(tempfile.mkdtemp())) / f"pbio-adapter-{key}.jar"
    if not zipfile.is_zipfile(path):
        content = _jar(relay, columnar)
        try:
            write_whole(path, content)
        except OSError:  # a cache that is full or read-only
            write_whole(path := Path(tempfile.mkdtemp()) / path.name, content)
    return path


def _jar(relay: str, columnar: str) -> bytes:
    try:
        with _jvm() as jvm:
            classes = _compiled(jvm, relay)
            with suppress(Py4JError):  # the adapter warns when it misses the class, and reads rows
                classes |= _compiled(jvm, columnar)
    except (Py4JError, OSError, ValueError) as error:
        why = getattr(error, "java_exception", error)
        reason = f"cannot compile the JVM adapter for Spark {pyspark.__version__}: {why}"
        hint = "it needs Java and the jars of a full PySpark; without it, use the options columns and predicate"
        raise PbioError("PBIO_NO_ADAPTER", reason, hint=hint) from None
    content = io.BytesIO()
    with zipfile.ZipFile(content, "w", zipfile.ZIP_DEFLATED) as jar:
        # Without times, jars of the same classes are equal: Spark refuses another jar of a name that it has.
        jar.writestr(zipfile.ZipInfo(SERVICE), "pbio_spark.Relay$Pbio\npbio_spark.Relay$Bp5\n")
        for name, code in sorted(classes.items()):
            jar.writestr(zipfile.ZipInfo(f"{name.replace('.', '/')}.class"), code)
    return content.getvalue()


def _compiled(jvm: Any, text: str) -> dict[str, bytes]:
    compiler = jvm.org.codehaus.janino.SimpleCompiler()
    compiler.setTargetVersion(8)
    compiler.cook(text)
    return {name: bytes(code) for name, code in compiler.getBytecodes().items()}


@contextmanager
def _jvm() -> Iterator[Any]:
    """Spark's JVM if it runs, else one with Spark's jars."""
    if SparkContext._jvm is not None:
        yield SparkContext._jvm
        return
    jars = os.path.join(_find_spark_home(), "jars", "*")
    java = os.path.join(home, "bin", "java") if (home := os.environ.get("JAVA_HOME")) else "java"
    gateway = JavaGateway.launch_gateway(classpath=jars, java_path=java, die_on_exit=True, enable_auth=True)
    try:
        yield gateway.jvm
    finally:
        gateway.shutdown()
