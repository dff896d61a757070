"""The table of collections that exceed the cache, for Martlet and for Kvrocks."""

import sys
import time
from typing import Any

from . import datatypes_scenarios as scenarios
from . import report as reports
from .connection import NotMeasured
from .datatypes_scenarios import Figure, Subject
from .servers import StartError

# The older parts of tools/bench have no type annotations.
Untyped = Any
reporting: Untyped = reports

ROWS = {
    each.__name__: each for each in (
        scenarios.uncached, scenarios.leaderboards, scenarios.queues, scenarios.blocked,
        scenarios.delays, scenarios.fallback, scenarios.join, scenarios.disk)}
# Kvrocks has no counterpart of these.
CLUSTER_ROWS = ("fallback", "join")


def cells(report: Untyped, ours: Figure, theirs: Figure | None) -> list[str]:
    shown, verdict = reporting.number(ours.value), ""
    if ours.limit and not ours.is_relative:
        verdict = report.goal(ours.name, shown, f"≤ {ours.limit:g}", ours.value <= ours.limit)
    elif ours.limit and theirs:
        ratio = ours.value / theirs.value
        verdict = report.goal(
            ours.name, f"{ratio:.2f} ×", f"≤ {ours.limit:g} × Kvrocks", ratio <= ours.limit)
    return [ours.name, shown, reporting.number(theirs.value) if theirs else "", verdict]


def measure(runner: Untyped, report: Untyped, program: str | None) -> list[str]:
    """Adds the table of the selected rows to the report, and returns what failed."""
    found: dict[str, dict[str, Figure]] = {"Martlet": {}, "Kvrocks": {}}
    problems = []
    for row in (each for each in ROWS if each in runner.settings.rows):
        subjects = {"Martlet": Subject(runner)}
        if program and row not in CLUSTER_ROWS:
            subjects["Kvrocks"] = Subject(runner, program)
        for name, subject in subjects.items():
            start = time.monotonic()
            try:
                for figure in ROWS[row](subject):
                    found[name][figure.name] = figure
                    print(
                        f"   {row}, {name}, after {time.monotonic() - start:.0f} s: {figure.name}:"
                        f" {reporting.number(figure.value)}", file=sys.stderr, flush=True)
            except (NotMeasured, StartError, OSError) as error:
                problems.append(f"{row}, {name}: {error}")
                print(f"   {problems[-1]}", file=sys.stderr, flush=True)
    if found["Martlet"]:
        report.title("Collections that exceed the cache", level=3)
        report.paragraph(
            f"One round on new servers. Martlet with `memory {scenarios.MEMORY_MEBIBYTES}mb` and"
            " `wal-sync 1000`; Kvrocks with a block cache of that size and an unsynced WAL. The"
            " kernel's page cache is not emptied. A delay is the slowest GET of other keys. Bytes"
            " written are those of five nodes, to files and sockets. Disk is the SST files after a"
            " restart, for 12-byte names and 16-byte values that compress well.")
        report.table(["", "Martlet", "Kvrocks", "goal"], [
            cells(report, each, found["Kvrocks"].get(name))
            for name, each in found["Martlet"].items()])
        report.record("types-large", {
            system: {name: each.value for name, each in figures.items()}
            for system, figures in found.items()})
    return problems
