"""Real nodes keep the guarantees of `ordered` keys through particular schedules of faults."""

import argparse
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from harness.checks import Failure

from soaking import double_spends, lost_writes, one_fault, pipelines
from soaking.stage import Stage

EXAMPLES = 5

# A case yields its violations.
CASES: dict[str, Callable[[Stage], Iterator[str]]] = {
    case.__name__.replace("_", "-"): case for case in (
        double_spends.late_abort, double_spends.cut_off, lost_writes.race, lost_writes.stalled_pops,
        lost_writes.leave, one_fault.slow_multi, one_fault.dead, one_fault.hung,
        one_fault.slow_link, one_fault.stalled_link, one_fault.slow_disk, one_fault.stalled_disk,
        pipelines.unlock, pipelines.enqueue)}


def run(name: str, options: argparse.Namespace) -> bool:
    print(f"{name}: {CASES[name].__doc__}")
    folder = Path(tempfile.mkdtemp(prefix=f"martlet-{name}-", dir=options.dir.resolve()))
    began = time.monotonic()
    violations: list[str] = []
    try:
        violations.extend(CASES[name](Stage(options.binaries.resolve(), folder)))
    except (Failure, OSError) as error:
        violations.insert(0, f"the schedule could not be completed: {error}")
    seconds = time.monotonic() - began
    if not violations:
        print(f"  passed in {seconds:.0f} s")
        shutil.rmtree(folder)
        return True
    print(f"  FAILED in {seconds:.0f} s, violations: {len(violations)}")
    for violation in violations[:EXAMPLES]:
        print(f"    {violation}")
    (folder / "violations").write_text("".join(f"{each}\n" for each in violations))
    print(f"  all violations, data and logs: {folder}")
    return False


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools/soak schedules", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="CASE", help=", ".join(CASES))
    parser.add_argument("--binaries", type=Path, required=True)
    parser.add_argument("--dir", type=Path, default=Path("/var/tmp"))
    options = parser.parse_intermixed_args()
    if not options.dir.is_dir():
        parser.error("'--dir' needs a folder")
    for name in set(options.names) - set(CASES):
        parser.error(f"there is no case '{name}'; choose from {', '.join(CASES)}")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    failed = [name for name in options.names or CASES if not run(name, options)]
    if failed:
        print(f"tools/soak schedules: failed: {' '.join(failed)}", file=sys.stderr)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
