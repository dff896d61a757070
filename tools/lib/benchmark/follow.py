"""The `follow` section: how fast martlet-dump follows a Redis, its memory, and its cut-over."""

import json
import signal
import subprocess
import time
from typing import Any

from . import proc, servers
from . import report as reports

# The older parts of tools/bench have no type annotations.
Untyped = Any
processes: Untyped = proc
reporting: Untyped = reports
serving: Untyped = servers

VALUE_SIZE = 100
PIPELINE = 16
HOT_KEYS = 1000
CUTOVER_RATE = 5000
SECONDS_MAX = 600


class Migration:
    """A Redis with `keys` keys, three new nodes, and a follower that has copied the keys."""

    def __init__(self, programs: Untyped, runner: Untyped, keys: int) -> None:
        self.programs, self.runner, self.marks = programs, runner, 0
        self.redis = programs.start_redis(
            "--appendonly", "no", "--repl-diskless-sync-delay", "0",
            "--client-output-buffer-limit", "replica 0 0 0")
        runner.load(self.redis, ["--keys", keys, "--value-size", VALUE_SIZE])
        self.cluster = start_cluster(programs)
        self.dump = programs.martlet.with_name("martlet-dump")
        directory = programs.new_directory()
        self.spool = directory / "spool"
        start = time.monotonic()
        self.follower = programs.start([
            self.dump, "follow", "--node", address(self.cluster), "--spool", self.spool,
            f"redis://{address(self.redis)}"], directory)
        # The first mark may be anywhere in the snapshot. The second follows it.
        self.catch_up()
        self.catch_up()
        self.copy_seconds = time.monotonic() - start

    def catch_up(self) -> None:
        self.marks += 1
        serving.command(self.redis.addresses[0], "SET", "mark", str(self.marks))
        deadline = time.monotonic() + SECONDS_MAX
        while serving.command(
                self.cluster.addresses[0], "GET", "mark", timeout=SECONDS_MAX) != str(self.marks):
            if self.follower.poll() is not None or time.monotonic() > deadline:
                raise servers.StartError(f"follow: {serving.last_line(self.follower.log)}")
            time.sleep(0.02)

    def rate(self, keys: int, count: int) -> float:
        """Of a backlog that is written while the follower is paused."""
        self.follower.send_signal(signal.SIGSTOP)
        self.runner.drive(self.redis, [*writes(keys), "--operations", count, "set"])
        self.follower.send_signal(signal.SIGCONT)
        start = time.monotonic()
        self.catch_up()
        return count / (time.monotonic() - start)

    def peak_memory(self) -> int:
        return int(processes.memory_bytes(self.follower.pid)[1])

    def pause_ms(self, keys: int, rate: int) -> int:
        options = ["--keys", keys, "--value-size", VALUE_SIZE, "--rate", rate, "--duration", 600]
        self.programs.start(
            self.runner.arguments(self.redis, [*options, "set"]), self.programs.new_directory())
        time.sleep(2)
        done = subprocess.run(
            [self.dump, "cutover", "--spool", self.spool, "--json", "--pause-max", "60"],
            capture_output=True, text=True, timeout=SECONDS_MAX, check=False)
        if done.returncode != 0:
            raise servers.StartError(done.stderr.strip())
        return int(json.loads(done.stdout)["pause_ms"])


def address(system: Untyped) -> str:
    return "{}:{}".format(*system.addresses[0])


def start_cluster(programs: Untyped) -> Untyped:
    return programs.start_martlet("Martlet ×3", nodes=3, n=3, wal_sync=1000)


def writes(keys: int) -> list[object]:
    return ["--keys", keys, "--value-size", VALUE_SIZE, "--pipeline", PIPELINE]


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    keys = max(10, runner.settings.keys or (50_000 if runner.settings.quick else 200_000))
    spreads = sorted({keys, min(keys, HOT_KEYS)}, reverse=True)
    count, rate = keys // 2, min(CUTOVER_RATE, keys // 10)
    report.title("Following a Redis")
    report.paragraph(
        f"Three nodes with `wal-sync 1000`, and values of {VALUE_SIZE} bytes. The follower applies"
        f" a backlog of {count:,} SETs. Clients write as many to the same cluster after the"
        f" cut-over, in pipelines of {PIPELINE}. The cut-over is under {rate:,} SETs a second.")
    rows, peaks = [], []
    for size in (keys // 10, keys):
        programs.stop_all()
        migration = Migration(programs, runner, size)
        peaks.append(migration.peak_memory())
        rows.append([
            f"{size:,}", reporting.number(size / migration.copy_seconds),
            reporting.mebibytes(peaks[-1])])
    report.table(["keys", "copied a second", "peak memory of the follower"], rows)
    followed = [migration.rate(spread, count) for spread in spreads]
    backlog_peak = migration.peak_memory()
    pause_ms = migration.pause_ms(keys, rate)
    # The load of the cut-over is the last process that was started.
    programs.started[-1].terminate()
    rows = []
    for spread, applied in zip(spreads, followed):
        direct = runner.drive(migration.cluster, [*writes(spread), "--operations", count, "set"])
        percent = 100 * applied / direct.rate
        verdict = report.goal(
            f"Follow: rate on {spread:,} keys", f"{percent:.0f} %", "≥ 60 %", percent >= 60)
        rows.append([
            f"{spread:,}", reporting.number(applied), reporting.number(direct.rate),
            f"{percent:.0f} %", verdict])
    report.table(["SETs on keys", "applied a second", "pipelined clients", "ratio", "goal"], rows)
    report.paragraph(
        f"Peak memory with the backlog: {reporting.mebibytes(backlog_peak)}."
        f" Pause at the cut-over: {pause_ms} ms.")
    growth = peaks[1] / peaks[0]
    report.goal(
        "Follow: memory at ten times the data", f"{growth:.2f} ×", "≤ 1.25 ×", growth <= 1.25)
    report.goal("Follow: pause at the cut-over", f"{pause_ms} ms", "≤ 2000 ms", pause_ms <= 2000)
