"""The `proportion` section: commands whose arguments multiply each other, at two sizes."""

import json
import random
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from statistics import median

from harness.checks import Failure, ReplyError, expect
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


def rounds(
    build: Build, size: float, label: str, collect: Callable[[Node, list[str]], object],
    mode: str = "ordered",
) -> Figures:
    """Clients count 100 new fields in each round, which a job then takes away."""
    with scale.nodes_of(build, consistency_mode=mode) as nodes:
        first, second, _ = members = nodes.cluster(3)
        wait_until_settled(members)
        if mode == "ordered":
            members.pop().kill()
            time.sleep(5)
        usages = []
        for turn in range(int(120 * size)):
            fields = [f"{turn}:{number}" for number in range(100)]
            for field in fields:
                second.call("HINCRBY", "views", field, 1)
            usages.append(data.spent(members, partial(collect, first, fields)))
    return {
        f"{label}: ms": 1000 * median(usage.seconds for usage in usages[-5:]),
        f"{label}: KB written and sent": median(usage.written for usage in usages[-5:]) / 1000}


def collected(build: Build, size: float, _: bool) -> Figures:
    def delete(node: Node, _: list[str]) -> None:
        node.call("HGETALL", "views")
        node.call("DEL", "views")

    def remove(node: Node, fields: list[str]) -> None:
        node.call("HDEL", "views", *fields)

    return {
        "rounds of 100 `HINCRBY`s": int(120 * size),
        **rounds(build, size, "`HGETALL` and `DEL`, a node down", delete),
        **rounds(build, size, "`HGETALL` and `DEL`, `available`", delete, "available"),
        **rounds(build, size, "`HDEL`, `available`", remove, "available")}


def bits(build: Build, size: float, _: bool) -> Figures:
    """A Bloom filter with seven bits for each item, on three nodes."""
    length, items, choices = int(1_200_000 * size), 300, random.Random(1)
    with scale.nodes_of(build) as nodes:
        members = nodes.cluster(3)
        wait_until_settled(members)
        members[0].call("SET", "filter", bytes(length))

        before = [data.Usage.of([member.process.pid]) for member in members]
        with members[0].connect() as connection:
            for _bit in range(7 * items):
                connection.call("SETBIT", "filter", choices.randrange(8 * length), 1)
        usages = [
            data.Usage.of([member.process.pid]) - usage
            for member, usage in zip(members, before, strict=True)]
    written = [usage.written / 1000 / items for usage in usages]
    return {
        "MB of the filter": length / MB, "ms for seven bits": 1000 * usages[0].seconds / items,
        "KB that a replica writes for them": min(written),
        "KB that their coordinator writes and sends": max(written)}


def zeros(build: Build, size: float, _: bool) -> Figures:
    """Whole reads of strings that have one stored page, beside a client that reads a short one."""
    keys, figures = [f"sparse:{number}" for number in range(int(300 * size))], {}
    script = "for _, key in ipairs(KEYS) do redis.call('DIGEST', key) end"
    commands: dict[str, list[Word]] = {
        "`MGET`": ["MGET", *keys], "a script's `DIGEST`s": ["EVAL", script, len(keys), *keys]}
    with scale.nodes_of(build) as nodes, ThreadPoolExecutor(1) as pool:
        members = nodes.cluster(3)
        wait_until_settled(members)
        for name, words in commands.items():
            for key in keys:
                members[0].call("SETRANGE", key, 15 * MB, "x")
            large, longest, errors = pool.submit(members[0].call, *words), 0.0, 0
            while not large.done():
                began = time.monotonic()
                try:
                    members[0].call("GET", "other")
                except ReplyError:
                    errors += 1
                longest = max(longest, time.monotonic() - began)
            figures[f"{name}: ms that another client waits"] = 1000 * longest
            figures[f"{name}: errors of that client"] = errors
    return {"strings of 15 MB": len(keys), **figures}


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


def stored_key(node: Node, key: str, text: str) -> Figures:
    """Indexes a key that exists already, and restarts the node."""
    node.call("FT.DROPINDEX", "index")
    node.call("HSET", key, "a", text, "b", text, "c", text)
    Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")
    before = data.processes.memory_bytes(node.process.pid)[1]
    name = "`FT.CREATE` on three such fields"
    try:
        node.call("FT.CREATE", "later", "SCHEMA", "a", "TEXT", "b", "TEXT", "c", "TEXT")
        time.sleep(5)
        expect("matches", node.call("FT.SEARCH", "later", "@c:w8999", "NOCONTENT")[0], 1)
        added = data.processes.memory_bytes(node.process.pid)[1] - before
        node.kill()
        node.start()
    except (OSError, Failure):
        if node.process.poll() is None:
            raise
        return {f"{name}: MB of memory": ADDRESS_SPACE / MB, f"{name}: node exits": 1}
    return {f"{name}: MB of memory": added / MB, f"{name}: node exits": 0}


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
                "text", text),
            **stored_key(node, "s" * int(30_000 * size), text)}


ROWS: dict[str, Callable[[Build, float, bool], Figures]] = {
    "collected": collected, "bits": bits, "zeros": zeros, "paths": paths, "terms": terms}


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    report.title("Commands whose arguments multiply each other")
    scale.compare("proportion", ROWS, programs, runner, report)
