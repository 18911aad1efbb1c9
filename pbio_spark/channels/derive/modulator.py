"""`Modulator`: the part of a subscriber's handler that runs at the sources of events."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, TypedDict

from ecode.limits import SOURCE_WORK
from ecode.support.suggest import did_you_mean
from pbio_spark.base.errors import PbioError
from pbio_spark.base.keywords import check_init_keywords
from pbio_spark.base.option_values import one_of, parse_keyword
from pbio_spark.base.quantities import Duration, span_to_microseconds
from pbio_spark.channels.commits.checked import is_text
from pbio_spark.channels.commits.derivation import MOST_TRAPS, NO_BLOCK, Derivation, ParameterBlock, When
from pbio_spark.channels.derive.source import declared
from pbio_spark.channels.types import AnyType, event_format
from pbio_spark.formats import Format

_MOST_COST = 1 << 62


@check_init_keywords
@dataclass(frozen=True, kw_only=True)
class Modulator:
    """Code that makes the events of a derived channel, at the sources of its parent's events (JECho's modulator).

    All programs are E-code. They see `param`, the parameters; `state`, what they keep for each producer, which they
    share; and the services that the source grants, as functions.

    Attributes:
        filter: selects events; sees `input`.
        transform: fills `output`, of `type`, from `input`; an event for which it returns 0 is left out. Without one,
            events stay unchanged.
        type: of the channel's events; needed with `transform` or `period`, unless that is the parent's.
        parameters: the initial fields of `param`: numbers, strings, lists and mappings of these; or the name of a
            block that derivations share, from `create_parameters`; programs may assign to one that is `writable`.
        state: the fields of `state` before the first event, as for parameters; lists keep their length.
        dequeue: sees each event, as `input`, when it is committed to the log, after `filter` and `transform` have seen
            all events of the commit: the last chance to drop it (return 0) or to alter it (`output`, initially a copy).
            On a live channel, events wait for it at the source until the subscribers have room.
        period: makes events of its own for each producer, after `every`, also while that is quiet: fills `output`,
            and returns 0 for no event, 1 for one, 2 for one and to be called again (`emitted` counts).
        every: the least time between runs of `period`; a number means seconds.
        services: functions that the source must grant: `clock`, `load`, `process`, or prototypes of its own.
        max_cost: units of work (about one operation each) that the code may take for an event.
        max_traps: the number of trapped events, in commits without a successful one, after which a source suspends the
            code.
        when: whether sources run it `always`, or only while somebody subscribes (`subscribed`). None: unchanged for
            a channel whose code is replaced, and `always` for a new one.
        frozen: whether the subscriber will never set the parameters, so that others with equal code may share it.
    """

    filter: str | None = None
    transform: str | None = None
    type: AnyType | None = None
    parameters: Mapping[str, Any] | str | None = None
    state: Mapping[str, Any] | None = None
    dequeue: str | None = None
    period: str | None = None
    every: Duration | None = None
    services: Sequence[str] = ()
    max_cost: int = SOURCE_WORK
    max_traps: int = MOST_TRAPS
    when: When | None = None
    frozen: bool = False

    @property
    def is_shared(self) -> bool:
        """Whether subscribers with equal code share a derived channel: it keeps no state, and its parameters never
        change."""
        keeps = self.state is not None or self.dequeue is not None or self.period is not None
        return not keeps and (self.frozen or not self.parameters)

    def output_format(self, parent: Format) -> Format:
        """The format of the channel's events. Raises PBIO_BAD_OPTION, and what `event_format` raises."""
        if self.transform is not None and self.type is None:
            raise PbioError(
                "PBIO_BAD_OPTION",
                "transform= and type= need each other: a transform makes events of a type",
                hint="give both: the program, and the type of the events that it makes",
            )
        if self.type is not None and self.transform is None:
            raise PbioError(
                "PBIO_BAD_OPTION",
                "transform= and type= need each other: without a transform events stay as they are",
                hint="leave type= out, or make the events of that type with transform=",
            )
        return parent if self.type is None else event_format(self.type)

    def to_derivation(
        self,
        parent: int,
        shared: tuple[int, ParameterBlock] | None,
        *,
        is_temporary: bool = False,
        known: When = "always",
    ) -> Derivation:
        """The derivation that commits record, before its programs are checked.

        Args:
            shared: the ID and the values of the block named by `parameters`.
            known: `when`, if the modulator leaves it open.

        Raises PBIO_BAD_OPTION, and PBIO_BAD_PROGRAM for an empty filter.
        """
        from pbio_spark.engine.reading.planning.reader_programs import reject_empty_filter  # which needs the compiler

        when = known if self.when is None else parse_keyword("when", self.when, one_of("always", "subscribed"))
        for what in ("filter", "transform", "dequeue", "period"):
            text = getattr(self, what)
            if text is not None and not (isinstance(text, str) and is_text(text)):
                raise PbioError(
                    "PBIO_BAD_OPTION",
                    f"{what}= takes a program, not {str(text)[:80]!r}",
                    hint="give the text of a program in E-code, such as { return input.x > 3; }",
                )
            if text is not None:
                reject_empty_filter(what, text)
        if isinstance(self.services, str):
            raise PbioError(
                "PBIO_BAD_OPTION",
                f"services= takes a list, not {self.services[:80]!r}",
                hint="give a list of names, such as ['clock']",
            )
        for prototype in self.services:
            declared(prototype)
        own = None if isinstance(self.parameters, str) else self.parameters
        block, parameters = shared or (0, values_to_block(own))
        return Derivation(
            parent,
            self.filter,
            self.transform,
            parameters,
            _whole(self.max_cost, "max_cost", "a positive number of units of work"),
            block,
            values_to_block(self.state, "state"),
            self.dequeue,
            self.period,
            self._every(),
            tuple(self.services),
            when=when,
            is_temporary=is_temporary,
            max_traps=_whole(self.max_traps, "max_traps", "a positive number of events"),
            keeps_nulls=True,
        )

    def _every(self) -> int:
        """`every` in microseconds; 0 without a period."""
        if (self.period is None) != (self.every is None):
            raise PbioError(
                "PBIO_BAD_OPTION",
                "period= and every= need each other: code, and how long it waits",
                hint="give both, such as every=timedelta(seconds=10)",
            )
        if self.every is None:
            return 0
        return span_to_microseconds(self.every, "every=", is_positive=True)


class ModulatorOptions(TypedDict, total=False):
    """The attributes of `Modulator`, as keyword arguments."""

    filter: str | None
    transform: str | None
    type: AnyType | None
    parameters: Mapping[str, Any] | str | None
    state: Mapping[str, Any] | None
    dequeue: str | None
    period: str | None
    every: Duration | None
    services: Sequence[str]
    max_cost: int
    max_traps: int
    maxCost: int
    maxTraps: int
    when: When | None
    frozen: bool


def to_modulator(modulator: Modulator | None, options: Mapping[str, Any]) -> Modulator:
    """The modulator, given as such or by its attributes. Raises PBIO_BAD_OPTION for both a modulator and options, or
    for unknown ones."""
    if modulator is not None and options:
        raise PbioError(
            "PBIO_BAD_OPTION", "give either a modulator or its attributes, not both", hint="leave one of them out"
        )
    return Modulator(**options) if modulator is None else modulator


def _whole(value: int, what: str, hint: str) -> int:
    if isinstance(value, bool) or not isinstance(value, int) or not 0 < value < _MOST_COST:
        raise PbioError("PBIO_BAD_OPTION", f"{what} cannot be {str(value)[:80]!r}", hint=hint)
    return value


def values_to_block(values: Mapping[str, Any] | None, what: str = "parameters") -> ParameterBlock:
    """The block of some values. Raises PBIO_BAD_OPTION."""
    if values is None:
        return NO_BLOCK
    _check_mapping(values, what)
    try:
        return ParameterBlock.of(values)
    except ValueError as error:
        raise PbioError("PBIO_BAD_OPTION", f"{what}: {error}") from None


def changed_block(block: ParameterBlock, values: Mapping[str, Any]) -> ParameterBlock:
    """The block with other values for some of its names, of the types that they have. Raises PBIO_BAD_OPTION."""
    _check_mapping(values, "parameters")
    try:
        return block.changed(values)
    except KeyError as error:
        name = str(error.args[0])
        hint = did_you_mean(name, block) or (f"the parameters are {', '.join(block)}" if block else "it has none")
        raise PbioError("PBIO_BAD_OPTION", f"unknown parameter {name[:80]!r}", hint=hint) from None
    except ValueError as error:
        raise PbioError("PBIO_BAD_OPTION", f"the parameter {error}") from None


def _check_mapping(values: object, what: str) -> None:
    if not isinstance(values, Mapping):
        reason = f"not a mapping of {what}: {str(values)[:80]!r}"
        raise PbioError("PBIO_BAD_OPTION", reason, hint='example: {"least": 70.0}')
