"""Followers, and a comparison of servers that does not use martlet-dump."""

import json
import os
from collections.abc import Iterator, Sequence
from typing import Any

from harness.checks import ReplyError
from harness.ports import HOST
from harness.programs import Process
from harness.resp import Connection, Server, Word


def call_cluster(port: int, *words: Word) -> Any:
    """Follows the redirections of a Redis Cluster."""
    is_asking = False
    for _ in range(10):
        with Connection((HOST, port)) as connection:
            try:
                if is_asking:
                    connection.call("ASKING")
                return connection.call(*words)
            except ReplyError as error:
                if not str(error).startswith(("MOVED", "ASK")):
                    raise
                port, is_asking = int(str(error).rpartition(":")[2]), str(error).startswith("ASK")
    raise ReplyError("TRYAGAIN too many redirections")


class Follower(Process):
    """One run of `martlet-dump follow --json`."""

    @property
    def reports(self) -> list[dict[str, Any]]:
        lines = self.output.split("\n")[:-1]
        return [json.loads(line) for line in lines if line.startswith('{"source"')]

    @property
    def is_lagging(self) -> bool:
        return any(each["lag_ms"] is None or each["lag_ms"] > 1000 for each in self.reports[-3:])


def keys(connection: Connection) -> Iterator[bytes]:
    cursor = b"0"
    while True:
        cursor, page = connection.call("SCAN", cursor, "COUNT", 1000)
        yield from page
        if cursor == b"0":
            return


def value(connection: Connection, key: bytes) -> object:
    kind = connection.call("TYPE", key)
    if kind == b"string":
        text = connection.call("GET", key)
        return connection.call("PFCOUNT", key) if text.startswith(b"HYLL") else text
    if kind == b"list":
        return connection.call("LRANGE", key, 0, -1)
    if kind == b"set":
        return set(connection.call("SMEMBERS", key))
    if kind == b"stream":
        groups = [group[1] for group in connection.call("XINFO", "GROUPS", key)]
        pending = {group: connection.call("XPENDING", key, group, "-", "+", 99) for group in groups}
        return connection.call("XRANGE", key, "-", "+"), {
            group: [entry[:2] for entry in entries] for group, entries in pending.items()}
    if kind == b"zset":
        items = connection.call("ZRANGE", key, 0, -1, "WITHSCORES")
        return dict(zip(items[::2], map(float, items[1::2])))
    items = connection.call("HGETALL", key)
    return dict(zip(items[::2], items[1::2]))


def contents(server: Server, databases: Sequence[int] = (0,)) -> dict[tuple[int, bytes], object]:
    """Every key's value, and whether it has a TTL."""
    found: dict[tuple[int, bytes], object] = {}
    with server.connect() as connection:
        for database in databases:
            connection.call("SELECT", database)
            for key in list(keys(connection)):
                found[database, key] = value(connection, key), connection.call("PTTL", key) > 0
    return found


def source_program(name: str) -> str:
    """A server that tools/check-follow --soak has installed, such as redis8."""
    return f"{os.environ['SOURCES']}/{name}/bin/{name.rstrip('0123456789.')}-server"
