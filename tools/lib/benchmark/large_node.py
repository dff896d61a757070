"""The `large-node` section: a node's life with twenty times more data than memory."""

import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from harness.checks import Failure, expect
from harness.nodes import Node, Nodes, wait_until_settled
from harness.resp import Server
from harness.waiting import wait_for

from . import kvrocks, servers
from . import report as reporting
from . import scale_data as data
from .scale_data import HOUR, MB

# The older parts of tools/bench have no type annotations.
Untyped = Any
serving: Untyped = servers
formats: Untyped = reporting

SETTINGS = {"memory": "256mb", "shards": 1, "wal-sync": 1000, "request-timeout-ms": 10_000}
VALUE_SIZE = 220
TTL_EVERY = 5
HEADER = ["step", "seconds", "CPU seconds", "peak memory, MB", "disk, MB", ""]


class Steps:
    """Measures each step: the CPU time of all nodes, and the memory and disk of the largest."""

    def __init__(self) -> None:
        self.rows: list[list[str]] = []

    def run(self, name: str, nodes: list[Node], work: Callable[[], str | None]) -> None:
        for node in filter(data.is_running, nodes):
            # Resets the peak.
            Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")
        notes: list[str] = []
        usage = data.spent(nodes, lambda: notes.append(work() or ""))
        self.add(
            name, usage, [node.process.pid for node in nodes], [node.data for node in nodes],
            notes[0])

    def add(
        self, name: str, usage: data.Usage, pids: list[int], folders: list[Path], note: str = ""
    ) -> None:
        peak = max(data.processes.memory_bytes(pid)[1] for pid in pids)
        disk = max(sum(data.sizes(folder)) for folder in folders)
        figures = (usage.seconds, usage.cpu, peak / MB, disk / MB)
        self.rows.append([name, *map(formats.number, figures), note])
        print(f"   {self.rows[-1]}", file=sys.stderr, flush=True)


def verify(node: Node, keys: int) -> None:
    """Reads every key in the order of the ring, and the TTLs of a sample."""
    seen, cursor = bytearray(keys), b"0"
    with node.connect() as connection:
        while True:
            cursor, names = connection.call("SCAN", cursor, "COUNT", 1000)
            values = connection.call("MGET", *names) if names else []
            for name, value in zip(names, values, strict=True):
                index = int(name[4:])
                seen[index] = value == data.value_of(index, VALUE_SIZE)
            if cursor == b"0":
                break
        for index in range(0, keys, 9973):
            has_ttl = connection.call("TTL", data.key_of(index)) > 0
            expect(f"whether key {index} has a TTL", has_ttl, index % TTL_EVERY == 0)
    expect("the keys with the right value", seen.count(1), keys)


def check_counts(node: Node, keys: int) -> str:
    counts = node.info()["db0"].split(",")[:2]
    expect("INFO", counts, [f"keys={keys}", f"expires={len(range(0, keys, TTL_EVERY))}"])
    return "key counts exact"


def run_martlet(nodes: Nodes, keys: int, steps: Steps) -> None:
    first, second, third = nodes.start(), nodes.add(), nodes.add()
    three = [first, second, third]

    def load() -> None:
        data.write(first, data.sets(keys, VALUE_SIZE, TTL_EVERY))
        data.settle([first])

    def restart() -> str:
        first.start()
        return check_counts(first, keys)

    def describe_files(node: Node) -> str:
        files = data.sizes(node.data, "*.sst")
        return f"{len(files)} SST files"

    def join(node: Node) -> str:
        data.join(node, first)
        return describe_files(node)

    def refill() -> str:
        data.refill(third, first)
        return describe_files(third)

    def refill_under_load() -> str:
        with data.Clients(first, keys, VALUE_SIZE) as clients:
            data.refill(third, first)
        return f"p99 {clients.p99_ms:.0f} ms, {clients.errors} errors"

    def back_up() -> None:
        program = [str(third.program.with_name("martletctl")), "--admin", third.admin_address]
        subprocess.run(
            [*program, "backup", nodes.folder / "backup"], check=True, capture_output=True)

    steps.run("load one node", [first], load)
    first.kill()
    steps.run("restart after `kill -9`", [first], restart)
    steps.run("a second node joins", [first, second], lambda: join(second))
    steps.run("a third joins", three, lambda: join(third))
    refills = {"it is wiped and refilled": refill, "the same under load": refill_under_load}
    for name, work in refills.items():
        wait_until_settled(three)
        data.wipe(third)
        steps.run(name, three, work)
    steps.run("back up all three", three, back_up)
    # Reads then need the refilled node.
    first.stop()
    steps.run("read every key", [second, third], lambda: verify(third, keys))
    check_counts(third, keys)


def run_kvrocks(programs: Untyped, keys: int, steps: Steps) -> None:
    # With an archive of the WAL, the replica would replay that and copy no files.
    no_archive = ["--rocksdb.wal_ttl_seconds", "0", "--rocksdb.wal_size_limit_mb", "0"]
    master, replica = (
        kvrocks.start(programs, kvrocks.find(), 256, options=no_archive) for _ in range(2))
    source, target = Server(master.addresses[0][1]), Server(replica.addresses[0][1])
    data.write(source, data.sets(keys, VALUE_SIZE, TTL_EVERY))
    time.sleep(10)
    pids = master.pids + replica.pids
    before = data.Usage.of(pids)
    target.call("SLAVEOF", *master.addresses[0])
    wait_for("a sync", lambda: target.call("EXISTS", data.key_of(keys - 1)), HOUR)
    # A small run can still be in the live WAL.
    kind = "WAL replay" if b"sync_full:0" in source.call("INFO", "stats") else "full sync"
    folder = Path(target.call("CONFIG", "GET", "dir")[1].decode())
    steps.add(f"Kvrocks: {kind}", data.Usage.of(pids) - before, pids, [folder])


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    keys = runner.settings.keys or (200_000 if runner.settings.quick else 20_000_000)
    report.title("A node with more data than memory")
    report.paragraph(
        f"{keys:,} values of {VALUE_SIZE} random bytes on each node, a fifth of them with a TTL,"
        " and `memory 256mb`. The load is 1,000 requests a second, half of them writes.")
    steps, folder = Steps(), programs.directory / "large-node"
    settings = {**SETTINGS, **dict(programs.martlet_options)}
    try:
        with Nodes(folder, programs.martlet.parent, settings) as nodes:
            run_martlet(nodes, keys, steps)
        run_kvrocks(programs, keys, steps)
    except Failure as error:
        raise serving.StartError(str(error)) from error
    finally:
        report.table(HEADER, steps.rows)
