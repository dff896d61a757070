"""One typical operation of each family of commands, for the `instructions` section."""

from collections.abc import Callable

from .connection import Command, Connection
from .transactions import LIMITER

KEYS = 64
ELEMENTS = 10
DEPTH = 16
VALUE = "v" * 64


def ten(key: int) -> list[str]:
    return [f"several:{key}:{index}" for index in range(10)]


# From the number of a key and that of an element. A read follows the write that fills its keys.
OPERATIONS: dict[str, Callable[[int, int], list[Command]]] = {
    "INCR": lambda key, _: [["INCR", f"counter:{key}"]],
    "EXPIRE": lambda key, element: [["EXPIRE", f"counter:{key}", 10_000 + element]],
    "SET NX + DEL": lambda key, _: [["SET", f"lock:{key}", VALUE, "NX"], ["DEL", f"lock:{key}"]],
    "SETBIT": lambda key, element: [["SETBIT", f"bits:{key}", 50 * element, 1]],
    "MSET of 10": lambda key, _: [["MSET", *(word for name in ten(key) for word in (name, VALUE))]],
    "MGET of 10": lambda key, _: [["MGET", *ten(key)]],
    "DGET": lambda key, element: [["DGET", ten(key)[element]]],
    "HSET": lambda key, element: [["HSET", f"hash:{key}", element, VALUE]],
    "HGETALL": lambda key, _: [["HGETALL", f"hash:{key}"]],
    "LPUSH": lambda key, _: [["LPUSH", f"list:{key}", VALUE]],
    "BRPOP": lambda key, _: [["BRPOP", f"list:{key}", 1]],
    "SADD": lambda key, element: [["SADD", f"set:{key}", element]],
    "ZADD": lambda key, element: [["ZADD", f"sorted:{key}", element, element]],
    "GEOADD": lambda key, element: [["GEOADD", f"places:{key}", element, element, element]],
    "PFADD": lambda key, element: [["PFADD", f"sketch:{key}", element]],
    "XADD": lambda key, _: [["XADD", f"stream:{key}", "*", "field", VALUE]],
    "EVAL": lambda key, _: [["EVAL", LIMITER, 1, f"limit:{key}"]],
    "MULTI of 3": lambda key, _: [["MULTI"], *(["INCR", f"{at}:{key}"] for at in "abc"), ["EXEC"]],
    "PUBLISH": lambda key, _: [["PUBLISH", f"channel:{key}", VALUE]],
}
# These are also counted at a node that does not coordinate them.
REPLICATED = ["INCR", "MSET of 10", "HSET"]


def run(connection: Connection, name: str, elements: range) -> int:
    """Runs the operation on each key for each element, and returns how often that is."""
    for element in elements:
        for first in range(0, KEYS, DEPTH):
            connection.pipeline([
                command for key in range(first, first + DEPTH)
                for command in OPERATIONS[name](key, element)])
    return KEYS * len(elements)
