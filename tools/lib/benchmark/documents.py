"""The `documents` section: JSON and queries beside Kvrocks, and vector search beside a C loop."""

import contextlib
import json
import random
import statistics
import struct
import subprocess
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

from harness.resp import encode

from . import backup, kvrocks, proc, transactions
from . import setup as installing
from .connection import FAILED, Connection, NotMeasured
from .transactions import MEMORY_MEBIBYTES, cpu_seconds, value

# The older parts of tools/bench have no type annotations.
Untyped = Any
building: Untyped = installing
processes: Untyped = proc

Words = list[str | int | bytes]
RESULTS = 10
DIMENSIONS = 384
BATCH = 200
# What docs/sizing.md allows besides `memory`.
PROGRAM_MEBIBYTES = 64
# A load that saturates the node should wait, and not be refused.
PATIENT = {"wal_sync": 1000, "request_timeout_ms": 20_000, "overload_delay_ms": 0}


def document(number: int, prefix: str = "doc") -> Words:
    """Ten documents have each tag, and each has its own rank."""
    members = {
        "team": f"t{number // RESULTS}", "rank": number, "text": value(),
        "profile": {"active": True, "scores": [1, 2, 3]}}
    return ["JSON.SET", f"{prefix}:{number}", "$", json.dumps(members)]


def by_tag(count: int) -> Words:
    return ["FT.SEARCH", "docs", f"@team:{{t{random.randrange(count // RESULTS)}}}"]


def by_range(count: int) -> Words:
    first = random.randrange(count - RESULTS)
    return ["FT.SEARCH", "docs", f"@rank:[{first} {first + RESULTS - 1}]"]


QUERIES = {"tag query": by_tag, "range query": by_range}
OPERATIONS: dict[str, Callable[[int], Words]] = {
    "JSON.SET": lambda count: document(random.randrange(count), "plain"),
    "JSON.SET, indexed": lambda count: document(random.randrange(count)),
    "JSON.GET": lambda count: ["JSON.GET", f"doc:{random.randrange(count)}", "$"],
    **QUERIES}


def run_all(system: Untyped, commands: Iterable[Words]) -> Any:
    """Returns the last reply."""
    with contextlib.closing(Connection(system.addresses[0])) as connection:
        supply, reply = iter(commands), None
        while batch := [encode(*words) for _, words in zip(range(BATCH), supply, strict=False)]:
            connection.socket.sendall(b"".join(batch))
            reply = [connection.read() for _ in batch][-1]
        return reply


def create_index(system: Untyped) -> None:
    # Kvrocks has no AS, and takes a name for the path of that member.
    fields = "team TAG rank NUMERIC"
    if system.name != "Kvrocks":
        fields = "$.team AS team TAG $.rank AS rank NUMERIC"
    run_all(system, [[*f"FT.CREATE docs ON JSON PREFIX 1 doc: SCHEMA {fields}".split()]])


def line_count(reply: Any) -> int:
    if isinstance(reply, list):
        return 1 + sum(map(line_count, reply))
    return 2 if isinstance(reply, str) and reply != "OK" else 1


def rate(system: Untyped, draw: Callable[[int], Words], count: int, seconds: float) -> float:
    """Operations per CPU-second of the server."""
    reply = run_all(system, [draw(count)])
    if draw in QUERIES.values() and (reply[0], len(reply)) != (RESULTS, 1 + 2 * RESULTS):
        raise NotMeasured(FAILED, f"{system.name} has answered a query with {reply!r:.200}")
    requests = [encode(*draw(count)) for _ in range(transactions.KEYS)]
    return transactions.drive(
        system, requests, line_count(reply), transactions.CONNECTIONS, seconds)[1]


def compare(programs: Untyped, settings: Untyped, report: Untyped, count: int) -> None:
    ours = programs.start_martlet("Martlet", memory=f"{MEMORY_MEBIBYTES}mb", **PATIENT)
    theirs = kvrocks.start(programs, kvrocks.find(), MEMORY_MEBIBYTES)
    for system in (ours, theirs):
        create_index(system)
        run_all(system, map(document, range(count)))
    rows = []
    for name, draw in OPERATIONS.items():
        pairs = [
            [rate(system, draw, count, settings.seconds) for system in (ours, theirs)]
            for _ in range(settings.rounds)]
        own, other = sorted(pairs, key=lambda pair: pair[0] / pair[1])[len(pairs) // 2]
        verdict = report.goal(f"{name} against Kvrocks", f"{own / other:.2f}", "≥ 1", own >= other)
        rows.append([name, f"{own:,.0f}", f"{other:,.0f}", verdict])
    report.paragraph(
        f"One node with {count:,} documents and an index of a tag and a number. Queries return ten"
        " documents. Operations per CPU-second of the server, in the median round:")
    report.table(["", "Martlet", "Kvrocks", "ratio"], rows)
    programs.stop(theirs)

    def query_rates(size: int) -> list[float]:
        backup.await_compactions(ours)
        # The caches take a few seconds to fill, and new memory costs page faults.
        rate(ours, by_range, size, 5 * settings.seconds)
        return [
            statistics.median(
                rate(ours, draw, size, settings.seconds) for _ in range(settings.rounds))
            for draw in QUERIES.values()]

    before = query_rates(count)
    run_all(ours, map(document, range(count, 10 * count)))
    spread = query_rates(10 * count)
    run_all(ours, (["JSON.TYPE", f"doc:{number}"] for number in range(count)))
    for name, few, many, cached in zip(QUERIES, before, spread, query_rates(count), strict=True):
        verdict = report.goal(
            f"{name}: CPU at ten times the size", f"{few / many:.2f} ×", "≤ 2 ×", few <= 2 * many)
        report.paragraph(
            f"A {name} on {10 * count:,} documents: {verdict}. If its results are among the same"
            f" {count:,} as before, which the object cache holds: {few / cached:.2f} ×.")
    programs.stop_all()


def load_vectors(system: Untyped, count: int) -> Callable[[], Words]:
    """Returns a source of queries."""
    numbers = struct.pack(f"<{1 << 20}f", *(random.random() for _ in range(1 << 20)))

    def vector() -> bytes:
        start = 4 * random.randrange((1 << 20) - DIMENSIONS)
        return numbers[start:start + 4 * DIMENSIONS]

    field = f"v VECTOR FLAT 6 TYPE FLOAT32 DIM {DIMENSIONS} DISTANCE_METRIC L2"
    run_all(system, [[*f"FT.CREATE vectors PREFIX 1 vec: SCHEMA {field}".split()]])
    run_all(system, (["HSET", f"vec:{number}", "v", vector()] for number in range(count)))
    return lambda: [
        "FT.SEARCH", "vectors", f"*=>[KNN {RESULTS} @v $q]", "NOCONTENT", "PARAMS", 2, "q",
        vector(), "DIALECT", 2]


def loop_seconds(programs: Untyped, count: int, *options: str) -> float:
    program = programs.new_directory() / "nearest"
    building.run(["gcc", *options, "-o", program, Path(__file__).with_name("nearest.c")])
    return float(subprocess.check_output([program, str(count), str(DIMENSIONS)]))


def nearest(programs: Untyped, report: Untyped, count: int) -> None:
    system = programs.start_martlet(
        "Martlet ×3", nodes=3, n=3, memory=f"{MEMORY_MEBIBYTES}mb", **PATIENT)
    query, times = load_vectors(system, count), []
    backup.await_compactions(system)
    for _ in range(9):
        before = cpu_seconds(system)
        if run_all(system, [query()])[0] != RESULTS:
            raise NotMeasured(FAILED, "a vector query has too few results")
        times.append(cpu_seconds(system) - before)
    programs.stop_all()
    own, plain = statistics.median(times), loop_seconds(programs, count, "-O2")
    vectorized = loop_seconds(programs, count, "-O3", "-march=native", "-ffast-math")
    verdict = report.goal(
        "Nearest vectors against a C loop", f"{own / plain:.1f} ×", "≤ 4 ×", own <= 4 * plain)
    report.paragraph(
        f"The ten nearest of {count:,} vectors of {DIMENSIONS} dimensions take three nodes"
        f" {1000 * own:.0f} ms of CPU, and a C loop in memory {1000 * plain:.0f} ms: {verdict}."
        f" If the compiler may reorder its additions, the loop takes {1000 * vectorized:.0f} ms.")


def memory(programs: Untyped, report: Untyped, mebibytes: int) -> None:
    system = programs.start_martlet("Martlet", memory=f"{mebibytes}mb", **PATIENT)
    query = load_vectors(system, 10 * (mebibytes << 20) // (4 * DIMENSIONS))
    run_all(system, [query() for _ in range(8)])
    peak, budget = processes.memory_bytes(system.pids[0])[1] / 2**20, mebibytes + PROGRAM_MEBIBYTES
    programs.stop_all()
    verdict = report.goal(
        "Memory with indexes of ten times its size", f"{peak:.0f} MiB", f"≤ {budget} MiB",
        peak <= budget)
    report.paragraph(
        f"Peak resident memory with `memory {mebibytes}mb`, while {10 * mebibytes:,} MiB of vectors"
        f" are indexed and queried: {verdict}.")


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    report.title("Documents and indexes")
    count = 10_000 if runner.settings.quick else 100_000
    compare(programs, runner.settings, report, count)
    nearest(programs, report, count)
    memory(programs, report, 64)
