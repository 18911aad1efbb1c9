"""A Spark session whose processes run this Python, whether or not its environment is active; and its JVM adapter."""

from __future__ import annotations

import logging
import os
import shutil
import sys
from collections.abc import MutableMapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from weakref import WeakKeyDictionary

import pyspark
from py4j.protocol import Py4JError
from pyspark import SparkContext
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

from pbio_spark.base.doubts import STRICT_VARIABLE, resolve_strict
from pbio_spark.base.errors import PbioError
from pbio_spark.spark.adapter.jar import adapter_jar
from pbio_spark.spark.credentials import HIDDEN
from pbio_spark.spark.hadoop import session_settings
from pbio_spark.tables.options.session import STRICT_SETTING

VARIABLE = "PYSPARK_PYTHON"
CACHE_VARIABLE = "ECODE_CACHE_DIR"
ADAPTER = "spark.pbio.adapter.enabled"

LIMIT, NO_LIMIT = "spark.sql.execution.arrow.maxBytesPerBatch", str(2**31 - 1)
"""Unless this is set, Spark recomputes the size of its batch for every row: up to half the time of a write."""

REDACTED = "spark.sql.redaction.options.regex"
"""The options whose values Spark hides from its plans."""

_WORKER_SITE = str(Path(__file__).absolute().with_name("worker_site"))

_MISSING_NAME = (AttributeError, ImportError, Py4JError, TypeError)
"""What a private name of Spark raises once it is gone. A missing Java class is a `TypeError`."""

log = logging.getLogger("pbio_spark.source")
_registered = WeakKeyDictionary[SparkSession, bool]()
_settings = WeakKeyDictionary[SparkSession, dict[str, str]]()


def spark_session(builder: SparkSession.Builder | None = None) -> SparkSession:
    """The session of `builder`, by default of `SparkSession.builder`, with Python processes that find this package.

    Spark starts its Python processes with `$PYSPARK_PYTHON`, else the first `python3` on the PATH, which has the
    package only while its environment is active. This sets the variable to the running Python, unless it is set.

    Unless the session has `spark.sql.execution.arrow.maxBytesPerBatch`, it is set to its greatest value, which makes
    writes faster (docs/speed.md). The JVM adapter is switched on, as by `register`.

    Args:
        builder: with the session's settings, such as `SparkSession.builder.master("local[4]")`.

    Raises PBIO_BAD_OPTION if given anything but a builder; PBIO_OTHER_PYTHON if Spark's JVM is already running and
    starts another Python.

    >>> import tempfile, pbio_spark as pbio
    >>> spark = pbio.spark_session()
    >>> path = tempfile.mkdtemp() + "/numbers"
    >>> spark.range(3).write.format("pbio").save(path)
    >>> spark.read.format("pbio").load(path).count()
    3
    """
    if builder is not None and not hasattr(builder, "getOrCreate"):
        reason = f"expected a builder of sessions, not {type(builder).__name__}"
        raise PbioError("PBIO_BAD_OPTION", reason, hint="spark_session(SparkSession.builder.appName('name'))")
    if VARIABLE not in os.environ:
        if getattr(SparkContext, "_gateway", None) is not None:
            _check(shutil.which("python3"))
        os.environ[VARIABLE] = sys.executable
    session = (builder or SparkSession.builder).getOrCreate()
    if LIMIT not in session.conf.getAll:
        session.conf.set(LIMIT, NO_LIMIT)
    register(session)
    return session


def register(spark: SparkSession) -> bool:
    """Switch the JVM adapter on, through which Spark pushes columns, filters, limits and counts down to the sources.

    Returns whether it is on. It stays off if `spark.pbio.adapter.enabled` is false, and with a warning if it does not
    fit this Spark. Queries give the same answers without it (docs/spark.md).
    Either way the sources get Hadoop's settings, and plans hide credentials (docs/operating.md).
    It copies `PBIO_STRICT` to `spark.pbio.strict`, unless the session has that setting.
    It also registers the sources if Spark has not found them, as with `--py-files`.

    Args:
        spark: a classic session, or one of Spark Connect.

    Raises PBIO_BAD_OPTION if given anything but a session.

    >>> import pbio_spark as pbio
    >>> from pyspark.sql import SparkSession
    >>> pbio.register(SparkSession.builder.getOrCreate())
    True
    """
    if not hasattr(spark, "readStream"):
        reason = f"expected a Spark session, not {type(spark).__name__}"
        raise PbioError("PBIO_BAD_OPTION", reason, hint="register(SparkSession.builder.getOrCreate())")
    if HIDDEN not in (redacted := spark.conf.get(REDACTED)):
        spark.conf.set(REDACTED, f"{redacted}|{HIDDEN}")
    if os.environ.get(STRICT_VARIABLE, "").strip() and spark.conf.get(STRICT_SETTING, None) is None:
        # Spark's processes have the environment of the JVM, which may have started earlier or on another machine.
        spark.conf.set(STRICT_SETTING, str(resolve_strict(None)).lower())
    try:
        if _set_up(spark):
            return True
    except _MISSING_NAME as error:
        spark.conf.set(ADAPTER, "false")  # The JVM may have got the jar meanwhile.
        reason = f"PySpark {pyspark.__version__} lacks a name that `register` needs: {error}"
        hint = "upgrade pbio-spark, or use an earlier Spark; until then the session works as a plain one"
        _warn_of_no_adapter(PbioError("PBIO_NO_ADAPTER", reason, hint=hint))
    _register_settings(spark)
    return False


def _set_up(spark: SparkSession) -> bool:
    """Prepare the sources, and add the adapter if it is wanted. Returns whether it is on."""
    is_wanted = spark.conf.get(ADAPTER, "true").lower() != "false"
    with ThreadPoolExecutor(1) as beside:  # Spark searches for sources in a new Python process, which takes seconds
        prepared = beside.submit(_prepare_sources, spark)
        if is_wanted and spark not in _registered:
            _registered[spark] = _add_jar(spark)
        prepared.result()
    return is_wanted and _registered[spark]


def _register_settings(spark: SparkSession) -> None:
    """Without the adapter, Hadoop's settings reach the sources only as part of their classes."""
    settings = session_settings(spark)
    if settings != _settings.get(spark, {}):
        from pbio_spark.spark.bp5 import Bp5DataSource
        from pbio_spark.spark.datasource import PbioDataSource

        try:
            for source in (PbioDataSource, Bp5DataSource):
                spark.dataSource.register(type(source.__name__, (source,), {"hadoop": settings}))
        except PySparkException as error:
            log.warning("the sources do not see Hadoop's settings of this session; use options storage.*: %s", error)
        _settings[spark] = settings


def _prepare_sources(spark: SparkSession) -> None:
    """Give a classic session both sources, and set the variables with which Spark starts their Python processes."""
    if ".connect." in type(spark).__module__:
        return
    _add_sources(spark)
    known = spark._jsparkSession.sessionState().dataSourceManager()
    for name in ("pbio", "bp5"):
        variables = known.lookupDataSource(name).dataSourceCls().envVars()
        _share_kernel_cache(spark, variables)
        _add_worker_site(variables)


def _add_sources(spark: SparkSession) -> None:
    """Register the sources that Spark's own search has missed: it does not look into the files of `--py-files`.

    `spark.dataSource.register` would refuse their names once the JVM has the adapter.
    """
    from pyspark.sql.udf import _wrap_function

    from pbio_spark.spark.bp5 import Bp5DataSource
    from pbio_spark.spark.datasource import PbioDataSource

    # On the driver, a stream's processes look for those files in the wrong folder; a full path leads them to the zip.
    archive, includes = getattr(sys.modules[__name__].__loader__, "archive", None), spark.sparkContext._python_includes
    if archive is not None and (full := os.path.abspath(archive)) not in includes:
        includes.insert(0, full)
    known = spark._jsparkSession.sessionState().dataSourceManager()
    in_jvm = spark._jvm.org.apache.spark.sql.execution.datasources.v2.python.UserDefinedPythonDataSource
    for source in (PbioDataSource, Bp5DataSource):
        if not known.dataSourceExists(source.name()):
            known.registerDataSource(source.name(), in_jvm(_wrap_function(spark.sparkContext, source)))


def _share_kernel_cache(spark: SparkSession, variables: MutableMapping[str, str]) -> None:
    """Give planning processes the kernel cache of the executors, unless the driver has one of its own.

    Spark starts the processes of a source that it has found by itself without the variables of `spark.executorEnv`.
    """
    folder = spark.sparkContext.environment.get(CACHE_VARIABLE)
    if folder is not None and spark._jvm.java.lang.System.getenv(CACHE_VARIABLE) is None:
        variables[CACHE_VARIABLE] = folder
    else:
        variables.pop(CACHE_VARIABLE, None)  # An earlier session of this JVM may have set it.


def _add_worker_site(variables: MutableMapping[str, str]) -> None:
    """Have the processes run our `sitecustomize`. An executor that lacks this path ignores it."""
    path = variables.get("PYTHONPATH") or ""
    if _WORKER_SITE not in path.split(os.pathsep):
        variables["PYTHONPATH"] = os.pathsep.join(filter(None, (_WORKER_SITE, path)))


def _add_jar(spark: SparkSession) -> bool:
    try:
        if spark.version.split(".")[:2] != pyspark.__version__.split(".")[:2]:
            reason = f"this is PySpark {pyspark.__version__}, but the server runs Spark {spark.version}"
            raise PbioError("PBIO_NO_ADAPTER", reason, hint="run `pbio jar` there, and add the jar to spark.jars")
        jar = adapter_jar()
        if ".connect." in type(spark).__module__:
            spark.addArtifact(str(jar))
        else:
            _add_for_all_threads(spark._jvm, jar)
            spark._jsparkSession.sessionState().resourceLoader().addJar(jar.as_uri())
        spark.readStream.format("rate").load().schema  # noqa: B018 - to find any source, Spark starts the adapter
    except (PbioError, PySparkException) as error:
        _warn_of_no_adapter(error)
        return False
    return True


def _warn_of_no_adapter(error: Exception) -> None:
    log.warning("the JVM adapter is off, so Spark pushes nothing down: %s", error)


def _add_for_all_threads(jvm: Any, jar: Path) -> None:
    """`ADD JAR` changes the class loader of its own thread only; that of `spark-submit` is above all threads'."""
    mutable = jvm.java.lang.Class.forName("org.apache.spark.util.MutableURLClassLoader")
    loader, outermost = jvm.java.lang.Thread.currentThread().getContextClassLoader(), None
    while loader is not None:
        outermost = loader if mutable.isInstance(loader) else outermost
        loader = loader.getParent()
    if outermost is not None:
        outermost.addURL(jvm.java.net.URL(jar.as_uri()))


def _check(python: str | None) -> None:
    """The JVM keeps the environment that it was started in."""
    if python is None or Path(python).parent != Path(sys.executable).parent:
        raise PbioError(
            "PBIO_OTHER_PYTHON",
            f"Spark is already running and starts its Python processes as {python or 'python3'}, not {sys.executable}",
            hint=f"call spark_session() before anything else starts Spark, or set {VARIABLE} before the program starts",
        )
