"""The `replicated` section: commands that read their key, on three nodes beside Kvrocks."""

import contextlib
import itertools
import random
import statistics
from typing import Any

from . import floor, kvrocks, transactions
from . import report as reports
from .connection import Command
from .transactions import CONNECTIONS, KEYS, MEMORY_MEBIBYTES, Workload, value

# The older parts of tools/bench have no type annotations.
Untyped = Any
reporting: Untyped = reports

GOAL = 0.8
ELEMENTS = 10
COLLECTIONS = KEYS // ELEMENTS
turns = itertools.count()


def set_field() -> list[Command]:
    return [["HSET", f"hash:{random.randrange(COLLECTIONS)}", random.randrange(ELEMENTS), value()]]


def push_and_pop() -> list[Command]:
    """On two lists, which would otherwise share a lock. Taking turns keeps every list's length."""
    turn = next(turns)
    pushed, popped = turn % COLLECTIONS, (turn + 2 * CONNECTIONS) % COLLECTIONS
    return [["LPUSH", f"list:{pushed}", value()], ["RPOP", f"list:{popped}"]]


def get_ten() -> list[Command]:
    return [["MGET", *(f"key:{random.randrange(KEYS)}" for _ in range(10))]]


WORKLOADS = [
    Workload("INCR", lambda: [["INCR", f"counter:{random.randrange(KEYS)}"]]),
    Workload("HSET", set_field), Workload("LPUSH + RPOP", push_and_pop, lines=3),
    Workload("MGET of 10", get_ten, lines=21)]


def fill(system: Untyped) -> None:
    with contextlib.ExitStack() as stack:
        connection = transactions.connect(stack, system, 0)
        for number in range(COLLECTIONS):
            fields = [(str(index), value()) for index in range(ELEMENTS)]
            connection.pipeline([
                ["HSET", f"hash:{number}", *itertools.chain(*fields)],
                ["LPUSH", f"list:{number}", *(text for _, text in fields)],
                *(["SET", f"key:{key}", value()] for key in range(number, KEYS, COLLECTIONS))])


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    settings = runner.settings
    builds = {"Martlet ×3": programs.martlet, "Other build ×3": settings.compared}
    systems = [
        kvrocks.start_replicated(programs, kvrocks.find(), MEMORY_MEBIBYTES),
        *(programs.start_martlet(name, nodes=3, program=program, shards=1, wal_sync=1000)
          for name, program in builds.items() if program),
        floor.start(programs, 3)]
    for system in systems:
        fill(system)
    report.title("Replicated commands")
    report.paragraph(
        f"Operations per server CPU-second of Kvrocks with two asynchronous replicas, and the"
        f" others' ratios to that. {CONNECTIONS} connections, {KEYS:,} strings, {COLLECTIONS:,}"
        f" hashes and lists of {ELEMENTS} elements, 64-byte values, no fsync per write.")
    rows = []
    for workload in WORKLOADS:
        requests = workload.requests()
        _, *rounds = [
            [transactions.drive(system, requests, workload.lines, CONNECTIONS, settings.seconds)[1]
             for system in systems]
            for _ in range(1 + settings.rounds)]
        ratios = [
            statistics.median(each[index] / each[0] for each in rounds)
            for index in range(1, len(systems))]
        what = f"{workload.name}: three nodes to Kvrocks"
        rows.append([
            workload.name, reporting.number(statistics.median(each[0] for each in rounds)),
            *(f"{ratio:.2f}" for ratio in ratios),
            report.goal(what, f"{ratios[0]:.2f}", f"≥ {GOAL} ×", ratios[0] >= GOAL)])
    report.table(["", *(system.name for system in systems), "goal"], rows)
