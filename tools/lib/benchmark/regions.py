"""The `regions` section: two regions of three nodes, with a delay, a cut and the loss of one."""

import contextlib
import json
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from harness.checks import Failure
from harness.nodes import Node
from harness.ports import HOST
from harness.waiting import wait_for
from regions.cluster import Cluster, has_caught_up, running, settle
from regions.ledger import Ledger

from . import servers

# The older parts of tools/bench have no type annotations.
Untyped = Any
serving: Untyped = servers

ROUND_TRIP_MS = 80
KEYS = 10_000
CONNECTIONS = 12
LATENCY_RATIO_MAX = 1.3
VISIBILITY_MS_MAX = ROUND_TRIP_MS / 2 + 50
CATCH_UP_SECONDS_MAX = 60
# Under load a region always lacks the writes of the last round trip.
CAUGHT_UP_LAG_SECONDS = 1
LEDGER_INTERVAL_SECONDS = 0.05
POLL_SECONDS = 0.002
# The server's own defaults, where the tests' are more patient.
SETTINGS: dict[str, object] = {
    "shards": 1, "partitions": 256, "memory": "256mb", "wal-sync": 1000,
    "request-timeout-ms": 1000}


class Scenario:
    """The measurements on one cluster, in the order in which they can be made."""

    def __init__(self, cluster: Cluster, runner: Untyped, report: Untyped) -> None:
        self.cluster = cluster
        self.eu, self.us = cluster.regions.values()
        self.runner = runner
        self.report = report
        self.rate = max(1, runner.settings.write_rate // 5)
        self.rows: list[list[str]] = []

    def note(self, what: str, found: str, goal: str = "", is_reached: bool = True) -> None:
        verdict = self.report.goal(f"Regions: {what}", found, goal, is_reached) if goal else ""
        self.rows.append([what, found, verdict])

    @contextlib.contextmanager
    def driver(self, nodes: list[Node], seconds: float) -> Iterator[subprocess.Popen[str]]:
        """YCSB A at a fixed rate on the nodes of one region."""
        system = serving.System("Martlet", [(HOST, node.port) for node in nodes], [])
        options = ["--keys", KEYS, "--rate", self.rate, "--duration", seconds]
        options += ["--seed", 1 if nodes is self.eu else 2, "a"]
        arguments = self.runner.arguments(system, options, connections=CONNECTIONS)
        with subprocess.Popen(arguments, stdout=subprocess.PIPE, text=True) as process:
            try:
                yield process
            finally:
                process.kill()

    @contextlib.contextmanager
    def background_load(self) -> Iterator[None]:
        with self.driver(self.eu, 600), self.driver(self.us, 600):
            yield

    def load(self, seconds: float) -> tuple[float, int]:
        """Loads both regions. Returns the worse p99 in ms, and the failed requests."""
        with self.driver(self.eu, seconds) as one, self.driver(self.us, seconds) as other:
            results = [outcome(one), outcome(other)]
        return max(p99 for p99, _ in results), sum(errors for _, errors in results)

    def measure_latency(self) -> float:
        """Returns the p99 without the delay."""
        settings = self.runner.settings
        self.load(settings.seconds)
        found: dict[int, list[tuple[float, int]]] = {0: [], ROUND_TRIP_MS: []}
        for _ in range(settings.rounds):
            for ms, results in found.items():
                self.cluster.wan.set_round_trip(ms)
                results.append(self.load(settings.seconds))
        near, far = (statistics.median(p99 for p99, _ in each) for each in found.values())
        self.note("local p99 without the delay", f"{near:.2f} ms")
        self.note_ratio("local p99 with the delay", far, near)
        failed = sum(errors for each in found.values() for _, errors in each)
        self.note("failed requests", str(failed), "0", failed == 0)
        return near

    def note_ratio(self, what: str, p99: float, baseline: float) -> None:
        self.note(
            what, f"{p99:.2f} ms ({p99 / baseline:.2f} ×)", f"≤ {LATENCY_RATIO_MAX} ×",
            p99 <= LATENCY_RATIO_MAX * baseline)

    def measure_replication(self) -> None:
        count = 20 if self.runner.settings.quick else 200
        with (
            self.background_load(),
            self.eu[0].connect() as near,
            self.us[0].connect() as far,
        ):

            def write_and_see(number: int) -> None:
                near.call("SET", f"seen:{number}", "value")
                wait_for(
                    "a write to reach the other region", lambda: far.call("GET", f"seen:{number}"),
                    CATCH_UP_SECONDS_MAX, interval=POLL_SECONDS)

            median, p99 = time_calls(count, write_and_see)
            self.note(
                "write visible in the other region", f"{median:.0f} ms, p99 {p99:.0f} ms",
                f"p99 ≤ {VISIBILITY_MS_MAX:.0f} ms", p99 <= VISIBILITY_MS_MAX)
            median, p99 = time_calls(count, lambda number: near.call("SET", f"each:{number}", 1))
            self.note(
                "write with `w=EACH`", f"{median:.0f} ms, p99 {p99:.0f} ms",
                "p99 < 1.5 round trips", p99 < 1.5 * ROUND_TRIP_MS)

    def measure_cut(self, baseline: float) -> None:
        seconds = 10 if self.runner.settings.quick else 120
        before = resident_mebibytes(self.cluster.nodes)
        self.cluster.wan.cut()
        with (
            Ledger(self.eu[0], "cut:eu:", LEDGER_INTERVAL_SECONDS) as from_eu,
            Ledger(self.us[0], "cut:us:", LEDGER_INTERVAL_SECONDS) as from_us,
        ):
            p99, failed = self.load(seconds)
        added = resident_mebibytes(self.cluster.nodes) - before
        failed += len(from_eu.failures + from_us.failures)
        self.note_ratio(f"local p99 during a cut of {seconds} s", p99, baseline)
        self.note("failed requests during the cut", str(failed), "0", failed == 0)
        self.note("memory added per node by then", f"{added:.0f} MiB")
        with self.background_load():
            self.cluster.wan.heal()
            began = time.monotonic()
            wait_for("catching up", lambda: has_caught_up(self.eu + self.us, CAUGHT_UP_LAG_SECONDS))
            taken = time.monotonic() - began
        self.note(
            "catching up, under load", f"{taken:.1f} s", f"≤ {CATCH_UP_SECONDS_MAX} s",
            taken <= CATCH_UP_SECONDS_MAX)
        self.note_missing(
            "writes of the cut missing then", (from_eu, self.us[1]), (from_us, self.eu[1]))

    def measure_loss(self) -> None:
        seconds = 2 if self.runner.settings.quick else 5
        with (
            self.driver(self.eu, 4 * seconds) as survivor,
            self.driver(self.us, 600),
            Ledger(self.us[0], "each:us:", 0) as from_us,
            Ledger(self.eu[0], "each:eu:", LEDGER_INTERVAL_SECONDS) as from_eu,
        ):
            time.sleep(seconds)
            # A lost data center closes no connection.
            self.cluster.wan.cut()
            for node in self.us:
                node.kill()
            _, failed = outcome(survivor)
        self.note("failed local requests when the other region dies", str(failed), "0", failed == 0)
        self.note_missing(
            "`w=EACH` writes lost with it", (from_us, self.eu[1]), (from_eu, self.eu[1]))

    def note_missing(self, what: str, *checks: tuple[Ledger, Node]) -> None:
        missing = sum(len(ledger.missing_at(node)) for ledger, node in checks)
        total = sum(len(ledger.acknowledged) for ledger, _ in checks)
        self.note(what, f"{missing} of {total:,}", "0", missing == 0 and total > 0)


def outcome(driver: subprocess.Popen[str]) -> tuple[float, int]:
    """Waits for martlet-bench, and returns its p99 in ms and its failed requests."""
    output, _ = driver.communicate()
    if not output:
        raise Failure(f"martlet-bench has exited with {driver.returncode}")
    figures = json.loads(output)
    return figures["latency_ms"]["p99"], sum(figures["errors"].values())


def time_calls(count: int, call: Callable[[int], object]) -> tuple[float, float]:
    """The median and the p99, in ms."""
    times = []
    for number in range(count):
        began = time.monotonic()
        call(number)
        times.append(1000 * (time.monotonic() - began))
    return statistics.median(times), statistics.quantiles(times, n=100, method="inclusive")[98]


def resident_mebibytes(nodes: list[Node]) -> float:
    return statistics.mean(int(node.info()["used_memory_rss"]) for node in nodes) / 2**20


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    settings = SETTINGS | dict(programs.martlet_options)
    binaries = Path(programs.martlet).parent
    with running(programs.new_directory(), binaries, {"eu": 3, "us": 3}, settings) as cluster:
        scenario = Scenario(cluster, runner, report)
        report.title("Regions")
        report.paragraph(
            f"Two regions of three nodes, with a proxy that adds a round trip of {ROUND_TRIP_MS} ms"
            f" between them. Each region serves YCSB A at {scenario.rate:,} requests a second, on"
            f" the same {KEYS:,} local keys. A p99 is that of the worse region.")
        try:
            cluster.form()
            cluster.nodes[0].martletctl("keyspace", "set", "each:", "w=EACH")
            settle(cluster.nodes)
            baseline = scenario.measure_latency()
            scenario.measure_replication()
            scenario.measure_cut(baseline)
            scenario.measure_loss()
        finally:
            report.table(["", "measured", "goal"], scenario.rows)
