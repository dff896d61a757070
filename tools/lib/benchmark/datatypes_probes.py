"""The commands whose cost is measured at each size of a collection, with their correct replies."""

import random
from collections.abc import Callable
from dataclasses import dataclass

from .connection import Command
from .datatypes_kinds import HASH, LIST, SET, SORTED_SET, Kind, member, value

KEY = "collection"
RANGE_LENGTH = 10

# A command and its correct reply.
Exchange = tuple[Command, object]


@dataclass(frozen=True)
class Step:
    """One request of a measurement."""

    size: int
    # The requests since the measurement began, and since the collection was last restored.
    serial: int
    offset: int
    # A random element of the collection as it was filled.
    index: int

    @staticmethod
    def draw(size: int, serial: int, offset: int, numbers: random.Random) -> "Step":
        return Step(size, serial, offset, numbers.randrange(size))

    @property
    def new_member(self) -> str:
        """Sorts after a random member, so that additions are spread over the collection."""
        return f"{member(self.index)}+{self.serial}"


@dataclass(frozen=True)
class Probe:
    name: str
    request: Callable[[Step], Exchange]
    # Undoes the steps with one command.
    restore: Callable[[list[Step]], Exchange] | None = None


def length(kind: Kind) -> Probe:
    return Probe(kind.length_command, lambda step: ([kind.length_command, KEY], step.size))


def zrange(step: Step) -> Exchange:
    first = min(step.index, step.size - RANGE_LENGTH)
    last = first + RANGE_LENGTH - 1
    return ["ZRANGE", KEY, first, last], [member(index) for index in range(first, last + 1)]


def remove_added(command: str) -> Callable[[list[Step]], Exchange]:
    return lambda steps: ([command, KEY, *(step.new_member for step in steps)], len(steps))


def pop_pushed(steps: list[Step]) -> Exchange:
    return ["LPOP", KEY, len(steps)], [value(step.serial) for step in reversed(steps)]


def push_popped(steps: list[Step]) -> Exchange:
    return ["LPUSH", KEY, *(value(step.offset) for step in reversed(steps))], steps[0].size


def add_popped(steps: list[Step]) -> Exchange:
    return SORTED_SET.add(KEY, range(len(steps))), len(steps)


# Reads come first: they see the collection as it was filled.
PROBES = {
    HASH: [
        length(HASH),
        Probe("HGET", lambda step: (["HGET", KEY, member(step.index)], value(step.index))),
        Probe("HSET", lambda step: (
            ["HSET", KEY, member(step.index), value(step.size + step.serial)], 0)),
    ],
    SET: [
        length(SET),
        Probe("SADD", lambda step: (["SADD", KEY, step.new_member], 1), remove_added("SREM")),
    ],
    SORTED_SET: [
        length(SORTED_SET),
        Probe("ZRANK", lambda step: (["ZRANK", KEY, member(step.index)], step.index)),
        Probe("ZRANGE", zrange),
        Probe(
            "ZADD", lambda step: (["ZADD", KEY, step.index, step.new_member], 1),
            remove_added("ZREM")),
        Probe(
            "ZPOPMIN", lambda step: (["ZPOPMIN", KEY], [member(step.offset), str(step.offset)]),
            add_popped),
    ],
    LIST: [
        length(LIST),
        Probe("LINDEX", lambda step: (["LINDEX", KEY, step.index], value(step.index))),
        Probe(
            "LPUSH", lambda step: (["LPUSH", KEY, value(step.serial)], step.size + step.offset + 1),
            pop_pushed),
        Probe("LPOP", lambda step: (["LPOP", KEY], value(step.offset)), push_popped),
    ],
}
