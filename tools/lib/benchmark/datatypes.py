"""The `types` section: collections beside Kvrocks, and their cost as they grow."""

import sys
from typing import Any

from . import datatypes_growth, datatypes_large, datatypes_throughput, kvrocks
from .servers import StartError

# The older parts of tools/bench have no type annotations.
Untyped = Any

ROWS = [*datatypes_large.ROWS, "small", "growth"]


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    report.title("Data types")
    failures, rows, program = [], runner.settings.rows, None
    try:
        if set(rows) - {"growth", *datatypes_large.CLUSTER_ROWS}:
            program = kvrocks.find()
            if "small" in rows and (names := datatypes_throughput.measure(runner, report, program)):
                failures.append(f"no valid round beside Kvrocks for {', '.join(names)}")
    except StartError as error:
        # The other parts have figures without Kvrocks too.
        failures.append(f"no comparison with Kvrocks: {error}")
        print(f"   {failures[-1]}", file=sys.stderr, flush=True)
        programs.stop_all()
    failures += datatypes_large.measure(runner, report, program)
    if "growth" in rows and (names := datatypes_growth.measure(runner, report)):
        failures.append(f"the cost by size failed for {'; '.join(names)}")
    if failures:
        raise StartError("; ".join(failures))
