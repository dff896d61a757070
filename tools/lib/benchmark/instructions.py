"""What a request costs one node of three, in instructions: a figure that other work on the machine
does not change, as it does the time."""

import contextlib
import json
import re
import subprocess
import time
from pathlib import Path

from . import families
from .connection import Connection
from .report import number
from .servers import StartError

KEYS = 1000
VALUE_SIZE = 64
# (workload, pipeline depth, whether the counted node coordinates, or is one of the replicas)
CASES = [
    ("get", 1, True), ("get", 16, True), ("set", 1, True), ("set", 16, True),
    ("get", 16, False), ("set", 16, False)]
# The counts of the last release: see `--record`.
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
        "--separate-threads=yes", "--compress-strings=no", "--log-file=valgrind.log"]

    def __init__(self, process):
        self.process = process
        self.directory = process.log.parent
        self.dumps = 0
        self.tell("instrumentation", "on")

    def tell(self, *words):
        subprocess.run(
            ["vgdb", f"--pid={self.process.pid}", *words], check=True, capture_output=True)

    def take(self):
        """The event loops' instructions since the last time. Other threads flush and sweep at times
        that no request decides."""
        self.tell("dump")
        self.dumps += 1
        threads = (path.read_text() for path in self.directory.glob(f"calls.{self.dumps}-*"))
        return sum(
            int(total) for text in threads if re.search(r"fn=epoll_p?wait", text)
            for total in re.findall(r"^totals: (\d+)", text, re.MULTILINE))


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
        " in its event loops and without the kernel's."
        " A replica's share is that of requests that every replica answers: r=3,"
        f" w=3. Commands other than GET and SET run in pipelines of {families.DEPTH} on"
        f" {families.KEYS} keys, whose collections grow to {families.ELEMENTS} elements.")
    found = costs(programs, runner, programs.martlet, operations)
    theirs = (
        costs(programs, runner, other, operations) if other else json.loads(RECORDED.read_text()))
    reference = "the other build" if other else "the last release"
    report.table(["", "instructions", reference, "change"], [
        [name, number(count), number(theirs[name]) if name in theirs else "",
         more(count, theirs.get(name))]
        for name, count in found.items()])
    grown = [
        name for name, count in found.items() if count > (1 + MORE_MAX) * theirs.get(name, count)]
    if grown:
        report.paragraph(f"**More than {MORE_MAX:.0%} above {reference}: {'; '.join(grown)}.**")
    if runner.settings.records:
        RECORDED.write_text(json.dumps(theirs if other else found, indent=2) + "\n")
    report.record("instructions", found)


def readable(program, directory):
    """A copy without the debugger's part, which valgrind gives up on."""
    copy = directory / f"readable-{program.name}"
    subprocess.run(["objcopy", "--strip-debug", program, copy], check=True)
    return copy


def without_preemption(directory: Path) -> Path:
    """A library that disarms the scripts' timer: callgrind aborts if a signal switches stacks."""
    library = directory / "no-timers.so"
    subprocess.run(
        ["cc", "-shared", "-fPIC", "-x", "c", "-o", library, "-"], check=True, text=True,
        input="int timer_settime(void) { return 0; }")
    return library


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
    under = ["env", f"LD_PRELOAD={without_preemption(programs.directory)}", *Counter.PREFIX]
    system = programs.start_martlet(
        "Martlet ×3", nodes=3, program=program, first_under=under, n=3, r=quorum,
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
    if idle_rate == 0:
        raise StartError("valgrind has counted nothing")
    found = {}
    for case in cases:
        workload, depth, is_coordinator = case
        words = ("--pipeline", depth, workload)
        drive("--operations", operations // 5, *words, is_coordinator=is_coordinator)
        counter.take()
        start = time.monotonic()
        drive("--operations", operations, *words, is_coordinator=is_coordinator)
        count = counter.take() - idle_rate * (time.monotonic() - start)
        found[name_of(case)] = round(count / operations)
    with contextlib.closing(Connection(addresses[0 if is_coordinator else 1])) as connection:
        for name in families.OPERATIONS if is_coordinator else families.REPLICATED:
            families.run(connection, name, range(1))
            counter.take()
            start = time.monotonic()
            done = families.run(connection, name, range(1, families.ELEMENTS))
            count = counter.take() - idle_rate * (time.monotonic() - start)
            found[name + ("" if is_coordinator else ", as a replica")] = round(count / done)
    programs.stop(system)
    return found
