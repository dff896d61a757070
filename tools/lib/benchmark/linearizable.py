"""The `linearizable` section: a linearizable keyspace beside etcd, and the failover of both."""

import base64
import contextlib
import json
import time
import urllib.request
from collections.abc import Callable
from typing import Any

from harness.waiting import wait_for

from . import report as reports
from . import runner as runners
from . import servers
from .connection import Connection, NotMeasured

# The older parts of tools/bench have no type annotations.
Untyped = Any
reporting: Untyped = reports
running: Untyped = runners
serving: Untyped = servers

# By workload: its title, and the goal as a ratio to etcd.
GOALS = {"set": ("writes", 3), "get": ("reads", 5), "cas": ("compare-and-swaps", 3)}
# Enough keys that every node leads one of them.
FAILOVER_KEYS = 30
WAIT_SECONDS_MAX = 30


def seconds_until(what: str, condition: Callable[[], bool]) -> float:
    began = time.monotonic()
    wait_for(what, condition, WAIT_SECONDS_MAX, interval=0.002)
    return time.monotonic() - began


def call_etcd(address: tuple[str, int], path: str, body: dict[str, str]) -> Untyped:
    """None if the call fails or is slow: etcd holds it while it has no leader."""
    url = f"http://{address[0]}:{address[1]}/v3/{path}"
    try:
        with urllib.request.urlopen(url, json.dumps(body).encode(), timeout=0.1) as response:
            return json.load(response)
    except OSError:
        return None


def etcd_failover(system: Untyped) -> float:
    def leads(address: tuple[str, int]) -> bool:
        status = call_etcd(address, "maintenance/status", {})
        return bool(status and status["leader"] == status["header"]["member_id"])

    seconds_until("an election", lambda: any(map(leads, system.addresses)))
    leader = list(map(leads, system.addresses)).index(True)
    system.processes[leader].kill()
    survivor, key = system.addresses[leader - 1], base64.b64encode(b"key").decode()
    return seconds_until(
        "a write", lambda: call_etcd(survivor, "kv/put", {"key": key, "value": key}) is not None)


def martlet_failover(system: Untyped) -> float:
    def writes_all() -> bool:
        commands = [["SET", f"key:failover{index}", "v"] for index in range(FAILOVER_KEYS)]
        try:
            with contextlib.closing(Connection(system.addresses[0])) as connection:
                return connection.pipeline(commands) == ["OK"] * FAILOVER_KEYS
        except NotMeasured:
            return False

    seconds_until("a write", writes_all)
    system.processes[1].kill()
    return seconds_until("a write", writes_all)


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    report.title("A linearizable keyspace and etcd")
    report.paragraph(
        "Three nodes each, which sync a write before they answer. Clients are spread over the"
        " nodes. Operations per server CPU-second:")
    keys = 1000 if runner.settings.quick else 20_000
    options = ["--keys", keys, "--value-size", 64]
    theirs = programs.start_etcd()
    ours = programs.start_martlet("Martlet ×3", nodes=3, n=3, wal_sync="always")
    serving.set_keyspace(ours.admins[0], "key:", mode="linearizable")
    seconds_until("the change of modes", lambda: not json.loads(
        serving.ask_admin(ours.admins[0], "/v1/keyspaces"))["mode_change"])
    for system in (theirs, ours):
        runner.load(system, options)
    rows = []
    for workload, (title, goal) in GOALS.items():
        for system in (theirs, ours) if workload == "cas" else ():
            # After this every comparison succeeds.
            once = ["--distribution", "sequential", "--operations", keys]
            runner.load(system, options + once, workload)
        results = runner.alternate([(theirs, False), (ours, False)], options, workload)
        found = running.ratios(results[1], results[0], lambda each: each.per_cpu_second)
        verdict = report.goal(
            f"Linearizable {title} against etcd", reporting.ratio(found), f"≥ {goal} ×",
            found[0] >= goal)
        rates = [running.median(each, lambda one: one.per_cpu_second) for each in results]
        errors = sum(int(count) for each in results[1] for count in each.errors.values())
        rows.append([
            title, *map(reporting.number, rates), reporting.ratio(found), str(errors), verdict])
    report.table(["", "etcd", "Martlet", "ratio", "Martlet's errors", "goal"], rows)
    report.paragraph(
        "From kill -9 of a leader until writes succeed again:"
        f" etcd {etcd_failover(theirs):.2f} s, Martlet {martlet_failover(ours):.2f} s.")
