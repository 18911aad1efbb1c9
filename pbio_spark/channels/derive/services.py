"""Calls of a source's services: one that fails is a trap, and none is repeated when events are derived again."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field, replace
from typing import Any, TypeAlias

import ecode
from pbio_spark.base.errors import PbioError
from pbio_spark.channels.log.state import ChannelInfo

_Call: TypeAlias = tuple[str, str]
"""The name of a service, and its arguments as text."""


@dataclass(slots=True)
class ServiceCalls:
    """What services answered while some events were derived, for the next attempt at their commit."""

    _results: dict[_Call, list[Any]] = field(default_factory=dict)
    _used: Counter[_Call] = field(default_factory=Counter)
    _channels: dict[int, ChannelInfo] = field(default_factory=dict)

    @contextmanager
    def attempt(self) -> Iterator[None]:
        """A block in which calls that earlier attempts made get their results from then."""
        self._used.clear()
        token = _current.set(self)
        try:
            yield
        finally:
            _current.reset(token)

    def result(self, call: _Call, make: Callable[[], Any]) -> Any:
        known = self._results.setdefault(call, [])
        if self._used[call] == len(known):
            known.append(make())
        self._used[call] += 1
        return known[self._used[call] - 1]

    def first_seen(self, child: ChannelInfo) -> ChannelInfo:
        """A derived channel with the parameters of the first attempt, unless its code has been replaced since."""
        first = self._channels.setdefault(child.id, child)
        assert first.derivation is not None
        assert child.derivation is not None
        if replace(first.derivation, parameters=child.derivation.parameters) != child.derivation:
            first = self._channels[child.id] = child
        return first if (first.format, first.input) == (child.format, child.input) else child


_current: ContextVar[ServiceCalls | None] = ContextVar("service calls", default=None)


def has_effect(function: ecode.Function) -> bool:
    """Whether a service may do more than to return a value."""
    return not (function.is_pure or function.is_sampled or function.native)


def as_first_derived(child: ChannelInfo) -> ChannelInfo:
    """A channel whose code has effects, as the current attempt must derive it so that they are not repeated."""
    calls = _current.get()
    return child if calls is None else calls.first_seen(child)


@dataclass(frozen=True, slots=True)
class Granted:
    """The function of a service as programs call it. Raises PBIO_TRAP for whatever that raises."""

    function: ecode.Function

    def __call__(self, *arguments: Any) -> Any:
        calls = _current.get() if has_effect(self.function) else None
        if calls is None:
            result = self._made(arguments)
        else:
            result = calls.result((self.function.name, repr(arguments)), lambda: self._made(arguments))
        if isinstance(result, PbioError):
            raise result
        return result

    def _made(self, arguments: tuple[Any, ...]) -> Any:
        try:
            return self.function.call(*arguments)
        except Exception as error:
            reason = f"the service {self.function.name} failed: {type(error).__name__}: {str(error)[:200]}"
            return PbioError("PBIO_TRAP", reason, hint="let the program check the arguments that it gives")
