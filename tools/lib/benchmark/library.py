"""MartletClient: what it costs, what it gains by knowing the ring, and what it makes of faults."""

import contextlib
import ctypes
import json
import os
import re
import resource
import signal
import statistics
import subprocess
import threading
import time

from . import moves
from .faults import Drive, say
from .report import number
from .runner import median
from .servers import metric, serves, wait_until

SETTINGS = {"n": 3, "r": 2, "w": 2, "wal_sync": 1000}
DATA = ["--keys", 20_000, "--value-size", 100, "--distribution", "uniform"]
RING_AWARE = ["--library", "--cluster"]
# Little enough that nine nodes on two cores have no queues.
RATE = 2000
STRATEGIES = [
    "two-choices", "least-outstanding", "lowest-latency", "round-robin", "random", "weighted",
    "dynamic-weights", "hash", "bounded-hash", "zone=near"]
# The slow node stands still, and runs, for so many seconds in turn.
STILL, RUNNING = 0.008, 0.002
FAULT_AT, SETTLED_AFTER, SECONDS_AFTER = 4, 2, 8
# By this the packet filter knows the connections that one node makes.
CUT_GROUP = 4242
CLONE_NEWNET = 0x40000000

RATE_MIN = 100_000
CPU_RATIO_MAX = 1.5
P99_RATIO_MAX = 2


# Beside hiredis


def cost(programs, runner, report):
    count = 200_000 if runner.settings.quick else 1_000_000
    report.title("MartletClient beside hiredis")
    report.paragraph(
        f"One node; {count:,} requests of 50 callers, 64-byte values. `martlet-bench --library` and"
        " `redis-benchmark` take turns on one core; processor time is that of the whole program."
        " Allocations are counted by valgrind.")
    martlet = programs.start_martlet("Martlet", wal_sync=1000)
    runner.load(martlet, ["--keys", 20_000])
    host, port = martlet.addresses[0]
    rows = []
    for workload, depth in (("get", 16), ("set", 16), ("get", 1)):
        ours = [programs.bench, workload, *RING_AWARE, "--quiet", "--server", f"{host}:{port}",
                "--keys", 20_000, "--pipeline", depth, "--timeout", 60, "--operations"]
        theirs = ["redis-benchmark", "-q", "-p", port, "-t", workload, "-r", 20_000, "-d", 64,
                  "-P", depth, "-n"]
        requests = count if depth > 1 else count // 8
        rounds = [[on_one_core(each, requests) for each in (ours, theirs)]
                  for _ in range(runner.settings.rounds)]
        figures = [[statistics.median(values) for values in zip(*side)] for side in zip(*rounds)]
        case = f"{workload.upper()}, pipeline {depth}"
        for name, program, (rate, cpu) in zip(("MartletClient", "hiredis"), (ours, theirs), figures):
            rows.append([case, name, number(rate), f"{cpu * 1e6:.2f}", allocations(program)])
            say("  ".join(rows[-1]))
        rate, ratio = figures[0][0], figures[0][1] / figures[1][1]
        if depth > 1:
            report.goal(f"{case}: requests a second", number(rate), f"≥ {RATE_MIN:,}",
                        rate >= RATE_MIN)
            report.goal(f"{case}: client's CPU, to hiredis'", f"{ratio:.2f} ×",
                        f"≤ {CPU_RATIO_MAX} ×", ratio <= CPU_RATIO_MAX)
    report.table(["", "client", "requests/s", "µs of CPU each", "allocations each"], rows)


def run(words):
    return subprocess.run([str(word) for word in words], check=True, capture_output=True, text=True)


def on_one_core(program, count):
    """Requests a second, and the client's processor time for each."""
    def used():
        return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])

    start, before = time.monotonic(), used()
    run(["taskset", "-c", min(os.sched_getaffinity(0)), *program, count])
    return count / (time.monotonic() - start), (used() - before) / count


def allocations(program):
    """Of a request: the difference of two runs leaves out what a start takes."""
    few, many = 1600, 8000
    counts = []
    for count in (few, many):
        # redis-benchmark has jemalloc, which valgrind takes the place of as well.
        shown = run(["valgrind", "--undef-value-errors=no", "--read-inline-info=no", *program, count])
        counts.append(int(re.search(r"([\d,]+) allocs", shown.stderr)[1].replace(",", "")))
    return f"{(counts[1] - counts[0]) / (many - few):.1f}"


# Who finds the replicas


def coordination(programs, runner, report):
    report.title("Client-driven against server-driven coordination")
    report.paragraph(
        f"As table 2 of the Dynamo paper: {RATE:,} requests a second by MartletClient, half reads"
        " and half writes, n=3, r=2, w=2. Server-driven: to any node in turn, as behind a load"
        " balancer. Client-driven: to a replica. Latencies in ms; CPU is that of all nodes.")
    ways = {"server-driven": ["--library", "--balancing", "round-robin"],
            "client-driven": RING_AWARE, "the same, writes with tokens": [*RING_AWARE, "--tokens"]}
    rows = []
    for nodes in (5, 9):
        martlet = programs.start_martlet(f"Martlet ×{nodes}", nodes=nodes, shards=1, **SETTINGS)
        runner.load(martlet, DATA[:4])
        results = {way: [] for way in ways}
        for _ in range(runner.settings.rounds):
            for way, options in ways.items():
                say(f"{nodes} nodes, {way}")
                results[way].append(runner.drive(martlet, [
                    *DATA, *options, "--rate", RATE, "--duration", runner.settings.seconds, "a"]))
        for way, each in results.items():
            latencies = [median(each, lambda result, name=name: result.latency(name))
                         for name in ("p50", "p99", "p99.9")]
            cpu = median(each, lambda result: 1e6 / result.per_cpu_second)
            failed = sum(result.figures["failed"] for result in each)
            rows.append([str(nodes), way, *map(number, latencies), f"{cpu:.0f}", str(failed)])
        programs.stop(martlet)
    report.table(["nodes", "", "p50", "p99", "p99.9", "µs of CPU each", "errors"], rows)


# Strategies


def add_node(programs, martlet, **settings):
    address, _, process = programs.launch_martlet(
        peer_address(martlet.processes[0]), {**SETTINGS, **settings})
    wait_until(process, "Martlet", lambda: serves(address))
    martlet.addresses.append(address)
    martlet.processes.append(process)
    martlet.admins.append(process.admin)


def peer_address(process):
    return process.args[process.args.index("--peer-listen") + 1]


@contextlib.contextmanager
def slowed(process):
    is_over = threading.Event()

    def stutter():
        while not is_over.wait(RUNNING):
            process.send_signal(signal.SIGSTOP)
            time.sleep(STILL)
            process.send_signal(signal.SIGCONT)

    thread = threading.Thread(target=stutter)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()


def balancing(programs, runner, report):
    report.title("Strategies of MartletClient")
    report.paragraph(
        "Three nodes, n=3, r=2, w=2; 16 callers, 95 % reads. The second node has half the weight;"
        f" the third, in another zone, stands still for {STILL * 1000:.0f} ms of every"
        f" {(STILL + RUNNING) * 1000:.0f}. Latencies in ms.")
    martlet = programs.start_martlet("Martlet ×3", zone="near", weight=100, **SETTINGS)
    add_node(programs, martlet, zone="near", weight=50)
    add_node(programs, martlet, zone="far", weight=100)
    runner.load(martlet, DATA[:4])

    def commands():
        return [metric(admin, "martlet_commands_total") for admin in martlet.admins]

    rows = []
    for name in STRATEGIES:
        before = commands()
        with slowed(martlet.processes[2]):
            figures = json.loads(run(runner.arguments(martlet, [
                *DATA, *RING_AWARE, "--balancing", name, "--duration", runner.settings.seconds,
                "b"], connections=16)).stdout)
        counts = [now - then for now, then in zip(commands(), before)]
        rows.append([
            name, number(figures["operations_per_second"]), number(figures["latency_ms"]["p99"]),
            " : ".join(f"{count / sum(counts) * 100:.0f}" for count in counts),
            str(figures["failed"])])
        say("  ".join(rows[-1]))
    report.table(["strategy", "calls/s", "p99", "shares in %", "errors"], rows)


# Faults


@contextlib.contextmanager
def own_network():
    """Goes on in a new network namespace where that is allowed, and tells whether it is."""
    libc = ctypes.CDLL(None)
    with open("/proc/self/ns/net") as home:
        is_own = libc.unshare(CLONE_NEWNET) == 0
        try:
            if is_own:
                run(["ip", "link", "set", "lo", "up"])
            yield is_own
        finally:
            if is_own:
                libc.setns(home.fileno(), CLONE_NEWNET)


def cut(_, martlet):
    """The first node from all others. Clients still reach it."""
    own, *others = [peer_address(process).rpartition(":")[2] for process in martlet.processes]
    run(["nft", "add table inet cut; add chain inet cut out { type filter hook output priority 0; };"
         f" add rule inet cut out tcp dport {own} drop;"
         f" add rule inet cut out meta skgid {CUT_GROUP} tcp dport {{ {', '.join(others)} }} drop"])


FAULTS = {
    "kill -9": lambda _, martlet: martlet.processes[0].kill(),
    "pause": lambda _, martlet: martlet.processes[0].send_signal(signal.SIGSTOP),
    "cut": cut,
    "join": lambda programs, martlet: add_node(programs, martlet, shards=1),
    "leave": moves.leave,
}


def faults(programs, runner, report):
    report.title("MartletClient while something happens to one of five nodes")
    report.paragraph(
        f"Default settings; {RATE:,} requests a second, half reads and half writes. p99 in ms: the"
        f" median of the seconds before, and of those from {SETTLED_AFTER} s after on.")
    rows = []
    for name, make in FAULTS.items():
        with own_network() as is_own:
            if make is cut and not is_own:
                report.paragraph("The cut is left out: it needs root.")
                continue
            under = ["setpriv", "--regid", CUT_GROUP, "--clear-groups"] if make is cut else ()
            martlet = programs.start_martlet(
                "Martlet ×5", nodes=5, first_under=under, shards=1, **SETTINGS)
            runner.load(martlet, DATA[:4])
            drive = Drive(programs, martlet.addresses, "a", FAULT_AT + SECONDS_AFTER + 0.2, *DATA,
                          *RING_AWARE, "--rate", RATE, "--connections", 1000)
            drive.wait_for_second(FAULT_AT)
            say(name)
            make(programs, martlet)
            rows.append(judge(name, drive.follow(), report))
            programs.stop_all()
    report.table(
        ["", "p99 before", "p99 after", "its worst second", "outcome unknown", "failed"], rows)


def judge(name, figures, report):
    seconds = [each["p99"] for each in figures["intervals"]]
    settled = seconds[FAULT_AT + SETTLED_AFTER:FAULT_AT + SECONDS_AFTER]
    before, after = statistics.median(seconds[1:FAULT_AT]), statistics.median(settled)
    unknown = sum(count for code, count in figures["errors"].items() if "unknown" in code)
    failed = figures["failed"] - unknown
    report.goal(f"{name}: p99 from {SETTLED_AFTER} s on, to the healthy one",
                f"{after / before:.2f} ×", f"≤ {P99_RATIO_MAX} ×", after <= P99_RATIO_MAX * before)
    report.goal(f"{name}: calls that failed, but for unknown ones", str(failed), "0", failed == 0)
    report.record(f"library {name}", figures)
    return [name, number(before), number(after), number(max(settled)), str(unknown), str(failed)]
