import gc
import random
import signal

import pytest
import zmq

from pbio_spark.channels.live.sockets import Receiver


@pytest.fixture
def ends():
    """A receiver, and the socket of a peer."""
    receiver = Receiver("*", None, None)
    with receiver.context.socket(zmq.DEALER) as peer:
        peer.linger, peer.routing_id = 0, b"peere"
        peer.connect("inproc://bell")
        yield receiver, peer
    receiver.close()


@pytest.mark.more
def test_no_ctrl_c_is_lost_and_messages_stay_whole(ends):
    (receiver, peer), choose, raised = ends, random.Random(0), []

    def interrupt(*_):
        raised.append(None)
        raise KeyboardInterrupt

    def exchange_until_interrupted():
        raised.clear()
        signal.setitimer(signal.ITIMER_VIRTUAL, choose.uniform(1e-4, 1e-3))
        while not raised:
            peer.send(b"event")
            assert receiver.receive(1) == ("peer", b"event")

    gc.collect()  # a finalizer of another test would drop the interrupt
    handler = signal.signal(signal.SIGVTALRM, interrupt)
    try:
        for _ in range(200):
            with pytest.raises(KeyboardInterrupt):
                exchange_until_interrupted()
    finally:
        signal.setitimer(signal.ITIMER_VIRTUAL, 0)
        signal.signal(signal.SIGVTALRM, handler)
