"""The four kinds of collection that the `types` section measures, and what they are filled with."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from .connection import Command

VALUE_SIZE = 16


def member(index: int) -> str:
    """In the form that redis-benchmark gives its random numbers."""
    return f"{index:012}"


def value(index: int) -> str:
    return member(index).rjust(VALUE_SIZE, "v")


@dataclass(frozen=True)
class Kind:
    name: str
    add_command: str
    length_command: str
    # The arguments that add the element with an index, which is also its rank or position.
    element: Callable[[int], Command]

    def add(self, key: str, indexes: Iterable[int]) -> Command:
        return [self.add_command, key, *(word for each in indexes for word in self.element(each))]


HASH = Kind("hash", "HSET", "HLEN", lambda index: [member(index), value(index)])
SET = Kind("set", "SADD", "SCARD", lambda index: [member(index)])
SORTED_SET = Kind("sorted set", "ZADD", "ZCARD", lambda index: [index, member(index)])
LIST = Kind("list", "RPUSH", "LLEN", lambda index: [value(index)])
