"""The `latency` section: clients' p99 and p99.9 during hints, repair, a join and backups."""

import contextlib
import shutil
import statistics
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from . import backup, faults, moves, repair, servers, transactions

# The older parts of tools/bench have no type annotations.
Untyped = Any
failing: Untyped = faults
moving: Untyped = moves
repairing: Untyped = repair
serving: Untyped = servers

KEYS, KEYS_QUICK = 1_000_000, 200_000
# Of all keys, the part that anti-entropy has to bring.
REPAIRED_PART = 0.1
# The clients have keys of their own, since reads would repair the missed ones.
CLIENT_KEYS = ["--keys", 20_000, "--key-prefix", "client:"]
CLIENTS = [*CLIENT_KEYS, "--distribution", "uniform"]
LOAD_PART = 1 / 3
# The nodes learn their usual latency in this time.
LEAD_SECONDS = 6
WORK_SECONDS_MAX = 600
WORKLOAD = "mixed"
PERCENTILES = ("p99", "p99.9")
# Of the p99 during the work to that beside the control.
RATIO_MAX = 1.5
LONG_PASSES = "martlet_loop_long_background_passes_total"
PASSES = "martlet_loop_background_passes_total"
# Uses the given part of a core, in bursts of half a millisecond.
CONTROL = """
import sys, time
began, part = time.monotonic(), float(sys.argv[1])
while True:
    until = time.process_time() + 0.0005
    while time.process_time() < until:
        pass
    time.sleep(max(0, began + time.process_time() / part - time.monotonic()))
"""
HINTS, IDLE_JOIN = "hint delivery", "a join without clients"
AFTER_JOIN = "four nodes, no work"
SPEED_UPS_MIN = {HINTS: 2, IDLE_JOIN: 3}


@dataclass
class Sample:
    """What the clients saw for a while, and what the servers did meanwhile."""

    seconds: float
    # In ms by percentile; empty without clients.
    latency: dict[str, float] = field(default_factory=dict)
    failed: int = 0
    cores: float = 0
    # The part of their time in which the loops were runnable, and had no core.
    queued: float = 0
    # Of the passes with timers or background work, those that spent more than 0.5 ms on it.
    long_passes: float = 0


@dataclass
class Measurement:
    usual: Sample
    during: Sample
    # Without the work, but beside a process that uses as much CPU.
    control: Sample | None = None


def queued_seconds(system: Untyped) -> float:
    """The run-queue delay of one event loop, as the mean of all."""
    delays = []
    for pid in system.pids:
        for task in Path(f"/proc/{pid}/task").iterdir():
            # The thread may have ended.
            with contextlib.suppress(OSError):
                if (task / "comm").read_text().startswith("shard-"):
                    delays.append(int((task / "schedstat").read_text().split()[1]) / 1e9)
    return statistics.mean(delays)


def totals(system: Untyped) -> list[float]:
    passes = [0.0, 0.0]
    # An earlier build lacks the metrics.
    with contextlib.suppress(serving.StartError):
        passes = [sum(failing.each_metric(system, name)) for name in (LONG_PASSES, PASSES)]
    return [time.monotonic(), transactions.cpu_seconds(system), queued_seconds(system), *passes]


class Cluster:
    """Three nodes of one build. Clients use the first two."""

    def __init__(self, programs: Untyped, runner: Untyped, program: Path, keys: int) -> None:
        self.programs, self.runner, self.program, self.keys = programs, runner, program, keys
        self.system = programs.start_martlet("Martlet", nodes=3, program=program, **moves.SETTINGS)
        self.entries = self.system.addresses[:2]
        self.rate = 0
        self.before_join = Sample(0)
        failing.Drive(programs, self.entries, "load", 60, *CLIENT_KEYS).finish()

    def maximum_rate(self) -> int:
        figures = failing.Drive(self.programs, self.entries, WORKLOAD, 3, *CLIENTS).finish()
        return int(figures["operations_per_second"])

    def clients(self, seconds: float) -> Untyped:
        options = [*CLIENTS, "--rate", self.rate, "--connections", 64]
        return failing.Drive(self.programs, self.entries, WORKLOAD, seconds, *options)

    def sample(self, work: Callable[[], object]) -> Sample:
        clients, before = self.clients(WORK_SECONDS_MAX), totals(self.system)
        work()
        seconds, cpu, queued, long_passes, passes = (
            after - first for after, first in zip(totals(self.system), before, strict=True))
        figures = clients.stop()
        return Sample(
            seconds, figures["latency_ms"], figures["failed"], cpu / seconds, queued / seconds,
            long_passes / max(1, passes))

    def usual_latency(self) -> Sample:
        self.runner.settle(self.system)
        return self.sample(lambda: time.sleep(self.runner.settings.seconds))

    def beside_clients(self, work: Callable[[], object], usual: Sample) -> Measurement:
        during = self.sample(work)
        # A join leaves a fourth node, which the control has too.
        part = during.cores - self.usual_latency().cores
        burner = self.programs.start(
            [sys.executable, "-c", CONTROL, min(1, max(0.001, part))],
            self.programs.new_directory())
        control = self.sample(lambda: time.sleep(self.runner.settings.seconds))
        burner.terminate()
        return Measurement(usual, during, control)

    def expect(self, condition: Callable[[], object], pause: float = 0.25) -> None:
        self.system.expect("background work", condition, WORK_SECONDS_MAX, pause)

    def catch_up(self, keys: int, is_done: Callable[[], object]) -> Measurement:
        """The third node misses one write of each of so many keys."""
        usual = self.usual_latency()
        repairing.kill(self.system)
        repairing.write(self.programs, self.entries, "set", keys, seed=keys)
        lead = self.clients(WORK_SECONDS_MAX)
        time.sleep(LEAD_SECONDS)
        repairing.start_again(self.programs, self.system)
        lead.stop()
        return self.beside_clients(lambda: self.expect(is_done), usual)

    def hints(self) -> Measurement:
        result = self.catch_up(self.keys, lambda: failing.pending_hints(self.system) == 0)
        if sum(failing.each_metric(self.system, faults.DROPPED_METRIC)):
            raise servers.StartError("hints were dropped and not delivered")
        return result

    def repair(self) -> Measurement:
        for address in self.entries:
            serving.command(address, "CONFIG", "SET", "hint-bytes-max", repair.HINT_BYTES_MAX)
        keys = int(self.keys * REPAIRED_PART)
        return self.catch_up(keys, lambda: repairing.unequal(self.system) == 0)

    def backup(self) -> Measurement:
        folder = self.programs.new_directory()
        result = self.beside_clients(
            lambda: backup.back_up(self.program, self.system, folder), self.usual_latency())
        shutil.rmtree(folder)
        return result

    def add_node(self) -> None:
        """Returns when its first partition moves: members wait for further changes before."""
        first = self.system.processes[0].args
        seed = first[first.index("--peer-listen") + 1]
        address, _, process = self.programs.launch_martlet(seed, moves.SETTINGS, self.program)
        self.system.addresses.append(address)
        self.system.processes.append(process)
        self.system.admins.append(process.admin)
        self.expect(lambda: moving.ask(self.system, "/v1/transfers")["under_way"], pause=0.02)

    def has_settled(self) -> bool:
        return not moving.ask(self.system, "/v1/transfers")["moving"]

    def join(self) -> Measurement:
        self.before_join, lead = self.usual_latency(), self.clients(WORK_SECONDS_MAX)
        self.add_node()
        lead.stop()
        return self.beside_clients(lambda: self.expect(self.has_settled), self.before_join)

    def after_join(self) -> Measurement:
        """What the fourth node's process and forwarding cost on shared cores, without any work."""
        return Measurement(self.before_join, self.usual_latency())

    def idle_join(self) -> Measurement:
        self.runner.settle(self.system)
        self.add_node()
        began = time.monotonic()
        self.expect(self.has_settled, pause=0.05)
        return Measurement(Sample(0), Sample(time.monotonic() - began))


# In this order on one cluster: the first writes the keys that the others copy.
CASES: dict[str, Callable[[Cluster], Measurement]] = {
    HINTS: Cluster.hints, "repair": Cluster.repair, "a backup": Cluster.backup,
    "a join": Cluster.join, AFTER_JOIN: Cluster.after_join, IDLE_JOIN: Cluster.idle_join}


def median_seconds(rounds: list[Measurement]) -> float:
    return statistics.median(each.during.seconds for each in rounds)


def ratios(rounds: list[Measurement]) -> list[float]:
    """Of each round's p99 during the work to that beside its control."""
    return [
        each.during.latency["p99"] / each.control.latency["p99"] for each in rounds if each.control]


HEADER = [
    "seconds", *PERCENTILES, "cores", "waiting for a core", "p99 to the control's", "long passes",
    "errors"]


def cells(rounds: list[Measurement]) -> list[str]:
    def medians(figure: Callable[[Sample], float], form: str) -> str:
        columns = zip(*((each.usual, each.during, each.control) for each in rounds), strict=True)
        return ", ".join(
            format(statistics.median(figure(each) for each in samples), form)
            for samples in columns if samples[0])

    seconds = f"{median_seconds(rounds):.2f}"
    if not rounds[0].during.latency:
        return [seconds, *[""] * (len(HEADER) - 1)]
    own = ratios(rounds)
    return [
        seconds, medians(lambda each: each.latency["p99"], ".1f"),
        medians(lambda each: each.latency["p99.9"], ".1f"), medians(lambda each: each.cores, ".2f"),
        medians(lambda each: each.queued, ".0%"),
        f"{statistics.median(own):.2f} ({min(own):.2f}–{max(own):.2f})" if own else "",
        medians(lambda each: each.long_passes, ".1%"),
        str(sum(each.during.failed for each in rounds))]


def judge(report: Untyped, case: str, own: list[Measurement], other: list[Measurement]) -> None:
    if ratios(own):
        found = statistics.median(ratios(own))
        report.goal(
            f"p99 during {case}, to the control's", f"{found:.2f} ×", f"≤ {RATIO_MAX} ×",
            found <= RATIO_MAX)
    if other and case in SPEED_UPS_MIN:
        found, goal = median_seconds(other) / median_seconds(own), SPEED_UPS_MIN[case]
        report.goal(
            f"Speed of {case}, to the other build", f"{found:.2f} ×", f"≥ {goal} ×", found >= goal)


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    settings = runner.settings
    keys, rate = settings.keys or (KEYS_QUICK if settings.quick else KEYS), 0
    builds = {"this": programs.martlet}
    if settings.compared:
        builds["other"] = settings.compared
    results: dict[tuple[str, str], list[Measurement]] = {
        (case, build): [] for case in CASES for build in builds}
    for _ in range(settings.rounds):
        for build, program in builds.items():
            cluster = Cluster(programs, runner, program, keys)
            cluster.rate = rate = rate or int(LOAD_PART * cluster.maximum_rate())
            for case, run in CASES.items():
                results[case, build].append(found := run(cluster))
                failing.say(" | ".join([case, f"{build} build", *cells([found])]))
            programs.stop_all()
    report.title("Latency during background work")
    report.paragraph(
        f"Three nodes, n=3, r=2, w=2, `wal-sync 1000`. Clients of two nodes send {rate:,} requests"
        " a second in an open loop, a third of the maximum; half are GETs, and a quarter each"
        " SETs and INCRs. The third node"
        f" receives {keys:,} new keys of {faults.VALUE_SIZE} bytes as hints, and later"
        f" {REPAIRED_PART:.0%} of them by anti-entropy. Then a fourth and a fifth node join."
        " Latencies are in ms. Figures are from before the work, during it, and beside a control: a"
        " process that uses as much CPU as the work did. A long pass spends more than 0.5 ms of CPU"
        " time on timers and background work.")
    report.table(
        ["", "build", *HEADER],
        [[*names, *cells(rounds)] for names, rounds in results.items()], numbers_from=2)
    for case in CASES:
        judge(report, case, results[case, "this"], results.get((case, "other"), []))
