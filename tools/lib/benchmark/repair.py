"""Replicas that have missed writes become the same: how long that takes, what it costs, and what
clients notice of it."""

import contextlib
import json
import re
import shutil
import subprocess
import time

from .faults import Cost, Drive, Theft, cells, healthy, say, seconds_text, steal_text
from .report import mebibytes, number
from .servers import StartError, ask_admin, command, metric, serves, wait_until

VALUE_SIZE = 100
KEYS, KEYS_QUICK = 1_000_000, 100_000
# Of all keys: those that are overwritten while a node is away.
MISSED_PART = 5
# Of which it is looked, key by key, whether all replicas have the same.
SAMPLE = 2000
# So little that next to nothing comes as a hint.
HINT_BYTES_MAX = "1mb"
EQUAL_SECONDS_MAX = 600
# How long it is counted what idle nodes say to each other.
IDLE_SECONDS = 3
# The clients of the second repair have keys of their own: reads of those that were missed would
# repair them.
CLIENTS = ["--keys", 20_000, "--key-prefix", "client:", "--connections", 16]
LOAD_PART = 0.3
USUAL_PERIOD, SHORT_PERIOD = 300, 10
EXCHANGES = "martlet_anti_entropy_exchanges_total"
QUESTIONS = "martlet_anti_entropy_questions_total"
KEYS_SENT = "martlet_anti_entropy_keys_repaired_total"
BYTES_SENT = "martlet_anti_entropy_bytes_repaired_total"
DIFFERING = "martlet_anti_entropy_segments_differing_total"

SENT_RATIO_MAX = 1.2
P99_RATIO_MAX = 1.5
MESSAGES_MAX = 1
IDLE_PERCENT_MAX = 3
SERVED_SECONDS_MAX = 3


def measure(programs, runner, report):
    keys = KEYS_QUICK if runner.settings.quick else KEYS
    missed = keys // MISSED_PART
    report.title("Replicas that have missed writes")
    report.paragraph(
        f"Three nodes, n=3, r=2, w=2, `wal-sync 1000`, `hint-bytes-max {HINT_BYTES_MAX}`; {keys:,}"
        f" keys of {VALUE_SIZE} bytes. One node is killed (kill -9) while {missed:,} of them are"
        " overwritten, and started again. Nobody reads them: replicas are equal when each node has"
        " found that of each partition. Then the same once more, with clients.")
    martlet = programs.start_martlet(
        "Martlet ×3", nodes=3, n=3, r=2, w=2, wal_sync=1000, hint_bytes_max=HINT_BYTES_MAX)
    write(programs, martlet.addresses, "load", keys, seed=1)
    runner.settle(martlet)
    wait_until_equal(martlet)
    figures = {
        "quiet": catch_up(programs, martlet, missed, report),
        "idle": idle(runner, martlet, report),
        "restart": restart(programs, martlet, keys, report),
        "emptied": emptied(programs, martlet, keys, report),
        "clients": with_clients(programs, runner, martlet, missed, report)}
    report.record("repair", figures)
    programs.stop(martlet)


# What nodes say


def total(martlet, name):
    return sum(metric(admin, name) for admin in martlet.admins)


def unequal(martlet):
    """Partitions that some node has not found to be the same at another one."""
    count = 0
    for admin in martlet.admins:
        peers = json.loads(ask_admin(admin, "/v1/repair"))["peers"]
        # One that has just started does not know yet with whom it shares any.
        if len(peers) < len(martlet.admins) - 1:
            return None
        count += sum(each["partitions"] - each["verified"] for each in peers)
    return count


def wait_until_equal(martlet):
    """Seconds until all replicas were found to be the same; none when they never were."""
    start, said = time.monotonic(), 0
    while time.monotonic() - start < EQUAL_SECONDS_MAX:
        martlet.check()
        left = None
        # A node that has too much to do may not tell.
        with contextlib.suppress(OSError):
            left = unequal(martlet)
        now = time.monotonic() - start
        if left == 0:
            return now
        if left is not None and now - said >= 2:
            said = now
            say(f"{now:5.1f} s: {left} partitions are not known to be the same")
        time.sleep(0.2)
    return None


def peer_bytes(martlet):
    """All that the nodes have sent each other, on connections that are open now."""
    ports = {process.args[process.args.index("--peer-listen") + 1].rpartition(":")[2]
             for process in martlet.processes}
    shown = subprocess.run(["ss", "-tinH"], check=True, capture_output=True, text=True).stdout
    # A line for a connection, and a second one, indented, with its figures.
    found = re.findall(r"^\S.*?:(\d+) +\S+:(\d+) *\n\s.*?bytes_sent:(\d+)", shown, re.MULTILINE)
    return sum(int(sent) for local, remote, sent in found if ports & {local, remote})


def write(programs, addresses, workload, keys, seed):
    """Writes each key once. A few may fail on a machine that others use too: they do not matter."""
    once = [] if workload == "load" else ["--operations", keys, "--distribution", "sequential"]
    figures = Drive(
        programs, addresses, workload, EQUAL_SECONDS_MAX, *once, "--keys", keys,
        "--pipeline", 4, "--seed", seed).finish()
    if figures["failed"] > keys / 100:
        raise StartError(f"Martlet: writing failed: {figures['errors']}")


# One that was away


def miss(programs, martlet, missed, seed):
    """Overwrites keys while the last node is away, and starts it again."""
    kill(martlet)
    say(f"{missed:,} keys are overwritten without node {len(martlet.processes)}")
    write(programs, martlet.addresses[:-1], "set", missed, seed)
    start_again(programs, martlet)


def kill(martlet):
    martlet.processes[-1].kill()
    martlet.processes[-1].wait()


def start_again(programs, martlet):
    """Seconds until the last node serves."""
    start = time.monotonic()
    programs.restart(martlet, len(martlet.processes) - 1)
    wait_until(martlet.processes[-1], "Martlet", lambda: serves(martlet.addresses[-1]))
    return time.monotonic() - start


def catch_up(programs, martlet, missed, report):
    names = (EXCHANGES, KEYS_SENT, BYTES_SENT)
    before = [total(martlet, name) - metric(martlet.admins[-1], name) for name in names]
    idle_bytes = peer_bytes(martlet)
    time.sleep(IDLE_SECONDS)
    idle_bytes = (peer_bytes(martlet) - idle_bytes) / IDLE_SECONDS
    miss(programs, martlet, missed, seed=2)
    sent, cost = peer_bytes(martlet), Cost(martlet)
    seconds = wait_until_equal(martlet)
    sent = peer_bytes(martlet) - sent - idle_bytes * (seconds or EQUAL_SECONDS_MAX)
    cost = cost.per_second()
    exchanges, keys, repaired = [
        total(martlet, name) - then for name, then in zip(names, before)]
    # What one of them takes is known of those that were sent.
    differing = missed * repaired / max(1, keys)
    ratio = sent / max(1, differing)
    different = count_different(martlet, missed)
    report.title("Without clients", level=3)
    report.bullets([
        f"All replicas are equal {seconds_text(seconds)} after the node serves again, by"
        f" {exchanges:,.0f} exchanges",
        f"Keys that others have sent: {keys:,.0f} of {missed:,}, {mebibytes(repaired)}",
        f"What the nodes have sent each other meanwhile, beyond what idle ones do:"
        f" {mebibytes(sent)}, {ratio:.2f} × what differed",
        f"Processor time: {sum(cost) * (seconds or 0) / missed * 1e6:.0f} µs a key, at all nodes",
        f"Of a sample of {SAMPLE:,} keys, those that replicas hold unlike: {different:,}"])
    report.goal(
        "Replicas become the same, though nobody reads", seconds_text(seconds), "at last",
        seconds is not None and different == 0)
    report.goal(
        "Bytes sent for it, to those that differed", f"{ratio:.2f} ×", f"≤ {SENT_RATIO_MAX} ×",
        ratio <= SENT_RATIO_MAX)
    return {"seconds": seconds, "exchanges": exchanges, "keys": keys, "bytes": repaired,
            "bytes_sent": sent, "ratio": ratio, "different": different}


def count_different(martlet, missed):
    """Of a sample of the keys that were overwritten, those that replicas hold unlike."""
    found = 0
    for index in range(0, missed, max(1, missed // SAMPLE)):
        answer = json.loads(ask_admin(martlet.admins[0], f"/v1/explain?key=key:{index:012d}"))
        found += not answer["agree"]
    return found


def with_clients(programs, runner, martlet, missed, report):
    """The same while clients make some 30 % of what the nodes can carry."""
    options = [*CLIENTS, "--distribution", "uniform"]
    runner.load(martlet, CLIENTS[:4])
    seconds = 3 if runner.settings.quick else 10
    most = healthy(programs, martlet.addresses, "a", seconds, *options)["ops"]
    options += ["--rate", max(1, int(most * LOAD_PART))]
    theft = Theft()
    before = healthy(programs, martlet.addresses, "a", seconds, *options)
    theft.phase_ends()
    miss(programs, martlet, missed, seed=3)
    theft.phase_begins()
    drive = Drive(programs, martlet.addresses, "a", EQUAL_SECONDS_MAX, *options)
    equal = wait_until_equal(martlet)
    figures = drive.stop()
    theft.phase_ends()
    during = {"ops": figures["operations_per_second"], "failed": figures["failed"],
              **figures["latency_ms"]}
    after = healthy(programs, martlet.addresses, "a", seconds, *options)
    theft.phase_ends()
    # One bad moment of the machine is not to pass for the usual.
    usual = min(before["p99"], after["p99"])
    ratio = during["p99"] / usual if usual else 0
    report.title("With clients", level=3)
    report.paragraph(
        f"Half reads and half writes of other keys, {LOAD_PART:.0%} of the {number(most)} operations"
        f" a second that the nodes can carry. All replicas are equal after {seconds_text(equal)}."
        " Latencies in ms; steal is the part of the processors that the host gave to others.")
    report.table(["", "ops/s", "p50", "p99", "max", "errors", "steal"], [
        [name, *cells(each), f"{part:.1f} %"]
        for name, each, part in zip(
            ("before", "while replicas become equal", "after"), (before, during, after),
            theft.parts)])
    report.goal(
        "Clients' p99 meanwhile, to the better of before and after",
        f"{number(ratio)} × ({number(during['p99'])} ms{steal_text(theft.parts[1])})",
        f"< {P99_RATIO_MAX} ×", equal is not None and ratio < P99_RATIO_MAX)
    return {"seconds": equal, "before": before, "during": during, "after": after}


def emptied(programs, martlet, keys, report):
    """A node loses all that it had, and is filled by the others."""
    kill(martlet)
    ended = martlet.processes[-1]
    shutil.rmtree(ended.args[ended.args.index("--data-dir") + 1])
    ended.args += ["--recover", "yes"]
    say("the directory of the last node is removed")
    served, sent, cost = start_again(programs, martlet), peer_bytes(martlet), Cost(martlet)
    seconds = wait_until_equal(martlet)
    sent, cost = peer_bytes(martlet) - sent, cost.per_second()
    different = count_different(martlet, keys)
    report.title("An empty directory", level=3)
    report.bullets([
        f"Started with `--recover yes`, the node serves after {served:.2f} s, and holds all {keys:,}"
        f" keys again {seconds_text(seconds)} later",
        f"What the nodes have sent each other meanwhile: {mebibytes(sent)}, {sent / keys:.0f} bytes"
        " a key",
        f"Processor time: {sum(cost) * (seconds or 0) / keys * 1e6:.0f} µs a key, at all nodes",
        f"Of a sample of {SAMPLE:,} keys, those that replicas hold unlike: {different:,}"])
    report.goal(
        "A node whose directory is gone is filled", seconds_text(seconds), "at last",
        seconds is not None and different == 0
        and metric(martlet.admins[-1], "martlet_partition_gaps") == 0)
    return {"seconds": seconds, "bytes_sent": sent, "different": different}


# Nothing to repair


def idle(runner, martlet, report):
    """What comparing costs where nothing differs."""
    seconds = (1 if runner.settings.quick else 3) * SHORT_PERIOD
    found = {}
    for period in (USUAL_PERIOD, SHORT_PERIOD):
        for address in martlet.addresses:
            command(address, "CONFIG", "SET", "anti-entropy-period", str(period))
        # What was due by the period before is over.
        time.sleep(SHORT_PERIOD)
        before, cost = [total(martlet, name) for name in (EXCHANGES, QUESTIONS)], Cost(martlet)
        time.sleep(seconds)
        percent = sum(cost.per_second()) * 100
        after = [total(martlet, name) for name in (EXCHANGES, QUESTIONS)]
        found[period] = (percent, *[now - then for now, then in zip(after, before)])
    for address in martlet.addresses:
        command(address, "CONFIG", "SET", "anti-entropy-period", str(USUAL_PERIOD))
    pairs = pair_count(martlet)
    usual, percent = found[USUAL_PERIOD][0], found[SHORT_PERIOD][0]
    # Each question has an answer.
    messages = 2 * found[SHORT_PERIOD][2] / pairs * SHORT_PERIOD / seconds
    report.title("Nothing to repair", level=3)
    report.table(
        ["`anti-entropy-period`", "CPU of all nodes", "partitions compared a second",
         "questions a second"],
        [[f"{period} s", f"{cpu:.1f} %", *[number(count / seconds) for count in counts]]
         for period, (cpu, *counts) in found.items()])
    report.goal(
        f"CPU that all idle nodes together need more where they compare every {SHORT_PERIOD} s,"
        f" not {USUAL_PERIOD} s", f"{percent - usual:.1f} %", f"< {IDLE_PERCENT_MAX} %",
        percent - usual < IDLE_PERCENT_MAX)
    report.goal(
        "Messages a period for each partition and two of its replicas", f"{messages:.2f}",
        f"< {MESSAGES_MAX}", messages < MESSAGES_MAX)
    return {"cpu_percent": {str(period): cpu for period, (cpu, *_) in found.items()},
            "messages": messages}


def pair_count(martlet):
    """Partitions, each counted for every two of its replicas."""
    reports = [json.loads(ask_admin(admin, "/v1/repair")) for admin in martlet.admins]
    return sum(each["partitions"] for report in reports for each in report["peers"]) / 2


def restart(programs, martlet, keys, report):
    """A node that has missed nothing is killed and started again."""
    before = total(martlet, DIFFERING) - metric(martlet.admins[-1], DIFFERING)
    kill(martlet)
    served = start_again(programs, martlet)
    equal = wait_until_equal(martlet)
    differing = total(martlet, DIFFERING) - before
    counted = metric(martlet.admins[-1], "martlet_trees_counted_total")
    report.title("A restart", level=3)
    report.paragraph(
        f"After kill -9 with {keys:,} keys the node serves {served:.2f} s after its start, and is"
        f" known to be equal {seconds_text(equal)} later; {differing:,.0f} segments differed, and"
        f" {counted:,.0f} trees had to be counted.")
    report.goal(
        f"Restart with {keys:,} keys", f"{served:.2f} s", f"< {SERVED_SECONDS_MAX} s",
        served < SERVED_SECONDS_MAX)
    report.goal(
        "Segments that differed after it", f"{differing:,.0f}", "0",
        equal is not None and differing == 0)
    return {"served_seconds": served, "equal_seconds": equal, "segments": differing}
