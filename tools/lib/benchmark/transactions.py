"""Part of the `programs` section: scripts and transactions beside Redis and Kvrocks."""

import contextlib
import hashlib
import itertools
import random
import selectors
import statistics
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from harness.resp import encode

from . import kvrocks
from . import report as reports
from .connection import FAILED, REFUSED, TOO_SLOW, Command, Connection, NotMeasured

# The older parts of tools/bench have no type annotations.
Untyped = Any
reporting: Untyped = reports

CONNECTIONS = 48
KEYS = 20_000
VALUE_SIZE = 64
MEMORY_MEBIBYTES = 1024

LIMITER = "local n = redis.call('incr', KEYS[1]) redis.call('expire', KEYS[1], 600) return n"
LIMITER_SHA = hashlib.sha1(LIMITER.encode()).hexdigest()


def value() -> str:
    return random.randbytes(VALUE_SIZE // 2).hex()


def limit(keys: int = KEYS) -> list[Command]:
    return [["EVALSHA", LIMITER_SHA, 1, f"limit:{random.randrange(keys)}"]]


def enqueue(keys: int = KEYS) -> list[Command]:
    job = random.randrange(keys)
    return [
        ["MULTI"], ["SADD", "queues", "a"], ["HSET", f"job:{job}", "data", value()],
        ["LPUSH", "jobs", job], ["EXEC"]]


def set_ten() -> list[Command]:
    pairs = [(f"key:{random.randrange(KEYS)}", value()) for _ in range(10)]
    return [["MSET", *itertools.chain(*pairs)]]


@dataclass(frozen=True)
class Workload:
    name: str
    draw: Callable[[], list[Command]]
    # The lines of one operation's replies.
    lines: int = 1
    # Operations per round trip. A pipeline has a single connection.
    depth: int = 1
    # Of three unsynced nodes, as a ratio to Kvrocks.
    cluster_goal: float = 0.5

    def requests(self) -> list[bytes]:
        return [
            b"".join(encode(*command) for _ in range(self.depth) for command in self.draw())
            for _ in range(2 * KEYS // self.depth)]


WORKLOADS = [
    Workload("rate limiter, random keys", limit),
    Workload("rate limiter, one key", lambda: limit(1)),
    Workload("rate limiter, 100 pipelined", limit, depth=100),
    Workload("enqueue", enqueue, lines=8),
    Workload("MSET of 10", set_ten, cluster_goal=0.35),
    Workload("MSET of 10, 100 pipelined", set_ten, depth=100, cluster_goal=0.35),
]


def cpu_seconds(system: Untyped) -> float:
    # The identifier that clock_getcpuclockid(3) returns on Linux.
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in system.pids)


def connect(stack: contextlib.ExitStack, system: Untyped, index: int) -> Connection:
    address = system.addresses[index % len(system.addresses)]
    return stack.enter_context(contextlib.closing(Connection(address)))


def exchange(
    system: Untyped, requests: list[bytes], lines: int, connections: int, seconds: float
) -> tuple[int, float, float]:
    """The round trips, their seconds and their server CPU-seconds. Each connection has one in
    flight."""
    start = random.randrange(len(requests))
    supply = itertools.cycle(requests[start:] + requests[:start])
    with contextlib.ExitStack() as stack:
        selector = stack.enter_context(selectors.DefaultSelector())
        sockets = [connect(stack, system, index).socket for index in range(connections)]
        received = [b""] * connections
        count, began, cpu = 0, time.monotonic(), cpu_seconds(system)
        for index, client in enumerate(sockets):
            client.settimeout(None)
            selector.register(client, selectors.EVENT_READ, index)
            client.sendall(next(supply))
        while selector.get_map():
            if not (ready := selector.select(30)):
                raise NotMeasured(TOO_SLOW, f"{system.name} has not replied for 30 s")
            for key, _ in ready:
                client = sockets[key.data]
                if not (more := client.recv(1 << 16)):
                    raise NotMeasured(FAILED, f"{system.name} has closed a connection")
                reply = received[key.data] = received[key.data] + more
                # Errors and nulls have a minus sign, and no expected reply has one.
                if b"-" in more:
                    raise NotMeasured(REFUSED, f"{system.name}: {more[more.index(b'-'):][:200]!r}")
                if reply.count(b"\n") < lines:
                    continue
                count, received[key.data] = count + 1, b""
                if time.monotonic() < began + seconds:
                    client.sendall(next(supply))
                else:
                    selector.unregister(client)
        elapsed = time.monotonic() - began
    # Asynchronous replicas catch up.
    time.sleep(0.1)
    return count, elapsed, cpu_seconds(system) - cpu


def drive(
    system: Untyped, requests: list[bytes], lines: int, connections: int, seconds: float
) -> tuple[float, float]:
    """Round trips per second, and per server CPU-second."""
    count, elapsed, cpu = exchange(system, requests, lines, connections, seconds)
    return count / elapsed, count / cpu


def run(
    system: Untyped, workload: Workload, requests: list[bytes], seconds: float
) -> tuple[float, float]:
    """Operations per second, and per server CPU-second."""
    with contextlib.ExitStack() as stack:
        connect(stack, system, 0).pipeline([["SCRIPT", "LOAD", LIMITER], ["DEL", "jobs"]])
    connections = CONNECTIONS if workload.depth == 1 else 1
    rate, per_cpu = drive(system, requests, workload.lines * workload.depth, connections, seconds)
    return rate * workload.depth, per_cpu * workload.depth


def start_systems(programs: Untyped, is_synced: bool) -> list[Untyped]:
    """Redis, and then Martlet and Kvrocks with one node and with three."""
    program = kvrocks.find()
    one, three = (
        programs.start_martlet(
            f"Martlet ×{nodes}", nodes=nodes, shards=1, memory=f"{MEMORY_MEBIBYTES}MiB",
            wal_sync="always" if is_synced else 1000)
        for nodes in (1, 3))
    return [
        programs.start_redis("--appendfsync", "always" if is_synced else "everysec"),
        one, kvrocks.start(programs, program, MEMORY_MEBIBYTES, is_synced),
        three, kvrocks.start_replicated(programs, program, MEMORY_MEBIBYTES, is_synced)]


def compare(systems: list[Untyped], runner: Untyped, report: Untyped, is_synced: bool) -> None:
    seconds, rows = runner.settings.seconds, []
    for workload in WORKLOADS:
        requests = workload.requests()
        for system in systems:
            run(system, workload, requests, min(seconds, 1))
        rounds = [
            [run(system, workload, requests, seconds) for system in systems]
            for _ in range(runner.settings.rounds)]
        row = [workload.name] + [
            ", ".join(reporting.number(statistics.median(part)) for part in zip(*own, strict=True))
            for own in zip(*rounds, strict=True)]
        goals = (1.5, 1.0) if is_synced else (0.8, workload.cluster_goal)
        for index, goal in zip((1, 3), goals, strict=True):
            ratio = statistics.median(each[index][1] / each[index + 1][1] for each in rounds)
            what = f"{workload.name}{', synced' * is_synced}: {systems[index].name} to Kvrocks"
            report.goal(what, f"{ratio:.2f}", f"≥ {goal:g} ×", ratio >= goal)
            row.append(f"{ratio:.2f}")
        print("   " + " | ".join(row), file=sys.stderr, flush=True)
        rows.append(row)
    report.table(["", *(system.name for system in systems), "ratio ×1", "ratio ×3"], rows)


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    for is_synced in (False, True):
        systems = start_systems(programs, is_synced)
        report.paragraph(
            f"{'With' if is_synced else 'Without'} an fsync per write. {CONNECTIONS} connections"
            f" spread over the nodes (a pipeline has one), {KEYS:,} keys, {VALUE_SIZE}-byte values,"
            " one shard. Operations per second and per server CPU-second, and Martlet's ratio to"
            " Kvrocks in the latter:")
        compare(systems, runner, report, is_synced)
        programs.stop_all()
