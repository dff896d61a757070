"""The `managed` and `migration-load` sections: martlet-dump beside a Redis that is in use."""

import contextlib
import json
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from harness.resp import Connection

from . import follow, servers
from . import report as reports

# The older parts of tools/bench have no type annotations.
Untyped = Any
reporting: Untyped = reports
serving: Untyped = servers

JOB = Path(__file__).parents[1] / "following/job.rb"
SECONDS_MAX = 3600
GROWTH_MAX = 64 << 20
VALUE_SIZES = [10_000_000, 2_000_000, *[500_000] * 8, *[10_000] * 100]


def call(system: Untyped, *words: bytes | str | int) -> Any:
    with Connection(system.addresses[0]) as connection:
        return connection.call(*words)


def dump(programs: Untyped, *words: object) -> str:
    done = subprocess.run(
        [programs.martlet.with_name("martlet-dump"), *map(str, words)], capture_output=True,
        text=True, timeout=SECONDS_MAX, check=False)
    if done.returncode != 0:
        raise servers.StartError(f"{words[0]}: {(done.stdout + done.stderr).strip()[-500:]}")
    return done.stdout


def start_following(programs: Untyped, redis: Untyped, cluster: Untyped, *options: str) -> Path:
    """Returns the spool once all keys are copied."""
    directory = programs.new_directory()
    follower = programs.start([
        programs.martlet.with_name("martlet-dump"), "follow", "--node", follow.address(cluster),
        "--spool", directory / "spool", *options, f"redis://{follow.address(redis)}"], directory)
    serving.wait_until(
        follower, "follow", lambda: ": following" in follower.log.read_text(), SECONDS_MAX)
    return Path(directory / "spool")


def start_ruby(programs: Untyped, system: Untyped, *line: object) -> Untyped:
    variables = [f"REDIS_URL=redis://{follow.address(system)}", "RUBYOPT=-W0"]
    return programs.start(["env", *variables, *line], programs.new_directory())


def move_sidekiq(programs: Untyped, runner: Untyped, keys: int) -> tuple[int, int, int, int]:
    """The pause in ms; the jobs, those that ran after the cut-over, and those that ran once."""
    redis = programs.start_redis("--appendonly", "no", "--notify-keyspace-events", "EA")
    runner.load(redis, ["--keys", keys, "--value-size", follow.VALUE_SIZE])
    call(redis, "ACL", "SETUSER", "default", "-psync", "-sync", "-replconf", "-config")
    cluster = follow.start_cluster(programs)
    sidekiq = ["sidekiq", "--require", JOB, "--concurrency", 2]
    worker = start_ruby(programs, redis, *sidekiq)
    script = "stop = false; trap('TERM') { stop = true }; n = 0;" \
        " (Counted.perform_async(n); n += 1; sleep 0.02) until stop; puts n"
    producer = start_ruby(programs, redis, "ruby", "-r", JOB, "-e", script)
    serving.wait_until(worker, "Sidekiq", lambda: call(redis, "HLEN", "runs") > 50, SECONDS_MAX)
    spool = start_following(programs, redis, cluster)
    worker.terminate()
    worker.wait(SECONDS_MAX)
    serving.wait_until(producer, "jobs", lambda: call(redis, "LLEN", "queue:default") > 100)
    producer.terminate()
    producer.wait(SECONDS_MAX)
    jobs = int(serving.last_line(producer.log))
    result = json.loads(dump(programs, "cutover", "--spool", spool, "--no-fence", "--json"))
    waiting = call(cluster, "LLEN", "queue:default")
    worker = start_ruby(programs, cluster, *sidekiq)
    serving.wait_until(
        worker, "Sidekiq", lambda: call(cluster, "LLEN", "queue:default") == 0, SECONDS_MAX)
    worker.terminate()
    worker.wait(SECONDS_MAX)
    return result["pause_ms"], jobs, waiting, call(cluster, "HVALS", "runs").count(b"1")


def managed(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    report.title("Sidekiq moves from a managed Redis")
    report.paragraph(
        "The Redis denies `PSYNC`, `SYNC`, `REPLCONF` and `CONFIG`, and has other keys of"
        f" {follow.VALUE_SIZE} bytes. Three nodes with `wal-sync 1000`.")
    sizes = [10_000] if runner.settings.quick else [100_000, 1_000_000]
    rows = []
    for keys in [runner.settings.keys] if runner.settings.keys else sizes:
        programs.stop_all()
        pause_ms, jobs, waiting, once = move_sidekiq(programs, runner, keys)
        verdict = report.goal(
            f"Managed, {keys:,} keys: jobs that ran once", f"{once:,}", f"{jobs:,}", once == jobs)
        rows.append([f"{keys:,}", f"{pause_ms / 1000:.1f} s", f"{jobs:,}", f"{waiting:,}",
                     f"{once:,}", verdict])
    report.table(["keys", "pause", "jobs", "queued at the cut-over", "ran once", "goal"], rows)


def memory(redis: Untyped, name: str) -> int:
    lines = call(redis, "INFO", "memory").decode().splitlines()
    return int(dict(line.split(":") for line in lines if ":" in line)[name])


@contextlib.contextmanager
def growth(redis: Untyped, name: str, found: dict[str, int]) -> Iterator[None]:
    """Notes by how much the server's memory has exceeded what it was at the start.

    Redis updates its peak after every command. It cannot be reset, so a figure includes the peaks
    of the earlier steps.
    """
    before = memory(redis, "used_memory")
    yield
    found[name] = memory(redis, "used_memory_peak") - before


def load(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    total = 100_000_000 if runner.settings.quick else 1_000_000_000
    redis = programs.start_redis("--appendonly", "no", "--repl-diskless-sync-delay", "0")
    for number in range(total // sum(VALUE_SIZES) + 1):
        for index, size in enumerate(VALUE_SIZES):
            key = f"{number}:{index}"
            if number % 2:
                call(redis, "SET", key, os.urandom(size))
            else:
                call(redis, "RPUSH", key, *(os.urandom(10_000) for _ in range(size // 10_000)))
    found: dict[str, int] = {}
    methods: list[list[str]] = [[], ["--scan"]]
    for method in methods:
        cluster = programs.start_martlet("Martlet", wal_sync=1000)
        with growth(redis, " ".join(["follow", *method]), found):
            spool = start_following(programs, redis, cluster, *method)
        with growth(redis, " ".join(["verify", *method]), found):
            dump(programs, "verify", "--spool", spool)
        with growth(redis, " ".join(["cutover", *method]), found):
            dump(programs, "cutover", "--spool", spool, "--no-fence")
        if not method:
            programs.stop(cluster)
    serving.set_keyspace(cluster.admins[0], "", changes="1h")
    with growth(redis, "mirror", found):
        dump(programs, "mirror", "--once", "--node", follow.address(cluster), "--state",
             spool / "mirror.json", f"redis://{follow.address(redis)}")
    report.title("Memory that martlet-dump takes in a Redis")
    report.paragraph(
        f"{total / 1e9:g} GB of strings and lists of 10 kB to 10 MB. The growth is Redis'"
        " `used_memory_peak` after each step, less its `used_memory` before.")
    report.table(["step", "growth", "goal"], [
        [name, reporting.mebibytes(size), report.goal(
            f"Growth in {name}", reporting.mebibytes(size), "≤ 64 MiB", size <= GROWTH_MAX)]
        for name, size in found.items()])
