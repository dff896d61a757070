"""Workers of job queues with default settings outlive restarts, stalls, slow disks and cuts."""

import argparse
import contextlib
import itertools
import shutil
import signal
import sys
import tempfile
import textwrap
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import NamedTuple

from harness.checks import Failure
from harness.waiting import Timeout, wait_for

from .libraries import LIBRARIES, Application, Outcome
from .servers import EVENTS, Cluster, Control

CHOICES = {
    "events": [*EVENTS], "loads": ["idle", "busy"], "libraries": [*LIBRARIES],
    "servers": ["martlet", "redis"],
}  # fmt: skip
# Before the event, after it, and after the last job.
SETTLE_SECONDS = 2
# For the last job. The libraries wait for up to 20 s between attempts to connect.
RECOVERY_SECONDS = 40


class Row(NamedTuple):
    event: str
    load: str
    library: str
    # By server.
    outcomes: dict[str, Outcome]

    @property
    def verdict(self) -> str:
        states = {server: outcome.state for server, outcome in self.outcomes.items()}
        if states.get("martlet", "ok") == "ok":
            return ""
        return "as on Redis" if states["martlet"] == states.get("redis") else "FAILED"


def run_on(
    server: str, event: str, load: str, folder: Path, options: argparse.Namespace
) -> dict[str, Outcome]:
    """Starts new servers and workers, and returns the outcome for each library."""
    folder /= server
    folder.mkdir()
    with contextlib.ExitStack() as stack:
        servers = (
            Cluster(folder, options.binaries.resolve(), stack) if server == "martlet"
            else Control(folder, stack))
        running = {
            name: Application(name, servers.address, folder, stack, servers.sentinels)
            for name in options.libraries}
        for name, each in running.items():
            each.worker.expect(f"the first job of {name} on {server}", each.has_run_job)
        if load == "busy":
            for each in running.values():
                each.enter("busy")
        time.sleep(SETTLE_SECONDS)
        EVENTS[event](servers)
        servers.wait_until_healthy()
        time.sleep(SETTLE_SECONDS)
        for each in running.values():
            each.enter("last")
        with contextlib.suppress(Timeout):
            wait_for(
                "the last jobs",
                lambda: all(each.has_exited() or each.has_run_job() for each in running.values()),
                RECOVERY_SECONDS)
        time.sleep(SETTLE_SECONDS)
        outcomes = {name: each.outcome() for name, each in running.items()}
    return outcomes


def run_case(event: str, load: str, options: argparse.Namespace) -> list[Row]:
    """Runs Martlet and the control side by side. Returns no rows if the case itself breaks."""
    print(f"{event}, {load}")
    folder = Path(tempfile.mkdtemp(prefix=f"martlet-{event}-{load}-", dir=options.dir.resolve()))
    run = partial(run_on, event=event, load=load, folder=folder, options=options)
    try:
        with ThreadPoolExecutor(len(options.servers)) as pool:
            results = dict(zip(options.servers, pool.map(run, options.servers), strict=True))
    except (Failure, OSError) as error:
        print(f"  FAILED: {error}\n  data and logs: {folder}")
        return []
    rows = [
        Row(event, load, library, {server: found[library] for server, found in results.items()})
        for library in options.libraries]
    for row in rows:
        for server, outcome in row.outcomes.items():
            if outcome.state != "ok":
                print(f"  {row.library} on {server}: {outcome.state}")
                print(textwrap.indent(outcome.details, "    "))
    if any(row.verdict == "FAILED" for row in rows):
        print(f"  data and logs: {folder}")
    else:
        shutil.rmtree(folder)
    return rows


def print_table(rows: list[Row], servers: list[str]) -> None:
    def print_line(names: tuple[str, ...], groups: list[tuple[object, ...]], verdict: str) -> None:
        cells = ["{:10}{:6}{:15}".format(*names)]
        cells += ["{:7}{:>9}{:>5}{:>5}{:>6}{:>7}".format(*group) for group in groups]
        print("   ".join([*cells, verdict]).rstrip())

    print()
    titles = ("enqueued", "run", "lost", "twice", "errors")
    print_line(("event", "load", "library"), [(server, *titles) for server in servers], "")
    for row in rows:
        print_line((row.event, row.load, row.library), [*row.outcomes.values()], row.verdict)
    print("Lost jobs were acknowledged and had not run by the end. Errors are the producer's.")


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools/soak workers", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME")
    parser.add_argument("--binaries", type=Path, required=True)
    parser.add_argument("--dir", type=Path, default=Path("/var/tmp"))
    options = parser.parse_intermixed_args()
    if not options.dir.is_dir():
        parser.error("'--dir' needs a folder")
    for name in set(options.names).difference(*CHOICES.values()):
        known = "; ".join(f"{kind} {', '.join(names)}" for kind, names in CHOICES.items())
        parser.error(f"unknown name '{name}'; choose from the {known}")
    for kind, names in CHOICES.items():
        setattr(options, kind, [name for name in names if name in options.names] or names)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    table, failed = [], []
    for event, load in itertools.product(options.events, options.loads):
        table += (rows := run_case(event, load, options))
        if not rows or any(row.verdict == "FAILED" for row in rows):
            failed.append(f"{event} {load}")
    print_table(table, options.servers)
    if failed:
        print(f"tools/soak workers: failed: {', '.join(failed)}", file=sys.stderr)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
