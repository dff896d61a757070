"""Part of the `defaults` section: typical writes, beside the peers' most durable setups."""

import contextlib
import random
import statistics
import sys
from collections.abc import Callable
from typing import Any, NamedTuple

from harness.resp import encode

from . import transactions
from .connection import Command
from .transactions import CONNECTIONS, KEYS, value

# The older parts of tools/bench have no type annotations.
Untyped = Any

FIELDS = 10
# Waits for the fsyncs of the primary and of one replica. Its reply has three lines.
WAIT, WAIT_LINES = encode("WAITAOF", 1, 1, 0), 3


class Row(NamedTuple):
    draw: Callable[[], list[Command]]
    # Of one operation's replies.
    lines: int
    # Per CPU-second as a ratio to Kvrocks, and per second as a ratio to Valkey.
    goals: tuple[float, float]


def increment() -> list[Command]:
    return [["INCR", f"counter:{random.randrange(KEYS)}"]]


def set_field() -> list[Command]:
    return [["HSET", f"hash:{random.randrange(KEYS)}", f"f{random.randrange(FIELDS)}", value()]]


ROWS = {
    "INCR": Row(increment, 1, (2, 1.4)),
    "HSET, ten fields": Row(set_field, 1, (1.5, 1.3)),
    "a rate limiter's script": Row(transactions.limit, 1, (2.5, 1)),
    "enqueue by MULTI": Row(transactions.enqueue, 8, (1.2, 0.6)),
    "MSET of 10": Row(transactions.set_ten, 1, (0.9, 0.5))}


def fill(system: Untyped) -> None:
    with contextlib.ExitStack() as stack:
        client = transactions.connect(stack, system, 0)
        client.pipeline([["SCRIPT", "LOAD", transactions.LIMITER]])
        fields = [word for field in range(FIELDS) for word in (f"f{field}", value())]
        for first in range(0, KEYS, 100):
            hashes = [["HSET", f"hash:{index}", *fields] for index in range(first, first + 100)]
            client.pipeline([["MULTI"], *hashes, ["EXEC"]])


def spread(values: list[float]) -> str:
    return f"{statistics.median(values):.2f} ({min(values):.2f}–{max(values):.2f})"


def measure(
    builds: list[Untyped], kvrocks: Untyped, valkey: Untyped, settings: Untyped, report: Untyped
) -> None:
    """The first of Martlet's builds is judged. Each ratio is between figures of one round."""
    systems = [*builds, kvrocks, valkey]
    for system in systems:
        fill(system)
    table, rates = [], []
    for name, row in ROWS.items():
        plain = [b"".join(encode(*command) for command in row.draw()) for _ in range(2 * KEYS)]
        loads = [(plain, row.lines)] * (len(systems) - 1)
        loads.append(([request + WAIT for request in plain], row.lines + WAIT_LINES))
        # By round and system: operations per second, and per CPU-second.
        _, *rounds = [
            [transactions.drive(system, *load, CONNECTIONS, seconds)
             for system, load in zip(systems, loads, strict=True)]
            for seconds in [min(settings.seconds, 1)] + [settings.seconds] * settings.rounds]
        rates.append([name, *(
            f"{statistics.median(each[index][0] for each in rounds):,.0f}"
            for index in range(len(systems)))])
        for index, build in enumerate(builds):
            ratios = [
                [each[index][1] / each[-2][1] for each in rounds],
                [each[index][0] / each[-1][0] for each in rounds],
                [each[index][1] / each[-1][1] for each in rounds]]
            table.append([f"{name}, {build.name}" if index else name, *map(spread, ratios)])
            print("   " + " | ".join(table[-1]), file=sys.stderr, flush=True)
            for peer, own, goal in zip((kvrocks, valkey), ratios, row.goals, strict=False):
                if index == 0:
                    ratio = statistics.median(own)
                    report.goal(f"{name}, to {peer.name}", f"{ratio:.2f}", f"≥ {goal:g} ×",
                                ratio >= goal)
    report.paragraph(
        "Valkey has two replicas and `appendfsync always`, and each write is followed by"
        f" `WAITAOF 1 1 0`. {CONNECTIONS} connections, {KEYS:,} keys. Medians of the ratios, with"
        " the least and the greatest round.")
    report.table(
        ["", "per CPU-second, to Kvrocks", "per second, to Valkey", "Valkey's share of the CPU"],
        table)
    report.table(["Operations a second", *(system.name for system in systems)], rates)
