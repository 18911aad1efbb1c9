"""Every kind of read of a history, each with what the model allows it to give."""

import io
from contextlib import redirect_stdout
from dataclasses import dataclass, replace
from itertools import pairwise
from random import Random
from unittest.mock import patch

import pytest

import pbio_spark as pbio
from morph import MorphError
from pbio_spark import cli
from tests.evolution import model
from tests.evolution.folders import Folder, to_schema
from tests.evolution.histories import KEYS, History, describe_fields, list_numbers, spell_step
from tests.evolution.model import FAILS
from tests.spark.channels.query import Query
from tests.spark.channels.query import columns as to_spark

QUIET = {"onUnfilled": "ignore"}
WIDEST = {"int16": "int64", "int32": "int64", "float32": "float64"}


@dataclass
class Read:
    """What a read gave, and what it may give.

    Attributes:
        rows: by ID, the values by path; or the text of an error.
        allowed: by path, by each version that the column may be bound to, and by ID: the outcomes.
        refusals: the codes with which the read may refuse to guess.
    """

    label: str
    rows: dict | str
    allowed: dict
    refusals: tuple = ()

    def find_faults(self, records):
        columns = [column for bindings in self.allowed.values() for column in bindings.values()]
        if isinstance(self.rows, str):
            may_fail = any(FAILS in outcomes for column in columns for outcomes in column.values())
            if not (may_fail or self.rows.startswith(self.refusals)):
                yield f"fails with {self.rows}"
        elif sorted(self.rows) != sorted(columns[0]):
            yield f"gives the records {sorted(self.rows)}, not {sorted(columns[0])}"
        else:
            if surplus := {path for row in self.rows.values() for path in row} - set(self.allowed):
                yield f"also gives {sorted(surplus)}"
            for path, bindings in self.allowed.items():
                faults = [self._compare(path, *binding, records) for binding in bindings.items()]
                if all(faults):
                    yield "; or ".join(faults)

    def _compare(self, path, reference, column, records):
        for id_, outcomes in column.items():
            value = self.rows[id_].get(path)
            if not any(is_same(path, value, outcome) for outcome in outcomes):
                return f"{path} of {reference} is {value!r}, not in {outcomes}, for {records[id_]}"
        return None


def is_same(path, value, outcome):
    if outcome is None and path.startswith("items."):
        return all(element is None for element in value or [])
    if outcome == [] and path.startswith("items."):
        return not value
    is_float = any(isinstance(part, int | float) for part in (outcome if isinstance(outcome, list) else [outcome]))
    return value == outcome or (is_float and value == pytest.approx(outcome, abs=1e-6))


def flatten(row):
    values = {name: value for name, value in row.items() if name not in ("gps", "items")}
    values |= {f"gps.{name}": value for name, value in (row.get("gps") or {}).items()}
    items = row.get("items") or []
    items = [*items.values()] if isinstance(items, dict) else [i[1] if isinstance(i, tuple) else i for i in items]
    for name in {name for item in items for name in item or ()}:
        values[f"items.{name}"] = [item and item[name] for item in items]
    return values


def attempt(read, *arguments):
    try:
        rows = read(*arguments)
    except (pbio.PbioError, MorphError) as error:
        return f"{error.code} {error}"
    assert len({row["id"] for row in rows}) == len(rows)
    return {row["id"]: flatten(row) for row in rows}


def read_rows(path, **options):
    return attempt(lambda: pbio.read_arrow(path, **QUIET, **options).to_pylist())


def expect(folder, bindings, columns=None, since=0):
    """What the model allows for the records from an ID on. A read that names no version gives its `columns`."""
    known = folder.list_known(*model.unite(bindings.values()))

    def read(path, reference, writer, values):
        if columns is None:
            return model.read_field(values, writer, reference, path, known)
        return model.read_column(values, writer, reference, path, known, columns[path])

    records = list(folder.records.items())[since:]
    return {
        path: {reference: {id_: read(path, reference, *record) for id_, record in records} for reference in references}
        for path, references in bindings.items()
    }


def bind_to(version):
    return {path: [version] for path in version.fields}


def merge_fields(versions):
    """The widest field of each path."""
    return dict(
        sorted((pair for version in versions for pair in version.fields.items()), key=lambda pair: pair[1].type)
    )


def widen(fields):
    return {path: replace(member, type=WIDEST.get(member.type, member.type)) for path, member in fields.items()}


def choose_fields(chance, fields):
    return {path: member for path, member in fields.items() if path in KEYS or chance.random() < 0.6}


def has_two_meanings(folder, paths):
    """Whether any of some fields has had two quantities or units in the versions that the files describe."""
    members = ([version.fields[path] for version in folder.list_known() if path in version.fields] for path in paths)
    return any(len({(member.quantity, member.unit) for member in of_path}) > 1 for of_path in members)


def refuse_two_meanings(folder, paths):
    return ("PBIO_TWO_MEANINGS",) * has_two_meanings(folder, paths)


def refuse_cut_history(folder):
    """Some file may begin its history after the first version."""
    return ("PBIO_UNSTABLE_NUMBER",) * (folder.has_bare_files or bool(folder.history.with_bare_parent))


def read_version(folder, version, name, label):
    refusals = ()
    if label in ("number", "oldest"):
        refusals = refuse_cut_history(folder)
    elif label == "latest":
        refusals = refuse_two_meanings(folder, version.fields)
    rows = read_rows(folder.path, readerFormat=name)
    return Read(f"as {version} by {label}", rows, expect(folder, bind_to(version)), refusals)


def read_named(folder, chance):
    folder.fill()
    known, history = folder.list_known(), folder.history
    version = chance.choice(
        [new for new in history.versions if set(folder.list_needed([new])) <= {new, *folder.written}]
    )
    names = {"format": folder.formats[version]}
    if version in known and history.owns_type(version):
        names["type"] = history.to_json(version.fields)
    if [other for other in known if other.number == version.number] == [version]:
        names["number"] = f"reading@{version.number}"
    for label, name in names.items():
        yield read_version(folder, version, name, label)


def read_oldest(folder, _chance):
    folder.fill()
    yield read_version(folder, folder.history.versions[0], "oldest", "oldest")


def read_latest(folder, _chance):
    """Of several branches, none need be the latest. After a rollback, a bare parent makes no branch."""
    folder.fill()
    ends = model.keep_latest(folder.list_known())
    if len(ends) == 2 and ends[1] in folder.history.with_bare_parent:
        rollback, (parent, *others) = ends[0], ends[1].steps
        if not others and parent in rollback.lineage and parent.fields == rollback.fields:
            del ends[0]
    if len(ends) == 1:
        yield read_version(folder, ends[0], "latest", "latest")
    else:
        yield read_version(folder, ends[-1], folder.formats[ends[-1]], "format")


def read_plain(folder, _chance):
    folder.fill()
    allowed = expect(folder, model.bind_plain(folder.written), merge_fields(folder.written))
    rows = read_rows(folder.path)
    units = (
        {version.fields[path].unit for version in folder.list_known() if path in version.fields} for path in allowed
    )
    if any(len(of_path - {None}) > 1 for of_path in units):
        assert isinstance(rows, str), f"a column has had two units in {folder.history}"
    yield Read("plain", rows, allowed, refuse_two_meanings(folder, allowed))


def read_schema(folder, chance):
    folder.fill()
    known = folder.list_known()
    own = chance.choice(known).fields
    fields = chance.choice([own, choose_fields(chance, own), choose_fields(chance, merge_fields(known))])
    fields = widen(fields)
    bindings, has_units = model.bind_schema(fields, folder.written, known), chance.random() < 0.3
    for path, member in fields.items():
        if has_units and member.unit:
            bindings[path] = [
                other for other in known if path in other.fields and other.fields[path].unit == member.unit
            ]
    label = f"schema {describe_fields(fields) if has_units else sorted(fields)}"
    yield Read(
        label,
        read_rows(folder.path, schema=to_schema(fields, has_units, folder.history.has_map)),
        expect(folder, bindings, fields),
        refuse_two_meanings(folder, fields),
    )


def read_subset(folder, chance):
    folder.fill()
    known = folder.list_known()
    chosen, widest = choose_fields(chance, chance.choice(known).fields), merge_fields(known)
    fields = {path: replace(member, type=widest[path].type, default=None) for path, member in chosen.items()}
    allowed = expect(folder, dict.fromkeys(fields, model.bind_type(fields, folder.written, known)))
    for path, bindings in allowed.items():
        for reference, column in bindings.items():
            for id_, (writer, values) in folder.records.items():
                column[id_] += model.read_unlinked(values, writer, reference, path, known)
    type_ = folder.history.to_json(fields)
    rows = read_rows(folder.path, readerFormat=type_)
    yield Read(f"as {describe_fields(fields)}", rows, allowed, refuse_two_meanings(folder, fields))


def read_whole(folder, chance):
    """A plain read or one as a version, with its options and its fields."""
    if chance.random() < 0.6:
        return next(read_plain(folder, chance)), {}, merge_fields(folder.written)
    folder.fill()
    version = chance.choice(folder.list_known())
    form = folder.formats[version]
    return read_version(folder, version, form, "format"), {"readerFormat": form}, version.fields


def expect_same(rows, paths):
    return {path: {"the whole table": {id_: [row.get(path)] for id_, row in rows.items()}} for path in paths}


def read_columns(folder, chance):
    whole, options, fields = read_whole(folder, chance)
    yield whole
    paths = list(choose_fields(chance, fields))
    columns = paths
    if folder.history.has_map:  # which is read whole
        paths = [path for path in fields if path in paths or path.startswith("items.")]
        columns = list(dict.fromkeys("items" if path.startswith("items.") else path for path in paths))
    has_failed = isinstance(whole.rows, str)
    allowed = {path: whole.allowed[path] for path in paths} if has_failed else expect_same(whole.rows, paths)
    rows = read_rows(folder.path, columns=columns, **options)
    yield Read(f"{whole.label}, columns={paths}", rows, allowed, () if options else refuse_two_meanings(folder, paths))


def read_matching(folder, chance, option, conditions):
    whole, options, fields = read_whole(folder, chance)
    yield whole
    path = chance.choice(list_numbers(fields) or ["id"])
    if not isinstance(whole.rows, str):
        for text, holds in conditions.items():
            kept = {id_: row for id_, row in whole.rows.items() if holds(row.get(path))}
            rows = read_rows(folder.path, **options, **{option: text % path})
            yield Read(f"{whole.label}, {option}={text % path}", rows, expect_same(kept, fields))


def read_with_predicate(folder, chance):
    conditions = {
        "%s > 20": lambda value: value is not None and value > 20,
        "%s <= 8": lambda value: value is not None and value <= 8,
        "%s IS NULL": lambda value: value is None,
    }
    return read_matching(folder, chance, "predicate", dict([chance.choice(list(conditions.items()))]))


def read_with_filter(folder, chance):
    return read_matching(folder, chance, "filter", {"{ return input.%s > 5; }": lambda value: (value or 0) > 5})


def read_stream(folder, chance):
    """It restarts before each file, when the earlier files may have expired. A schema may gain columns then."""
    versions, offset = folder.choose_versions(folder.history.versions), None
    first, root = versions[0], folder.history.versions[0]
    names = {"latest": "latest", "oldest": "oldest", "ID": folder.formats[first].id.hex()}
    names["type"] = pbio.record_to_json(folder.formats[root].record)
    way = chance.choice([*names, "schema", "schema", "growing schema"])
    bindings, columns = (
        bind_to(root if way in ("oldest", "type") else first),
        None if way in names else widen(first.fields),
    )

    def restart():
        nonlocal offset
        if columns:
            schema = to_spark(
                *((column.name, column.type) for column in to_schema(columns, has_map=folder.history.has_map))
            )
            query = Query(folder.path, offset, schema, **QUIET)
        else:
            query = Query(folder.path, offset, readerFormat=names[way], **QUIET)
        rows, offset = query.batch(), query.offset
        return rows

    if way == "latest":  # a restart is refused if the word has come to mean another version
        versions = [version for version in versions if version in first.lineage]
    may_expire = way not in ("ID", "latest") and set(versions) <= set(folder.list_whole())
    for version in versions:
        since = len(folder.records)
        if since and may_expire and chance.random() < 0.6:
            folder.expire()
        folder.write(version)
        if way == "growing schema":
            columns = widen(version.fields) | columns
            fresh = model.bind_schema(columns, folder.written, folder.list_known())
            bindings = fresh | bindings
        rows = attempt(restart)
        refusals = refuse_cut_history(folder) * (way == "oldest")
        yield Read(f"stream by {way}, batch of {version}", rows, expect(folder, bindings, columns, since), refusals)
        if isinstance(rows, str):
            return


def read_channel(folder, chance):
    space = pbio.ChannelSpace.create(folder.path / "space")
    channel = space.create_channel("readings", folder.formats[folder.history.versions[0]])
    versions = folder.choose_versions(folder.list_whole())
    events = [(row, folder.formats[version]) for version in versions for row in folder.draw_rows(version)]
    reader = chance.choice(folder.list_known())

    def is_refused(version, values):
        root, known = folder.history.versions[0], folder.list_known()
        return any(model.FAILS in model.read_field(values, version, root, path, known) for path in root.fields)

    def publish_and_read():
        for row, form in events:
            try:
                channel.submit(row, format=form)
            except pbio.PbioError as error:  # a channel takes no value beyond its own type
                if error.code != "PBIO_VALUE_BEYOND_TYPE" or not is_refused(*folder.records[row["id"]]):
                    raise
                del folder.records[row["id"]]
        return pbio.read_arrow(space.root, channel="readings", readerFormat=folder.formats[reader], **QUIET).to_pylist()

    yield Read(f"channel of {versions} as {reader}", attempt(publish_and_read), expect(folder, bind_to(reader)))


def read_topic(folder, chance):
    store, messages = pbio.FolderStore(folder.path), []
    for version in folder.choose_versions(folder.list_whole()):
        messages += map(pbio.PbioSerializer(folder.formats[version], store), folder.draw_rows(version))
    reader = chance.choice(folder.list_known())
    rows = attempt(list, map(pbio.PbioDeserializer(store, folder.formats[reader]), messages))
    allowed = expect(folder, bind_to(reader))
    lost = (
        None in allowed[path][reader][id_] or path.startswith("items.")
        for id_, (writer, _) in folder.records.items()
        for path in reader.fields.keys() & writer.fields.keys()
    )
    yield Read(f"topic of {folder.written} as {reader}", rows, allowed, ("PBIO_UNFILLED",) * any(lost))


def run_check(old, new):
    arguments = ["pbio", "check", str(old), str(new)]
    with patch("sys.argv", arguments), redirect_stdout(io.StringIO()), pytest.raises(SystemExit) as stopped:
        cli.main()
    return stopped.value.code or 0


def read_checked(folder, chance):
    """If `pbio check` passes a pair, no record fails, and one without nulls fills every field. Mere copies pass."""
    versions = folder.history.versions
    new = chance.choice(folder.list_whole()[1:])
    old = chance.choice([version for version in versions if version in new.lineage - {new}])
    new_file, old_file = folder.write(new), folder.write(old)
    code, routes = run_check(old_file, new_file), model.find_routes(new, old, versions)
    types = {(member.quantity, member.type) for route in routes for stop in route for member in stop.fields.values()}
    is_plain = len(types) == len(dict(types)) and all(
        model.is_copied(path, route) for route in routes for path in old.fields
    )
    yield Read(f"check {old} {new}", {0: {"exit": code}}, {"exit": {"the command": {0: [0] if is_plain else [0, 1]}}})
    if code == 0:
        read = read_version(folder, old, folder.formats[old], f"format, after check has passed {new}")
        for bindings in read.allowed.values():
            for id_, outcomes in bindings[old].items():
                outcomes[:] = [value for value in outcomes if value != FAILS and (id_ > 0 or value is not None)]
        yield read


def read_with_entries(folder, chance):
    """Bare files of a chain of versions. The reader gives its steps with types, and without if names suffice."""
    history, chain = folder.history, folder.history.versions[:1]
    for version in history.versions:
        if list(version.steps) == chain[-1:] and all(version.fields != other.fields for other in chain):
            chain.append(version)
    typed, untyped = [], []
    for version in chain:
        folder.write(version, "bare")
        for parent, step in version.steps.items():
            untyped.append(history.spell(spell_step(parent, step)))
            typed.append({"from": history.to_json(version.fields), "to": history.to_json(parent.fields), **untyped[-1]})
        reader = chance.choice(folder.written)
        forms = {"typed": typed} if version is chain[-1] else {}
        if any(entry["changes"] for entry in untyped) and are_told_by_names(folder.written):
            forms["untyped"] = chance.sample(untyped, len(untyped))
        for label, entries in forms.items():
            options = {"readerFormat": history.to_json(reader.fields), "transforms": entries or None}
            rows = read_rows(folder.path, **options)
            if isinstance(rows, str) and "a fraction is cut off" in rows:
                # An integer that became a float is refused without round(). The values must still be the model's.
                assert any(" * 100" in (text or "") for entry in entries for text in entry["changes"].values()), rows
                rows = read_rows(folder.path, **options, strict=False)
            yield Read(f"as {reader} by {label} entries up to {version}", rows, expect(folder, bind_to(reader)))


def are_told_by_names(chain):
    """Whether each name has one meaning and one life, and no version between two others would add to their values."""
    for path in merge_fields(chain):
        members = [version.fields.get(path) for version in chain]
        births = sum(bool(after and not before) for before, after in pairwise([None, *members]))
        if births > 1 or len({(member.quantity, member.unit) for member in members if member}) > 1:
            return False
    return not any(member.default for version in chain[1:-1] for member in version.fields.values())


KINDS = {
    "named": read_named,
    "oldest": read_oldest,
    "latest": read_latest,
    "plain": read_plain,
    "schema": read_schema,
    "subset": read_subset,
    "columns": read_columns,
    "predicate": read_with_predicate,
    "filter": read_with_filter,
    "stream": read_stream,
    "channel": read_channel,
    "topic": read_topic,
    "check": read_checked,
    "entries": read_with_entries,
}


def run_reads(path, seed, kind):
    """The folder and the reads of one kind. All kinds get the same files, and so share their kernels."""
    folder = Folder(path / kind / "in", History(seed, is_rich=seed % 3 == 0), Random(f"files {seed}"))
    return folder, list(KINDS[kind](folder, Random(f"{kind} {seed}")))
