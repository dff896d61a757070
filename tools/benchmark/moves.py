"""Members join, leave, are weighed and lost while clients read and write: how long partitions move,
how many, and what clients notice of it."""

import contextlib
import dataclasses
import json
import math
import threading
import time
import urllib.error
import urllib.request

from .faults import Drive, Theft, cells, healthy, say, seconds_text, steal_text
from .repair import BYTES_SENT, SAMPLE, VALUE_SIZE, count_different
from .report import mebibytes, number
from .rude import Connection, encode
from .servers import StartError, ask_admin, metric, read_reply, serves, wait_until

KEYS, KEYS_QUICK = 1_000_000, 50_000
SETTINGS = {"n": 3, "r": 2, "w": 2, "wal_sync": 1000}
JOINERS = 2
# Half of the default.
WEIGHT = 50
# To find out what the nodes can carry, and for a part of that: many, since at a steady rate those
# that wait for an answer must not keep others from being sent.
CONNECTIONS_BUSY, CONNECTIONS = 16, 64
LOAD_PART = 0.5
# Nodes spare clients by what was usual in the last minute, and that is not to be the loading.
CALM_SECONDS = 60
# Of one change, until nothing moves any more.
MOVE_SECONDS_MAX = 900
# The control plane gives a change up before that, and says why.
CHANGE_SECONDS_MAX = 30
# Only who is gone for two seconds is forgotten; a busy machine may take longer to see that.
FORGET_SECONDS_MAX = 30
# Clients go on for so long when nothing moves any more: what was given up is dropped then.
REST_SECONDS = 1
# What the killed node was doing for clients has failed by then: a time-out, and some patience.
IN_FLIGHT_SECONDS = 3
# In nearly all of the 256 partitions.
LEDGER_KEYS = 1000
LEDGER_PAUSE_SECONDS = 0.005

P99_RATIO_MAX = 2
MOVED_RATIO_MAX = 1.05
DEVIATION_MAX = 1


def measure(programs, runner, report):
    keys = KEYS_QUICK if runner.settings.quick else KEYS
    report.title("Members come and go")
    martlet = programs.start_martlet("Martlet ×3", nodes=3, **SETTINGS)
    runner.load(martlet, ["--keys", keys, "--value-size", VALUE_SIZE])
    # At those that stay to the end.
    clients = Clients(programs, martlet.addresses[:2], keys, 3 if runner.settings.quick else 10)
    if not runner.settings.quick:
        clients.alone(CALM_SECONDS)
    report.paragraph(
        f"Three nodes, n=3, r=2, w=2, `wal-sync 1000`; {keys:,} keys of {VALUE_SIZE} bytes. Clients"
        f" read and write them, half and half, at two nodes that stay: {LOAD_PART:.0%} of the"
        f" {number(clients.most)} operations a second that the nodes can carry. One change after"
        " the other, each when nothing moves any more.")
    steps = []
    try:
        with Ledger(clients.addresses) as ledger:
            for name, change in CHANGES.items():
                runner.settle(martlet)
                steps.append(carry_out(name, change, programs, martlet, clients, ledger))
                if steps[-1].seconds is None:
                    break
    finally:
        # Also when a later change has failed.
        if steps:
            show_partitions(steps, report)
            show_clients(steps, report)
    data = check_data(runner, martlet, keys, steps, ledger, report)
    report.record("moves", {"steps": [dataclasses.asdict(each) for each in steps], "data": data})
    programs.stop(martlet)


# The changes. Each returns when it began, and once members have agreed on it.


def join(programs, martlet, joining=JOINERS):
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


def leave(_, martlet):
    """The last of the three that were there first."""
    start = time.monotonic()
    order(martlet, "leave", {"nodes": [node_number(martlet, 2)]})
    drop(martlet, 2)
    return start


def weigh(_, martlet):
    """One of those that have joined."""
    start = time.monotonic()
    order(martlet, "weigh", {"node": node_number(martlet, 2), "weight": WEIGHT})
    return start


def lose(programs, martlet):
    """The last one is killed, and replaced by a new node as soon as the others agree to that."""
    lost = node_number(martlet, -1)
    martlet.processes[-1].kill()
    martlet.processes[-1].wait()
    drop(martlet, -1)
    join(programs, martlet, 1)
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


CHANGES = {
    "two nodes join": join,
    "one leaves": leave,
    "one is given half its weight": weigh,
    "one is killed and replaced": lose,
}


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
class Step:
    name: str
    # None when partitions still moved at the end of all patience.
    seconds: float | None
    # Vnodes: partitions, each counted for every node that has it.
    moved: int
    moved_min: int
    left: int
    bytes_sent: float
    # As /v1/ring tells them.
    nodes: list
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
    def moved_ratio(self):
        return self.moved / self.moved_min if self.moved_min else 1 + self.moved

    @property
    def deviation(self):
        return max(abs(each["vnodes"] - each["vnodes_asked"]) for each in self.nodes)

    @property
    def p99_ratio(self):
        return self.during["p99"] / self.before["p99"] if self.before["p99"] else 0


def carry_out(name, change, programs, martlet, clients, ledger):
    theft = Theft()
    before = clients.alone()
    theft.phase_ends()
    say(name)
    watch = Watch(martlet)
    drive = clients.drive()
    drive.wait_for_second(1)
    changed = time.monotonic()
    seconds = watch.wait(change(programs, martlet))
    time.sleep(REST_SECONDS)
    figures = drive.stop()
    theft.phase_ends()
    own_errors = ledger.take_errors()
    errors = dict(figures["errors"])
    for _, text in own_errors:
        errors[text] = errors.get(text, 0) + 1
    failed = figures["failed"] + len(own_errors)
    in_flight = 0
    if change is lose:
        # It was killed when a second had been measured, and a connection waits for one answer.
        soon = figures["intervals"][1:1 + IN_FLIGHT_SECONDS]
        in_flight = min(CONNECTIONS, sum(each["failed"] for each in soon))
        in_flight += any(changed < at < changed + IN_FLIGHT_SECONDS for at, _ in own_errors)
    return Step(
        name, seconds, watch.moved, least_moves(watch.first_ring, watch.ring), watch.left,
        watch.bytes_sent, watch.ring["nodes"], before,
        {"ops": figures["operations_per_second"], "failed": failed, **figures["latency_ms"],
         "absent": figures["absent"], "wrong": figures["wrong"]},
        figures["intervals"], errors, in_flight, theft.parts)


class Watch:
    """Counts what moves from now on."""

    def __init__(self, martlet):
        self.martlet = martlet
        self.first_ring = self.ring = ask(martlet, "/v1/ring")
        self.moved = self.left = 0
        # By admin port. Who leaves still sends, and who joins has sent nothing yet.
        self.sent = {}
        self.note_sent()
        self.sent_before = sum(self.sent.values())

    @property
    def bytes_sent(self):
        return sum(self.sent.values()) - self.sent_before

    def wait(self, start):
        """Seconds from `start` until nothing moves any more; none when that does not end."""
        said = start
        while time.monotonic() - start < MOVE_SECONDS_MAX:
            self.martlet.check()
            # A node that has too much to do may not tell.
            with contextlib.suppress(OSError):
                transfers = ask(self.martlet, "/v1/transfers")
                now = time.monotonic()
                self.note_moved()
                self.left = transfers["left"]
                if not transfers["moving"]:
                    self.note_sent()
                    return now - start
                if now - said >= 1:
                    said = now
                    self.note_sent()
                    say(f"{now - start:5.1f} s: {self.left} vnodes are left to copy")
            time.sleep(0.1)
        say(f"partitions still move after {MOVE_SECONDS_MAX} s: it is given up")
        return None

    def note_moved(self):
        """What only a plan that was replaced wanted has moved, too."""
        ring = ask(self.martlet, "/v1/ring")
        self.moved += len(vnodes(ring) - vnodes(self.ring))
        self.ring = ring

    def note_sent(self):
        for admin in {*self.sent, *self.martlet.admins}:
            with contextlib.suppress(OSError):
                self.sent[admin] = metric(admin, BYTES_SENT)


def vnodes(ring):
    return {(partition, node) for partition, row in enumerate(ring["table"]) for node in row}


def least_moves(before, after):
    """What no placement could move less than that gives each node of `after` its share: what they
    lack has to come, and so has what nobody may keep."""
    lacking, to_come = 0, sum(len(row) for row in after["table"])
    for node in after["nodes"]:
        had = sum(node["number"] in row for row in before["table"])
        lacking += max(0, math.floor(node["vnodes_asked"]) - had)
        to_come -= min(had, math.ceil(node["vnodes_asked"]))
    return max(lacking, to_come)


# Clients


class Clients:
    """They read and write the keys that were loaded, at a steady rate, and know right values."""

    def __init__(self, programs, addresses, keys, seconds):
        self.programs, self.addresses, self.seconds = programs, addresses, seconds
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
        return Drive(self.programs, self.addresses, "a", 2 * MOVE_SECONDS_MAX, *self.options)


class Ledger:
    """A client that remembers what was acknowledged: it counts keys up at one node, and reads each
    at another one at once."""

    def __init__(self, addresses):
        self.addresses = addresses
        self.connections = {}
        # The last number of each key.
        self.acknowledged = [0] * LEDGER_KEYS
        self.writes = 0
        # When, and what, since they were taken last.
        self.errors = []
        # Reads that found less than was acknowledged.
        self.stale = 0
        self.ended = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        self.thread.join()

    def run(self):
        turn = 0
        while not self.ended.wait(LEDGER_PAUSE_SECONDS):
            turn += 1
            index = turn % LEDGER_KEYS
            writer, reader = self.addresses[turn % 2], self.addresses[(turn + 1) % 2]
            try:
                self.ask(writer, "SET", f"ledger:{index}", turn)
                self.acknowledged[index] = turn
                self.writes += 1
                self.stale += not self.is_there(reader, index)
            except (OSError, ValueError) as error:
                self.errors.append((time.monotonic(), str(error)))

    def take_errors(self):
        taken, self.errors = self.errors, []
        return taken

    def is_there(self, address, index):
        """Whether the key has what was acknowledged last, or a later write that has failed."""
        return int(self.ask(address, "GET", f"ledger:{index}") or 0) >= self.acknowledged[index]

    def ask(self, address, *words):
        if address not in self.connections:
            self.connections[address] = Connection(address)
        connection = self.connections[address]
        try:
            connection.send(encode(*words))
            return read_reply(connection.stream)
        except (OSError, ValueError):
            # It may be closed, or have an answer that comes late.
            del self.connections[address]
            raise

    def count_lost(self, addresses):
        """Keys that have less than was acknowledged, or that nobody tells."""
        lost = 0
        for index in range(LEDGER_KEYS):
            try:
                lost += not self.is_there(addresses[index % len(addresses)], index)
            except (OSError, ValueError) as error:
                say(f"ledger:{index}: {error}")
                lost += 1
        return lost


# The report


def show_partitions(steps, report):
    report.title("Partitions", level=3)
    report.paragraph(
        "Vnodes are partitions, each counted for every node that has it. The least that had to move"
        " follows from who had what, and from the shares that the weights ask for. The time of one"
        " that was killed begins when the others agree to replace it.")
    rows = []
    for each in steps:
        a_second = each.bytes_sent / (each.seconds or MOVE_SECONDS_MAX)
        rows.append([
            each.name, seconds_text(each.seconds), each.moved, each.moved_min,
            mebibytes(each.bytes_sent), mebibytes(a_second)])
    report.table(["", "time", "vnodes moved", "the least", "sent", "a second"], rows)
    if steps[-1].seconds is None:
        report.paragraph(
            f"**After {MOVE_SECONDS_MAX} s partitions still moved, and {steps[-1].left} vnodes were"
            " left to copy. No other change was tried.**")
    numbers = sorted({node["number"] for each in steps for node in each.nodes})
    report.paragraph("What each node has then, and what its weight asks for:")
    report.table(["", *[f"node {each}" for each in numbers]], [
        [each.name, *[share_text(each.nodes, one) for one in numbers]] for each in steps])
    done = sum(each.seconds is not None for each in steps)
    ratio = max(each.moved_ratio for each in steps)
    report.goal(
        "Vnodes moved, to the least possible, at worst", f"{ratio:.2f} ×",
        f"≤ {MOVED_RATIO_MAX} ×", done == len(steps) and ratio <= MOVED_RATIO_MAX)
    deviation = max(each.deviation for each in steps)
    report.goal(
        "What a node is from its fair share, at worst", f"{deviation:.2f} vnodes",
        f"≤ {DEVIATION_MAX}", deviation <= DEVIATION_MAX)
    report.goal(
        "Changes after which all came to rest", f"{done}", f"{len(CHANGES)}", done == len(CHANGES))


def share_text(nodes, wanted):
    found = [each for each in nodes if each["number"] == wanted]
    return f"{found[0]['vnodes']} of {found[0]['vnodes_asked']:.1f}" if found else ""


def show_clients(steps, report):
    report.title("Clients", level=3)
    report.paragraph(
        "Latencies in ms; steal is the part of the processors that the host gave to others.")
    rows = []
    for each in steps:
        rows.append(["before", *cells(each.before), f"{each.stolen_percent[0]:.1f} %"])
        rows.append([each.name, *cells(each.during), f"{each.stolen_percent[1]:.1f} %"])
    report.table(["", "ops/s", "p50", "p99", "max", "errors", "steal"], rows)
    for each in steps:
        if each.errors:
            text = ", ".join(f"{what} {count:,}" for what, count in each.errors.items())
            report.paragraph(f"Errors while {each.name}: {text}.")
        report.goal(
            f"Clients' p99 while {each.name}, to that before",
            f"{number(each.p99_ratio)} × ({number(each.during['p99'])} ms"
            f"{steal_text(each.stolen_percent[1])})", f"< {P99_RATIO_MAX} ×",
            each.seconds is not None and each.p99_ratio < P99_RATIO_MAX)
    failed = sum(
        each.before["failed"] + each.during["failed"] - each.in_flight for each in steps)
    report.goal(
        "Requests that failed, without those that the killed node had", f"{failed:,}", "0",
        failed == 0)


def check_data(runner, martlet, keys, steps, ledger, report):
    """Whether everything is there that was loaded or acknowledged."""
    runner.settle(martlet)
    # First, since reads repair what they find.
    different = count_different(martlet, keys)
    read = runner.load(martlet, [
        "--keys", keys, "--value-size", VALUE_SIZE, "--distribution", "sequential",
        "--operations", keys, "--verify"], "get").figures
    amiss = read["absent"] + read["wrong"]
    lost = ledger.count_lost(martlet.addresses)
    stale = ledger.stale + sum(each.during["absent"] + each.during["wrong"] for each in steps)
    report.title("Data", level=3)
    report.bullets([
        f"Of all {keys:,} keys, read at the end: {read['absent']:,} are not there,"
        f" {read['wrong']:,} have a wrong value",
        f"Of {SAMPLE:,} of them, those that replicas hold unlike: {different:,}",
        f"Of {LEDGER_KEYS:,} other keys, written {ledger.writes:,} times meanwhile, those that lack"
        f" the last acknowledged write: {lost:,}",
        f"Reads meanwhile that found less than was acknowledged: {stale:,}"])
    report.goal("Keys that are not there, or not right, at the end", f"{amiss + lost:,}", "0",
                amiss + lost == 0)
    report.goal("Reads that missed an acknowledged write", f"{stale:,}", "0", stale == 0)
    return {"absent": read["absent"], "wrong": read["wrong"], "different": different,
            "acknowledged_lost": lost, "stale": stale, "acknowledged": ledger.writes}
