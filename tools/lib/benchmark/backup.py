"""The `backup` section: what a backup costs, and how much the next one copies."""

import base64
import contextlib
import json
import random
import shutil
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from . import jobs, servers
from .connection import Connection

# The older parts of tools/bench have no type annotations.
Untyped = Any

VALUE_SIZE = 10_000
BATCH = 20
LOAD_KEYS = 10_000


def write(system: Untyped, numbers: range) -> None:
    with contextlib.closing(Connection(system.addresses[0])) as connection:
        for start in range(0, len(numbers), BATCH):
            connection.pipeline([
                ["SET", f"data:{number}",
                 base64.b64encode(random.randbytes(VALUE_SIZE * 3 // 4)).decode()]
                for number in numbers[start:start + BATCH]])


def await_compactions(system: Untyped) -> None:
    for _ in range(120):
        before = jobs.processes.cpu_seconds(system.pids)
        time.sleep(1)
        if jobs.processes.cpu_seconds(system.pids) - before < 0.2:
            return


def back_up(martlet: Path, system: Untyped, folder: Path) -> tuple[int, int]:
    """Returns the bytes that were copied, and the pause in milliseconds."""
    program = martlet.with_name("martletctl")
    done = subprocess.run(
        [program, "--admin", system.admins[0], "--json", "backup", folder],
        capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise servers.StartError(f"the backup has failed: {done.stderr}")
    made = json.loads(done.stdout)
    # Release 0.2.0 does not pause.
    return sum(node["copied_bytes"] for node in made["nodes"]), made.get("pause_ms", 0)


def measure_size(programs: Untyped, runner: Untyped, report: Untyped, megabytes: int) -> list[str]:
    system = programs.start_martlet("Martlet ×3", nodes=3, n=3, wal_sync=1000, memory="256mb")
    keys, folder = range(megabytes * 1_000_000 // VALUE_SIZE), programs.new_directory()
    runner.load(system, ["--keys", LOAD_KEYS])
    write(system, keys)
    await_compactions(system)
    with ThreadPoolExecutor(1) as pool:
        memory, began = [jobs.resident_bytes(system)], time.monotonic()
        backup = pool.submit(back_up, programs.martlet, system, folder)
        while not backup.done():
            memory.append(jobs.resident_bytes(system))
            time.sleep(0.02)
        first, seconds = backup.result()[0], time.monotonic() - began
        write(system, keys[::100])
        second, _ = back_up(programs.martlet, system, folder)

        await_compactions(system)
        calm, pauses = jobs.latency(runner, system, LOAD_KEYS), []
        shutil.rmtree(folder)
        load = pool.submit(jobs.latency, runner, system, LOAD_KEYS)
        time.sleep(1)
        while not load.done():
            pauses.append(back_up(programs.martlet, system, programs.new_directory())[1])
        busy, pause = load.result(), max(pauses)
    programs.stop(system)
    title = f"Backup of {megabytes} MB"
    report.goal(f"{title}: pause", f"{pause} ms", "≤ 100 ms", pause <= 100)
    report.goal(f"{title}: clients' p99", f"{busy / calm:.2f} ×", "< 2 ×", busy < 2 * calm)
    return [
        f"{megabytes:,} MB", f"{first / seconds / 1e6:.0f} MB/s",
        f"{(max(memory) - memory[0]) / 3 / 2**20:.0f} MiB", f"{pause} ms",
        f"{calm:.2f} ms", f"{busy:.2f} ms", f"{first / 1e6:,.0f} MB", f"{second / 1e6:,.1f} MB"]


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    report.title("Backups")
    report.paragraph(
        "Three nodes with `memory 256mb` back up values of 10 KB to a local directory, and again"
        " after 1 % of the keys have changed. Rate and memory are of an idle cluster. The pause and"
        f" p99 are under YCSB B at {jobs.RATE:,} requests a second, during full backups.")
    sizes = [100] if runner.settings.quick else [100, 1000]
    report.table(
        ["data", "rate", "memory added per node", "pause", "p99 alone", "p99 beside backups",
         "first backup", "second backup"],
        [measure_size(programs, runner, report, size) for size in sizes])
