"""Compiles the adapter with Janino, the compiler among Spark's own jars, keeps it with the kernels, and installs it."""

from __future__ import annotations

import io
import os
import tempfile
import zipfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import pyspark
from py4j.java_gateway import JavaGateway
from py4j.protocol import Py4JError, Py4JJavaError
from pyspark import SparkContext, find_spark_home

from ecode.native.cache import folder, write_whole
from pbio_spark.base.errors import PbioError
from pbio_spark.spark.adapter.sources import read_sources, source_hash
from pbio_spark.spark.compat import TESTED, VERSION

SERVICE = "META-INF/services/org.apache.spark.sql.sources.DataSourceRegister"

_FOR_TESTED = ("Columnar", "ColumnarVector", "StreamPushdown", "StreamPart", "WorkerKeeper", "WorkerLease")
"""The classes that rely on how Spark keeps batches and workers, and counts a stream's rows. They are optional."""

_LOADER = """
public class Loader extends ClassLoader {
    public Class loadClass(String name) throws ClassNotFoundException {
        if (name.startsWith("pbio_spark.")) throw new ClassNotFoundException(name);
        return org.apache.spark.SparkContext.class.getClassLoader().loadClass(name);
    }
}"""


def adapter_jar() -> Path:
    """The jar for the installed Spark, in the private cache. Raises PBIO_NO_ADAPTER."""
    path = (folder() or Path(tempfile.mkdtemp())) / f"pbio-adapter-{pyspark.__version__}-{source_hash()}.jar"
    if not zipfile.is_zipfile(path):
        content = _build_jar()
        try:
            write_whole(path, content)
        except OSError:  # a cache that is full or read-only
            write_whole(path := Path(tempfile.mkdtemp()) / path.name, content)
    return path


def installed_jar() -> Path:
    """The place among Spark's own jars, from which every session loads the adapter."""
    return Path(find_spark_home._find_spark_home(), "jars", "pbio-adapter.jar")


def install_jar() -> Path:
    """Put the jar among Spark's own. Raises PBIO_NO_ADAPTER and PBIO_NO_PERMISSION."""
    content, path = adapter_jar().read_bytes(), installed_jar()
    with _changing(path):
        write_whole(path, content)  # a running JVM keeps the file that it has open
        path.chmod(0o644)
    return path


def uninstall_jar() -> Path:
    """Remove the jar from Spark's own, if it is there. Raises PBIO_NO_PERMISSION."""
    with _changing(path := installed_jar()):
        path.unlink(missing_ok=True)
    return path


@contextmanager
def _changing(path: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        hint = "ask its owner; or write the jar with `pbio jar -o FILE`, and name that in spark.jars"
        reason = f"cannot change the jars of Spark: {error.strerror}"
        raise PbioError("PBIO_NO_PERMISSION", reason, file=str(path), hint=hint) from None


def _build_jar() -> bytes:
    minor = ".".join(map(str, VERSION))
    sources = {
        name: text.replace("@SPARK@", minor).replace("@BUILD@", source_hash()) for name, text in read_sources().items()
    }
    classes: dict[str, bytes] = {}
    try:
        with _jvm() as jvm:
            if VERSION in TESTED:  # another Spark may keep or free batches in other ways
                with suppress(Py4JError):  # the adapter warns when it misses the classes, and reads rows
                    classes = _compile(jvm, sources)
            for_rows = {name: text for name, text in sources.items() if name not in _FOR_TESTED}
            try:
                classes = classes or _compile(jvm, for_rows)
            except Py4JJavaError as error:  # whose text is in the JVM, which may end with this block
                raise ValueError(str(error.java_exception)) from None
    except (Py4JError, OSError, ValueError) as error:
        reason = f"cannot compile the JVM adapter for Spark {pyspark.__version__}: {error}"
        hint = "it needs Java and the jars of a full PySpark; without it, use the options columns and predicate"
        raise PbioError("PBIO_NO_ADAPTER", reason, hint=hint) from None
    content = io.BytesIO()
    with zipfile.ZipFile(content, "w", zipfile.ZIP_DEFLATED) as jar:
        # Without times, jars of the same classes are equal: Spark refuses another jar of a name that it has.
        jar.writestr(zipfile.ZipInfo(SERVICE), "pbio_spark.Relay$Pbio\npbio_spark.Relay$Bp5\n")
        for name, code in sorted(classes.items()):
            jar.writestr(zipfile.ZipInfo(name), code)
    return content.getvalue()


def _compile(jvm: Any, sources: Mapping[str, str]) -> dict[str, bytes]:
    """The class files of sources, by their paths in a jar."""
    resources = jvm.org.codehaus.commons.compiler.util.resource
    kind = jvm.java.lang.Class.forName("org.codehaus.commons.compiler.util.resource.Resource")
    units, classes = jvm.java.lang.reflect.Array.newInstance(kind, len(sources)), resources.MapResourceCreator()
    for place, (name, text) in enumerate(sources.items()):
        units[place] = resources.StringResource(f"pbio_spark/{name}.java", text)
    compiler = jvm.org.codehaus.janino.Compiler()
    compiler.setTargetVersion(8)
    compiler.setDebugSource(True)
    compiler.setDebugLines(True)
    compiler.setIClassLoader(jvm.org.codehaus.janino.ClassLoaderIClassLoader(_spark_classes(jvm)))
    compiler.setClassFileFinder(resources.ResourceFinder.EMPTY_RESOURCE_FINDER)
    compiler.setClassFileCreator(classes)
    compiler.compile(units)
    return {name: bytes(code) for name, code in classes.getMap().items()}


def _spark_classes(jvm: Any) -> Any:
    """A class loader without any adapter that the JVM has already: Janino would prefer its classes to the sources."""
    compiler = jvm.org.codehaus.janino.SimpleCompiler()
    compiler.cook(_LOADER)
    return compiler.getClassLoader().loadClass("Loader").newInstance()


@contextmanager
def _jvm() -> Iterator[Any]:
    """Spark's JVM if it runs, else one with Spark's jars."""
    if SparkContext._jvm is not None:
        yield SparkContext._jvm
        return
    jars = os.path.join(find_spark_home._find_spark_home(), "jars", "*")
    java = os.path.join(home, "bin", "java") if (home := os.environ.get("JAVA_HOME")) else "java"
    gateway = JavaGateway.launch_gateway(classpath=jars, java_path=java, die_on_exit=True, enable_auth=True)
    try:
        yield gateway.jvm
    finally:
        gateway.shutdown()
