"""The version of a channel's type in which the events of one producer are read and stored."""

from __future__ import annotations

from dataclasses import replace

from morph.units import record_to_fields
from pbio_spark.channels import Channel, stored_format
from pbio_spark.connectors.gateways.grid.bindings.catalog import Catalog
from pbio_spark.connectors.gateways.grid.protocol.messages import EventName
from pbio_spark.connectors.gateways.grid.protocol.nodes import XmlElement
from pbio_spark.connectors.gateways.grid.values.reading import ReceivedEvent, list_elements, read_event
from pbio_spark.formats import Format


class VersionedEvent(ReceivedEvent):
    """An event with its own version, which need not be its producer's."""

    format: Format


class ProducerVersion:
    """XML names no version, so the elements and units of the first event tell it.

    Attributes:
        format, plan: of that version; no plan until it is known.
    """

    def __init__(self, catalog: Catalog, name: EventName, channel: Channel) -> None:
        """Blocks. Raises what `Catalog.plan` raises."""
        self._catalog, self._name, self._info = catalog, name, channel.info
        self._binding = replace(channel.binding, meant=None)  # other producers say nothing of this one
        self.format = stored_format(self._info.format, catalog.space.formats)
        self.plan = None if self._info.earlier else catalog.plan(name, self.format.record)

    def read(self, event: XmlElement) -> VersionedEvent:
        """In the producer's version, unless only another has its elements. Raises PBIO_REJECTED, PBIO_BAD_VALUE."""
        space, elements = self._catalog.space, list_elements(event)
        units = {(path, unit) for path, element in elements if (unit := element.get("units"))}
        version = space.preparer.row_versions(self._info, self._binding).of_keys(tuple(dict(elements)), units)
        plan = self._catalog.plan(self._name, version.record)
        received = VersionedEvent(*read_event(plan, event))
        received.format = version
        if self.plan is None:
            paths = {
                path for key in self._info.types for path in record_to_fields(stored_format(key, space.formats).record)
            }
            self._binding = replace(self._binding, version=version.id.hex(), is_named=True)
            self.format, self.plan = (
                version,
                replace(plan, foreign=frozenset(paths - record_to_fields(version.record).keys())),
            )
        return received
