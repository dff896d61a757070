"""The `replicated` and `layouts` sections: commands that read their keys, beside Kvrocks."""

import contextlib
import itertools
import random
import statistics
from dataclasses import dataclass
from typing import Any

from . import floor, kvrocks, transactions
from . import report as reports
from .connection import Command
from .transactions import CONNECTIONS, KEYS, MEMORY_MEBIBYTES, Workload, value

# The older parts of tools/bench have no type annotations.
Untyped = Any
reporting: Untyped = reports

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


@dataclass(frozen=True)
class Case:
    workload: Workload
    # Ratios to Kvrocks on three nodes, without and with an fsync per write.
    goal: float
    synced_goal: float | None
    # Whether floor.cc knows its commands.
    has_floor: bool = True


CASES = [
    Case(Workload("INCR", lambda: [["INCR", f"counter:{random.randrange(KEYS)}"]]), 0.9, 2),
    Case(Workload("HSET", set_field), 0.7, 2),
    Case(Workload("LPUSH + RPOP", push_and_pop, lines=3), 0.8, 2.9),
    Case(Workload("rate limiter", transactions.limit), 0.7, 2.9, has_floor=False),
    Case(Workload("enqueue", transactions.enqueue, lines=8), 0.45, 1.2, has_floor=False),
    Case(Workload("MSET of 10", transactions.set_ten), 0.55, 1, has_floor=False),
    Case(Workload("MGET of 10", get_ten, lines=21), 1.1, None)]
CONDITIONS = (
    f"{CONNECTIONS} connections, {KEYS:,} strings, {COLLECTIONS:,} hashes and lists of {ELEMENTS}"
    " elements, 64-byte values. Ratios are medians, with the least and the greatest round.")


def fill(system: Untyped) -> None:
    with contextlib.ExitStack() as stack:
        connection = transactions.connect(stack, system, 0)
        for number in range(COLLECTIONS):
            fields = [(str(index), value()) for index in range(ELEMENTS)]
            connection.pipeline([
                ["HSET", f"hash:{number}", *itertools.chain(*fields)],
                ["LPUSH", f"list:{number}", *(text for _, text in fields)],
                *(["SET", f"key:{key}", value()] for key in range(number, KEYS, COLLECTIONS))])


def start_builds(
    programs: Untyped, runner: Untyped, nodes: int = 3, shards: int = 1, is_synced: bool = False
) -> list[Untyped]:
    """A filled cluster of this build, and one of the build that it is compared with."""
    builds = {"Martlet": programs.martlet, "Other build": runner.settings.compared}
    systems = [
        programs.start_martlet(
            f"{name} ×{nodes}", nodes=nodes, program=program, shards=shards,
            wal_sync="always" if is_synced else 1000)
        for name, program in builds.items() if program]
    for system in systems:
        fill(system)
    return systems


def start_baseline(programs: Untyped, is_synced: bool = False) -> Untyped:
    system = kvrocks.start_replicated(programs, kvrocks.find(), MEMORY_MEBIBYTES, is_synced)
    fill(system)
    return system


def compare(systems: list[Untyped], workload: Workload, runner: Untyped) -> tuple[list[str], float]:
    """A row of the table, and the ratio of the second system to the first."""
    settings, requests = runner.settings, workload.requests()
    _, *rounds = [
        [transactions.run(system, workload, requests, seconds)[1] for system in systems]
        for seconds in [settings.warm_up_seconds] + [settings.seconds] * settings.rounds]
    ratios = [[each[index] / each[0] for each in rounds] for index in range(1, len(systems))]
    row = [
        workload.name, reporting.number(statistics.median(each[0] for each in rounds)),
        *(f"{statistics.median(own):.2f} ({min(own):.2f}–{max(own):.2f})" for own in ratios)]
    return row, statistics.median(ratios[0])


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    report.title("Replicated commands")
    report.paragraph(
        "Operations per server CPU-second of Kvrocks with two asynchronous replicas, and the"
        f" others' ratios to that. {CONDITIONS}")
    for is_synced in (False, True):
        systems = [
            start_baseline(programs, is_synced),
            *start_builds(programs, runner, is_synced=is_synced)]
        floors = [] if is_synced else [floor.start(programs, 3)]
        for system in floors:
            fill(system)
        rows = []
        for case in CASES:
            if (goal := case.synced_goal if is_synced else case.goal) is None:
                continue
            own = floors if case.has_floor else []
            row, ratio = compare(systems + own, case.workload, runner)
            what = f"{case.workload.name}{', synced' * is_synced}: three nodes to Kvrocks"
            verdict = report.goal(what, f"{ratio:.2f}", f"≥ {goal:g} ×", ratio >= goal)
            rows.append([*row, *[""] * (len(floors) - len(own)), verdict])
        report.paragraph(f"{'With' if is_synced else 'Without'} an fsync per write:")
        report.table(["", *(system.name for system in systems + floors), "goal"], rows)
        programs.stop_all()


def measure_layouts(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    report.title("Replicated commands on five nodes, and on two shards")
    report.paragraph(f"As in the `replicated` section, without an fsync per write. {CONDITIONS}")
    for nodes, shards in ((5, 1), (3, 2)):
        systems = [start_baseline(programs), *start_builds(programs, runner, nodes, shards)]
        report.paragraph(f"{nodes} nodes with `shards {shards}`:")
        report.table(
            ["", *(system.name for system in systems)],
            [compare(systems, case.workload, runner)[0] for case in CASES])
        programs.stop_all()
