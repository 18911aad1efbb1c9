"""A thread may go on after the main thread has ended, as in a program that only starts its workers."""

import subprocess
import sys

PROGRAM = """
import threading
import pbio_spark as pbio

def work():
    threading.main_thread().join()
    meter = {"meter": {"n": "int64"}}
    for n in range(3):
        with pbio.open_writer(f"{n}.ffs", meter) as writer:
            writer.write({"n": n})
    table = pbio.read_arrow("*.ffs")
    pbio.ChannelSpace.create("space").create_channel("meters", meter).submit(table)
    print(sorted(pbio.read_arrow("space", channel="meters")["n"].to_pylist()))

threading.Thread(target=work).start()
"""


def test_a_thread_that_outlives_the_main_one_writes_and_reads(tmp_path):
    ran = subprocess.run([sys.executable, "-c", PROGRAM], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert ran.stdout == "[0, 1, 2]\n", ran.stderr
