"""Questions about the versions of a channel, asked by what its log says of it. `versioning.lineage` has the rules."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence

from morph.planning.conflicts import find_differences
from morph.units import record_to_leaves
from pbio_spark.base.refusal import refusal
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.types import AnyType, event_format, is_format_of, successor_format
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.formats.history import oldest_first, with_history
from pbio_spark.formats.store import FormatStore, stored_format
from pbio_spark.versioning.catalogue import append_histories, link_formats
from pbio_spark.versioning.lineage import load_versions
from pbio_spark.versioning.names.write_labels import find_in_space
from pbio_spark.versioning.schema_names import has_type

_EARLIER_PROGRAM = (
    "to publish with an earlier program, give it to create_channel with exist_ok=True, or for another machine to "
    "submit as format; to go back to it in the current version, spell the step otherwise, as with `+ 0`"
)
_READERS_CORRECT = "a channel corrects only its current version; readers correct others with an entry of transforms"


def find_version(
    type_: AnyType, lineage: tuple[str, ...], store: FormatStore, *, is_of_first_release: bool = False
) -> Format | None:
    """The version that a program means by a type: one of a channel, or one that their transforms lead to."""
    versions, form = load_versions(lineage, store), successor_format(type_, lineage, store)
    if form in versions.formats:
        return form
    for number, version in enumerate(versions.formats):
        if is_format_of(type_, version, is_of_first_release=is_of_first_release and not number):
            return version
    for skipped in (form, event_format(type_)):
        if skipped in versions.ancestors:
            return skipped
    bare = (older for older in versions.ancestors if not carries_transforms(form) and has_type(older, form))
    return versions.find(form) or next(bare, None)


def find_labelled(label: str, infos: Iterable[ChannelInfo], store: FormatStore, carried: Sequence[Format]) -> Format:
    """Return the format, with its history, that a writer to some channels means by a label; see `find_in_space`."""
    types = [with_history(stored_format(info.format, store), store.get) for info in infos]
    return find_in_space(label, types, store, carried)


def as_read(info: ChannelInfo, version: str | None) -> ChannelInfo:
    """A derived channel in a version of its parent, if it passes the parent's events on."""
    return info.as_of(version) if info.derivation and info.derivation.transform is None else info


def check_same_program(form: Format, version: Format, info: ChannelInfo, store: FormatStore) -> None:
    """Raise PBIO_TWO_PROGRAMS if a format would be stored as a version whose step gives other values than its own."""
    is_current = version.record == stored_format(info.format, store).record
    correct = "to correct the step, give evolve_channel that version" if is_current else _READERS_CORRECT
    choose = f"for a new meaning, evolve from the channel's version {info.format}, and for the same, use its program"
    _refuse_rival(form, version, info, store, f"{choose}; {correct}")


def check_last_program(form: Format, version: Format, info: ChannelInfo, store: FormatStore) -> None:
    """Raise PBIO_TWO_PROGRAMS unless a format has the program that a channel has got last for one of its versions."""
    later = (stored_format(key, store) for key in info.types[info.types.index(version.id.hex()) :])
    *_, last = (one for one in later if one.record == version.record)
    is_earlier = carries_transforms(form) and has_earlier_program(form, info, store)
    _refuse_rival(form, last, info, store, _EARLIER_PROGRAM if is_earlier else _READERS_CORRECT)


def check_known_programs(form: Format, info: ChannelInfo, store: FormatStore) -> None:
    """Raise PBIO_TWO_PROGRAMS if a format or an ancestor has a program that a channel's version never had."""
    versions = load_versions(info.lineage, store)
    for one in filter(carries_transforms, oldest_first(with_history(form, store.get))):
        if any(_has_same_steps(one, known) for known in (*versions.formats, *versions.ancestors)):
            continue
        version = versions.find(one)
        for alike in [version] if version else (older for older in versions.ancestors if older.record == one.record):
            check_same_program(one, alike, info, store)


def has_earlier_program(form: Format, info: ChannelInfo, store: FormatStore) -> bool:
    """Whether a format has the type and the text of steps that a channel has had before, on any machine."""
    return any(_has_same_steps(form, stored_format(key, store)) for key in info.earlier)


def _has_same_steps(first: Format, second: Format) -> bool:
    texts = [[(step.ecode, step.upgrade) for step in form.transforms] for form in (first, second)]
    return first.record == second.record and texts[0] == texts[1]


def _refuse_rival(form: Format, version: Format, info: ChannelInfo, store: FormatStore, hint: str) -> None:
    if form == version or not carries_transforms(form):
        return
    history = link_formats(append_histories((with_history(version, store.get), form)))
    for step in (step for step in history.graph.transforms if step.source == form.id.hex()):
        for rival in history.find_rivals(step):
            if fields := find_differences(history.graph, (step,), (rival,)):
                column, label = ".".join(next(iter(fields))), history.labels[step.source]
                reason = f"{info.name!r} has {label} with another program, which gives {column!r} other values"
                raise refusal("PBIO_TWO_PROGRAMS", reason, hint, column, (label,))


def is_successor(form: Format, info: ChannelInfo, store: FormatStore) -> bool:
    """Whether the transforms of a format lead to a channel's type."""
    own = stored_format(info.format, store)
    return any(has_type(older, own) for older in with_history(form, store.get).history)


def find_lineage(seen: ChannelInfo, form: Format, look_up: Callable[[int], ChannelInfo | None]) -> tuple[str, ...]:
    """The lineage for a reader that meets a format; `look_up` gives its channel, which may have evolved since."""
    now = None if form.id.hex() in seen.lineage else look_up(seen.id)
    return now.lineage if now is not None and seen.format in now.lineage else seen.lineage


def describe_event(
    seen: ChannelInfo,
    form: Format,
    store: FormatStore,
    look_up: Callable[[int], ChannelInfo | None],
    *,
    has_steps: bool,
) -> tuple[Format, ...]:
    """`ChannelVersions.describe` for a running reader; see `find_lineage`."""
    return load_versions(find_lineage(seen, form, look_up), store).describe([form], has_steps=has_steps)


def find_redefined(info: ChannelInfo, earlier: str, store: FormatStore) -> list[str]:
    """The fields that have another meaning in a channel's type than in its version with the ID `earlier`."""
    pair = stored_format(earlier, store), stored_format(info.format, store)
    return [".".join(path) for path in load_versions(info.lineage, store).list_redefined(*pair)]


def list_lost(info: ChannelInfo, earlier: str, store: FormatStore) -> list[str]:
    """The fields of the version with the ID `earlier` that a channel's type does not have under their names."""
    before, now = (record_to_leaves(stored_format(key, store).record) for key in (earlier, info.format))
    return [".".join(path) for path in before if path not in now]
