"""Operations on small collections per server CPU-second, for Martlet and for Kvrocks."""

import statistics
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any

from . import datatypes_nodes as nodes
from . import kvrocks, machine, proc
from . import report as reports
from . import runner as runners
from .connection import FAILED, REFUSED, TOO_SLOW, Connection, NotMeasured
from .datatypes_kinds import HASH, LIST, SET, SORTED_SET, VALUE_SIZE, Kind, member

# The older parts of tools/bench have no type annotations.
Untyped = Any
describing: Untyped = machine
processes: Untyped = proc
reporting: Untyped = reports
running: Untyped = runners

GOAL = 1.2
# redis-benchmark replaces each RANDOM with a number of its own below one limit, SIZE. So one
# RANDOM names an element, and two name a key.
RANDOM = "__rand_int__"
SIZE = 100
KEY = f"key:{RANDOM}{RANDOM}"
KEYS = [f"key:{member(high)}{member(low)}" for high in range(SIZE) for low in range(SIZE)]
# Kvrocks does not write a member that exists or a value that is unchanged.
NEW_MEMBER = RANDOM * 2
NEW_VALUE = RANDOM.rjust(VALUE_SIZE, "n")
VALUE_REPLY_SIZE = len(f"${VALUE_SIZE}\r\n") + VALUE_SIZE + 2
# redis-benchmark runs for a count, not for a time: this many requests for each of --seconds.
REQUESTS_PER_SECOND = 20_000
# Thirty pops from the average list, so that none runs empty.
REQUESTS_MAX = 30 * len(KEYS)
RUN_SECONDS_MAX = 120
PIPELINE = 20


@dataclass(frozen=True)
class Workload:
    name: str
    kind: Kind
    command: list[str]
    # The elements that a request adds or removes.
    growth: int = 0
    # The share of requests that may draw a member that was drawn before.
    repeats_max: float = 0
    # The bytes of a read's reply when it finds what it asks for.
    reply_size: int = 0


WORKLOADS = [
    Workload("HSET", HASH, ["HSET", KEY, RANDOM, NEW_VALUE]),
    Workload("HGET", HASH, ["HGET", KEY, RANDOM], reply_size=VALUE_REPLY_SIZE),
    Workload("SADD", SET, ["SADD", KEY, NEW_MEMBER], growth=1, repeats_max=0.01),
    Workload("ZADD", SORTED_SET, ["ZADD", KEY, RANDOM, NEW_MEMBER], growth=1, repeats_max=0.01),
    Workload("LPUSH", LIST, ["LPUSH", KEY, NEW_VALUE], growth=1),
    Workload("LPOP", LIST, ["LPOP", KEY], growth=-1),
    Workload(
        "LRANGE 100", LIST, ["LRANGE", KEY, "0", "99"],
        reply_size=len("*100\r\n") + 100 * VALUE_REPLY_SIZE),
]


def fill(connection: Connection, kind: Kind) -> None:
    for start in range(0, len(KEYS), PIPELINE):
        connection.pipeline([kind.add(key, range(SIZE)) for key in KEYS[start:start + PIPELINE]])
    if (found := element_count(connection, kind)) != len(KEYS) * SIZE:
        raise NotMeasured(FAILED, f"{found:,} of {len(KEYS) * SIZE:,} elements were loaded")


def element_count(connection: Connection, kind: Kind) -> int:
    return sum(
        sum(connection.pipeline([[kind.length_command, key] for key in KEYS[at:at + PIPELINE]]))
        for at in range(0, len(KEYS), PIPELINE))


def bytes_sent(connection: Connection) -> int:
    [text] = connection.pipeline([["INFO", "stats"]])
    for line in text.splitlines():
        name, _, count = line.partition(":")
        if name == "total_net_output_bytes":
            return int(count)
    raise NotMeasured(FAILED, "INFO has no total_net_output_bytes")


def drive(system: Untyped, workload: Workload, requests: int, connections: int) -> None:
    """Runs redis-benchmark, which stops at the first error reply."""
    host, port = system.addresses[0]
    options = ["-h", host, "-p", port, "-c", connections, "-n", requests, "-r", SIZE, "--csv"]
    try:
        done = subprocess.run(
            ["redis-benchmark", *map(str, options), *workload.command],
            stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False,
            timeout=RUN_SECONDS_MAX)
    except subprocess.TimeoutExpired as error:
        reason = f"{requests:,} requests took over {RUN_SECONDS_MAX} s"
        raise NotMeasured(TOO_SLOW, reason) from error
    _, is_refused, reply = done.stderr.partition("Error from server: ")
    if is_refused:
        raise NotMeasured(REFUSED, f"`{reply.splitlines()[0]}`")
    if done.returncode != 0:
        said = " ".join(done.stderr.split())
        raise NotMeasured(FAILED, f"redis-benchmark ended with status {done.returncode}: {said}")


def check(workload: Workload, requests: int, growth: int, sent: int) -> None:
    """redis-benchmark accepts an empty reply, so a run is judged by its effects."""
    expected = requests * workload.growth
    if not expected - requests * workload.repeats_max <= growth <= expected:
        raise NotMeasured(FAILED, f"the elements changed by {growth:+,} instead of {expected:+,}")
    if sent < (least := requests * workload.reply_size):
        raise NotMeasured(FAILED, f"the replies had {sent:,} bytes instead of {least:,}")


def per_cpu_second(
    runner: Untyped, system: Untyped, connection: Connection, workload: Workload, requests: int
) -> float:
    fill(connection, workload.kind)
    sent_before = bytes_sent(connection)
    runner.settle(system)
    before = processes.cpu_seconds(system.pids)
    drive(system, workload, requests, runner.settings.connections)
    runner.settle(system)
    seconds = float(processes.cpu_seconds(system.pids) - before)
    sent = bytes_sent(connection) - sent_before
    check(workload, requests, element_count(connection, workload.kind) - len(KEYS) * SIZE, sent)
    if seconds <= 0:
        raise NotMeasured(FAILED, "the server's process used no CPU time")
    return requests / seconds


def alternate(
    runner: Untyped, program: str, workload: Workload, requests: int
) -> tuple[list[dict[str, float]], list[str]]:
    """The rounds that were valid on both servers, and what was wrong with the others."""
    contestants: list[tuple[str, Callable[[Untyped], Untyped]]] = [
        ("Martlet", nodes.start_martlet),
        ("Kvrocks", partial(
            kvrocks.start, program=program, cache_mebibytes=nodes.MEMORY_MEBIBYTES))]
    rounds, problems = [], []
    for number in range(1, runner.settings.rounds + 1):
        rates = {}
        for name, start in contestants:
            place = f"{workload.name}, round {number}, {name}"
            try:
                with nodes.temporary(runner, start) as (system, connection):
                    rates[name] = per_cpu_second(runner, system, connection, workload, requests)
                outcome = f"{rates[name]:,.0f} ops/CPU-s"
            except NotMeasured as error:
                outcome = str(error)
                problems.append(f"{place}: {error}")
            print(f"   {place}: {outcome}", file=sys.stderr, flush=True)
        if len(rates) == len(contestants):
            rounds.append(rates)
        contestants.reverse()
    return rounds, problems


def row(report: Untyped, name: str, rounds: list[dict[str, float]]) -> list[str]:
    what, goal = f"{name}: Martlet to Kvrocks, operations per CPU-second", f"≥ {GOAL:g} ×"
    if not rounds:
        report.goal(what, "not measured", goal, False)
        return [name, "", "", "not measured", "0", ""]
    ours, theirs = ([each[system] for each in rounds] for system in ("Martlet", "Kvrocks"))
    found = running.ratios(ours, theirs, float)
    ratio = reporting.ratio(found)
    return [
        name, *(reporting.number(statistics.median(each)) for each in (ours, theirs)), ratio,
        str(len(rounds)), report.goal(what, ratio, goal, found[0] >= GOAL)]


def measure(runner: Untyped, report: Untyped, program: str) -> list[str]:
    """Adds the table to the report, and returns the workloads that have no valid round."""
    requests = min(int(runner.settings.seconds * REQUESTS_PER_SECOND), REQUESTS_MAX)
    report.title("One node and Kvrocks", level=3)
    report.paragraph(
        "Operations per server CPU-second. Martlet with `wal-sync 1000` and"
        f" `memory {nodes.MEMORY_MEBIBYTES}MiB`;"
        f" {describing.version([program, '--version'])} with an unsynced WAL, a"
        " block cache of that size and a worker per core. Each run loads a new server with"
        f" {len(KEYS):,} collections of {SIZE} elements ({VALUE_SIZE}-byte values). Then"
        f" redis-benchmark sends {requests:,} requests for random keys over"
        f" {runner.settings.connections} connections, without pipelining. HSET overwrites a field;"
        " SADD and ZADD add a member. A round counts only if, on both servers, no reply was an"
        " error, the lengths changed as intended and the reads returned all their bytes.")
    results = {each.name: alternate(runner, program, each, requests) for each in WORKLOADS}
    report.table(
        ["command", "Martlet", "Kvrocks", "ratio", "valid rounds", "goal"],
        [row(report, name, rounds) for name, (rounds, _) in results.items()])
    if problems := [problem for _, each in results.values() for problem in each]:
        report.paragraph("Not counted:")
        report.bullets(problems)
    report.record("types-throughput", {
        name: {"operations_per_cpu_second": rounds, "problems": problems}
        for name, (rounds, problems) in results.items()})
    return [name for name, (rounds, _) in results.items() if not rounds]
