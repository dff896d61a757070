"""The `defaults` section: three nodes without any setting, beside stores that also sync writes."""

import statistics
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

from . import defaults_synced, kvrocks, rivals, servers
from . import report as reports

# The older parts of tools/bench have no type annotations.
Untyped = Any
reporting: Untyped = reports
serving: Untyped = servers

DATA = ["--keys", 100_000, "--value-size", 64]
# By name: the workload of martlet-bench, and its pipeline depth.
WORKLOADS = {
    "SET": ("set", 1), "GET": ("get", 1), "INCR": ("incr", 1), "MSET of 10": ("mset", 1),
    "MGET of 10": ("mget", 1), "SET ×16": ("set", 16), "GET ×16": ("get", 16)}
FIGURES: dict[str, Callable[[Untyped], Untyped]] = {
    "Thousand operations a second": lambda result: result.rate / 1000,
    "Median latency in ms": lambda result: result.latency("p50"),
    "p99 latency in ms": lambda result: result.latency("p99"),
    "Server CPU per operation in µs": lambda result: 1e6 / result.per_cpu_second}
# By workload, system and round.
Rounds = dict[str, list[list[float]]]


def start_redis(programs: Untyped, name: str = "Redis", program: str | None = None) -> Untyped:
    """A primary with two asynchronous replicas. Clients use the primary; all CPU time counts."""
    primary = programs.start_redis(
        "--appendfsync", "always", "--repl-diskless-sync-delay", 0, program=program)
    [(host, port)] = primary.addresses
    for _ in range(2):
        replica = programs.start_redis(
            "--appendfsync", "always", "--replicaof", host, port, program=program)
        [address], [process] = replica.addresses, replica.processes
        serving.wait_until(
            process, name,
            lambda at=address: "master_link_status:up" in serving.command(at, "INFO"))
        primary.processes.append(process)
    primary.name = f"{name} ×3"
    return primary


def spread(values: list[float]) -> str:
    least, middle, most = map(
        reporting.number, (min(values), statistics.median(values), max(values)))
    return f"{middle} ({least}–{most})"


def draw(path: Path, names: list[str], figures: dict[str, Rounds]) -> None:
    """Bars for the medians, with whiskers from the least to the greatest round."""
    script = [
        f"set terminal pngcairo size 900,{240 * len(figures)} font 'sans,10'",
        f"set multiplot layout {len(figures)},1", "set style histogram errorbars gap 1",
        "set style data histograms", "set style fill solid 0.7 border -1", "set grid ytics",
        "set logscale y", "set key outside", "set lmargin 8", "set xtics scale 0",
        f"set xrange [-0.6:{len(WORKLOADS) - 0.4}]"]
    for title, rounds in figures.items():
        bars = (f"'-' using 2:3:4:xtic(1) title '{name}'" for name in names)
        script += [f"set title '{title} (log scale)'", "plot " + ", ".join(bars)]
        for index in range(len(names)):
            for workload, systems in rounds.items():
                own = systems[index]
                script.append(f'"{workload}" {statistics.median(own)} {min(own)} {max(own)}')
            script.append("e")
    script.append("unset multiplot")
    path.write_bytes(subprocess.check_output(["gnuplot"], input="\n".join(script).encode()))


def compare_synced(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    kvrocks_program, valkey_program = rivals.find_kvrocks(), rivals.find_valkey()
    if not kvrocks_program or not valkey_program:
        report.paragraph("The comparison with `WAITAOF` needs both $KVROCKS and $VALKEY.")
        return
    builds = [programs.start_martlet("Martlet ×3", nodes=3)]
    if other := runner.settings.compared:
        builds.append(programs.start_martlet("the other build", nodes=3, program=other))
    defaults_synced.measure(
        builds, kvrocks.start_replicated(programs, kvrocks_program, rivals.CACHE_MEBIBYTES, True),
        start_redis(programs, "Valkey", valkey_program), runner.settings, report)


def compare_plain(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    systems = [programs.start_martlet("Martlet ×3", nodes=3), start_redis(programs)]
    if program := rivals.find_kvrocks():
        systems.append(kvrocks.start_replicated(programs, program, rivals.CACHE_MEBIBYTES, True))
    for system in systems:
        runner.load(system, DATA)
    contestants, names = [(each, False) for each in systems], [each.name for each in systems]
    results = {
        name: runner.alternate(contestants, [*DATA, "--pipeline", depth], workload)
        for name, (workload, depth) in WORKLOADS.items()}
    figures = {
        title: {
            name: [list(map(figure, rounds)) for rounds in each] for name, each in results.items()}
        for title, figure in FIGURES.items()}

    report.paragraph(
        "Every server syncs each write. Martlet replies when a majority has, and the others when"
        f" their primary has. {runner.settings.connections} connections in a closed loop, 100,000"
        " keys, 64-byte values; ×16 is a pipeline. Medians, with the least and the greatest round.")
    for title, rounds in figures.items():
        report.table([title, *names], [[name, *map(spread, each)] for name, each in rounds.items()])
    for name, each in results.items():
        for system, own in zip(names, each, strict=True):
            if errors := [result.errors for result in own if result.errors]:
                report.paragraph(f"**Errors of {system} in {name}: {errors}**")
    if runner.settings.chart:
        del figures["Median latency in ms"]
        draw(runner.settings.chart, names, figures)


ROWS = {"plain": compare_plain, "waitaof": compare_synced}


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    report.title("Default settings")
    for name in filter(runner.settings.rows.__contains__, ROWS):
        ROWS[name](programs, runner, report)
        programs.stop_all()
