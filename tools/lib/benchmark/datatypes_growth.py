"""How the server CPU time of a command grows with the size of its collection."""

import statistics
import sys
from collections import defaultdict
from typing import Any

from . import datatypes_costs as costs
from . import report as reports
from . import runner as runners
from .connection import FAILED, NotMeasured
from .datatypes_costs import Cost
from .datatypes_kinds import Kind
from .datatypes_probes import PROBES, RANGE_LENGTH

# The older parts of tools/bench have no type annotations.
Untyped = Any
reporting: Untyped = reports
running: Untyped = runners

SIZES = [1000, 10_000, 100_000, 1_000_000]
# A command is repeated for this share of --seconds, as there are many commands and sizes.
TIME_SHARE = 0.2
SECONDS_MIN = 0.3

# The cost in each round, by command and size.
Results = dict[str, dict[int, list[Cost]]]


def collect(runner: Untyped, sizes: list[int], seconds: float) -> Results:
    results: Results = defaultdict(lambda: defaultdict(list))
    unusable: set[tuple[Kind, int]] = set()
    for number in range(1, runner.settings.rounds + 1):
        for kind in PROBES:
            for size in sizes:
                if (kind, size) in unusable:
                    continue
                found = list(costs.costs(runner, kind, size, seconds))
                for name, cost in zip(costs.names(kind), found, strict=True):
                    results[name][size].append(cost)
                # A size that cannot be loaded would only take as long again.
                if number == 1 and not valid(found):
                    unusable.add((kind, size))
                outcome = f"{len(valid(found))} of {len(found)} costs" if valid(found) else found[0]
                print(
                    f"   {kind.name} of {size:,}, round {number}: {outcome}",
                    file=sys.stderr, flush=True)
    return results


def valid(rounds: list[Cost]) -> list[float]:
    return [cost for cost in rounds if not isinstance(cost, NotMeasured)]


def errors(rounds: list[Cost]) -> list[NotMeasured]:
    return [cost for cost in rounds if isinstance(cost, NotMeasured)]


def cost_cell(rounds: list[Cost]) -> str:
    if not valid(rounds):
        return errors(rounds)[0].verdict
    return str(reporting.number(statistics.median(valid(rounds)) * 1e6))


def ratio_cell(rounds: list[Cost], smallest: list[Cost]) -> str:
    if not valid(rounds):
        return errors(rounds)[0].verdict
    pairs = [pair for pair in zip(rounds, smallest, strict=False) if not errors(list(pair))]
    if not pairs:
        return "no reference"
    return str(reporting.ratio(running.ratios(*zip(*pairs, strict=True), float)))


def problems(results: Results) -> list[str]:
    """One line for each size and reason."""
    affected: dict[tuple[int, str], list[str]] = defaultdict(list)
    for name, sizes in results.items():
        for size, rounds in sizes.items():
            reasons = [str(error) for error in errors(rounds)]
            for reason in dict.fromkeys(reasons):
                part = f" in {reasons.count(reason)} of {len(rounds)} rounds"
                affected[size, reason].append(name + (part if valid(rounds) else ""))
    return [
        f"{size:,} elements, {reason}"
        f" ({'all commands' if names == list(results) else '; '.join(names)})"
        for (size, reason), names in sorted(affected.items())]


def measure(runner: Untyped, report: Untyped) -> list[str]:
    """Adds the tables to the report, and returns the commands that failed or have no figure."""
    seconds = max(runner.settings.seconds * TIME_SHARE, SECONDS_MIN)
    report.title("Cost and the size of a collection", level=3)
    report.paragraph(
        "A new Martlet node, set as for the comparison with Kvrocks, holds one collection. One"
        f" connection repeats a command for {seconds:g} s without pipelining, and checks every"
        " reply. HSET overwrites a field, SADD and ZADD add a member, and ZRANGE reads"
        f" {RANGE_LENGTH} members; fields, ranks and indexes are random. After every {costs.BATCH}"
        " requests that change the length, one command restores it; its time is subtracted. DEL is"
        " one request a round, counted until its reply, and also until the node is quiet, which"
        " includes at least 0.4 s of an idle node's work.")
    chosen = [size for size in SIZES if size <= runner.settings.elements]
    results = collect(runner, chosen, seconds)
    smallest, *larger = chosen
    report.paragraph(f"Server CPU time per command, as a ratio to that at {smallest:,} elements:")
    report.table(["command", *(f"{size:,}" for size in larger)], [
        [name, *(ratio_cell(sizes[size], sizes[smallest]) for size in larger)]
        # An idle node's work would hide a DEL's in these ratios.
        for name, sizes in results.items() if not name.endswith(costs.UNTIL_QUIET)])
    report.paragraph("In microseconds:")
    report.table(["command", *(f"{size:,}" for size in chosen)], [
        [name, *(cost_cell(sizes[size]) for size in chosen)] for name, sizes in results.items()])
    if lines := problems(results):
        report.paragraph("Not measured:")
        report.bullets(lines)
    report.record("types-growth", {
        name: {
            size: {"cpu_seconds": valid(rounds), "problems": list(map(str, errors(rounds)))}
            for size, rounds in sizes.items()}
        for name, sizes in results.items()})
    return [
        name for name, sizes in results.items()
        if not valid(sizes[smallest])
        or any(error.verdict == FAILED for rounds in sizes.values() for error in errors(rounds))]
