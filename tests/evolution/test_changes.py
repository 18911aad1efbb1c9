"""Real changes, declared by the writer and by the reader, and read down, up and plainly."""

from random import Random

import pytest

import pbio_spark as pbio
from tests.evolution.changes import BAD, CHANGES, TWO_MEANINGS, spell
from tests.selection import LONG, sample

UNCHANGED = ("16 renumbered byte", "33 another epoch")
"""Without `evolve`, only the patterns of `cHeader` tell their versions apart."""


def comparable(value):
    if isinstance(value, dict):
        return {name: comparable(part) for name, part in value.items()}
    return list(map(comparable, value)) if isinstance(value, list) else "NaN" if value != value else value


def read(folder, **options):
    return comparable(pbio.read_arrow(folder, **options).sort_by("id").to_pylist())


@pytest.mark.more
@pytest.mark.parametrize(
    ("name", "by"),
    [(name, by) for name in CHANGES for by in ("evolve", "option") if by == "evolve" or name not in UNCHANGED],
)
@pytest.mark.usefixtures("doubts_warn")
def test_a_change_works_in_every_direction(tmp_path, caplog, name, by):
    change = CHANGES[name]
    old, new = types = spell(change.old), spell(change.new)
    step = {key: value for key in ("changes", "upgrade", "ecode") if (value := getattr(change, key)) is not None}
    options = {"transforms": [{"from": new, "to": old, **step}]} if by == "option" else {}
    pairs, count = (
        [*filter(None, (change.same, change.up, change.same, change.down))],
        bool(change.same) + bool(change.up),
    )
    as_old, as_new = (
        [
            {} if pair[side] == BAD else dict(zip(next(iter(type_.values())), [id_, *pair[side]], strict=True))
            for id_, pair in enumerate(pairs)
        ]
        for side, type_ in enumerate(types)
    )
    with pbio.open_writer(tmp_path / "1.ffs", old) as writer:
        writer.write(as_old[:count])
    sent = new if options else pbio.evolve(old, new, **step)
    with pbio.open_writer(tmp_path / "2.ffs", sent) as writer:
        writer.write(as_new[count:])

    for version, rows in (("oldest", as_old), (sent if name in TWO_MEANINGS else "latest", as_new)):
        if not all(rows):
            with pytest.raises(pbio.PbioError, match=BAD):
                read(tmp_path, readerFormat=version, **options)
        mode = "FAILFAST" if all(rows) else "DROPMALFORMED"
        assert read(tmp_path, readerFormat=version, mode=mode, **options) == comparable([*filter(None, rows)])
    if name in TWO_MEANINGS:
        with pytest.raises(pbio.PbioError, match="PBIO_TWO_MEANINGS"):
            read(tmp_path, **options)
    elif change.plain == "oldest":
        assert read(tmp_path, **options) == comparable(as_old)
    elif isinstance(change.plain, str):
        with pytest.raises(pbio.PbioError, match=change.plain):
            read(tmp_path, **options)
    else:
        table = [later | earlier for earlier, later in zip(as_old, as_new, strict=True)]
        for column, values in change.plain.items():
            for row, value in zip(table[count:], values, strict=True):
                row[column] = value
        assert read(tmp_path, **options) == comparable(table)
    assert "MORPH_" not in caplog.text


def draw_changes(chance):
    """Up to four that touch different fields of flat types, each with these fields before and after it."""
    drawn, taken = [], set()
    for change in chance.sample([*CHANGES.values()], len(CHANGES)):
        types = spell(change.old), spell(change.new)
        if change.same and not isinstance(change.plain, str) and all([*type_] == ["r"] for type_ in types):
            sides = [{name: field for name, field in type_["r"].items() if name != "id"} for type_ in types]
            if taken.isdisjoint(names := {*sides[0], *sides[1]}):
                taken |= names
                drawn.append((change, sides))
    return drawn[:4]


@pytest.mark.more
@pytest.mark.parametrize("seed", sample(range(60) if LONG else range(40, 44), in_ci=4))
@pytest.mark.usefixtures("doubts_warn")
def test_changes_follow_each_other(tmp_path, seed):
    """Each version holds the same record, so a read as a version gives that version's record every time."""
    drawn, rows, form = draw_changes(chance := Random(seed)), [], None
    for number in range(len(drawn) + 1):
        fields, row = {"id": "int32"}, {"id": 0}
        for place, (change, sides) in enumerate(drawn):
            fields |= sides[place < number]
            row |= zip(sides[place < number], change.same[place < number], strict=True)
        bare, (last, _) = pbio.Format.of({"r": fields}, chance.choice(["x86-64", "sparc"])), drawn[number - 1]
        form = pbio.evolve(form, bare, last.ecode, changes=last.changes, upgrade=last.upgrade) if form else bare
        with pbio.open_writer(tmp_path / f"{number}.ffs", form) as writer:
            writer.write(row)
        rows.append(comparable(row))
    for number in (0, 2, len(drawn)):
        assert read(tmp_path, readerFormat=f"r@{number + 1}") == [rows[number]] * len(rows)
    own = {name for change, _ in drawn for name in change.plain}
    with_two_meanings = [CHANGES[name] for name in TWO_MEANINGS]
    own |= {name for change, sides in drawn if change in with_two_meanings for name in sides[0]}
    table = {name: value for row in reversed(rows) for name, value in row.items() if name not in own}
    assert read(tmp_path, columns=list(table)) == [table] * len(rows)


@pytest.mark.usefixtures("doubts_warn")
def test_only_steps_that_earlier_releases_would_skip_make_them_refuse_the_format():
    def is_refused(change):
        form = pbio.evolve(
            spell(change.old), spell(change.new), change.ecode, changes=change.changes, upgrade=change.upgrade
        )
        return b'{"version":2' in form.body

    assert [int(name.split()[0]) for name in CHANGES if is_refused(CHANGES[name])] == [
        2,
        5,
        8,
        16,
        26,
        27,
        33,
        40,
        41,
        43,
    ]
