"""Options as Spark passes them -> `Options`.

Spark passes options as strings under lower-cased names. An unknown name or an invalid value is an error with a
suggestion, never ignored.

    >>> parse_options({"maxpartitionbytes": "64m", "mode": "permissive"}, Scope.READ).max_partition_bytes
    67108864
    >>> parse_options({"formatnam": "reading"}, Scope.READ)
    Traceback (most recent call last):
    pbio_spark.base.errors.PbioError: [PBIO_UNKNOWN_OPTION] unknown option 'formatnam' for read
      hint: did you mean 'formatName'?
"""

from __future__ import annotations

import json
import logging
import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import Field, fields, replace
from datetime import tzinfo
from typing import Any

from ecode.support.remedies import Remedies, Remedy
from ecode.support.suggest import suggest_names
from pbio_spark.base.doubts import Strict
from pbio_spark.base.errors import PbioError
from pbio_spark.base.option_values import WRONG, parse_option
from pbio_spark.base.plugins import load_plugin
from pbio_spark.base.remedies import is_accepted
from pbio_spark.formats.open_store import is_kafka
from pbio_spark.storage.locations import resolve_one_slash
from pbio_spark.storage.settings import STORAGE, StorageSettings, is_storage
from pbio_spark.tables.options.options import (
    DECODES,
    KAFKA_PREFIX,
    OLDER_NAMES,
    READS,
    WRITES,
    Options,
    Scope,
    option_name,
)
from pbio_spark.tables.options.printed import restore_value
from pbio_spark.tables.options.session import STRICT_SETTING, setting_to_strict, settings_to_defaults
from pbio_spark.tables.options.values import instant, predicate

HADOOP = "hadoopsecrets"
"""The option in which a source has Hadoop's settings, as JSON. Spark hides options of such a name."""


IN_CATALOG = "adapter.table"
"""The option by which the adapter marks a table of the catalog."""

OVERWRITE_FILTERS = "adapter.overwrite"
"""The option in which the adapter says, as JSON, which partitions an overwrite of a table replaces."""

READ_LISTINGS = "adapter.reads"
"""The option in which the adapter tells an overwrite, as JSON, what the scans of its query have listed."""

STREAM_BATCH = "adapter.stream"
"""The option by which the adapter marks the write of a stream's batch."""

TOLERATED = frozenset(
    {HADOOP, IN_CATALOG, OVERWRITE_FILTERS, READ_LISTINGS, STREAM_BATCH, "adapter.settled"}
    | {"path", "paths", "checkpointlocation", "queryname", "outputmode"}
    | {"serialization.format", "location", "provider", "owner", "comment", "external", "collation"}
)
"""Options that Spark itself or the adapter adds, in the second line when it creates a table."""

OF_CHANNELS = frozenset(
    {"starting_offsets", "starting_timestamp", "ending_offsets", "max_records_per_trigger"}
    | {"fail_on_data_loss", "subscriber", "producer", "producer_column", "sequence_column", "event_time_column"}
    | {"txn_app_id", "txn_version", "delivery", "sync_timeout", "services", "modulator", "parameters"}
)
OF_FILES = frozenset(
    {"format_store", "format_wait", "kafka", "path_glob_filter", "recursive_file_lookup"}
    | {"base_path", "partition_type_inference", "modified_before", "modified_after"}
    | {"ignore_missing_files", "ignore_corrupt_files", "resync", "truncated_tail", "scan_limit", "schema_inference"}
    | {"max_files_per_trigger", "max_file_age", "merge_schema"}
    | {"format_name", "max_records_per_file", "partition_columns", "partition_overwrite_mode", "index", "checksums"}
    | {"c_header"}
)
"""The options that apply only to channels, and those that apply only to files."""

OF_RAW = (
    *("c_struct", "c_include_path", "c_defines", "c_union_members", "c_skip_fields", "c_enums_as", "skip_bytes"),
    *("c_frame", "c_sync", "c_length", "c_tag", "c_checksum", "c_trailer", "c_file_header", "record_count"),
    "c_short_records",
)
"""The options that need `cHeader`."""

OF_MATCHING = ("diff_threshold", "mismatch_threshold", "field_weights", "on_reject")
"""The options that say which formats reach a wanted type, and what happens to others."""

OF_OTHER_SOURCES = {
    "subscribe": "channel",
    "assign": "channel",
    "topic": "channel",
    "subscribePattern": "channelPattern",
    "maxOffsetsPerTrigger": "maxRecordsPerTrigger",
    "where": "predicate",
}
"""Options of other sources, such as Spark's for Kafka -> their names here."""

OF_CLEANING = ("cleanSource", "sourceArchiveDir")
"""The options with which Spark's own file sources remove the files that a stream has read."""

OF_PBIO = {"filter": "where"}
"""Options of the source "pbio" -> their names in the source "bp5"."""

STEPS_HINT = Remedy("give steps between versions as a list in the option {transforms}")

MAY_BE_EMPTY = ("partition_columns",)
"""Options whose empty value has a meaning: no columns."""

TABLE_PROPERTY_PREFIX = "option."
"""The prefix under which Spark repeats the options of a table among its properties."""

log = logging.getLogger("pbio_spark.source")


def parse_options(given: Mapping[str, str], *scopes: Scope) -> Options:
    """The options as given, checked against the table; names in any case.

    Args:
        scopes: an option must apply to one of these.

    Raises PBIO_UNKNOWN_OPTION and PBIO_BAD_OPTION.
    """
    parsed = parse_table(Options, given, *scopes)
    _check_older_names(given)
    _check_programs(parsed, scopes)
    _check_nulls(parsed)
    _check_store(parsed)
    if set(scopes) <= {*READS, *WRITES}:
        _check_place(parsed, scopes)
    _check_needed(parsed)
    _check_parents(parsed, scopes)
    if "c_header" in parsed:
        from pbio_spark.tables.options.raw_files import with_raw_files

        parsed = with_raw_files(parsed, lambda own: parse_table(Options, _overridden(given, own), *scopes))
    elif set(scopes) <= set(DECODES):
        _check_without_header(parsed, given, scopes)
    if "strict" not in parsed:
        parsed["strict"] = find_session_strict(given)
    options = Options(**parsed)  # type: ignore[arg-type]
    return options if options.reads_channels or options.writes_channels else with_session(options, parsed, given)


def find_session_strict(given: Mapping[str, str]) -> Strict | None:
    """Return the session's `spark.pbio.strict`, if it came with the options. Raises PBIO_BAD_OPTION."""
    return setting_to_strict(json.loads(given.get(HADOOP, "{}")).get(STRICT_SETTING))


def with_session[T](options: T, stated: Collection[str], given: Mapping[str, str]) -> T:
    """Options in which the session's settings stand for those that were not stated."""
    defaults = settings_to_defaults(type(options), json.loads(given.get(HADOOP, "{}")))
    return replace(options, **{name: value for name, value in defaults.items() if name not in stated})  # type: ignore[type-var]


def _check_older_names(given: Mapping[str, str]) -> None:
    """Refuse an option that has different values under its two names."""
    for attribute, older in OLDER_NAMES.items():
        name = option_name(attribute)
        if len({value for key, value in given.items() if key.lower() in (name.lower(), older.lower())}) > 1:
            reason = f"options {name!r} and {older!r} are one option, but have different values"
            raise PbioError("PBIO_BAD_OPTION", reason, hint=f"give only {name}")


def _check_parents(parsed: Mapping[str, Any], scopes: tuple[Scope, ...]) -> None:
    if set(scopes) <= set(WRITES) and not all(text.target for text in parsed.get("transforms", ())):
        hint = 'a write names the version that it evolves from, by its type or ID in "to"'
        raise PbioError("PBIO_BAD_OPTION", "option 'transforms': 'to' is missing", hint=hint)


def _overridden(given: Mapping[str, str], own: Mapping[str, str]) -> dict[str, str]:
    names = {name.lower() for name in own}
    return {**{name: value for name, value in given.items() if name.lower() not in names}, **own}


def _check_without_header(parsed: Mapping[str, object], given: Collection[str], scopes: tuple[Scope, ...]) -> None:
    """Refuse the options of raw records. A table in the catalog may have `machine` for writing."""
    for name in OF_RAW:
        if name in parsed:
            hint = "give the header of the raw records; FFS files describe themselves"
            raise PbioError("PBIO_BAD_OPTION", f"option {option_name(name)!r} needs cHeader", hint=hint)
    if "machine" in parsed and TABLE_PROPERTY_PREFIX + "machine" not in map(str.lower, given):
        reason = f"option 'machine' does not apply to {' or '.join(scopes)} without cHeader"
        raise PbioError("PBIO_UNKNOWN_OPTION", reason, hint="FFS files name their machine: leave it out")


def parse_table(table: type[Any], given: Mapping[str, str], *scopes: Scope) -> dict[str, object]:
    """The options as given, checked against a table of options, by attribute.

    Raises PBIO_UNKNOWN_OPTION and PBIO_BAD_OPTION.
    """
    parsed: dict[str, object] = {}
    times: dict[str, str] = {}
    settings = _settings(given)
    for key, value in given.items():
        entry = _entry(table, key, scopes, given)
        if entry is None:
            continue
        if entry.name == STORAGE:
            parsed[STORAGE] = settings.arguments
            continue
        if entry.name == "kafka" and key.lower().startswith(KAFKA_PREFIX):
            setting = key[len(KAFKA_PREFIX) :].lower()
            parsed[entry.name] = {**parsed.get(entry.name, {}), setting: value}  # type: ignore[dict-item]
            continue
        if not value.strip() and entry.name not in MAY_BE_EMPTY:
            hint = "leave it out for the default, and check for empty variables"
            raise PbioError("PBIO_BAD_OPTION", f"option {option_name(entry.name)!r} is empty", hint=hint)
        if _is_location(entry.name, value):
            value = settings.location(value, beside=next(iter(given_paths(given)), ""))
        name, parse = option_name(entry.name), entry.metadata["parse"]
        parsed[entry.name] = parse_option(name, restore_value(name, value, parse), parse)
        if parsed[entry.name] == () and entry.name not in (*MAY_BE_EMPTY, "transforms"):
            reason = f"option {name!r} names nothing: {value[:80]!r}"
            raise PbioError("PBIO_BAD_OPTION", reason, hint="leave it out for the default")
        if parse is instant:
            times[entry.name] = value
    zone = parsed.get("time_zone")
    return parsed | {name: instant(value, zone) for name, value in times.items() if isinstance(zone, tzinfo)}


def _settings(given: Mapping[str, str]) -> StorageSettings:
    return StorageSettings.of(given, json.loads(given.get(HADOOP, "{}")))


def _is_location(name: str, value: str) -> bool:
    """Whether a value is a path in a store. Files that only the driver reads are on its disk unless they are URLs."""
    if name in ("format_store", "base_path", "schema_location"):
        return not is_kafka(value)
    return name in ("write_format", "transforms", "c_header") and re.match(r"(?!file:/[^/])\w+:/", value) is not None


def check_known(names: Collection[str], *scopes: Scope, arguments: Collection[str] = ()) -> None:
    """Raise PBIO_UNKNOWN_OPTION for the name of an unknown option, whatever its value.

    Args:
        arguments: the other keywords of a Python call, which the hint may suggest too.
    """
    for name in names:
        _entry(Options, name, scopes, names, arguments)


def _entry(
    table: type[Any], key: str, scopes: tuple[Scope, ...], given: Collection[str], arguments: Collection[str] = ()
) -> Field[Any] | None:
    """The entry of an option in the table; None for options that Spark adds. Raises PBIO_UNKNOWN_OPTION.

    A table in the catalog has the options of reading and of writing together, so those of other scopes are None too.
    """
    name = key.lower()
    if name in TOLERATED or name.startswith(TABLE_PROPERTY_PREFIX):
        return None
    entries = {option_name(f.name).lower(): f for f in fields(table)}
    entries |= {OLDER_NAMES[f.name].lower(): f for f in fields(table) if f.name in OLDER_NAMES}
    is_setting = name.startswith(KAFKA_PREFIX) and name != KAFKA_PREFIX
    entry = entries.get(name.partition(".")[0] if is_setting or is_storage(name) else name)
    if entry is not None and set(scopes) & set(entry.metadata["scopes"]):
        return entry
    if entry is None or TABLE_PROPERTY_PREFIX + name not in map(str.lower, given):
        raise _unknown(table, key, scopes, arguments)
    return None


def _check_programs(parsed: Mapping[str, object], scopes: Collection[Scope]) -> None:
    """Refuse a `transform` or a `filter` that is no program, but a value of `transforms` or `predicate`."""
    if re.match(r'\s*(\[|\{\s*"\w+"\s*:)', str(parsed.get("transform", ""))):
        raise PbioError("PBIO_BAD_PROGRAM", "the transform is JSON, and not E-code", hint=STEPS_HINT)
    condition = str(parsed.get("filter", ""))
    if not condition or re.search(r"\{|\binput\b", condition) or set(READS).isdisjoint(scopes):
        return
    try:
        predicate(condition)
    except (*WRONG, PbioError):
        return  # it is no SQL either, so the compiler of E-code explains it
    hint = Remedy("give it as {predicate}={}", condition)
    raise PbioError("PBIO_BAD_PROGRAM", "the filter is SQL, and not E-code", hint=hint)


def _check_place(parsed: Mapping[str, object], scopes: Collection[Scope]) -> None:
    """Refuse several ways of naming channels or columns, and options of channels mixed with those of files."""
    ways = [name for name in ("channel", "channels", "channel_pattern") if parsed.get(name)]
    starts = [name for name in ("starting_offsets", "starting_timestamp") if name in parsed]
    naming = [name for name in ("schema_location", "reader_format", "transform", "field_aliases") if name in parsed]
    for given in (ways, starts, naming[:2] if "schema_location" in parsed else []):
        if len(given) > 1:
            raise PbioError(
                "PBIO_BAD_OPTION",
                f"options {' and '.join(map(option_name, given))} exclude each other",
                hint="leave one of them out",
            )
    is_read = set(scopes) <= set(READS)
    of_sink = {"fail_on_data_loss"} if Scope.WRITE_STREAM in scopes else set()
    of_reads = {"checksums"} if is_read else set()  # events are always written with them
    is_channels = bool(ways or parsed.get("channel_column"))
    for name in parsed:
        if name in (OF_FILES - of_reads if is_channels else OF_CHANNELS - of_sink):
            hint = Remedy("name the channels to read with channel, channels or {channelPattern}")
            if not is_read:
                hint = Remedy("name the channel to publish to with channel, or for each row with {channelColumn}")
            raise PbioError(
                "PBIO_BAD_OPTION",
                f"option {option_name(name)!r} does not apply to " + ("channels" if is_channels else "files"),
                hint="leave it out; it is an option of files" if is_channels else hint,
            )
    if "modulator" in parsed and "channel" not in parsed:
        reason = f"option 'modulator' does not apply to {' or '.join(map(option_name, ways))}"
        raise PbioError("PBIO_BAD_OPTION", reason, hint="it makes events of one channel: name it with channel")
    if ("txn_app_id" in parsed) != ("txn_version" in parsed):
        raise PbioError("PBIO_BAD_OPTION", "txnAppId and txnVersion need each other", hint="give both, or neither")


def _check_needed(parsed: Mapping[str, object]) -> None:
    """Refuse, or warn of, options that change nothing without another one."""
    if "parameters" in parsed and "modulator" not in parsed:
        raise PbioError(
            "PBIO_BAD_OPTION",
            "option 'parameters' needs modulator, the code that uses them",
            hint="parameters of a derived channel are changed with ChannelSpace.set_parameters, or `pbio space set`",
        )
    if "sync_timeout" in parsed and parsed.get("delivery") != "sync":
        log.warning("option 'syncTimeout' has no effect without delivery=sync: the write waits for no subscriber")
    # The type of a channel is a wanted type.
    if not any(parsed.get(name) for name in ("reader_format", "channel", "channels", "channel_pattern")):
        for name in OF_MATCHING:
            if parsed.get(name, {}) != {}:
                log.warning("option %r has no effect without readerFormat: every record is read", option_name(name))


def _check_store(parsed: Mapping[str, object]) -> None:
    """Refuse options that make sense only with a format store."""
    store = parsed.get("format_store")
    if "kafka" in parsed and not (isinstance(store, str) and is_kafka(store)):
        name = f"kafka.{next(iter(parsed['kafka']))}"  # type: ignore[call-overload]
        reason = f"option {name!r} is for a format store in Kafka, but none is given"
        raise PbioError("PBIO_BAD_OPTION", reason, hint=Remedy("{formatStore}=kafka://host:port/topic names one"))
    if "format_wait" in parsed and store is None:
        hint = "it waits for formats that a store lacks: name the store, or leave it out"
        raise PbioError("PBIO_BAD_OPTION", "option 'formatWait' needs formatStore", hint=hint)
    if isinstance(store, str) and is_kafka(store):
        load_plugin("parse_address")(store)


def _check_nulls(parsed: Mapping[str, object]) -> None:
    """Refuse `nulls` and `nullValue` that contradict each other."""
    said = parsed.get("nulls")
    if said == "value" and "null_value" not in parsed:
        reason, hint = (
            "nulls=value needs nullValue",
            Remedies(Remedy("give the value with {nullValue}"), Remedy("keep nulls with {nulls}=mask"), by=", or "),
        )
        raise PbioError("PBIO_BAD_OPTION", reason, hint=hint)
    if said not in (None, "value") and "null_value" in parsed:
        raise PbioError(
            "PBIO_BAD_OPTION",
            f"option 'nullValue' does not apply to nulls={said}",
            hint=Remedy("leave one of them out: {nullValue} alone is {nulls}=value"),
        )


def _unknown(table_of: type[Any], key: str, scopes: tuple[Scope, ...], arguments: Collection[str]) -> PbioError:
    """The error for an option that is unknown or applies elsewhere. Spark has lower-cased its name."""
    table = {option_name(f.name): f.metadata["scopes"] for f in fields(table_of)}
    places = {name: " and ".join(its) for name, its in table.items()}
    elsewhere = OF_OTHER_SOURCES if table_of is Options else OF_PBIO
    spelling = {name.lower(): name for name in (*elsewhere, *OF_CLEANING, *table)}
    spelling |= {OLDER_NAMES[f.name].lower(): option_name(f.name) for f in fields(table_of) if f.name in OLDER_NAMES}
    name, place = spelling.get(key.lower(), key), " or ".join(scopes)
    if name in table:
        reason, hint = f"option {name!r} does not apply to {place}", f"it is an option of {places[name]}"
        return PbioError("PBIO_UNKNOWN_OPTION", reason, hint=hint)
    known = [name for name, its in table.items() if set(scopes) & set(its) and is_accepted(name)]
    hint = suggest_names(key, dict.fromkeys((*known, *arguments)), "docs/reference/options.md")
    if name in elsewhere:
        own = elsewhere[name]
        hint = f"it is called {own!r} here" + ("" if own in known else f", an option of {places[own]}")
    if name in OF_CLEANING:
        hint = (
            "leave it out, since this source never deletes or moves files; run the stream with "
            "trigger(availableNow=True), and after it has ended, delete or move the files that were complete "
            "at its start"
        )
    if key.lower() == "badrecordspath" and table_of is Options:  # an option of Databricks
        hint = Remedy(
            "use {mode}=PERMISSIVE, and add the column _corrupt_record to the schema, which then holds bad records"
        )
    if key.lower().removeprefix("cloudfiles.") == "includeexistingfiles" and "modifiedAfter" in known:  # the same
        hint = Remedy(
            "leave it out to read the existing files too; to skip them, give {modifiedAfter} the time of the "
            "query's first start, and keep that time in later runs"
        )
    return PbioError("PBIO_UNKNOWN_OPTION", f"unknown option {name!r} for {place}", hint=hint)


def paths_of(given: Mapping[str, str]) -> tuple[str, ...]:
    """The paths to load or save, as every process understands them; call it on the driver.

    Raises PBIO_NO_PATH if none is given, and what `StorageSettings.location` raises.
    """
    paths = given_paths(given)
    if not paths:
        raise PbioError(
            "PBIO_NO_PATH",
            "the path is missing",
            hint="give one to load() or save(); a table made with CREATE TABLE ... USING pbio keeps its path and "
            "options only with the JVM adapter, which pbio_spark.register(spark) switches on; without it, use CREATE "
            "TEMPORARY VIEW, SELECT * FROM t WITH (path = '...'), or INSERT INTO t WITH (path = '...') SELECT ...",
        )
    return locations_of(paths, given)


def locations_of(paths: Sequence[str], given: Mapping[str, str]) -> tuple[str, ...]:
    """Paths with the settings that options give for their stores. Raises what `StorageSettings.location` raises."""
    settings = _settings(given)
    paths = [resolve_one_slash(path) for path in paths]
    found = tuple(settings.location(path) if HADOOP in given or "://" in path else path for path in paths)
    others = (value for name, value in given.items() if not is_storage(name) and name != HADOOP)
    if settings.arguments and not any("://" in text for text in (*found, *others)):
        log.warning("options %s.* have no effect on the local disk", STORAGE)
    return found


def given_paths(given: Mapping[str, str]) -> tuple[str, ...]:
    folded = {key.lower(): value for key, value in given.items()}
    return (folded["path"],) if "path" in folded else tuple(json.loads(folded.get("paths", "[]")))
