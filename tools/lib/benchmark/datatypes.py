"""The `types` section: collections beside Kvrocks, and their cost as they grow."""

import sys
from typing import Any

from . import datatypes_growth, datatypes_throughput, kvrocks
from .servers import StartError

# The older parts of tools/bench have no type annotations.
Untyped = Any


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    report.title("Data types")
    failures = []
    try:
        if names := datatypes_throughput.measure(runner, report, kvrocks.find()):
            failures.append(f"no valid round beside Kvrocks for {', '.join(names)}")
    except StartError as error:
        # The second part needs no Kvrocks.
        failures.append(f"no comparison with Kvrocks: {error}")
        print(f"   {failures[-1]}", file=sys.stderr, flush=True)
        programs.stop_all()
    if names := datatypes_growth.measure(runner, report):
        failures.append(f"the cost by size failed for {'; '.join(names)}")
    if failures:
        raise StartError("; ".join(failures))
