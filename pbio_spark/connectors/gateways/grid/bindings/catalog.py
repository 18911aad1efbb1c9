"""Names of events -> channels, and how the events of a channel are written."""

from __future__ import annotations

from dataclasses import replace
from functools import cache

from ecode.support.suggest import did_you_mean
from ecode.types import INT64, STRING, Field, Notes, Record, Struct
from pbio_spark.base.errors import PbioError
from pbio_spark.channels import Channel, ChannelInfo, ChannelSpace
from pbio_spark.connectors.gateways.grid.protocol.messages import EVENTS, PARAMETERS, EventName
from pbio_spark.connectors.gateways.grid.protocol.nodes import XmlElement, is_name
from pbio_spark.connectors.gateways.grid.settings import GridSettings, channel_names
from pbio_spark.connectors.gateways.grid.values.compiled import EventWriter
from pbio_spark.connectors.gateways.grid.values.plan import ACCURACY, TIME, EventPlan, record_to_plan

DIRECTORY = "gateways"
"""The channel in which gateways register; it is not offered as an event, but a query of this name lists them."""


class Catalog:
    """The channels of a space as events of a gateway. Threads may share one."""

    def __init__(self, space: ChannelSpace, settings: GridSettings) -> None:
        self.space = space
        self.settings = settings
        self._named = channel_names(settings)
        self._parameters = {namespace: namespace for namespace in settings.names} | {PARAMETERS: EVENTS, EVENTS: EVENTS}
        self.plan = cache(self._plan)
        self._writers: dict[tuple[EventName, Record, tuple[str, ...]], EventWriter] = {}

    def names(self) -> list[EventName]:
        """The events that there are: channels whose types XML can show."""
        infos = {info.name: info for info in self.space.channels() if _is_shown(info)}
        found = {} if self.settings.only_names else {EventName(name): name for name in infos if is_name(name)}
        there = [(name, infos[channel]) for name, channel in {**found, **self._named}.items() if channel in infos]
        shown = (name for name, info in there if self._is_writable(name, info))
        return sorted(shown, key=lambda name: (name.namespace, name.name))

    def _is_writable(self, name: EventName, info: ChannelInfo) -> bool:
        try:
            self.plan(name, Channel(self.space, info).format.record)  # without reading the log for each
        except PbioError:
            return False
        return True

    def asked(self, parameters: XmlElement) -> EventName:
        """The event that an element of parameters asks for. Raises PBIO_REFUSED for a name space of nothing known."""
        namespace = self._parameters.get(parameters.namespace)
        if namespace is None:
            known = sorted({PARAMETERS, *self.settings.names})
            hint = did_you_mean(parameters.namespace, known) or f"there are {', '.join(known)}"
            reason = f"no parameters are known in the name space {parameters.namespace[:120]!r}"
            raise PbioError("PBIO_REFUSED", reason, hint=hint)
        return EventName(parameters.name, namespace)

    def find(self, name: EventName) -> Channel:
        """The channel of an event. Raises PBIO_REFUSED, with what there is."""
        channel = self.channel_name(name)
        if channel is not None:
            try:
                found = self.space.channel(channel)
            except PbioError as error:
                if error.code != "PBIO_UNKNOWN_CHANNEL":
                    raise
            else:
                if _is_shown(found.info):
                    return found
        names = [info.name for info in self.space.channels() if _is_shown(info)]
        hint = did_you_mean(name.name, names) or "EventNamesRequest asks which there are"
        raise PbioError("PBIO_REFUSED", f"there are no events {name.name[:80]!r}", hint=hint)

    def lacking(self) -> list[tuple[EventName, PbioError]]:
        """The events that the settings name and that have no channel, with what is wrong."""
        named = {name.name for name in self._named}
        archived = (name for name in self.settings.archive.split() if name != "*" and name not in named)
        found: list[tuple[EventName, PbioError]] = []
        for name in (*self._named, *map(EventName, archived)):
            if not (self.settings.create and self.settings.takes(name)):
                try:
                    self.space.channel(self.channel_name(name) or name.name)
                except PbioError as error:
                    found.append((name, error))
        return found

    def channel_name(self, name: EventName) -> str | None:
        """The name of the channel that has, or could have, the events of a name; None if none can."""
        if name in self._named:
            return self._named[name]
        return name.name if name.namespace == EVENTS and not self.settings.only_names else None

    def _plan(self, name: EventName, record: Record, fields: tuple[str, ...] = ()) -> EventPlan:
        """The plan for writing events of a channel's type, or some of their fields.

        Raises PBIO_UNSUPPORTED_TYPE for a type that XML cannot show, PBIO_REFUSED for unknown fields.
        """
        return replace(record_to_plan(_projected(record, fields), name.name, name.namespace), is_stored=True)

    def writer(self, name: EventName, record: Record, fields: tuple[str, ...] = ()) -> EventWriter:
        """The writer of such events. Raises what `plan` raises."""
        key = name, record, fields
        if key not in self._writers:
            self._writers.setdefault(key, EventWriter(self.plan(name, record, fields)))
        return self._writers[key]


def node_to_record(event: XmlElement, name: str) -> Record:
    """The type of an undescribed event: strings, with the units and accuracies that it has, and its time.

    Raises PBIO_UNSUPPORTED_TYPE for nested or repeated elements.

    >>> print(node_to_record(XmlElement("t", children=(XmlElement("a", text="1"), XmlElement("TimeStamp"))), "t"))
    t {
      a: string
      TimeStamp: int64
    }
    """
    fields: list[Field] = []
    for child in event.children:
        if child.children or any(field.name == child.name for field in fields):
            reason = f"no type can be made for the element {child.name[:80]!r}, which holds more than one value"
            raise PbioError("PBIO_UNSUPPORTED_TYPE", reason, hint="create the channel first")
        if child.name == TIME:
            fields.append(Field(TIME, INT64, Notes(logical="timestamp")))
        else:
            fields.append(Field(child.name, STRING, Notes(units=child.get("units"))))
            if child.get(ACCURACY) is not None:
                fields.append(Field(f"{child.name}_{ACCURACY}", STRING, Notes(logical=ACCURACY)))
    return Record((Struct(name, tuple(fields)),))


def _is_shown(info: ChannelInfo) -> bool:
    is_temporary = info.derivation is not None and info.derivation.is_temporary
    return not (info.name == DIRECTORY or is_temporary or info.is_live)


def _projected(record: Record, fields: tuple[str, ...]) -> Record:
    """A record type with only some fields, its time, and what serves them. Raises PBIO_REFUSED."""
    if not fields:
        return record
    shown = [field.name for field in record.fields if not field.notes.hidden]
    for name in fields:
        if name not in shown:
            hint = did_you_mean(name, shown) or f"there are {', '.join(shown)}"
            raise PbioError("PBIO_REFUSED", f"Fields: the events have no field {name[:80]!r}", hint=hint)
    kept = tuple(one for one in record.fields if one.notes.hidden or one.name in fields or one.name == TIME)
    more = {one.name for one in kept} | Struct(record.name, kept).controls
    own = tuple(
        one if one.name in {k.name for k in kept} else replace(one, notes=replace(one.notes, hidden=True))
        for one in record.fields
        if one.name in more
    )
    return Record((Struct(record.name, own), *record.structs[1:])).subrecord(record.name)
