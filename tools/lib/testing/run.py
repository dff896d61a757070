"""Runs the jobs of tools/test on built programs, and ends with the numbers of tests."""

import argparse
import os
import signal
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path

from testing.jobs import ROOT, Job, swift_jobs, swift_tests, tool_jobs
from testing.results import Counts, causes, count

# Tests of real processes mostly wait.
JOBS_PER_PROCESSOR = 2.5
# Of each failed job, at the end of the run.
CAUSE_LINES_MAX = 100


@dataclass(frozen=True)
class Result:
    job: Job
    log: str
    counts: Counts
    seconds: float
    cpu_seconds: float

    def __str__(self) -> str:
        mark = "✘" if self.counts.failed else "✔"
        times = f"{self.seconds:4.0f} s, {self.cpu_seconds:3.0f} s of CPU"
        return f"{mark} {times}  {self.job.name}: {self.counts}"


class Running:
    def __init__(self, job: Job, logs: Path) -> None:
        self.job = job
        self.path = logs / job.name[:100]
        self.began = time.monotonic()
        priority = ["chrt", "--idle", "0"] if job.is_background else []
        limit = ["timeout", "--verbose", "--kill-after=10", str(job.seconds_max)]
        with self.path.open("w") as log:
            # In a process group of its own, so that an interrupt reaches what it has started.
            self.process = subprocess.Popen(
                limit + priority + job.command, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=log,
                stderr=log, process_group=0,
            )

    def finish(self, status: int, cpu_seconds: float) -> Result:
        self.process.returncode = os.waitstatus_to_exitcode(status)
        log = self.path.read_text(errors="replace")
        counts = count(log, self.process.returncode)
        return Result(self.job, log, counts, time.monotonic() - self.began, cpu_seconds)


def run(jobs: list[Job], logs: Path) -> list[Result]:
    """Runs all background jobs at once, and a few of the others at a time, in their order."""
    limit = JOBS_PER_PROCESSOR * len(os.sched_getaffinity(0))
    queue = sorted(jobs, key=lambda job: not job.is_background)
    running: dict[int, Running] = {}
    results = []
    try:
        while queue or running:
            if queue and sum(not other.job.is_background for other in running.values()) < limit:
                started = Running(queue.pop(0), logs)
                running[started.process.pid] = started
                continue
            pid, status, usage = os.wait4(-1, 0)
            result = running.pop(pid).finish(status, usage.ru_utime + usage.ru_stime)
            lines = [line for line in result.log.splitlines() if not line.startswith("◇ ")]
            print(f"\n== {result.job.name}", *lines, sep="\n", flush=True)
            results.append(result)
    finally:
        for pid in running:
            os.killpg(pid, signal.SIGTERM)
    return results


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("programs", type=Path)
    parser.add_argument("options", nargs=argparse.REMAINDER, help="run only these Swift tests")
    arguments = parser.parse_args()
    programs: Path = arguments.programs
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    os.environ["NO_COLOR"] = "1"
    logs = programs / "test-logs"
    logs.mkdir(exist_ok=True)
    print(f"Testing. Each job's output goes to {logs}, and is shown when it ends.", flush=True)

    began = time.monotonic()
    if arguments.options:
        jobs = [Job("selection", swift_tests(programs) + arguments.options, seconds_max=0)]
    else:
        jobs = tool_jobs(programs) + swift_jobs(programs)
    return report(run(jobs, logs), time.monotonic() - began)


def report(results: list[Result], seconds: float) -> int:
    """Prints the summary, and returns the exit status."""
    print("", *sorted(results, key=lambda result: result.seconds), sep="\n")
    for result in results:
        if result.counts.failed:
            print(f"\nWhy {result.job.name} failed:")
            print(*causes(result.log)[:CAUSE_LINES_MAX], sep="\n")
    total = sum((result.counts for result in results), Counts())
    print(f"\nTesting took {seconds:.0f} s.")
    if not total.passed and not total.failed:
        print("No test has run: all that were selected are skipped.")
    print(total)
    return 0 if total.passed and not total.failed else 1


if __name__ == "__main__":
    sys.exit(main())
