"""Members join, leave, are weighed and lost, and the ring is doubled, while clients read and write:
how long partitions move, how many, and what clients notice of it."""

import collections
import contextlib
import dataclasses
import json
import math
import time
import urllib.error
import urllib.request

from . import moves_report, rates
from .faults import Drive, Theft, healthy, say
from .ledger import Ledger, judge
from .repair import BYTES_SENT, VALUE_SIZE, count_different
from .report import number
from .rude import Connection, encode
from .runner import DRIVER_SECONDS_MAX
from .servers import StartError, ask_admin, metric, serves, wait_until

KEYS, KEYS_QUICK = 5_000_000, 50_000
SETTINGS = {"n": 3, "r": 2, "w": 2, "wal_sync": 1000}
JOINERS = 2
# The default.
WEIGHT = 100
# To find out what the nodes can carry, and for a part of that: many, since at a steady rate those
# that wait for an answer must not keep others from being sent.
CONNECTIONS_BUSY, CONNECTIONS = 16, 64
LOAD_PART = 0.5
# Nodes spare clients by what was usual in the last minute, and that is not to be the loading.
CALM_SECONDS = 60
# Who writes or reads all keys more slowly, in keys a second, is taken for stuck.
KEY_RATE_MIN = 2000
# Of one change, until nothing moves any more.
MOVE_SECONDS_MAX = 900
# The control plane gives a change up before that, and says why.
CHANGE_SECONDS_MAX = 30
# Only who is gone for two seconds is forgotten; a busy machine may take longer to see that.
FORGET_SECONDS_MAX = 30
# Nothing moves for so long at the end: a plan may follow, and what was given up is dropped.
REST_SECONDS = 1
# What the killed node was doing for clients has failed by then: a time-out, and some patience.
IN_FLIGHT_SECONDS = 3
# Of the vnodes of a move: so many have arrived when a node is killed in its middle.
KILL_PART = 0.25
# Long enough for the others to take it for gone.
DOWN_SECONDS = 3
# The first of the nodes at which there are no clients.
BYSTANDER = 2
# Keys whose contexts tell how large all are.
SIZE_SAMPLE = 500
# What is sent of a key besides its value and its context as `DGET` has it: the record's key (26),
# its head and checksum (7), the value's dot, stamp, kind and size (19), less the context's own head
# (5). See RecordKey.swift and Object+Coding.swift.
KEY_OVERHEAD = 47
BYTES_STREAMED = "martlet_moves_bytes_streamed_total"
# More than the cache of a disk holds, unless it has to be quick.
SEQUENTIAL_SIZE, SEQUENTIAL_SIZE_QUICK = 1 << 30, 64 << 20

SENDER, RECEIVER = "sender", "receiver"


def measure(programs, runner, report):
    is_quick = runner.settings.quick
    keys = runner.settings.keys or (KEYS_QUICK if is_quick else KEYS)
    report.title("Members come and go")
    martlet = programs.start_martlet("Martlet ×3", nodes=3, **SETTINGS)
    say(f"{keys:,} keys are written")
    pass_all_keys(runner, martlet, keys, "load")
    # At those that stay to the end.
    clients = Clients(programs, martlet.addresses[:BYSTANDER], keys, 3 if is_quick else 10)
    if not is_quick:
        clients.alone(CALM_SECONDS)
    report.paragraph(
        f"Three nodes, n=3, r=2, w=2, `wal-sync 1000`; {keys:,} keys of {VALUE_SIZE} bytes. Clients"
        f" read and write them, half and half, at two nodes that stay: {LOAD_PART:.0%} of the"
        f" {number(clients.most)} operations a second that the nodes can carry. One change after"
        " the other, each when nothing moves any more. A sender and a receiver are killed (kill -9)"
        f" in the middle of a move, and started again {DOWN_SECONDS} s later.")
    steps, sequential = [], None
    try:
        with Ledger(clients.addresses) as ledger:
            for name, change, victim in CHANGES:
                runner.settle(martlet)
                steps.append(carry_out(name, change, victim, programs, martlet, clients, ledger))
                if steps[-1].seconds is None:
                    break
        if steps[-1].seconds is not None:
            runner.settle(martlet)
            size = SEQUENTIAL_SIZE_QUICK if is_quick else SEQUENTIAL_SIZE
            sequential = {
                "disk": rates.disk(programs.directory, size), "loopback": rates.loopback(size)}
            steps.append(move(*IDLE_CHANGE, Watch(programs, martlet, keys)))
    finally:
        # Also when a later change has failed.
        if steps:
            moves_report.show_partitions(steps, len(CHANGES) + 1, report)
            moves_report.show_idle(steps[-1], sequential, report)
            moves_report.show_clients([each for each in steps if each.traffic], report)
    data = check_data(runner, martlet, keys, steps, ledger, report)
    report.record("moves", {
        "steps": [dataclasses.asdict(each) for each in steps], "data": data,
        "sequential_bytes_a_second": sequential})
    programs.stop(martlet)


def pass_all_keys(runner, martlet, keys, workload, *options):
    return runner.load(
        martlet, ["--keys", keys, "--value-size", VALUE_SIZE, *options], workload,
        seconds_max=DRIVER_SECONDS_MAX + keys / KEY_RATE_MIN).figures


def check_data(runner, martlet, keys, steps, ledger, report):
    """Whether everything is there that was loaded or acknowledged."""
    runner.settle(martlet)
    # First, since reads repair what they find.
    different = count_different(martlet, keys)
    say(f"{keys:,} keys are read")
    read = pass_all_keys(
        runner, martlet, keys, "get", "--distribution", "sequential", "--operations", keys,
        "--verify")
    ledger.read_all(martlet.addresses)
    during = [each.traffic.during for each in steps if each.traffic]
    data = {
        "keys": keys, "absent": read["absent"], "wrong": read["wrong"], "different": different,
        "amiss_meanwhile": sum(each["absent"] + each["wrong"] for each in during),
        "writes": sum(each.is_write for each in ledger.history),
        "reads": sum(not each.is_write for each in ledger.history),
        "broken": judge(ledger.history, ledger.last_reads)}
    moves_report.show_data(data, report)
    return data


# The changes. Each returns when it began, and once members have agreed on it.


def join(watch, joining=JOINERS):
    programs, martlet = watch.programs, watch.martlet
    count = len(ask(martlet, "/v1/transfers")["nodes"]) + joining
    first = martlet.processes[0].args
    seed = first[first.index("--peer-listen") + 1]
    start = time.monotonic()
    joiners = [programs.launch_martlet(seed, SETTINGS) for _ in range(joining)]
    for address, _, process in joiners:
        wait_until(process, "Martlet", lambda address=address: serves(address))
        martlet.addresses.append(address)
        martlet.processes.append(process)
        martlet.admins.append(process.admin)
    # The one that is asked how far it is may be the last to hear of them.
    wait_until(
        martlet.processes[0], "Martlet",
        lambda: len(ask(martlet, "/v1/transfers")["nodes"]) == count)
    return start


def leave(watch):
    """The last of the three that were there first."""
    start = time.monotonic()
    order(watch.martlet, "leave", {"nodes": [node_number(watch.martlet, BYSTANDER)]})
    drop(watch.martlet, BYSTANDER)
    return start


def lose(watch):
    """The last one is killed, and replaced by a new node as soon as the others agree to that."""
    martlet = watch.martlet
    lost = node_number(martlet, -1)
    watch.kill(-1)
    drop(martlet, -1)
    join(watch, 1)
    deadline = time.monotonic() + FORGET_SECONDS_MAX
    while True:
        start = time.monotonic()
        try:
            order(martlet, "replace", {"node": lost, "by": node_number(martlet, -1)})
            return start
        except StartError:
            if start > deadline:
                raise
        time.sleep(0.1)


def double(watch):
    martlet, partitions = watch.martlet, 2 * watch.ring["partitions"]
    start = time.monotonic()
    order(martlet, "partitions", {"partitions": partitions})
    wait_until(
        martlet.processes[0], "Martlet",
        lambda: ask(martlet, "/v1/ring")["partitions"] == partitions)
    return start


def weigh(watch, weight):
    start = time.monotonic()
    order(watch.martlet, "weigh", {"node": node_number(watch.martlet, BYSTANDER), "weight": weight})
    return start


# Each with what the bystander is when it is killed, if it is. It gives up partitions with its
# weight, and gets them back with it; so joining and leaving are measured undisturbed.
CHANGES = [
    ("two nodes join", join, None),
    ("one leaves", leave, None),
    ("one is killed and replaced", lose, None),
    ("the partitions are doubled", double, None),
    ("one gets half its weight, and is killed", lambda watch: weigh(watch, WEIGHT // 2), SENDER),
    ("it gets its weight back, and is killed", lambda watch: weigh(watch, WEIGHT), RECEIVER),
]
IDLE_CHANGE = ("one joins, without clients", lambda watch: join(watch, 1))


def order(martlet, what, body):
    request = urllib.request.Request(
        f"http://{martlet.admins[0]}/v1/{what}", data=json.dumps(body).encode(), method="POST",
        headers={"Content-Type": "application/json"})
    try:
        with urllib.request.urlopen(request, timeout=CHANGE_SECONDS_MAX):
            pass
    except urllib.error.HTTPError as refusal:
        reason = refusal.read().decode(errors="replace").strip()
        raise StartError(f"Martlet: '{what}' was refused: {reason}") from None
    except OSError as error:
        raise StartError(f"Martlet: '{what}' was not answered: {error}") from None


def drop(martlet, index):
    """The node has ended, or will by itself."""
    for each in (martlet.addresses, martlet.processes, martlet.admins):
        del each[index]


def node_number(martlet, index):
    address = "{}:{}".format(*martlet.addresses[index])
    [found] = [each["number"] for each in ask(martlet, "/v1/ring")["nodes"]
               if each["client_address"] == address]
    return found


def ask(martlet, path):
    return json.loads(ask_admin(martlet.admins[0], path))


# One change, and what it brings about


@dataclasses.dataclass
class Traffic:
    before: dict
    during: dict
    # One by one, the first one before the change.
    intervals: list
    # Of martlet-bench, by their code, and of the ledger, in words.
    errors: dict
    # Of the requests that failed, those that may have been at the killed node.
    in_flight: int
    stolen_percent: list

    @property
    def p99_ratio(self):
        return self.during["p99"] / self.before["p99"] if self.before["p99"] else 0


@dataclasses.dataclass
class Step:
    name: str
    # None when partitions still moved at the end of all patience.
    seconds: float | None
    # Of these, before any partition was on its way: members wait whether more is to change.
    waiting_seconds: float
    # Vnodes: partitions, each counted for every node that has it.
    moved: int
    moved_min: int
    left: int
    bytes_sent: float
    vnode_bytes: float
    # As /v1/ring tells them.
    nodes: list
    # What was to be killed in the middle, and how many vnodes were left to copy when it was.
    victim: str | None
    left_at_kill: int | None
    traffic: Traffic | None = None

    @property
    def moved_ratio(self):
        return self.to_least(self.moved)

    @property
    def bytes_ratio(self):
        return self.to_least(self.bytes_sent / self.vnode_bytes)

    def to_least(self, vnodes):
        return vnodes / self.moved_min if self.moved_min else 1 + vnodes

    @property
    def bytes_a_second(self):
        return self.bytes_sent / ((self.seconds or MOVE_SECONDS_MAX) - self.waiting_seconds)

    @property
    def deviation(self):
        return max(abs(each["vnodes"] - each["vnodes_asked"]) for each in self.nodes)


def carry_out(name, change, victim, programs, martlet, clients, ledger):
    theft, began = Theft(), time.monotonic()
    before = clients.alone()
    theft.phase_ends()
    watch = Watch(programs, martlet, clients.keys, victim)
    drive, driven = clients.drive(), time.monotonic()
    time.sleep(1)
    step = move(name, change, watch)
    figures = drive.stop()
    theft.phase_ends()
    failures = ledger.failures(since=began)
    errors = collections.Counter(figures["errors"])
    errors.update(each.error for each in failures)
    in_flight = 0
    if watch.killed:
        sent, dead = watch.killed
        # The driver counts by seconds, from a moment after its start. A connection waits for one
        # answer at a time.
        first, last = int(sent - driven - 0.5), int(dead - driven) + IN_FLIGHT_SECONDS
        soon = figures["intervals"][first:last]
        in_flight = min(CONNECTIONS, sum(each["failed"] for each in soon))
        in_flight += sum(each.began < dead and sent < each.ended for each in failures)
    during = {
        "ops": figures["operations_per_second"], "failed": figures["failed"] + len(failures),
        **figures["latency_ms"], "absent": figures["absent"], "wrong": figures["wrong"]}
    step.traffic = Traffic(
        before, during, figures["intervals"], dict(errors), in_flight, theft.parts)
    return step


def move(name, change, watch):
    say(name)
    start = change(watch)
    seconds = watch.wait(start)
    return Step(
        name, seconds, watch.under_way_since - start if watch.under_way_since else 0, watch.moved,
        least_moves(watch.first_ring, watch.ring), watch.left, watch.bytes_sent,
        watch.data_bytes / watch.ring["partitions"], watch.ring["nodes"], watch.victim,
        watch.left_at_kill)


class Watch:
    """Counts what moves from now on, and kills the bystander when it is the `victim`."""

    def __init__(self, programs, martlet, keys, victim=None):
        self.programs, self.martlet, self.victim = programs, martlet, victim
        self.first_ring = self.ring = ask(martlet, "/v1/ring")
        self.bystander = node_number(martlet, BYSTANDER)
        self.data_bytes = keys * bytes_of_a_key(martlet.addresses[0], keys)
        self.moved = self.left = 0
        # Just before the signal, and when it had ended.
        self.killed = None
        self.under_way_since = self.left_at_kill = None
        # By process. Who leaves still sends, and who joins or starts again has sent nothing yet.
        self.sent = {each: bytes_sent_by(each) for each in martlet.processes}
        self.sent_before = dict(self.sent)

    @property
    def bytes_sent(self):
        return sum(self.sent.values()) - sum(self.sent_before.values())

    def wait(self, start):
        """Seconds from `start` until nothing moves any more; none when that does not end."""
        said, still_since = start, None
        while time.monotonic() - start < MOVE_SECONDS_MAX:
            self.martlet.check()
            # One that leaves ends by itself, and takes its count along.
            self.note_sent(set(self.sent) - set(self.martlet.processes))
            # A node that has too much to do may not tell.
            with contextlib.suppress(OSError):
                transfers = ask(self.martlet, "/v1/transfers")
                now = time.monotonic()
                self.note_moved(transfers, now)
                still_since = None if transfers["moving"] else still_since or now
                if still_since and now - still_since >= REST_SECONDS:
                    self.note_sent(self.martlet.processes)
                    return still_since - start
                if self.is_time_to_kill(transfers):
                    self.interrupt()
                if now - said >= 1:
                    said = now
                    say(f"{now - start:5.1f} s: {self.left} vnodes are left to copy")
            time.sleep(0.1)
        self.note_sent(self.martlet.processes)
        say(f"partitions still move after {MOVE_SECONDS_MAX} s: it is given up")
        return None

    def note_moved(self, transfers, now):
        """What only a plan that was replaced wanted has moved, too."""
        self.left = transfers["left"]
        if transfers["under_way"]:
            self.under_way_since = self.under_way_since or now
        if transfers["epoch"] != self.ring["epoch"]:
            ring = ask(self.martlet, "/v1/ring")
            self.moved += len(vnodes(ring["table"]) - vnodes(table_like(ring, self.ring)))
            self.ring = ring

    def note_sent(self, processes):
        for process in processes:
            if process.poll() is None:
                with contextlib.suppress(OSError):
                    self.sent[process] = bytes_sent_by(process)

    def is_time_to_kill(self, transfers):
        if not self.victim or self.killed or self.moved < KILL_PART * (self.moved + self.left):
            return False
        side = "from" if self.victim == SENDER else "to"
        if not any(each[side] == self.bystander and each["stage"] == "seeding"
                   for each in transfers["under_way"]):
            return False
        # Any replica may be the one that sends: this one is to have done so.
        process = self.martlet.processes[BYSTANDER]
        return self.victim == RECEIVER or (
            bytes_sent_by(process) > self.sent_before[process])

    def interrupt(self):
        say(f"the {self.victim} is killed")
        self.left_at_kill = self.left
        self.kill(BYSTANDER)
        time.sleep(DOWN_SECONDS)
        self.programs.restart(self.martlet, BYSTANDER)
        address = self.martlet.addresses[BYSTANDER]
        wait_until(
            self.martlet.processes[BYSTANDER], "Martlet", lambda: serves(address), MOVE_SECONDS_MAX)

    def kill(self, index):
        process = self.martlet.processes[index]
        self.note_sent([process])
        sent = time.monotonic()
        process.kill()
        process.wait()
        self.killed = (sent, time.monotonic())


def bytes_sent_by(process):
    """In bulk, and key by key."""
    return metric(process.admin, BYTES_STREAMED) + metric(process.admin, BYTES_SENT)


def bytes_of_a_key(address, keys):
    """What has to be sent of one, on average: contexts grow with the nodes that have written."""
    sizes = []
    with Connection(address) as connection:
        for index in range(0, keys, max(1, keys // SIZE_SAMPLE)):
            connection.send(encode("DGET", f"key:{index:012d}"))
            # An error has no more lines.
            if connection.stream.readline().startswith(b"*"):
                sizes.append(int(connection.stream.readline()[1:]))
                connection.stream.read(sizes[-1] + 2)
                connection.skip()
    if not sizes:
        raise StartError("Martlet: no key can be read")
    return KEY_OVERHEAD + VALUE_SIZE + sum(sizes) / len(sizes)


def vnodes(table):
    return {(partition, node) for partition, row in enumerate(table) for node in row}


def table_like(later, ring):
    """That of `ring` with as many partitions as `later` has: p becomes 2p and 2p + 1."""
    times = later["partitions"] // ring["partitions"]
    return [row for row in ring["table"] for _ in range(times)]


def least_moves(before, after):
    """What no placement could move less than that gives each node of `after` its share: what they
    lack has to come, and so has what nobody may keep."""
    table = table_like(after, before)
    lacking, to_come = 0, sum(len(row) for row in after["table"])
    for node in after["nodes"]:
        had = sum(node["number"] in row for row in table)
        lacking += max(0, math.floor(node["vnodes_asked"]) - had)
        to_come -= min(had, math.ceil(node["vnodes_asked"]))
    return max(lacking, to_come)


# Clients


class Clients:
    """They read and write the keys that were loaded, at a steady rate, and know right values."""

    def __init__(self, programs, addresses, keys, seconds):
        self.programs, self.addresses, self.seconds = programs, addresses, seconds
        self.keys = keys
        self.options = ["--keys", keys, "--distribution", "uniform", "--verify"]
        self.most = healthy(
            programs, addresses, "a", seconds, *self.options, "--connections", CONNECTIONS_BUSY,
        )["ops"]
        self.options += [
            "--connections", CONNECTIONS, "--rate", max(1, int(self.most * LOAD_PART))]

    def alone(self, seconds=None):
        """While nothing else happens."""
        return healthy(self.programs, self.addresses, "a", seconds or self.seconds, *self.options)

    def drive(self):
        # Nobody reads its progress: it would stand still when the pipe is full.
        return Drive(
            self.programs, self.addresses, "a", 3 * MOVE_SECONDS_MAX, "--quiet", *self.options)
