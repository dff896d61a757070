"""The `programs` section: what locks, scripts, transactions and job queues cost, beside Redis."""

import contextlib
import resource
import socket
import statistics
import time
from collections.abc import Callable
from typing import Any

from harness.resp import encode

from . import report as reports
from . import sidekiq, transactions
from .connection import Command
from .transactions import connect, cpu_seconds

# The older parts of tools/bench have no type annotations.
Untyped = Any
reporting: Untyped = reports

CLIENTS = 16
IDLE_CLIENTS = 10_000
WAKE_UPS = 500
WAKE_UP_GOAL = 2.0
# Of one processor, beyond what the servers use without clients.
IDLE_SHARE_GOAL = 0.01

RELEASE = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end"
LIMIT = (
    "local n = redis.call('incr', KEYS[1])"
    " if n == 1 then redis.call('expire', KEYS[1], 600) end return n > 0")

# One operation of a client: its round trips, each with its commands and the last one's reply.
Operation = list[tuple[list[Command], object]]


def lock(client: int) -> Operation:
    key = f"lock:{client}"
    return [
        ([["SET", key, "me", "NX", "PX", 60_000]], "OK"), ([["EVAL", RELEASE, 1, key, "me"]], 1)]


def script(client: int) -> Operation:
    return [([["EVAL", LIMIT, 1, f"limit:{client}"]], 1)]


def transaction(client: int) -> Operation:
    writes: list[Command] = [["SET", f"{name}:{client}", "v"] for name in "abc"]
    return [([["MULTI"], *writes, ["EXEC"]], ["OK"] * 3)]


def job(client: int) -> Operation:
    ready, running = f"ready:{client}", f"running:{client}"
    return [
        ([["LPUSH", ready, "job"]], 1), ([["BRPOPLPUSH", ready, running, 1]], "job"),
        ([["LREM", running, 1, "job"]], 1)]


WORKLOADS: dict[str, Callable[[int], Operation]] = {
    "a lock's acquire and release": lock,
    "a one-key script": script,
    "a three-slot transaction": transaction,
    "a job: push, move, acknowledge": job,
}


def throughput(
    system: Untyped, workload: Callable[[int], Operation], seconds: float
) -> tuple[float, float]:
    """Operations per second, and per server CPU-second. The clients take their steps together."""
    with contextlib.ExitStack() as stack:
        clients = [(connect(stack, system, index), workload(index)) for index in range(CLIENTS)]
        count, began, cpu = 0, time.monotonic(), cpu_seconds(system)
        while time.monotonic() < began + seconds:
            for step in range(len(clients[0][1])):
                for connection, operation in clients:
                    connection.send(operation[step][0])
                for connection, operation in clients:
                    connection.expect_last(*operation[step])
            count += CLIENTS
        elapsed, used = time.monotonic() - began, cpu_seconds(system) - cpu
    return count / elapsed, count / used


def latencies(system: Untyped) -> tuple[float, float]:
    """The median ms of a SET, and from sending a push until another node's waiter has it."""
    sets, wake_ups = [], []
    pop: list[Command] = [["BLPOP", "queue", 0]]
    push: list[Command] = [["LPUSH", "queue", "job"]]
    with contextlib.ExitStack() as stack:
        producer, consumer = connect(stack, system, 0), connect(stack, system, 1)
        for _ in range(WAKE_UPS):
            consumer.send(pop)
            time.sleep(0.003)
            began = time.monotonic()
            producer.send(push)
            consumer.expect_last(pop, ["queue", "job"])
            wake_ups.append(time.monotonic() - began)
            producer.expect_last(push, 1)
            time.sleep(0.003)
            began = time.monotonic()
            producer.expect(["SET", "plain", "v"], "OK")
            sets.append(time.monotonic() - began)
    return 1000 * statistics.median(sets), 1000 * statistics.median(wake_ups)


def idle_share(system: Untyped, command: Callable[[int], Command] | None, seconds: float) -> float:
    """The share of one processor that the servers use while clients wait."""
    with contextlib.ExitStack() as stack:
        for index in range(IDLE_CLIENTS if command else 0):
            address = system.addresses[index % len(system.addresses)]
            client = stack.enter_context(socket.create_connection(address))
            client.sendall(encode(*command(index)) if command else b"")
        time.sleep(3)
        before = cpu_seconds(system)
        time.sleep(seconds)
        used = cpu_seconds(system) - before
    return used / seconds


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    seconds, rounds = runner.settings.seconds, runner.settings.rounds
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    limit = IDLE_CLIENTS + 100
    systems = [programs.start_redis("--maxclients", limit)] + [
        programs.start_martlet(f"Martlet ×{nodes}", nodes=nodes, wal_sync=1000, maxclients=limit)
        for nodes in (1, 3)]
    names = [system.name for system in systems]
    report.title("Programs")
    report.paragraph(
        f"Martlet with `wal-sync 1000`, Redis with `appendfsync everysec`. {CLIENTS} connections,"
        " spread over the nodes, each with keys of its own.")
    # By workload, system and round.
    results = {}
    for name, workload in WORKLOADS.items():
        found = [[throughput(each, workload, seconds) for each in systems] for _ in range(rounds)]
        results[name] = list(zip(*found, strict=True))
    for index, title in enumerate(["Operations a second", "Per server CPU-second"]):
        report.table([title, *names], [
            [name, *(reporting.number(statistics.median(r[index] for r in own)) for own in each)]
            for name, each in results.items()])

    sidekiq.measure(systems, report)

    report.paragraph("Median ms of a SET, and from a push to the reply of a waiting BLPOP:")
    rows = []
    for system in systems:
        plain, wake_up = latencies(system)
        verdict = "" if system is systems[0] else report.goal(
            f"{system.name}: wake-up as a ratio to SET", f"{wake_up / plain:.2f}",
            f"< {WAKE_UP_GOAL:g} ×", wake_up < WAKE_UP_GOAL * plain)
        rows.append([system.name, f"{plain:.3f}", f"{wake_up:.3f}", verdict])
    report.table(["", "SET", "wake-up", "goal"], rows)

    report.paragraph(f"The servers' share of one processor with {IDLE_CLIENTS:,} idle clients:")
    commands: list[Callable[[int], Command] | None] = [
        None, lambda index: ["BLPOP", f"idle:{index % 100}", 0],
        lambda index: ["SUBSCRIBE", f"channel:{index}"]]
    rows = []
    for system in systems:
        shares = [idle_share(system, command, seconds) for command in commands]
        extra = max(shares) - shares[0]
        verdict = "" if system is systems[0] else report.goal(
            f"{system.name}: CPU of idle clients", f"{extra:.1%}", f"< {IDLE_SHARE_GOAL:.0%}",
            extra < IDLE_SHARE_GOAL)
        rows.append([system.name, *(f"{share:.1%}" for share in shares), verdict])
    report.table(["", "no clients", "blocked", "subscribed", "goal"], rows)

    programs.stop_all()
    transactions.measure(programs, runner, report)
