"""The operations of the `rounds` section, their goals, and the cluster that runs them."""

import contextlib
import itertools
import random
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from harness.nodes import Node, Nodes, Settings, form_cluster, wait_until_settled
from harness.ports import HOST

from . import transactions
from .connection import Command, Connection
from .transactions import value

NODES = 3
# Of each kind. A series uses each key once.
KEYS = 100
FIELDS = 10
LIST_LENGTH = 5


def ten_keys(index: int) -> list[str]:
    return [f"string:{(index + 10 * step) % KEYS}" for step in range(10)]


def sixteen_keys(index: int) -> list[str]:
    return [f"string:{(index + 6 * step) % KEYS}" for step in range(16)]


def set_ten(index: int) -> list[Command]:
    return [["MSET", *itertools.chain(*((key, value()) for key in ten_keys(index)))]]


@dataclass(frozen=True)
class Operation:
    name: str
    # For files.
    label: str
    # The commands for a key's index. They are sent together.
    commands: Callable[[int], list[Command]]
    # The goals. That for instructions is a ratio to release 0.4.0.
    round_trips: int
    fsyncs: int
    instructions: float


# In this order, the pops undo the pushes.
OPERATIONS = [
    Operation("GET", "get", lambda index: [["GET", f"string:{index}"]], 1, 0, 1.05),
    Operation("MGET of 10", "mget", lambda index: [["MGET", *ten_keys(index)]], 1, 0, 1.05),
    Operation("SET", "set", lambda index: [["SET", f"string:{index}", value()]], 1, 1, 1.25),
    Operation("INCR", "incr", lambda index: [["INCR", f"counter:{index}"]], 1, 1, 1.25),
    Operation(
        "HSET, ten fields", "hset",
        lambda index: [["HSET", f"hash:{index}", f"field:{index % FIELDS}", value()]], 1, 1, 1.25),
    Operation("LPUSH", "lpush", lambda index: [["LPUSH", f"list:{index}", value()]], 1, 1, 1.25),
    Operation("RPOP", "rpop", lambda index: [["RPOP", f"list:{index}"]], 1, 1, 1.25),
    Operation(
        "one-key script", "script",
        lambda index: [["EVALSHA", transactions.LIMITER_SHA, 1, f"limit:{index}"]], 2, 1, 1.25),
    Operation("MSET of 10", "mset", set_ten, 2, 2, 0.85),
    Operation("enqueue by MULTI", "enqueue", lambda _: transactions.enqueue(KEYS), 2, 2, 0.85),
    Operation(
        "16 pipelined GETs", "gets",
        lambda index: [["GET", key] for key in sixteen_keys(index)], 1, 0, 1.05),
    Operation(
        "16 pipelined SETs", "sets",
        lambda index: [["SET", key, value()] for key in sixteen_keys(index)], 2, 2, 1.6),
]


class Client(Connection):
    """Sends one operation at a time to one node of three."""

    NODES = NODES
    SHARDS = 1

    def __init__(self, node: Node) -> None:
        super().__init__((HOST, node.port))
        self.operations = OPERATIONS

    def fill(self) -> None:
        """Writes every key, so that all replicas have it in memory."""
        self.pipeline([["SCRIPT", "LOAD", transactions.LIMITER]])
        for index in range(KEYS):
            fields = itertools.chain(*((f"field:{each}", value()) for each in range(FIELDS)))
            self.pipeline([
                ["SET", f"string:{index}", value()], ["INCR", f"counter:{index}"],
                ["HSET", f"hash:{index}", *fields], ["HSET", f"job:{index}", "data", value()],
                ["LPUSH", f"list:{index}", *(value() for _ in range(LIST_LENGTH))],
                ["INCR", f"limit:{index}"]])
        self.pipeline([["SADD", "queues", "a"], ["LPUSH", "jobs", 0]])

    def trim(self) -> None:
        """Shortens the only collection that grows."""
        self.pipeline([["LTRIM", "jobs", 0, 0]])

    def run(self, operation: Operation, count: int = KEYS) -> None:
        # Both builds get the same keys and values.
        random.seed(operation.label)
        for index in range(count):
            self.pipeline(operation.commands(index % KEYS))


@dataclass(frozen=True)
class Build:
    name: str
    program: Path
    folder: Path
    # From --martlet-option.
    settings: Settings

    @contextlib.contextmanager
    def nodes(self, part: str, count: int = NODES, **settings: object) -> Iterator[list[Node]]:
        """Nodes that are not started yet, by default of one shard."""
        every = {"shards": 1, "wal-sync": 1000}
        chosen = {name.replace("_", "-"): each for name, each in settings.items()}
        folder = self.folder / part
        with Nodes(folder, self.program.parent, {**every, **chosen, **self.settings}) as group:
            nodes = [group.add() for _ in range(count)]
            for node in nodes:
                node.program = self.program
            yield nodes


def start(nodes: list[Node]) -> None:
    form_cluster(nodes)
    wait_until_settled(nodes)
