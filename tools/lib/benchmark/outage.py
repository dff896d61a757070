"""The `outage` section: clients' latency in each second while a node fails and returns."""

import itertools
import statistics
import subprocess
import time
from pathlib import Path
from typing import Any

from . import faults, repair, servers

# The older parts of tools/bench have no type annotations.
Untyped = Any
failing: Untyped = faults
repairing: Untyped = repair

HEALTHY_SECONDS = 15
SERIES = ["p50", "p99", "max"]
PHASES = ["healthy", "node down", "hint delivery", "healthy"]


def draw(path: Path, seconds: list[dict[str, float]], starts: list[float]) -> None:
    script = [
        "set terminal pngcairo size 900,360 font 'sans,10'", "set logscale y", "set grid ytics",
        "set xlabel 'seconds'", "set ylabel 'latency in ms'", "set key outside", "set tmargin 2",
        f"set xrange [0:{len(seconds)}]"]
    for phase, (start, end) in zip(PHASES, itertools.pairwise(starts), strict=True):
        script += [
            f"set arrow from {start}, graph 0 to {start}, graph 1 nohead dashtype 2",
            f"set label '{phase}' at {(start + end) / 2}, graph 1.05 center"]
    script.append("plot " + ", ".join(f"'-' with lines linewidth 2 title '{n}'" for n in SERIES))
    for name in SERIES:
        script += [*(f"{index + 0.5} {each[name]}" for index, each in enumerate(seconds)), "e"]
    path.write_bytes(subprocess.check_output(["gnuplot"], input="\n".join(script).encode()))


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    settings = runner.settings
    martlet = programs.start_martlet("Martlet ×3", nodes=3)
    seconds_max = settings.away + 4 * faults.CAUGHT_UP_SECONDS_MAX
    clients = failing.Drive(
        programs, martlet.addresses[:2], "set", seconds_max, "--rate", settings.write_rate,
        "--keys", int(settings.write_rate * seconds_max), "--distribution", "sequential", "--quiet")
    began, starts = time.monotonic(), [0.0, HEALTHY_SECONDS, HEALTHY_SECONDS + settings.away]
    time.sleep(HEALTHY_SECONDS)
    repairing.kill(martlet)
    time.sleep(settings.away)
    repairing.start_again(programs, martlet)
    if failing.watch(martlet, time.monotonic()) is None:
        raise servers.StartError("the hints were not delivered")
    starts.append(time.monotonic() - began)
    time.sleep(HEALTHY_SECONDS)
    seconds = clients.stop()["intervals"]
    starts.append(len(seconds))

    report.title("A node fails and returns")
    report.paragraph(
        f"Clients of two nodes write {settings.write_rate:,} new keys a second in an open loop. The"
        " third node is killed and started again. All have the default settings. Latencies in ms,"
        " as medians of the seconds.")
    rows = []
    for phase, (start, end) in zip(PHASES, itertools.pairwise(starts), strict=True):
        own = seconds[int(start):max(int(start) + 1, round(end))]
        medians = [f"{statistics.median(each[name] for each in own):.2f}" for name in SERIES]
        rows.append([phase, f"{end - start:.1f}", *medians, sum(each["failed"] for each in own)])
    report.table(["", "seconds", *SERIES, "errors"], rows)
    if settings.chart:
        draw(settings.chart, seconds, starts)
