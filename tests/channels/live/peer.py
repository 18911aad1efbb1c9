"""Runs each line of standard input, a JSON string of Python, and prints the value of an expression as JSON."""

import json
import sys
import threading
from itertools import islice

import pbio_spark as pbio
from pbio_spark.channels.live import node


def sample(n, size=1):
    return {"n": n, "text": "x" * size}


def take(subscription, count):
    return [event.values["n"] for event in islice(subscription.events(None), count)]


if __name__ == "__main__":
    node.PATIENCE = 60.0
    names = {"pbio": pbio, "node": node, "threading": threading, "sample": sample, "take": take}
    space = pbio.ChannelSpace.open(sys.argv[1], **eval(f"dict({sys.argv[2]})", names))
    names |= {"space": space, "live": space.channel("live")}
    for line in map(json.loads, sys.stdin):
        try:
            code = compile(line, "line", "eval")
        except SyntaxError:
            code = compile(line, "line", "exec")
        try:
            value = eval(code, names)
        except pbio.PbioError as error:
            value = error.code
        print(json.dumps(value, default=repr), flush=True)
