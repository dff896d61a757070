"""The `latency` section: clients' p99 and p99.9 during hints, repair, a join and backups."""

import shutil
import statistics
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from . import backup, faults, moves, repair, servers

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
CLIENTS = ["--keys", 20_000, "--key-prefix", "client:", "--distribution", "uniform"]
LOAD_PART = 1 / 3
# The nodes learn their usual latency in this time.
LEAD_SECONDS = 6
WORK_SECONDS_MAX = 600
RATIOS_MAX = {"p99": 2, "p99.9": 3}
HINTS, IDLE_JOIN = "hint delivery", "a join without clients"
AFTER_JOIN = "four nodes, no work"
SPEED_UPS_MIN = {HINTS: 2, IDLE_JOIN: 3}


@dataclass
class Measurement:
    seconds: float
    # Latencies in ms by percentile; empty without clients.
    usual: dict[str, float]
    during: dict[str, float]
    failed: int = 0


class Cluster:
    """Three nodes of one build. Clients use the first two."""

    def __init__(self, programs: Untyped, runner: Untyped, program: Path, keys: int) -> None:
        self.programs, self.runner, self.program, self.keys = programs, runner, program, keys
        self.system = programs.start_martlet("Martlet", nodes=3, program=program, **moves.SETTINGS)
        self.entries = self.system.addresses[:2]
        self.rate = 0
        self.before_join: dict[str, float] = {}
        failing.Drive(programs, self.entries, "load", 60, *CLIENTS).finish()

    def maximum_rate(self) -> int:
        figures = failing.Drive(self.programs, self.entries, "a", 3, *CLIENTS).finish()
        return int(figures["operations_per_second"])

    def clients(self, seconds: float) -> Untyped:
        options = [*CLIENTS, "--rate", self.rate, "--connections", 64]
        return failing.Drive(self.programs, self.entries, "a", seconds, *options)

    def usual_latency(self) -> dict[str, float]:
        self.runner.settle(self.system)
        return dict(self.clients(self.runner.settings.seconds).finish()["latency_ms"])

    def beside_clients(self, work: Callable[[], object], usual: dict[str, float]) -> Measurement:
        clients, began = self.clients(WORK_SECONDS_MAX), time.monotonic()
        work()
        seconds, figures = time.monotonic() - began, clients.stop()
        return Measurement(seconds, usual, figures["latency_ms"], figures["failed"])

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
        return Measurement(self.runner.settings.seconds, self.before_join, self.usual_latency())

    def idle_join(self) -> Measurement:
        self.runner.settle(self.system)
        self.add_node()
        began = time.monotonic()
        self.expect(self.has_settled, pause=0.05)
        return Measurement(time.monotonic() - began, {}, {})


# In this order on one cluster: the first writes the keys that the others copy.
CASES: dict[str, Callable[[Cluster], Measurement]] = {
    HINTS: Cluster.hints, "repair": Cluster.repair, "a backup": Cluster.backup,
    "a join": Cluster.join, AFTER_JOIN: Cluster.after_join, IDLE_JOIN: Cluster.idle_join}


def median_seconds(rounds: list[Measurement]) -> float:
    return statistics.median(each.seconds for each in rounds)


def median_ratio(rounds: list[Measurement], name: str) -> float:
    return statistics.median(each.during[name] / each.usual[name] for each in rounds)


def cells(rounds: list[Measurement]) -> list[str]:
    def latency(name: str) -> str:
        usual = statistics.median(each.usual[name] for each in rounds)
        during = statistics.median(each.during[name] for each in rounds)
        return f"{usual:.2f}, {during:.2f} ({median_ratio(rounds, name):.1f} ×)"

    return [
        f"{median_seconds(rounds):.2f}",
        *(latency(n) if rounds[0].usual else "" for n in RATIOS_MAX),
        str(sum(each.failed for each in rounds))]


def judge(report: Untyped, case: str, own: list[Measurement], other: list[Measurement]) -> None:
    for name, goal in RATIOS_MAX.items() if own[0].usual and case != AFTER_JOIN else ():
        found = median_ratio(own, name)
        report.goal(f"{name} during {case}", f"{found:.2f} ×", f"< {goal} ×", found < goal)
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
        " a second in an open loop, a third of the maximum; half are writes. The third node"
        f" receives {keys:,} new keys of {faults.VALUE_SIZE} bytes as hints, and later"
        f" {REPAIRED_PART:.0%} of them by anti-entropy. Then a fourth and a fifth node join."
        " Latencies are in ms, before and during the work.")
    report.table(
        ["", "build", "seconds", *RATIOS_MAX, "errors"],
        [[*names, *cells(rounds)] for names, rounds in results.items()], numbers_from=2)
    for case in CASES:
        judge(report, case, results[case, "this"], results.get((case, "other"), []))
