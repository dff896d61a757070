"""The `snapshots` section: what local snapshots cost, and the undoing of a script under load."""

import json
import time
from pathlib import Path
from typing import Any

from harness.checks import Failure, expect
from harness.nodes import Node, Nodes, wait_until_settled
from harness.resp import encode

from . import report as reporting
from . import scale_data as data
from . import servers
from .scale_data import MB

# The older parts of tools/bench have no type annotations.
Untyped = Any
serving: Untyped = servers
formats: Untyped = reporting

SETTINGS = {"shards": 1, "wal-sync": 1000, "snapshot-free-percent": 0}
KEYS, VALUE_SIZE, USERS = 200_000, 1000, 5000
SCRIPT = "for i = 0, ARGV[1] - 1 do redis.call('DEL', 'user:' .. i) end"


def snapshot_bytes(node: Node) -> int:
    """Of the files that only snapshots have."""

    def files(folder: Path, pattern: str) -> dict[int, int]:
        found = {}
        for path in folder.glob(pattern):
            try:
                facts = path.stat()
            except FileNotFoundError:
                continue
            found[facts.st_ino] = facts.st_blocks * 512
        return found

    live, linked = files(node.data, "*"), files(node.data, "snapshots/**/*")
    return sum(size for inode, size in linked.items() if inode not in live)


def cost(nodes: list[Node], period: int, seconds: int) -> list[str]:
    for node in nodes:
        node.call("CONFIG", "SET", "snapshot-period", period)
    with data.Clients(nodes[0], KEYS, VALUE_SIZE) as clients:
        time.sleep(seconds)
    ordered = sorted(clients.latencies)
    figures = (
        clients.p99_ms, 1000 * ordered[len(ordered) * 999 // 1000], 1000 * ordered[-1],
        clients.errors, len(ordered) / 2 * VALUE_SIZE / MB, nodes[0].metric("martlet_snapshots"),
        max(map(snapshot_bytes, nodes)) / MB)
    return [f"every {period} s" if period else "none", *map(formats.number, figures)]


def undo(node: Node) -> str:
    """Follows the recipe of docs/backups.md."""
    with data.Clients(node, KEYS, VALUE_SIZE) as clients:
        before = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(time.time() - 1))
        node.call("EVAL", SCRIPT, 0, USERS)
        for number in range(0, USERS, 2):
            node.call("HSET", f"user:{number}", "visits", 2)
        began = time.monotonic()
        words = ["--json", "restore", f"snapshots@{before}", "--prefix", "user:", "--merge"]
        # Progress lines come first.
        report = json.loads(node.martletctl(*words).splitlines()[-1])
        seconds = time.monotonic() - began
    for number in range(USERS):
        wanted = [str(number).encode(), b"1" if number % 2 else b"2"]
        expect(f"user {number}", node.call("HMGET", f"user:{number}", "name", "visits"), wanted)
    return (
        f"A script deleted {USERS:,} hashes, and clients wrote half of them again. The restore"
        f" took {seconds:.1f} s, wrote {report['keys_restored']:,} keys and added"
        f" {report['elements_added']:,} fields. No later write was lost, and clients had"
        f" {clients.errors} errors.")


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    period, seconds = (5, 20) if runner.settings.quick else (60, 300)
    report.title("Local snapshots")
    report.paragraph(
        f"Three nodes with {KEYS:,} values of {VALUE_SIZE:,} bytes, for {seconds} s at 1,000"
        " requests a second, half of them writes.")
    try:
        with Nodes(programs.directory / "snapshots", programs.martlet.parent, SETTINGS) as group:
            nodes = group.cluster(3)
            wait_until_settled(nodes)
            data.write(nodes[0], data.sets(KEYS, VALUE_SIZE))
            data.write(nodes[0], (
                encode("HMSET", f"user:{number}", "name", number, "visits", 1)
                for number in range(USERS)))
            data.settle(nodes)
            report.table(
                ["snapshots", "p99, ms", "p99.9, ms", "slowest, ms", "errors", "MB written",
                 "snapshots kept", "their MB on a node"],
                [cost(nodes, each, seconds) for each in (0, period)])
            report.paragraph(undo(nodes[0]))
    except Failure as error:
        raise serving.StartError(str(error)) from error
