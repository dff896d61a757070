"""The `jobs` section: `martletctl keys usage` beside `redis-cli --memkeys`, and what it costs."""

import json
import pathlib
import re
import subprocess
import threading
import time
from typing import Any

from . import proc as procs
from . import servers

# The older parts of tools/bench have no type annotations.
Untyped = Any
processes: Untyped = procs
serving: Untyped = servers

RATE = 5000
LOAD_SECONDS = 8


def usage(programs: Untyped, system: Untyped, keys: int) -> float:
    """Returns the seconds that it took."""
    program = pathlib.Path(programs.bench).with_name("martletctl")
    began = time.monotonic()
    done = subprocess.run(
        [program, "--admin", system.admins[0], "--json", "keys", "usage"],
        capture_output=True, text=True, check=False)
    if done.returncode != 0 or json.loads(done.stdout)["keys"] != keys:
        raise serving.StartError(f"keys usage has not counted {keys}: {done.stdout}{done.stderr}")
    return time.monotonic() - began


def loopback_bytes() -> int:
    return int(pathlib.Path("/sys/class/net/lo/statistics/tx_bytes").read_text())


def resident_bytes(system: Untyped) -> int:
    texts = (pathlib.Path(f"/proc/{pid}/status").read_text() for pid in system.pids)
    return sum(int(re.findall(r"RssAnon:\s+(\d+)", text)[0]) << 10 for text in texts)


def cost(programs: Untyped, system: Untyped, keys: int) -> tuple[float, list[str]]:
    """The time of one job, and its row of the table."""
    samples, is_over = [resident_bytes(system)], threading.Event()

    def sample() -> None:
        while not is_over.wait(0.02):
            samples.append(resident_bytes(system))

    sampler = threading.Thread(target=sample)
    sent, cpu = loopback_bytes(), processes.cpu_seconds(system.pids)
    sampler.start()
    try:
        seconds = usage(programs, system, keys)
    finally:
        is_over.set()
        sampler.join()
    return seconds, [
        f"{keys:,}", f"{seconds:.2f} s", f"{processes.cpu_seconds(system.pids) - cpu:.2f} s",
        f"{(loopback_bytes() - sent) / 1024:,.0f} KiB",
        f"{(max(samples) - samples[0]) / 2**20:.1f} MiB"]


def latency(runner: Untyped, system: Untyped, keys: int) -> float:
    options = ["--keys", keys, "--rate", RATE, "--duration", LOAD_SECONDS, "b"]
    done = subprocess.run(runner.arguments(system, options), capture_output=True, check=True)
    return float(json.loads(done.stdout)["latency_ms"]["p99"])


def latency_beside_jobs(programs: Untyped, runner: Untyped, system: Untyped, keys: int) -> float:
    found: list[float] = []
    load = threading.Thread(target=lambda: found.append(latency(runner, system, keys)))
    load.start()
    while load.is_alive():
        usage(programs, system, keys)
    return found[0]


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    report.title("Jobs on all keys")
    report.paragraph(
        "`martletctl keys usage` on three nodes with 64-byte values. Bytes are all of the loopback"
        " interface's, and memory is the most that the three processes have added.")
    system = programs.start_martlet("Martlet ×3", nodes=3, n=3, wal_sync=1000)
    most = 200_000 if runner.settings.quick else 2_000_000
    rows = []
    for keys in (most // 10, most):
        runner.load(system, ["--keys", keys, "--value-size", 64])
        seconds, row = cost(programs, system, keys)
        rows.append(row)
    report.table(["keys", "time", "server CPU", "bytes sent", "memory"], rows)

    host, port = system.addresses[0]
    began = time.monotonic()
    subprocess.run(
        ["redis-cli", "-h", host, "-p", str(port), "--memkeys"], capture_output=True, check=True)
    theirs = time.monotonic() - began
    verdict = report.goal(
        "keys usage against redis-cli --memkeys", f"{theirs / seconds:.0f} ×", "≥ 10 ×",
        theirs >= 10 * seconds)
    report.paragraph(f"`redis-cli --memkeys` takes {theirs:.1f} s: {verdict}.")

    pairs = [
        (latency(runner, system, most), latency_beside_jobs(programs, runner, system, most))
        for _ in range(runner.settings.rounds)]
    calm, busy = sorted(pairs, key=lambda pair: pair[1] / pair[0])[len(pairs) // 2]
    verdict = report.goal(
        "Clients' p99 during keys usage", f"{busy / calm:.2f} ×", "< 2 ×", busy < 2 * calm)
    report.paragraph(
        f"YCSB B at {RATE:,} requests a second has a p99 of {calm:.2f} ms alone, and of"
        f" {busy:.2f} ms while jobs run back to back (the median round): {verdict}.")
