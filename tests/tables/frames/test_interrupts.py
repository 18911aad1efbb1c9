"""Ctrl-C in the middle of a scan reaches the program as an interrupt, whoever reads the rows."""

import subprocess
import sys

import pytest

PROGRAM = """
import os, signal, sys
import duckdb, pyarrow as pa
import pbio_spark as pbio
from pbio_spark.tables import {module}

signal.signal(signal.SIGINT, signal.default_int_handler)
pbio.write(pa.table({{"n": range(10)}}), "in")
scan, connection = pbio.scan("in"), duckdb.connect(config={{"threads": 1}})
channel = pbio.ChannelSpace.create("space").create_channel("c", {{"meter": {{"n": "int64"}}}})
original = {module}.{method}

def interrupt_planning(*given, **named):
    signal.raise_signal(signal.SIGINT)

def interrupt_reading(*given):
    def batches():
        yield from original(*given)
        signal.raise_signal(signal.SIGINT)
    return pa.RecordBatchReader.from_batches(scan.schema, batches())

{module}.{method} = interrupt_{stage}
try:
    print({query})
except KeyboardInterrupt:
    print("interrupted")
{module}.{method} = original
print(scan.to_duckdb(connection).sum("n").fetchall())
"""
SUM = "scan.to_duckdb(connection).sum('n').fetchall()"
PLANNING = {"stage": "planning", "module": "api", "method": "TableQuery.scan"}
READING = {"stage": "reading", "module": "base", "method": "Scan.to_reader"}


@pytest.mark.more
@pytest.mark.parametrize(
    ("query", "place"),
    [(SUM, READING), (SUM, PLANNING), ("channel.submit(scan)", READING)],
    ids=["duckdb reads", "duckdb plans", "submit"],
)
def test_ctrl_c_in_a_scan_is_a_keyboard_interrupt(tmp_path, query, place):
    command = [sys.executable, "-c", PROGRAM.format(query=query, **place)]
    ran = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert ran.stdout == "interrupted\n[(45,)]\n", ran.stderr
