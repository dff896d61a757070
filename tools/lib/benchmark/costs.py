"""The `costs` section: counts that noise hardly changes, and commands that should cost only what
they touch."""

import contextlib
import random
import statistics
import struct
from pathlib import Path
from typing import Any

from harness.resp import encode

from . import replicated, servers, setup, transactions
from .connection import Command
from .transactions import CONNECTIONS, KEYS, value

# The older parts of tools/bench have no type annotations.
Untyped = Any
serving: Untyped = servers
building: Untyped = setup

NODES = 3
MESSAGES = "martlet_peer_messages_sent_total"
# Messages per peer, and allocations.
GOALS = {"MSET of 10": (10, 120), "INCR": (None, 10)}
READS, READERS, READS_GOAL = 500, 3, 1.5
MEMBERS = 100_000
ALGEBRA: list[Command] = [
    ["SINTER", "set:small", "set:large"], ["ZINTER", 2, "sorted:small", "sorted:large"],
    ["ZINTERSTORE", "sorted:result", 2, "sorted:small", "sorted:large"],
    ["ZDIFF", 2, "sorted:small", "sorted:large"]]


def counted(programs: Untyped, program: Path) -> Path:
    """A program that runs `program` with tally.c."""
    folder = programs.new_directory()
    building.run([
        "cc", "-shared", "-fPIC", "-O2", "-fno-builtin", "-o", folder / "tally.so",
        Path(__file__).with_name("tally.c")])
    wrapper = Path(folder / "martlet")
    wrapper.write_text(f'#!/bin/sh\nLD_PRELOAD="{folder}/tally.so" exec "{program}" "$@"\n')
    wrapper.chmod(0o755)
    return wrapper


def totals(system: Untyped) -> list[float]:
    """Messages, allocations and bytes copied of all nodes."""
    tallies = [
        struct.unpack("=2Q", (process.log.parent / "tally").read_bytes())
        for process in system.processes]
    messages = 0.0
    # An earlier build lacks the metric.
    with contextlib.suppress(serving.StartError):
        messages = sum(serving.metric(admin, MESSAGES) for admin in system.admins)
    return [messages, *(sum(each) for each in zip(*tallies, strict=True))]


def counts(system: Untyped, workload: transactions.Workload, seconds: float) -> list[float]:
    """Messages per peer, allocations and KB copied, for one operation."""
    requests = workload.requests()
    transactions.run(system, workload, requests, seconds)
    before = totals(system)
    count, _, _ = transactions.exchange(system, requests, workload.lines, CONNECTIONS, seconds)
    return [
        (after - first) / count / unit
        for after, first, unit in zip(totals(system), before, (NODES - 1, 1, 1000), strict=True)]


def measure_counts(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    rows = []
    for build, program in (("this", programs.martlet), ("other", runner.settings.compared)):
        if not program:
            continue
        system = programs.start_martlet(
            "Martlet", nodes=NODES, program=counted(programs, program), shards=1, wal_sync=1000)
        replicated.fill(system)
        for workload in (case.workload for case in replicated.CASES):
            found = counts(system, workload, runner.settings.seconds)
            rows.append([workload.name, build, *(f"{each:.1f}" if each else "" for each in found)])
            goals = GOALS.get(workload.name, ()) if build == "this" else ()
            for what, count, goal in zip(("messages", "allocations"), found, goals, strict=False):
                if goal:
                    name = f"{workload.name}: {what}"
                    report.goal(name, f"{count:.1f}", f"≤ {goal}", count <= goal)
        programs.stop(system)
    report.paragraph(
        "What one operation of the `replicated` section costs three nodes together. Requests and"
        " responses both count as messages.")
    report.table(
        ["", "build", "messages per peer", "allocations", "KB copied"], sorted(rows),
        numbers_from=2)


def cpu_ms(
    system: Untyped, requests: list[bytes], lines: int, connections: int, runner: Untyped
) -> float:
    """The server CPU time of one request, as the median of the rounds after a first one."""
    settings = runner.settings
    _, *rates = [
        transactions.drive(system, requests, lines, connections, seconds)[1]
        for seconds in [settings.warm_up_seconds] + [settings.seconds] * settings.rounds]
    return 1000 / statistics.median(rates)


def read_costs(system: Untyped, runner: Untyped) -> list[float]:
    """Of HGETs on random keys: as a pipeline, and as a block."""
    with contextlib.ExitStack() as stack:
        connection = transactions.connect(stack, system, 0)
        for first in range(0, KEYS, READS):
            connection.pipeline(
                [["HSET", f"read:{key}", "f", value()] for key in range(first, first + READS)])
    pipelines = [
        b"".join(encode("HGET", f"read:{random.randrange(KEYS)}", "f") for _ in range(READS))
        for _ in range(100)]
    blocks = [encode("MULTI") + reads + encode("EXEC") for reads in pipelines]
    return [
        cpu_ms(system, pipelines, 2 * READS, READERS, runner),
        cpu_ms(system, blocks, 3 * READS + 2, READERS, runner)]


def algebra_costs(system: Untyped, runner: Untyped) -> list[float]:
    """The small sets have one member of the large ones, and one other."""
    with contextlib.ExitStack() as stack:
        connection = transactions.connect(stack, system, 0)
        for first in range(0, MEMBERS, 1000):
            members = range(first, first + 1000)
            connection.pipeline([
                ["SADD", "set:large", *members],
                ["ZADD", "sorted:large", *(word for each in members for word in (each, each))]])
        connection.pipeline(
            [["SADD", "set:small", 7, "other"], ["ZADD", "sorted:small", 1, 7, 2, "other"]])
    return [
        cpu_ms(system, [encode(*command)], 1 if command[0] == "ZINTERSTORE" else 3, 1, runner)
        for command in ALGEBRA]


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    report.title("What commands cost")
    measure_counts(programs, runner, report)
    systems = replicated.start_builds(programs, runner)
    columns = [read_costs(system, runner) + algebra_costs(system, runner) for system in systems]
    names = [
        f"a pipeline of {READS} HGETs", f"a block of {READS} HGETs",
        *(f"{command[0]} of 2 and {MEMBERS:,} members" for command in ALGEBRA)]
    report.paragraph(
        f"Server CPU time in ms. {READERS} clients read random keys of {KEYS:,}; nobody writes.")
    report.table(
        ["", *(system.name for system in systems)],
        [[name, *(f"{ms:.2f}" for ms in row)] for name, *row in zip(names, *columns, strict=True)])
    ratio = columns[0][1] / columns[0][0]
    report.goal(
        "CPU time of a block of reads, to the pipeline's", f"{ratio:.2f}", f"≤ {READS_GOAL:g} ×",
        ratio <= READS_GOAL)
