"""Grid events: XML over TCP (Smith, Gunter, Quesnel, *An XML-based protocol for distributed event services*, 2001).

protocol   frames, messages, XML
values     record types <-> elements: careful and compiled
peers      connections and their state; `GridProducer` and `GridConsumer`
settings   the settings of a gateway
bindings   channels of a space, for producers and consumers
"""

from typing import TYPE_CHECKING

from ecode.support.exports import lazy_exports

if TYPE_CHECKING:
    from pbio_spark.connectors.gateways.grid.bindings.directory import GatewayEntry as GatewayEntry
    from pbio_spark.connectors.gateways.grid.bindings.directory import gateways as gateways
    from pbio_spark.connectors.gateways.grid.bindings.gateway import GridGateway as GridGateway
    from pbio_spark.connectors.gateways.grid.peers.consumer import GridArchive as GridArchive
    from pbio_spark.connectors.gateways.grid.peers.consumer import GridConsumer as GridConsumer
    from pbio_spark.connectors.gateways.grid.peers.consumer import GridSubscription as GridSubscription
    from pbio_spark.connectors.gateways.grid.peers.events import GridEvent as GridEvent
    from pbio_spark.connectors.gateways.grid.peers.producer import GridProducer as GridProducer
    from pbio_spark.connectors.gateways.grid.peers.receipt import Handed as Handed
    from pbio_spark.connectors.gateways.grid.peers.receipt import text_to_handed as text_to_handed
    from pbio_spark.connectors.gateways.grid.protocol.messages import EventName as EventName
    from pbio_spark.connectors.gateways.grid.settings import GridSettings as GridSettings
else:
    __all__, __getattr__, __dir__ = lazy_exports(__name__)
