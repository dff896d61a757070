"""What a request costs one node of three, in instructions: a figure that other work on the machine
does not change, as it does the time."""

import json
import math
import re
import subprocess
import time
from pathlib import Path

from .report import number
from .servers import StartError

KEYS = 1000
VALUE_SIZE = 64
# (workload, pipeline depth, whether the counted node coordinates, or is one of the replicas)
CASES = [
    ("get", 1, True), ("get", 16, True), ("set", 1, True), ("set", 16, True),
    ("get", 16, False), ("set", 16, False)]
# What was counted when somebody last looked closely: see `--record`.
RECORDED = Path(__file__).with_name("instructions.json")
MORE_MAX = 0.03
# A node is fifty times slower while its instructions are counted.
DRIVER_TIMEOUT_SECONDS = 60
PATIENT = {
    "request_timeout_ms": 60_000, "overload_delay_ms": 0, "slowlog_log_slower_than": -1}
IDLE_SECONDS = 5


class Counter:
    """Counts the instructions of a node that runs under valgrind, between two moments."""

    # Counting begins later, since the start would take minutes with it. Without the setting the
    # program would begin again by itself, uncounted.
    PREFIX = [
        "env", "GLIBC_TUNABLES=glibc.malloc.hugetlb=0",
        "valgrind", "--tool=callgrind", "--instr-atstart=no", "--callgrind-out-file=calls",
        "--log-file=valgrind.log"]

    def __init__(self, process):
        self.process = process
        self.directory = process.log.parent
        self.dumps = 0
        self.tell("instrumentation", "on")

    def tell(self, *words):
        subprocess.run(
            ["vgdb", f"--pid={self.process.pid}", *words], check=True, capture_output=True)

    def take(self):
        """Instructions since the last time."""
        self.tell("dump")
        self.dumps += 1
        text = (self.directory / f"calls.{self.dumps}").read_text()
        found = re.search(r"^(?:totals|summary): (\d+)", text, re.MULTILINE)
        if not found:
            raise StartError("valgrind has counted nothing")
        return int(found[1])


def name_of(case):
    workload, depth, is_coordinator = case
    return f"{workload.upper()}, pipeline {depth}" + ("" if is_coordinator else ", as a replica")


def more(count, before):
    return f"{100 * (count / before - 1):+.1f} %" if before else ""


def measure(programs, runner, report):
    operations = 2000 if runner.settings.quick else 10_000
    other = runner.settings.compared
    report.title("Instructions a request")
    report.paragraph(
        f"What one node of three does for each of {operations:,} requests of one connection: n=3,"
        f" r=2, w=2, `wal-sync 1000`, {KEYS:,} keys, {VALUE_SIZE}-byte values. Counted by valgrind,"
        " without the kernel's. A replica's share is that of requests that every replica answers: r=3,"
        " w=3.")
    recorded = json.loads(RECORDED.read_text()) if RECORDED.exists() else {}
    header = ["", "instructions", "recorded", "more than that"]
    found = costs(programs, runner, programs.martlet, operations)
    rows = []
    for case in CASES:
        before = recorded.get(name_of(case), 0)
        rows.append([
            name_of(case), number(found[case]), number(before) if before else "",
            more(found[case], before)])
    if other:
        header += ["other build", "more than that"]
        theirs = costs(programs, runner, other, operations)
        for row, case in zip(rows, CASES):
            row += [number(theirs[case]), more(found[case], theirs[case])]
    report.table(header, rows)
    grown = [
        name_of(case) for case in CASES
        if found[case] > (1 + MORE_MAX) * recorded.get(name_of(case), math.inf)]
    if grown:
        report.paragraph(
            f"**More than {MORE_MAX:.0%} above what was recorded: {'; '.join(grown)}.** Mend it, or"
            " say why and record it anew, with `--record`.")
    figures = {name_of(case): round(found[case]) for case in CASES}
    if runner.settings.records:
        RECORDED.write_text(json.dumps(figures, indent=2) + "\n")
    report.record("instructions", figures)


def readable(program, directory):
    """A copy without the debugger's part, which valgrind gives up on."""
    copy = directory / f"readable-{program.name}"
    subprocess.run(["objcopy", "--strip-debug", program, copy], check=True)
    return copy


def costs(programs, runner, program, operations):
    """Instructions a request at the first node, by case. It coordinates what comes to itself, and is
    a replica for what comes to the next."""
    program = readable(program, programs.directory)
    found = {}
    # The others do not wait for a node that is so slow, unless they must.
    for is_coordinator, quorum in ((True, 2), (False, 3)):
        cases = [case for case in CASES if case[2] == is_coordinator]
        found |= costs_of(cases, programs, runner, program, operations, quorum)
    return found


def costs_of(cases, programs, runner, program, operations, quorum):
    system = programs.start_martlet(
        "Martlet ×3", nodes=3, program=program, first_under=Counter.PREFIX, n=3, r=quorum,
        w=quorum, wal_sync=1000, **PATIENT)
    counter = Counter(system.processes[0])
    options = [
        "--keys", KEYS, "--value-size", VALUE_SIZE, "--timeout", DRIVER_TIMEOUT_SECONDS]
    addresses = system.addresses

    def drive(*more, is_coordinator=True):
        system.addresses = addresses[:1] if is_coordinator else addresses[1:2]
        done = subprocess.run(
            runner.arguments(system, [*options, *more], connections=1), capture_output=True,
            text=True)
        system.check()
        if done.returncode != 0 or json.loads(done.stdout)["errors"]:
            raise StartError(f"{system.name}: {done.stderr.strip()} {done.stdout.strip()}")

    drive("load")
    # What a node does without requests, which it does meanwhile, too.
    counter.take()
    start = time.monotonic()
    time.sleep(IDLE_SECONDS)
    idle_rate = counter.take() / (time.monotonic() - start)
    found = {}
    for case in cases:
        workload, depth, is_coordinator = case
        words = ("--pipeline", depth, workload)
        drive("--operations", operations // 5, *words, is_coordinator=is_coordinator)
        counter.take()
        start = time.monotonic()
        drive("--operations", operations, *words, is_coordinator=is_coordinator)
        count = counter.take() - idle_rate * (time.monotonic() - start)
        found[case] = count / operations
    programs.stop(system)
    return found
