"""The `scale` section: work that must not grow with the data, at two sizes ten times apart."""

import collections
import contextlib
import random
import shutil
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

from harness.checks import Failure
from harness.nodes import Nodes, wait_until_settled
from harness.resp import encode
from harness.waiting import wait_for

from . import report as reporting
from . import rounds, servers
from . import scale_data as data
from .rounds_operations import Build
from .scale_data import MB

# The older parts of tools/bench have no type annotations.
Untyped = Any
serving: Untyped = servers
formats: Untyped = reporting
Figures = dict[str, float]

SETTINGS = {"shards": 1, "wal-sync": 1000, "request-timeout-ms": 10_000}
VALUE_SIZE = 4000
# A billion keys in 16,384 slots.
SLOT_KEYS = 61_000
MISSED_KEYS = 8


@contextlib.contextmanager
def nodes_of(build: Build, **settings: object) -> Iterator[Nodes]:
    folder = build.folder / "nodes"
    with Nodes(folder, build.program.parent, {**SETTINGS, **settings, **build.settings}) as nodes:
        yield nodes
    shutil.rmtree(folder)


def expiry(build: Build, scale: float, is_quick: bool) -> Figures:
    rate, size = 30 * MB * scale, 10_000
    count = int(rate * (20 if is_quick else 60) / size)
    with nodes_of(build) as nodes:
        node = nodes.start()
        commands = (
            encode("SET", data.key_of(index), data.value_of(index, size), "PX", 1000)
            for index in range(count))
        written = data.write(node, commands, rate)
        time.sleep(15)
        return {
            "MB written with `PX 1000`": written / MB,
            "% of it in SST files 15 s later":
                100 * sum(data.sizes(node.data, "*.sst")) / written,
            "% of it on the disk, with the WAL": 100 * sum(data.sizes(node.data)) / written}


def streams(build: Build, scale: float, is_quick: bool) -> Figures:
    keys = int((1200 if is_quick else 4000) * MB * scale / VALUE_SIZE)
    with nodes_of(build, partitions=64) as nodes:
        first, second, third, fourth = nodes.start(), nodes.add(), nodes.add(), nodes.add()
        data.write(first, data.sets(keys, VALUE_SIZE))
        data.settle([first])
        idle = data.spent([first], lambda: time.sleep(20))
        data.join(second, first)
        files = data.sizes(second.data, "*.sst")
        three = [first, second, third]
        join = data.spent(three, lambda: data.join(third, first))
        wait_until_settled(three)
        data.wipe(third)
        refill = data.spent(three, lambda: data.refill(third, first))
        wait_until_settled(three)
        with data.Clients(first, keys, VALUE_SIZE) as clients:
            time.sleep(2)
            fourth.launch(join=first.peer_address)

            def streamed() -> float:
                return sum(node.metric("martlet_moves_bytes_streamed_total") for node in three)

            before = streamed()
            wait_for("a stream", lambda: streamed() > before)
            began, goal = time.monotonic(), before + 0.7 * keys * VALUE_SIZE
            wait_for("its end", lambda: streamed() > goal or time.monotonic() > began + 15)
            rate = (streamed() - before) / (time.monotonic() - began)
    return {
        "MB stored": keys * VALUE_SIZE / MB,
        "MB/s that an idle node reads": idle.read / idle.seconds / MB,
        "SST files after a join": len(files),
        "their mean size, MB": sum(files) / len(files) / MB,
        "CPU seconds of a join": join.cpu, "CPU seconds of a refill": refill.cpu,
        "MB that a join writes and sends": join.written / MB,
        "MB that a refill writes and sends": refill.written / MB,
        "MB/s of a join beside 1,000 requests a second": rate / MB,
        "their p99, ms": clients.p99_ms}


def reads(build: Build, scale: float, is_quick: bool) -> Figures:
    keys, count = int((2 if is_quick else 10) * 1_000_000 * scale), 2000
    small = {"memory": "64mb", "memory-object-cache-percent": 40, "memory-memtable-percent": 50}
    with nodes_of(build, **small) as nodes:
        node = nodes.start()
        data.write(node, data.sets(keys, 400))
        data.settle([node])
        choices = random.Random(1)
        with node.connect() as connection:

            def run(*words: str) -> float:
                def work() -> None:
                    for _ in range(count):
                        key = data.key_of(choices.randrange(keys))
                        connection.call(words[0], key, *words[1:])

                return data.spent([node], work).read / count / 1000

            return {
                "keys beside a block cache of 4.6 MB": keys, "KB that a `GET` reads": run("GET"),
                "KB that a `SET` reads": run("SET", "value")}


def repair(build: Build, scale: float, _: bool) -> Figures:
    density = int(SLOT_KEYS * scale)
    with nodes_of(build, **{"hint-bytes-max": "1mb"}) as nodes:
        first, second, third = nodes.start(), nodes.add(), nodes.add()
        data.write(first, (
            encode("SET", f"{{dense{slot}}}{index}", data.value_of(index, 150))
            for slot in range(MISSED_KEYS) for index in range(density)))
        for node in (second, third):
            data.join(node, first)
        wait_until_settled([first, second, third])
        # Long enough for the trees to be refined.
        time.sleep(5)

        def miss(tag: str, turn: int) -> data.Usage:
            """What the other nodes spend when the third returns, without hints."""
            third.stop()
            for slot in range(MISSED_KEYS):
                first.call("SET", f"{{{tag}{slot}}}missed{turn}", "value")
            first.call("SET", "filler", bytes(2 * MB))
            wait_for("hints to be dropped", lambda: first.metric("martlet_hints") == 0)
            first.call("SET", "filler", "")
            before = data.Usage.of([first.process.pid, second.process.pid])
            third.start()
            return data.Usage.of([first.process.pid, second.process.pid]) - before

        # The least of several, because compactions and their sampling read too.
        empty, dense = (
            min(miss(tag, turn).read for turn in range(5)) for tag in ("empty", "dense"))
    return {
        "keys in the slot of each missed key": density,
        "KB read for the return of a node, per missed key": dense / MISSED_KEYS / 1000,
        "the same if the slots are empty": empty / MISSED_KEYS / 1000}


def loops(build: Build, scale: float, _: bool) -> Figures:
    count = 12 if scale == 1 else 5
    with nodes_of(build, memory="64mb") as nodes:
        members = [nodes.start()]
        members += [nodes.start(join=members[0].peer_address) for _ in range(count - 1)]
        wait_until_settled(members)
        table: list[list[int]] = members[0].get("/v1/ring")["table"]

    def busiest(shards: int) -> float:
        loads = collections.Counter(
            (node, partition % shards) for partition, row in enumerate(table) for node in row)
        return max(loads.values()) * count * shards / loads.total()

    return {
        "nodes": count, "partitions of the busiest of 4 loops, to the mean": busiest(4),
        "the same for any number up to 8": max(map(busiest, range(1, 9)))}


ROWS: dict[str, Callable[[Build, float, bool], Figures]] = {
    "expiry": expiry, "streams": streams, "reads": reads, "dense-repair": repair, "loops": loops}
SCALES = (0.1, 1.0)


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    report.title("Work that must not grow with the data")
    compare("scale", ROWS, programs, runner, report)


def compare(
    section: str, rows: dict[str, Callable[[Build, float, bool], Figures]], programs: Untyped,
    runner: Untyped, report: Untyped
) -> None:
    """Adds a table for each chosen row, with a column for each build and size."""
    builds = rounds.builds_of(programs, runner.settings, section)
    header = ["", *(f"{build.name}, {size}" for build in builds for size in ("small", "large"))]
    for name in filter(runner.settings.rows.__contains__, rows):
        columns = []
        for build in builds:
            for scale in SCALES:
                try:
                    columns.append(rows[name](build, scale, runner.settings.quick))
                except Failure as error:
                    raise serving.StartError(f"{name}, {build.name}: {error}") from error
                print(f"   {name}, {build.name}: {columns[-1]}", file=sys.stderr, flush=True)
        report.table(header, [
            [label, *(formats.number(column[label]) for column in columns)]
            for label in columns[0]])
