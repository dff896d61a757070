"""The `proportion` section: commands whose arguments multiply each other, at two sizes."""

import json
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from harness.checks import ReplyError
from harness.nodes import Node, wait_until_settled
from harness.resp import Word

from . import scale
from . import scale_data as data
from .rounds_operations import Build
from .scale import Figures, Untyped
from .scale_data import MB

ADDRESS_SPACE = 4 << 30


@contextmanager
def capped_node(build: Build) -> Iterator[Node]:
    with scale.nodes_of(build, memory="128mb") as nodes:
        node = nodes.add()
        node.launcher = ["prlimit", f"--as={ADDRESS_SPACE}"]
        node.start()
        yield node


def cost(node: Node, name: str, *words: Word) -> Figures:
    """The CPU time of one command, and what it adds to the node's memory."""
    pid, refusals = node.process.pid, []
    # Resets the peak.
    Path(f"/proc/{pid}/clear_refs").write_text("5")
    before = data.processes.memory_bytes(pid)[1]

    def run() -> None:
        try:
            node.call(*words)
        except ReplyError as error:
            refusals.append(error)

    usage = data.spent([node], run)
    added = data.processes.memory_bytes(pid)[1] - before
    return {
        f"{name}: ms of CPU": 1000 * usage.cpu, f"{name}: MB of memory": added / MB,
        f"{name}: refused": len(refusals)}


def collected(build: Build, size: float, _: bool) -> Figures:
    """Counters that a job reads and deletes, with one of three nodes down."""
    count = int(120 * size)
    with scale.nodes_of(build) as nodes:
        first, second, third = members = nodes.cluster(3)
        wait_until_settled(members)
        third.kill()
        time.sleep(5)

        def collect() -> None:
            first.call("HGETALL", "views")
            first.call("DEL", "views")

        usages = []
        for turn in range(count):
            for number in range(100):
                second.call("HINCRBY", "views", f"{turn}:{number}", 1)
            usages.append(data.spent([first, second], collect))
    last = sorted(usages[-5:], key=lambda usage: usage.written)[2]
    return {
        "rounds of 100 `HINCRBY`s, `HGETALL` and `DEL`": count,
        "ms of the last `HGETALL` and `DEL`": 1000 * last.seconds,
        "KB that they write and send": last.written / 1000}


def paths(build: Build, size: float, _: bool) -> Figures:
    count = int(5000 * size)
    rows = {f"r{number}": {"n": 0, "text": "x" * 200} for number in range(count)}
    changes = (word for name in rows for word in ("d", f"$.rows.{name}.n", "1"))
    with capped_node(build) as node:
        node.call("JSON.SET", "d", "$", json.dumps({"rows": rows}))
        node.call("JSON.SET", "a", "$", json.dumps([[1]] * (4 * count)))
        wanted = json.dumps([1] * (40 * count))
        return {
            **cost(node, "`JSON.MSET` of a value in every row", "JSON.MSET", *changes),
            **cost(node, "`JSON.ARRINDEX` of a large array", "JSON.ARRINDEX", "a", "$", wanted),
            **cost(
                node, "`JSON.GET` with paths of 4 KB", "JSON.GET", "a",
                *(f"$.p{number}" + ".a" * 2000 for number in range(int(3000 * size))))}


def terms(build: Build, size: float, _: bool) -> Figures:
    text = " ".join(f"w{number}" for number in range(9000))
    query = "@tag:{" + "|".join(["$p"] * int(10_000 * size)) + "}"
    with capped_node(build) as node:
        node.call("FT.CREATE", "index", "SCHEMA", "text", "TEXT", "tag", "TAG")
        return {
            **cost(
                node, "`FT.SEARCH` that repeats a parameter", "FT.SEARCH", "index", query,
                "PARAMS", 2, "p", "x" * 32_000, "DIALECT", 2),
            **cost(
                node, "`HSET` of 9,000 words under a long key", "HSET", "k" * int(30_000 * size),
                "text", text)}


ROWS: dict[str, Callable[[Build, float, bool], Figures]] = {
    "collected": collected, "paths": paths, "terms": terms}


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    report.title("Commands whose arguments multiply each other")
    scale.compare("proportion", ROWS, programs, runner, report)
