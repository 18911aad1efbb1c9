"""Creating, changing and replacing derivations, each in one commit."""

from __future__ import annotations

import hashlib
import json
import logging
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any, Literal

from ecode.support.suggest import did_you_mean
from morph.suspects.find import check_text, check_values
from morph.units import Path
from pbio_spark.base.doubts import Strict, report_doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.base.quantities import Duration, span_to_microseconds
from pbio_spark.channels.commits.checked import Keep, check_name
from pbio_spark.channels.commits.commit import Change, Create, Drop, Replace, Share
from pbio_spark.channels.commits.derivation import Derivation, ParameterBlock, When, derivation_to_json
from pbio_spark.channels.derive.check import Checked, check_derivation, is_write_refused
from pbio_spark.channels.derive.deriver import Deriver
from pbio_spark.channels.derive.meanings import check_kept_code, check_new_code, check_state, list_misread
from pbio_spark.channels.derive.modulator import Modulator, changed_block, values_to_block
from pbio_spark.channels.derive.step_doubts import list_step_doubts
from pbio_spark.channels.derive.writes import as_run, as_written, has_lengths
from pbio_spark.channels.log.derived import SharedBlock
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.log.state import ChannelInfo, State, dropped_to_error
from pbio_spark.channels.named import AnyChannel
from pbio_spark.channels.position import Position
from pbio_spark.channels.presence import subscribers
from pbio_spark.channels.presence.starts import EarlyStart, find_start, is_foreign
from pbio_spark.channels.presence.subscribers import ANONYMOUS, new_anonymous
from pbio_spark.channels.presence.watch import watch, watch_parent
from pbio_spark.channels.types import channel_format
from pbio_spark.channels.version_hints import naming_seen_version
from pbio_spark.engine.reading.request import STATE
from pbio_spark.formats import Format
from pbio_spark.formats.store import FormatStore, stored_format
from pbio_spark.formats.suspects import suspects_to_doubts
from pbio_spark.versioning.lineage import load_versions, needs_step

_LONGEST_PARENT = 150

log = logging.getLogger("pbio_spark.channels")


@dataclass(frozen=True, slots=True)
class Control:
    """What changes derivations in one space."""

    history: CommitHistory
    formats: FormatStore
    deriver: Deriver
    named: Callable[[AnyChannel, State], ChannelInfo]
    """The channel of a name. Raises PBIO_UNKNOWN_CHANNEL."""
    strict: Strict | None = None
    _costs: dict[tuple[int, int, str], int | None] = field(default_factory=dict)

    def cost(self, info: ChannelInfo) -> int | None:
        """The most units of work per event of a derived channel's code, as far as its text tells.

        None if it no longer compiles, because its parent was replaced or a format is lost.
        """
        with self.history.lock:
            parent = self.history.state.channels[self._derivation(info).parent].as_of(info.input)
        key = info.id, info.since, parent.format
        if key not in self._costs:
            try:
                form, own = (channel_format(one, self.formats) for one in (parent, info))
                programs = check_derivation(form, own, self._derivation(info)).programs
            except PbioError:
                self._costs[key] = None
            else:
                costs = [one.analysis.fixed_cost for what, one in programs.items() if what != "period"]
                self._costs[key] = sum(costs)
        return self._costs[key]

    def derivation(
        self, parent: ChannelInfo, modulator: Modulator, *, is_temporary: bool = False, when: When = "always"
    ) -> tuple[Format, Checked]:
        """The type of a derived channel, and its derivation, with all programs checked.

        Raises PBIO_BAD_OPTION, PBIO_BAD_PROGRAM.
        """
        if not isinstance(modulator, Modulator):
            raise PbioError(
                "PBIO_BAD_OPTION",
                f"expected a Modulator, not {type(modulator).__name__}",
                hint="give pbio.Modulator(filter=...), or its attributes by name",
            )
        has_code = any((modulator.filter, modulator.transform, modulator.dequeue, modulator.period))
        if is_temporary and not has_code:
            raise PbioError(
                "PBIO_BAD_OPTION",
                "the modulator has no code: its subscriber would get the channel's own events",
                hint="give it filter=, transform=, dequeue= or period=, or subscribe without one",
            )
        form = channel_format(parent, self.formats)
        own = modulator.output_format(form)
        shared = None if not isinstance(modulator.parameters, str) else self._shared(modulator.parameters)
        derivation = modulator.to_derivation(parent.id, shared, is_temporary=is_temporary, known=when)
        try:
            return own, self.deriver.check(form, own, derivation)
        except PbioError as error:
            block = self.history.state.derived.blocks.get(derivation.shared)
            if block is None or block.write_delay is None or not is_write_refused(error.__cause__):
                raise
        return own, self.deriver.check(form, own, replace(derivation, writes=True))

    def bind(
        self,
        seen: ChannelInfo,
        modulator: Modulator,
        *,
        is_new: bool = True,
        is_temporary: bool = False,
        when: When = "always",
    ) -> tuple[ChannelInfo, Format, Checked]:
        """The version of a channel that code gets, and its `derivation`.

        New code gets the current version if that merely has more fields.
        """
        now = self.history.state.channels.get(seen.id, seen) if is_new else seen
        parent = now if self._only_adds(now, seen.format) else seen
        with naming_seen_version(parent, self.formats):
            return parent, *self.derivation(parent, modulator, is_temporary=is_temporary, when=when)

    def check_given_code(self, modulator: Modulator, checked: Checked, parent: ChannelInfo) -> None:
        """Report what is suspect in the programs that a call gives, and in the steps by which events reach them."""
        code, seen = f"{modulator.filter or ''} {modulator.transform or ''}", channel_format(parent, self.formats)
        newest = stored_format(parent.lineage[-1], self.formats)
        for doubt in list_step_doubts(code, seen, newest, parent.lineage, self.formats):
            report_doubt(doubt, self.strict, log=log)
        started = tuple(_list_started(as_run(checked.derivation).state.first_values, (STATE,)))
        for what, program in checked.programs.items():
            others = tuple(other for other in checked.programs.values() if other is not program)
            suspects = (
                *check_text(what, getattr(modulator, what) or ""),
                *check_values(what, program, others, started),
            )
            as_given = (one._replace(reason=as_written(one.reason), hint=as_written(one.hint)) for one in suspects)
            for doubt in suspects_to_doubts(as_given):
                report_doubt(doubt, self.strict, log=log)

    def check_kept_code(self, name: str, derived: ChannelInfo, named: str) -> None:
        """Refuse code that a program of one version gives, and that is at the sources already in another."""
        code = self._derivation(derived)
        if (parent := self.history.channel(code.parent)) is not None:
            check_kept_code(name, parent.as_of(derived.input), named, code, self.formats)

    def check_own_code(self, name: str, derived: ChannelInfo, modulator: Modulator, named: str) -> None:
        """Refuse a subscriber's new filter that would keep the old code's version, and not get the subscriber's."""
        if (parent := self.history.channel(self._derivation(derived).parent)) is None:
            return
        before = parent.as_of(derived.input)
        seen, _, checked = self.bind(before, modulator, is_temporary=True)
        if seen.format == before.format and checked.derivation.transform is None:
            check_kept_code(name, seen, named, checked.derivation, self.formats)

    def _only_adds(self, info: ChannelInfo, earlier: str) -> bool:
        pair = stored_format(earlier, self.formats), channel_format(info, self.formats)
        return earlier in info.types and load_versions(info.lineage, self.formats).only_adds(*pair)

    def replace(self, name: AnyChannel, modulator: Modulator, *, keeps_input: bool = False) -> int:
        """Replace the code of a channel from the next commit on; returns the version of that commit.

        State is kept if the programs declare the same state. The new code sees the parent's type, unless it
        `keeps_input`.
        """
        with self.history.lock:
            state = self.history.catch_up()
            info = self.named(name, state)
            known = self._derivation(info)
            parent = state.channels[known.parent].as_of(info.input if keeps_input else None)
        parent, own, made = self.bind(parent, modulator, is_temporary=known.is_temporary, when=known.when)
        self._check_replacement(info, parent, made)
        self.check_given_code(modulator, made, parent)
        self.formats.put(own)

        def change(state: State) -> Replace:
            now = self.named(name, state)
            if now.id != info.id:
                raise dropped_to_error(info.name, recreated=True)
            form = channel_format(state.channels[parent.id].as_of(now.input), self.formats)
            # If another program has replaced the code meanwhile, this replaces that.
            code = own.id.hex(), current(made.derivation, state), self._kept(form, now) == made.kept
            return Replace(info.id, *code, input_of(parent, state), self._is_step(now, own, state) or None)

        version = self.history.commit(change)
        assert version is not None
        return version

    def _check_replacement(self, info: ChannelInfo, seen: ChannelInfo, made: Checked) -> None:
        """Refuse new code that sees other meanings than the old code. Other state says that it was written anew."""
        if info.input is None or info.input == seen.format:
            return
        if not made.has_state:
            check_new_code(info.name, seen, info.input, made.derivation, self.formats)
        elif self._kept(stored_format(info.input, self.formats), info) == made.kept:
            check_state(info.name, seen, info.input, (self._derivation(info), made.derivation), self.formats)

    def _is_step(self, info: ChannelInfo, new: Format, state: State) -> bool:
        """Whether the code below a channel must go on seeing its version when the channel gets another type."""
        if not (children := state.children(info.id)) or any(child.input for child in children):
            return bool(children)
        if new.id.hex() in info.lineage:
            return not self._only_adds(info.as_of(new.id.hex()), info.format)
        return needs_step(channel_format(info, self.formats), new, self.formats)

    def _kept(self, parent: Format, info: ChannelInfo) -> tuple[tuple[str, str], ...] | None:
        """The state of a channel's code; None if it no longer compiles because its parent was replaced."""
        try:
            return self.deriver.check(parent, channel_format(info, self.formats), self._derivation(info)).kept
        except PbioError:
            return None

    def set_parameters(self, name: AnyChannel, values: Mapping[str, Any], lazy: Duration | None) -> int:
        """Set parameters; returns the version of the commit."""
        microseconds = 0 if lazy is None else span_to_microseconds(lazy, "lazy=")
        if isinstance(values, Mapping) and not values:
            raise PbioError("PBIO_BAD_OPTION", "no parameters are given", hint="name at least one, with its new value")

        def change(state: State) -> Change:
            info = self._holder(name, state)
            if isinstance(info, SharedBlock):
                block = changed_block(info.parameters, values)
                return Change(info.id, block if info.write_delay is None else _check_lengths(block), microseconds)
            derivation = self._derivation(info)
            if derivation.shared:
                shared = state.derived.blocks[derivation.shared]
                raise PbioError(
                    "PBIO_BAD_OPTION",
                    f"the parameters of {info.name!r} are the block {shared.name!r}, which other channels may share",
                    hint=f"set_parameters({shared.name!r}, ...) changes them for all",
                )
            return Change(info.id, changed_block(derivation.parameters, values), microseconds)

        version = self.history.commit(change)
        assert version is not None
        return version

    def create_parameters(
        self,
        name: str,
        values: Mapping[str, Any],
        *,
        exist_ok: bool,
        writable: bool = False,
        lazy: Duration | None = None,
    ) -> None:
        """Create a block of parameters that derivations share."""
        if not isinstance(writable, bool) or (lazy is not None and not writable):
            reason = "lazy= is for what code writes" if writable is False else f"writable cannot be {writable!r:.80}"
            raise PbioError("PBIO_BAD_OPTION", reason, hint="give writable=True, with or without lazy=")
        delay = None if not writable else 0 if lazy is None else span_to_microseconds(lazy, "lazy=")
        check_name(name, "parameter block")
        block = values_to_block(values)
        if not block:
            raise PbioError(
                "PBIO_BAD_OPTION",
                f"the parameter block {name!r} has no parameters",
                hint="name at least one, with its value",
            )

        def create(state: State) -> Share | None:
            known = state.derived.named(name)
            if known is None and name not in state.names:
                return Share(name, _check_lengths(block) if writable else block, delay)
            if known is not None and exist_ok and (known.parameters.shape, known.write_delay) == (block.shape, delay):
                return None
            what = "a channel" if known is None else "a parameter block"
            raise PbioError("PBIO_CHANNEL_EXISTS", f"{what} {name!r} already exists", hint="choose another name")

        self.history.commit(create)

    def drop_parameters(self, name: str) -> None:
        """Drop a block that no derivation uses any more."""

        def drop(state: State) -> Drop:
            number, _ = self._block(name, state)
            users = [info.name for info in state.sharing(number)]
            if users:
                raise PbioError(
                    "PBIO_BAD_OPTION",
                    f"cannot drop {name!r} before the channels that use it: {', '.join(users)}",
                    hint="drop those first, or give them other parameters with replace_channel",
                )
            return Drop(number)

        self.history.commit(drop)

    def parameters(self, name: AnyChannel) -> dict[str, Any]:
        """The values of a derived channel's parameters, or of a shared block's."""
        with self.history.lock:
            state = self.history.catch_up()
            info = self._holder(name, state)
            if isinstance(info, SharedBlock):
                return info.parameters.values
            return self._derivation(info).parameters.values

    def attach(
        self,
        folder: Folder,
        parent: ChannelInfo,
        modulator: Modulator,
        subscriber: str | None,
        expire_after: Duration,
        start: EarlyStart | Literal["latest"] = "latest",
        named: str | None = None,
    ) -> tuple[ChannelInfo, str, bool]:
        """A channel derived for one subscriber, or shared by several that want the same; the name that marks this
        subscriber as present; and whether that name is new.

        Args:
            subscriber: its name; None for one that is forgotten when it leaves.
            start: where in the parent it begins or goes on if the code is new to it.
            named: the ID of the version of the parent that its program names. Without one, kept code goes on unasked.
        """
        seen = parent.format
        attached = self.find_attached(folder, parent, modulator, subscriber, named) if subscriber else None
        name, parent = attached or ("", parent)
        parent, own, checked = self.bind(parent, modulator, is_new=not attached, is_temporary=True)
        derivation = checked.derivation
        self.formats.put(own)
        presence = subscriber or new_anonymous()
        # Static variables of its programs are state, too. A live source finds equal code by itself.
        is_shared = modulator.is_shared and not derivation.is_ordered and not parent.is_live
        name = name or _own_name(parent, own, derivation, presence, is_shared=is_shared)
        first = None if start == "latest" else find_start(self.history, start, parent, None)
        if is_shared and not self._can_share(folder, name, derivation, presence, first):
            name = _own_name(parent, own, derivation, presence, is_shared=False)

        meant = named if attached else parent.format
        if meant is not None and (known := self.history.channel_named(name)) is not None:
            self.check_kept_code(presence, known, meant)
        self.check_given_code(modulator, checked, parent)

        def create(state: State) -> Create | None:
            if derivation.parent not in state.channels:
                raise dropped_to_error(parent.name)
            keep: Keep = "never" if parent.is_live else "always"
            if name in state.names:
                return None
            return Create(name, own.id.hex(), current(derivation, state), keep, input_of(parent, state))

        while True:
            self.history.commit(create)
            info = self.history.channel_named(name)
            is_new = info is not None and subscribers.read(folder, info.id, presence) is None
            first = None if start == "latest" else find_start(self.history, start, parent, info)
            if info is not None and watch(self.history, folder, info, presence, expire_after, first):
                watch_parent(self.history, parent)
                if not is_new:
                    _warn_if_changed(presence, self._derivation(info), derivation)
                return info.as_of(seen) if self._only_adds(info, seen) else info, presence, is_new

    def find_attached(
        self, folder: Folder, parent: ChannelInfo, modulator: Modulator, subscriber: str, named: str | None
    ) -> tuple[str, ChannelInfo] | None:
        """The name of a returning subscriber's channel that has its code, or began with it, and the parent as seen."""
        parent = self.history.channel(parent.id) or parent
        attached = None
        children = {child.id: child for child in self.history.children(parent.id)}
        channels = {stored.channel for stored in subscribers.of_name(folder, subscriber, children)}
        for child in children.values():
            if child.id in channels and (how := self._derivation(child)).is_temporary:
                with suppress(PbioError):  # the code is for another version
                    own, checked = self.derivation(seen := parent.as_of(child.input), modulator, is_temporary=True)
                    given = checked.derivation
                    names = (_own_name(seen, own, given, subscriber, is_shared=flag) for flag in (True, False))
                    if child.name in names:
                        return child.name, seen
                    means_same = named is None or not list_misread(seen, named, how, self.formats)
                    if given.parameters.values == how.parameters.values and means_same:
                        given = replace(given, parameters=how.parameters)  # those that it has set last
                    has_limits = (given.max_cost, given.max_traps) == (how.max_cost, how.max_traps)
                    if has_limits and making(given) == making(how) and own.id.hex() == child.format:
                        attached = child.name, seen
        return attached

    def derived_format(self, parent: ChannelInfo, modulator: Modulator) -> Format:
        """The format of what code derives from a channel, or else from an earlier version, as it may still do."""
        try:
            return self.derivation(parent, modulator)[0]
        except PbioError:
            for before in map(parent.as_of, reversed(parent.earlier)):
                with suppress(PbioError):
                    return self.derivation(before, modulator)[0]
            raise

    def _can_share(self, folder: Folder, name: str, wanted: Derivation, presence: str, start: Position | None) -> bool:
        """Whether a shared channel has the wanted code, and all that this has made from a subscriber's start on."""
        info = self.history.channel_named(name)
        if info is None or subscribers.read(folder, info.id, presence) is not None:
            return True
        if start is not None and start.version > info.id and is_foreign(self.history, start, info.id, {wanted.parent}):
            return False
        is_whole = start is None or (info.since == info.id and info.gone <= start)
        return is_whole and self._derivation(info).keeps_nulls and making(info.derivation) == making(wanted)

    def warn_of_other_code(self, folder: Folder, parent: ChannelInfo, own: ChannelInfo, subscriber: str) -> None:
        """Tell a subscriber with new code if it has already given other code to a channel's sources."""
        children = self.history.children(parent.id)
        others = {child.id for child in children if child.is_temporary} - {own.id}
        if subscribers.of_name(folder, subscriber, others):
            log.warning(
                "%r has other code at the sources of %r, which keeps its unread events until it expires; "
                "that channel's unsubscribe(%r) ends all of it",
                subscriber,
                parent.name,
                subscriber,
            )

    def _holder(self, name: AnyChannel, state: State) -> ChannelInfo | SharedBlock:
        """The channel or the block of a name. Raises PBIO_UNKNOWN_CHANNEL."""
        block = state.derived.named(name)
        if isinstance(name, str) and name not in state.names:
            if block is not None:
                return block
            hint = did_you_mean(name, [*state.names, *(one.name for one in state.derived.blocks.values())])
            if hint:
                raise PbioError("PBIO_UNKNOWN_CHANNEL", f"unknown channel or parameter block {name!r}", hint=hint)
        return self.named(name, state)

    def _shared(self, name: str) -> tuple[int, ParameterBlock]:
        with self.history.lock:
            return self._block(name, self.history.catch_up())

    def _block(self, name: str, state: State) -> tuple[int, ParameterBlock]:
        block = state.derived.named(name)
        if block is None:
            names = [one.name for one in state.derived.blocks.values()]
            hint = did_you_mean(name, names) or "create_parameters(name, values) begins one"
            if any(sign in name for sign in "{=["):
                hint = "values are a mapping in Python, and --param NAME=VALUE on the command line"
            raise PbioError("PBIO_BAD_OPTION", f"unknown parameter block {name[:80]!r}", hint=hint)
        return block.id, block.parameters

    def _derivation(self, info: ChannelInfo) -> Derivation:
        if info.derivation is None:
            raise PbioError(
                "PBIO_BAD_OPTION",
                f"the channel {info.name!r} is not derived: it has no code and no parameters",
                hint="derive_channel makes one that has; parameter blocks also have parameters",
            )
        return info.derivation


def _warn_if_changed(subscriber: str, kept: Derivation, given: Derivation) -> None:
    """Tell a returning subscriber that what it has changed at the sources overrides what it gives now."""
    if making(kept) != making(given):
        log.warning("%r keeps the code that replaced this modulator: replace changes it again", subscriber)
    elif kept.parameters.values != given.parameters.values:
        log.warning("%r keeps the parameters that were set: set_parameters changes them", subscriber)


def _check_lengths(block: ParameterBlock) -> ParameterBlock:
    """A writable block. Raises PBIO_BAD_OPTION."""
    if not has_lengths(block.values, block.first_values):
        reason = "each list of a writable block keeps one length"
        raise PbioError("PBIO_BAD_OPTION", reason, hint="fill it up, and keep the number in use in another parameter")
    return block


def _own_name(parent: ChannelInfo, own: Format, how: Derivation, presence: str, *, is_shared: bool) -> str:
    """The name of a channel derived for subscribers: the same for all that can share it."""
    has_evolved = parent.format in parent.skipped or set(parent.earlier).difference(parent.skipped)
    how = replace(how, keeps_nulls=False)  # a subscriber finds the code that an earlier release has stored
    text = json.dumps(derivation_to_json(how), sort_keys=True) + own.id.hex() + (parent.format if has_evolved else "")
    digest = hashlib.sha256(text.encode()).hexdigest()[:16]
    whose = "" if is_shared else f"-{hashlib.sha256(presence.encode()).hexdigest()[:8]}"
    return f"{parent.name[:_LONGEST_PARENT]}{ANONYMOUS}{digest}{whose}"


def input_of(seen: ChannelInfo, state: State) -> str | None:
    """The version against which code was checked, if it is not the parent's type."""
    parent = state.channels[seen.id]
    return seen.format if seen.format != parent.format and seen.format in parent.lineage else None


def current(derivation: Derivation, state: State) -> Derivation:
    """A derivation with the current values of its shared block. Raises PBIO_BAD_OPTION if that was dropped."""
    if not derivation.shared:
        return derivation
    block = state.derived.blocks.get(derivation.shared)
    if block is None:
        raise PbioError(
            "PBIO_BAD_OPTION", "the parameter block has been dropped", hint="create it again: create_parameters(...)"
        )
    return replace(derivation, parameters=block.parameters)


def making(derivation: Derivation | None) -> object:
    """The part of a derivation that does not depend on parameter values, limits, or the release that stored it."""
    if derivation is None:
        return None
    parameters = replace(derivation.parameters, text="")
    return replace(derivation, parameters=parameters, max_cost=0, max_traps=0, keeps_nulls=False)


def _list_started(value: object, place: Path) -> Iterator[Path]:
    """List the places in the values of a block that have a number other than zero."""
    match value:
        case dict():
            yield from (one for name, own in value.items() for one in _list_started(own, (*place, name)))
        case list():
            yield from dict.fromkeys(one for own in value for one in _list_started(own, place))
        case int() | float() if value:
            yield place
