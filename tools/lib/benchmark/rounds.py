"""The `rounds` section: what `ordered` commands cost three nodes, beside another build."""

import contextlib
import itertools
import random
import re
import statistics
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

from harness.nodes import wait_until_settled
from harness.ports import HOST
from harness.programs import preloadable, run
from harness.resp import encode
from regions import cluster as regions
from regions.wan import WAN
from workers.faults import SlowDisk

from . import rounds_instructions, servers, transactions
from .connection import Command, NotMeasured
from .rounds_operations import KEYS, OPERATIONS, Build, Client, start
from .transactions import value

# The older parts of tools/bench have no type annotations.
Untyped = Any
serving: Untyped = servers

# Both are well above the noise of a busy machine, and below the nodes' timers of 100 ms.
ROUND_TRIP_MS = 30
FSYNC_MS = 25
# Between operations, in delays: notices and the third replica's fsync must have ended.
PAUSE_DELAYS = 2.5
LEARNING_READS = 20
MESSAGES_TOLERANCE = 0.1
RESTING_KEYS = 2000
GROWTH_BYTES_MAX = 16
CONTENDERS = 12
PIPELINED_KEYS = 20_000
# Nodes and shards.
LAYOUTS = {"three nodes": (3, 1), "five nodes": (5, 1), "four shards": (3, 4)}

# For each build, a figure by the name of its row.
Figures = list[dict[str, float]]


def latency_ms(client: Client, commands: list[Command], pause_ms: float) -> float:
    time.sleep(pause_ms / 1000)
    began = time.monotonic()
    client.pipeline(commands)
    return 1000 * (time.monotonic() - began)


def delays_in_sequence(
    client: Client, samples: int, delay_ms: float, add_delay: Callable[[], None]
) -> dict[str, float]:
    """By how many delays each operation's latency grows."""

    def latencies(pause_ms: float) -> list[float]:
        # The tenth percentile, since many transactions wait for the fsyncs of background work.
        return [
            sorted(
                latency_ms(client, operation.commands(index % KEYS), pause_ms)
                for index in range(samples))[samples // 10]
            for operation in client.operations]

    with client:
        client.fill()
        # Also loads the keys of the transactions' decisions.
        latencies(0)
        plain = latencies(5)
        add_delay()
        # Reads are hedged until the node has learned its peers' new latency.
        client.run(client.operations[0], LEARNING_READS)
        delayed = latencies(PAUSE_DELAYS * delay_ms)
    return {
        operation.name: max(0, after - before) / delay_ms
        for operation, before, after in zip(client.operations, plain, delayed, strict=True)}


def round_trips(build: Build, samples: int, kind: type[Client] = Client) -> dict[str, float]:
    library = preloadable(regions.REDIRECT, build.folder)
    with (
        build.nodes("trips", kind.NODES, shards=kind.SHARDS) as nodes,
        WAN(node.peer_port for node in nodes) as wan,
    ):
        pairs = " ".join(f"{port}:{proxy}" for port, proxy in wan.ports.items())
        for node in nodes:
            node.variables = {"LD_PRELOAD": str(library), "REDIRECT_PORTS": pairs}
        start(nodes)
        return delays_in_sequence(
            kind(nodes[0]), samples, ROUND_TRIP_MS, lambda: wan.set_round_trip(ROUND_TRIP_MS))


def fsyncs(build: Build, samples: int, kind: type[Client] = Client) -> dict[str, float]:
    disk = SlowDisk(build.folder, FSYNC_MS)
    with build.nodes("fsyncs", kind.NODES, shards=kind.SHARDS, wal_sync="always") as nodes:
        for node in nodes:
            node.variables = disk.variables
        start(nodes)
        return delays_in_sequence(kind(nodes[0]), samples, FSYNC_MS, disk.begin)


def live_bytes(data: Path) -> int:
    """The keys and values that a compaction would leave."""
    ldb = ["ldb", f"--db={data}", "--ignore_unknown_options"]
    families = run(*ldb, "list_column_families").rpartition("{")[2].partition("}")[0].split(", ")
    # Merkle trees have a bounded size.
    families.remove("trees")
    dumps = (run(*ldb, f"--column_family={family}", "scan", "--hex") for family in families)
    return sum(len(digits) // 2 for dump in dumps for digits in re.findall(r"0x(\w*)", dump))


def resting_bytes(build: Build) -> dict[str, float]:
    """What the mean node stores for one more key, by how the key was written."""

    def pairs(kind: str) -> list[list[str]]:
        return [[f"{kind}:{index:06}", value()] for index in range(RESTING_KEYS)]

    def stored() -> float:
        # Notices are delivered, and decisions deleted.
        time.sleep(1.5)
        for node in nodes:
            node.stop()
        return statistics.mean(live_bytes(node.data) for node in nodes)

    many = pairs("many")
    tens = (many[first : first + 10] for first in range(0, RESTING_KEYS, 10))
    loads: dict[str, list[Command]] = {
        "SET": [["SET", *pair] for pair in pairs("lone")],
        "MSET of 10": [["MSET", *itertools.chain(*ten)] for ten in tens]}
    found = {}
    with build.nodes("disk") as nodes:
        start(nodes)
        before = stored()
        for name, commands in loads.items():
            for node in nodes:
                node.launch()
            wait_until_settled(nodes)
            with Client(nodes[0]) as client:
                for command in commands:
                    client.pipeline([command])
            after = stored()
            found[name], before = (after - before) / RESTING_KEYS, after
    return found


class Load(NamedTuple):
    # What a connection sends at once, and the lines of its replies.
    requests: list[bytes]
    lines: int
    connections: int = CONTENDERS


def rates(
    builds: list[Build], loads: dict[str, Load], settings: Untyped, nodes: int = 3, shards: int = 1
) -> Figures:
    """Requests a second, as the median of rounds in which the builds take turns."""
    found: Figures = [{} for _ in builds]
    spans = [0.3] + [settings.seconds] * max(3, settings.rounds)
    with contextlib.ExitStack() as stack:
        systems = []
        for build in builds:
            folder = f"{next(iter(loads))}-{nodes}-{shards}".replace(" ", "-")
            start(group := stack.enter_context(build.nodes(folder, nodes, shards=shards)))
            addresses = [(HOST, node.port) for node in group]
            systems.append(serving.System(build.name, addresses, [each.process for each in group]))
        for name, load in loads.items():
            _, *rounds = [
                [transactions.drive(each, *load, span)[0] for each in systems] for span in spans]
            for figures, own in zip(found, zip(*rounds, strict=True), strict=True):
                figures[name] = statistics.median(own)
    return found


def contended_loads() -> dict[str, Load]:
    blocks = [
        encode("MULTI") + encode("INCR", "hot:block") + encode("INCR", f"cold:{index}")
        + encode("EXEC") for index in random.sample(range(1000), 1000)]
    return {"INCR": Load([encode("INCR", "hot")], 1), "MULTI on two keys": Load(blocks, 6)}


def pipelined_loads() -> dict[str, Load]:
    def pipelines(count: int, reads: float = 0, last: bytes = b"") -> list[bytes]:
        def command() -> bytes:
            key = f"key:{random.randrange(PIPELINED_KEYS)}"
            return encode("STRLEN", key) if random.random() < reads else encode("SET", key, value())

        return [b"".join(command() for _ in range(count)) + last for _ in range(200)]

    return {
        "bulk load": Load(pipelines(100), 100, 1),
        "hot counter": Load(pipelines(15, last=encode("INCR", "hot")), 16),
        "multiplexed": Load(pipelines(32, reads=0.8), 32, 3)}


class Section:
    """Each part measures all builds, of which the first is judged, and reports."""

    def __init__(self, builds: list[Build], settings: Untyped, report: Untyped) -> None:
        self._builds = builds
        self._settings = settings
        self._report = report
        self._samples = 9 if settings.quick else 30
        self._notes: list[str] = []
        # The main table, by columns.
        self._columns: dict[str, list[str]] = {"": [each.name for each in OPERATIONS]}
        self._figures: dict[str, object] = {}
        self._tables: list[tuple[str, list[str], list[list[str]]]] = []

    def trips(self) -> None:
        self._notes.append(
            f"Round trips are the growth of the latency's tenth percentile with {ROUND_TRIP_MS} ms"
            " between the nodes and back, divided by that time. The proxy adds about 5 %.")
        found = [round_trips(build, self._samples) for build in self._builds]
        self._add_sequence("round trips", found, [each.round_trips for each in OPERATIONS])

    def fsyncs(self) -> None:
        self._notes.append(
            f"Fsyncs are its growth with `wal-sync always` when each takes {FSYNC_MS} ms longer,"
            " divided by that time.")
        found = [fsyncs(build, self._samples) for build in self._builds]
        self._add_sequence("fsyncs", found, [each.fsyncs for each in OPERATIONS])

    def instructions(self) -> None:
        self._notes.append(
            "Instructions are thousands, in user space, of the event loops of all nodes, with"
            " `wal-sync 1000`. They include deferred work, but not the idle cost. The nodes' clocks"
            f" run {rounds_instructions.SLOWDOWN} times slower while valgrind counts.")
        found = [rounds_instructions.measure(each, self._settings.rounds) for each in self._builds]
        self._figures["instructions"] = [
            {name: cost._asdict() for name, cost in costs.items()} for costs in found]
        self._columns["instructions"] = [
            beside([f"{costs[each.name].instructions / 1000:,.1f}" for costs in found])
            for each in OPERATIONS]
        for each in OPERATIONS if len(found) > 1 else []:
            ratio = found[0][each.name].instructions / found[1][each.name].instructions
            self._columns.setdefault("ratio", []).append(f"{ratio:.2f}")
            self._report.goal(
                f"{each.name}: instructions", f"{ratio:.2f}", f"≤ {each.instructions} ×",
                ratio <= each.instructions)
        self._add_details(found)

    def disk(self) -> None:
        found = self._figures["disk"] = [resting_bytes(build) for build in self._builds]
        for name in found[0] if len(found) > 1 else []:
            growth = found[0][name] - found[1][name]
            self._report.goal(
                f"A key at rest after {name}: more bytes", f"{growth:.1f}", f"≤ {GROWTH_BYTES_MAX}",
                growth <= GROWTH_BYTES_MAX)
        self._add_table(
            f"What a node stores for each of {RESTING_KEYS:,} keys at rest, before compression."
            " Names have 11 bytes, and values 64.", "written by", "bytes", found, ".1f")

    def contention(self) -> None:
        found = self._figures["contention"] = rates(self._builds, contended_loads(), self._settings)
        for name in found[0] if len(found) > 1 else []:
            ratio = found[0][name] / found[1][name]
            self._report.goal(f"{name}, contended: rate", f"{ratio:.2f}", "≥ 1 ×", ratio >= 1)
        self._add_table(
            f"{CONTENDERS} clients, spread over the nodes, share one key, with `wal-sync 1000`."
            " Unlike the other figures, these need an idle machine.", "", "a second", found, ",.0f")

    def pipelines(self) -> None:
        found: Figures = [{} for _ in self._builds]
        loads = pipelined_loads()
        for layout, sizes in LAYOUTS.items():
            measured = rates(self._builds, loads, self._settings, *sizes)
            for figures, own in zip(found, measured, strict=True):
                figures.update({f"{name}, {layout}": own[name] * loads[name].lines for name in own})
        self._figures["pipelines"] = found
        self._add_table(
            f"Pipelines on {PIPELINED_KEYS:,} keys, with `wal-sync 1000`. A bulk load is one"
            f" connection with 100 SETs at a time. Each of {CONTENDERS} connections sends 15 SETs"
            " and an INCR of the hot counter. Three multiplexed connections send 32 commands, of"
            " which a fifth write.", "", "commands a second", found, ",.0f")

    def write(self) -> None:
        if len(self._builds) > 1:
            self._report.paragraph("The other build's figures are in parentheses.")
        if len(self._columns) > 1:
            self._report.paragraph(
                "Three nodes of one shard, and one client that sends one operation at a time to"
                f" the first. There are {KEYS} keys of each kind, all in memory. "
                + " ".join(self._notes))
            self._report.table(list(self._columns), list(zip(*self._columns.values(), strict=True)))
        for text, header, rows in self._tables:
            self._report.paragraph(text)
            self._report.table(header, rows)
        self._report.record("rounds", self._figures)

    def _add_sequence(self, what: str, found: Figures, goals: list[int]) -> None:
        self._figures[what] = found
        self._columns[what] = [
            beside([f"{figures[each.name]:.1f}" for figures in found]) for each in OPERATIONS]
        for (name, count), goal in zip(found[0].items(), goals, strict=True):
            self._report.goal(f"{name}: {what}", f"{count:.1f}", f"≤ {goal}", round(count) <= goal)

    def _add_details(self, found: list[dict[str, rounds_instructions.Cost]]) -> None:
        text = "The same series in detail. Equal numbers of messages show that no timer interfered."
        for build, costs in zip(self._builds, found, strict=True):
            if distorted := [
                name for name, cost in costs.items()
                if abs(cost.messages / cost.plain_messages - 1) > MESSAGES_TOLERANCE
            ]:
                text += f" **They differ in the {build.name} build for: {'; '.join(distorted)}.**"
            if self._settings.keeps:
                folder = rounds_instructions.profiles_of(build)
                print(f"   for callgrind_annotate, {build.name} build: {folder}", file=sys.stderr)
        rows = [
            [name,
             beside([f"{costs[name].at_coordinator / 1000:,.1f}" for costs in found]),
             beside([f"{costs[name].messages:.1f}" for costs in found]),
             beside([f"{costs[name].plain_messages:.1f}" for costs in found])]
            for name in found[0]]
        header = ["", "instructions at the coordinator", "messages", "messages without valgrind"]
        self._tables.append((text, header, rows))

    def _add_table(self, text: str, rows: str, unit: str, found: Figures, style: str) -> None:
        self._tables.append((text, [rows, unit], [
            [name, beside([format(figures[name], style) for figures in found])]
            for name in found[0]]))


def beside(cells: list[str]) -> str:
    return cells[0] + "".join(f" ({cell})" for cell in cells[1:])


ROWS: dict[str, Callable[[Section], None]] = {
    "trips": Section.trips, "fsyncs": Section.fsyncs, "instructions": Section.instructions,
    "disk": Section.disk, "contention": Section.contention, "pipelines": Section.pipelines}


def builds_of(programs: Untyped, settings: Untyped, section: str) -> list[Build]:
    """The measured build, and the one of `--compare`."""
    options = dict(programs.martlet_options)
    builds = [
        Build(name, program, programs.directory / f"{section}-{name}", options)
        for name, program in (("measured", programs.martlet), ("other", settings.compared))
        if program]
    for build in builds:
        build.folder.mkdir()
    return builds


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    report.title("Rounds and instructions of ordered commands")
    section = Section(builds_of(programs, runner.settings, "rounds"), runner.settings, report)
    try:
        for name in filter(runner.settings.rows.__contains__, ROWS):
            began = time.monotonic()
            ROWS[name](section)
            print(f"   {name}: {time.monotonic() - began:.0f} s", file=sys.stderr, flush=True)
    except NotMeasured as error:
        raise serving.StartError(str(error)) from error
    finally:
        section.write()
