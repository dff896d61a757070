"""The `shards` section: what a request costs with 1, 2, 4 and 8 shards."""

from typing import Any

from . import counts
from . import report as reports
from . import runner as runners

# The older parts of tools/bench have no type annotations.
Untyped = Any
reporting: Untyped = reports
running: Untyped = runners

SHARDS = [1, 2, 4, 8]
CASES = [("set", 1), ("get", 1), ("set", 16), ("get", 16)]
OPTIONS = ["--keys", 100_000, "--value-size", 64]
COST_RATIO_MAX = 1.15


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    report.title("Shards")
    report.paragraph(
        "Server CPU per request on one node with `wal-sync 1000`, as a ratio to one shard. The"
        " load is the same for all, so each shard's batches shrink with their number.")
    runner.is_counting = True
    systems = [
        programs.start_martlet(f"{count} shards", wal_sync=1000, shards=count) for count in SHARDS]
    for system in systems:
        runner.load(system, OPTIONS)
    rows, details = [], []
    for workload, pipeline in CASES:
        what = f"{workload.upper()}, pipeline {pipeline}"
        results = runner.alternate(
            [(system, False) for system in systems], [*OPTIONS, "--pipeline", pipeline], workload)
        one, *more = results
        costs = [running.ratios(one, each, lambda result: result.per_cpu_second) for each in more]
        worst = max(cost[0] for cost in costs)
        verdict = report.goal(
            f"{what}: cost with up to {SHARDS[-1]} shards", f"{worst:.2f} ×",
            f"≤ {COST_RATIO_MAX} ×", worst <= COST_RATIO_MAX)
        rows.append([what, *map(reporting.ratio, costs), verdict])
        details += [
            counts.row(f"{what}, {system.name}", each, replicas=1)
            for system, each in zip(systems, results, strict=True)]
    report.table(["", *(f"{count} shards" for count in SHARDS[1:]), "goal"], rows)
    report.table(counts.HEADER, details)
