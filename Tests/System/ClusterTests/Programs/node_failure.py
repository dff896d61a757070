"""Runs programs before, while and after a node is killed.

Arguments: the ports of three nodes, and the process ID of the third. Each program is a generator
that writes through one node, yields, and then reads and writes through another.
"""

import hashlib
import os
import signal
import sys
from concurrent.futures import ThreadPoolExecutor

DIMENSIONS = 64
TEXTS = ["red apples taste sweet", "trains leave from platform nine", "the cat sleeps all day"]


def embed(text, **_):
    """Texts with the same words are near each other."""
    vector = [0.0] * DIMENSIONS
    for word in text.lower().split():
        vector[hashlib.sha256(word.encode()).digest()[0] % DIMENSIONS] += 1
    return vector


def run_all(*programs):
    urls = [f"redis://127.0.0.1:{port}" for port in sys.argv[1:4]]

    def begin(name, first, second):
        runs = [program(name, urls[first], urls[second]) for program in programs]
        for run in runs:
            next(run)
        return runs

    def finish(runs):
        for run in runs:
            assert next(run, "ended") == "ended"

    finish(begin("healthy", 0, 2))
    acknowledged_by_third = begin("before", 2, 0)
    with ThreadPoolExecutor() as pool:
        running = [pool.submit(finish, [run]) for run in begin("during", 0, 1)]
        os.kill(int(sys.argv[4]), signal.SIGKILL)
        for each in running:
            each.result()
    finish(acknowledged_by_third)
    finish(begin("after", 1, 0))
