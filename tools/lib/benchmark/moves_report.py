"""What is told of the changes of moves.py, and what they are held against."""

from . import ledger
from .faults import cells, seconds_text, steal_text
from .repair import SAMPLE
from .report import number

P99_RATIO_MAX = 2
MOVED_RATIO_MAX = 1.05
DEVIATION_MAX = 1
IDLE_PART_MIN = 0.6
# Of the reads that break a rule.
EXAMPLES_MAX = 3


def megabytes(size):
    return number(size / 1e6)


def show_partitions(steps, count, report):
    report.title("Partitions", level=3)
    report.paragraph(
        "Vnodes are partitions, each counted for every node that has it. The least that had to move"
        " follows from who had what, and from the shares that the weights ask for; its bytes are"
        " those of the keys and records in so many vnodes. Sent is all that replicas have sent each"
        " other because it was missing, also to one that was killed. The time of a replacement"
        " begins when the others agree to it. MB/s leave out the waiting before the first partition"
        " is on its way.")
    report.table(
        ["", "time", "waiting", "vnodes moved", "the least", "MB sent", "the least", "ratio",
         "MB/s"],
        [[each.name, seconds_text(each.seconds), seconds_text(each.waiting_seconds), each.moved,
          each.moved_min, megabytes(each.bytes_sent), megabytes(each.moved_min * each.vnode_bytes),
          f"{each.bytes_ratio:.2f}", megabytes(each.bytes_a_second)] for each in steps])
    if steps[-1].seconds is None:
        report.paragraph(
            f"**The last change did not come to rest: {steps[-1].left} vnodes were left to copy. No"
            " other was tried.**")
    numbers = sorted({node["number"] for each in steps for node in each.nodes})
    report.paragraph("What each node has then, and what its weight asks for:")
    report.table(["", *[f"node {each}" for each in numbers]], [
        [each.name, *[share_text(each.nodes, one) for one in numbers]] for each in steps])
    done = sum(each.seconds is not None for each in steps)
    for what, ratio in (("Vnodes", max(each.moved_ratio for each in steps)),
                        ("Bytes", max(each.bytes_ratio for each in steps))):
        report.goal(
            f"{what} moved, to the least possible, at worst", f"{ratio:.2f} ×",
            f"≤ {MOVED_RATIO_MAX} ×", done == len(steps) and ratio <= MOVED_RATIO_MAX)
    deviation = max(each.deviation for each in steps)
    report.goal(
        "What a node is from its fair share, at worst", f"{deviation:.2f} vnodes",
        f"≤ {DEVIATION_MAX}", deviation <= DEVIATION_MAX)
    report.goal("Changes after which all came to rest", f"{done}", f"{count}", done == count)
    for each in steps:
        if each.victim:
            left = each.left_at_kill
            report.goal(
                f"A {each.victim} was killed in the middle of a move",
                f"with {left} of {each.moved} vnodes left" if left else "no: it was over before",
                "yes", bool(left))


def show_idle(step, sequential, report):
    """Nothing where it has not come to that step."""
    if step.traffic:
        return
    report.paragraph(
        f"One after the other, the disk takes {megabytes(sequential['disk'])} MB/s (write and"
        f" fsync), and loopback {megabytes(sequential['loopback'])} MB/s.")
    part = step.bytes_a_second / min(sequential.values())
    report.goal(
        "A move without clients, to the lower of the disk's and loopback's rate",
        f"{part:.0%} ({megabytes(step.bytes_a_second)} MB/s)", f"≥ {IDLE_PART_MIN:.0%}",
        step.seconds is not None and part >= IDLE_PART_MIN)


def share_text(nodes, wanted):
    found = [each for each in nodes if each["number"] == wanted]
    return f"{found[0]['vnodes']} of {found[0]['vnodes_asked']:.1f}" if found else ""


def show_clients(steps, report):
    report.title("Clients", level=3)
    report.paragraph(
        "Latencies in ms; steal is the part of the processors that the host gave to others.")
    rows = []
    for step in steps:
        each = step.traffic
        rows.append(["before", *cells(each.before), f"{each.stolen_percent[0]:.1f} %"])
        rows.append([step.name, *cells(each.during), f"{each.stolen_percent[1]:.1f} %"])
    report.table(["", "ops/s", "p50", "p99", "max", "errors", "steal"], rows)
    failed = 0
    for step in steps:
        each = step.traffic
        failed += each.before["failed"] + each.during["failed"] - each.in_flight
        if each.errors:
            text = ", ".join(f"{what} {count:,}" for what, count in each.errors.items())
            report.paragraph(
                f"Errors while {step.name}: {text}; {each.in_flight} of them may have been in"
                " flight on a killed node.")
        report.goal(
            f"Clients' p99 while {step.name}, to that before",
            f"{number(each.p99_ratio)} × ({number(each.during['p99'])} ms"
            f"{steal_text(each.stolen_percent[1])})", f"< {P99_RATIO_MAX} ×",
            step.seconds is not None and each.p99_ratio < P99_RATIO_MAX)
    report.goal(
        "Requests that failed, without those that a killed node had", f"{failed:,}", "0",
        failed == 0)


def show_data(data, report):
    report.title("Data", level=3)
    report.bullets([
        f"Of all {data['keys']:,} keys, read at the end: {data['absent']:,} are not there,"
        f" {data['wrong']:,} have a wrong value",
        f"Of {SAMPLE:,} of them, those that replicas hold unlike: {data['different']:,}",
        f"Reads of them meanwhile that found none, or a wrong value: {data['amiss_meanwhile']:,}",
        f"The history: {ledger.WRITERS} writers and {ledger.READERS} readers of {ledger.KEYS:,}"
        f" other keys, {data['writes']:,} writes and {data['reads']:,} reads",
        *[f"{rule}: ledger:{read.key} showed {read.error or read.value} at {read.began:.3f} s"
          for rule, reads in data["broken"].items() for read in reads[:EXAMPLES_MAX]]])
    amiss = data["absent"] + data["wrong"] + data["amiss_meanwhile"]
    report.goal("Keys that were not there, or not right", f"{amiss:,}", "0", amiss == 0)
    for rule, reads in data["broken"].items():
        report.goal(rule, f"{len(reads):,}", "0", not reads)
