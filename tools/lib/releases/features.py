"""Data of every type and feature of level 3, with the replies that it must give.

Recorded fixtures hold what `fill` wrote at the time, so existing keys and values must not change.
"""

import hashlib
from collections.abc import Iterator
from typing import Any

from harness.checks import Failure, ReplyError, expect, expect_text
from harness.nodes import Node
from harness.resp import Connection
from harness.waiting import wait_for

LEVEL = 3
EXPIRY_MS = 4_102_444_800_000
# A database, a key prefix and a number of elements. More than 32 spill into records of their own,
# and more than 128 are scanned in pages.
GROUPS = [(0, "small:", 4), (0, "spilled:", 140), (5, "small:", 6), (0, "strict:", 40), (7, "", 4)]
TYPES = ("hash", "set", "zset", "list", "stream")
SCRIPT = "return redis.call('LLEN', KEYS[1])"
LIBRARY = """#!lua name=released
redis.register_function('length', function(keys) return redis.call('LLEN', keys[1]) end)"""
ONCE = ("DCALL", "ONCE", "order-17", "UNTIL", EXPIRY_MS, "DO", "INCR", "orders")


def fill(cluster: list[Node]) -> dict[str, str]:
    """Writes through two nodes, and returns the DUMP payloads that a client could have kept."""
    first, last = cluster[0], cluster[-1]
    first.martletctl("keyspace", "set", "strict:", "mode=linearizable")
    first.martletctl("keyspace", "database", 7, "mode=linearizable")
    for database, prefix, count in GROUPS:
        with _connect(first, database) as one, _connect(last, database) as other:
            _wait_until_served(one, prefix)
            _wait_until_served(other, prefix)
            _fill_group(one, other, prefix, count)
    first.call("PFADD", "dense", *range(3000))
    first.call("MSET", "left", "1", "right", "2")
    last.call("COPY", "spilled:list", "copied")
    first.call(*ONCE)
    first.call("ACL", "SETUSER", "reader", "on", ">secret", "~small:*", "+@read")
    first.call("FUNCTION", "LOAD", LIBRARY)
    first.call("SCRIPT", "LOAD", SCRIPT)
    return {kind: first.call("DUMP", f"small:{kind}").hex() for kind in TYPES}


def verify_keys(node: Node) -> None:
    for database, prefix, count in GROUPS:
        with _connect(node, database) as connection:
            _wait_until_served(connection, prefix)
            _verify_group(connection, prefix, count)
    expect("a dense HyperLogLog", round(node.call("PFCOUNT", "dense"), -3), 3000)
    expect("a transaction's keys", node.call("MGET", "left", "right"), [b"1", b"2"])
    expect("a copied list", node.call("LRANGE", "copied", 0, -1), _names(140))
    expect("a repeated ONCE token", (node.call(*ONCE), node.call("GET", "orders")), (1, b"1"))


def verify_cluster(node: Node) -> None:
    """What a directory or a backup has, but not a dump."""
    expect_text("keyspaces", node.martletctl("keyspace", "list"), "linearizable")
    with _connect(node, 0) as connection:
        connection.call("AUTH", "reader", "secret")
        expect("a user's read", connection.call("LLEN", "small:list"), 4)
        for denied in (("LLEN", "spilled:list"), ("DEL", "small:list")):
            try:
                reply = connection.call(*denied)
            except ReplyError as error:
                reply = error
            expect_text(f"a user's {denied}", str(reply), "NOPERM")


def verify_code(node: Node) -> None:
    """What only a directory has."""
    expect("a function", node.call("FCALL", "length", 1, "strict:list"), 40)
    sha = hashlib.sha1(SCRIPT.encode()).hexdigest()
    expect("a loaded script", node.call("EVALSHA", sha, 1, "small:list"), 4)


def verify_scan(cluster: list[Node]) -> None:
    """Each page of one scan comes from another node."""
    found, cursor = set(), b"0"
    for node in cluster * 100:
        cursor, members = node.call("SSCAN", "spilled:set", cursor)
        found.update(members)
        if cursor == b"0":
            return expect("a scan through all nodes", sorted(found), _names(140))
    raise Failure("a scan through all nodes does not end")


def use(payloads: dict[str, str], node: Node) -> None:
    """Changes the collections and changes them back, and restores the payloads."""
    for database, prefix, count in GROUPS:
        with _connect(node, database) as connection:
            for name, kind, arguments, reply in [
                ("HINCRBY", "hash", "count 1", 13), ("HINCRBY", "hash", "count -1", 12),
                ("SADD", "set", "new", 1), ("SREM", "set", "new", 1),
                ("ZADD", "zset", "1 new", 1), ("ZREM", "zset", "new", 1),
                ("RPUSH", "list", "new", count + 1), ("RPOP", "list", "", b"new"),
                ("XCLAIM", "stream", "workers alice 0 2-1 JUSTID", [b"2-1"]),
            ]:  # fmt: skip
                found = connection.call(name, prefix + kind, *arguments.split())
                expect(f"{name} {prefix}{kind}", found, reply)
    with _connect(node, 9) as connection:
        for kind in TYPES:
            connection.call("RESTORE", kind, 0, bytes.fromhex(payloads[kind]), "REPLACE")
        _verify_group(connection, "", 4, only=TYPES)


def _connect(node: Node, database: int) -> Connection:
    connection = node.connect()
    connection.call("SELECT", database)
    return connection


def _wait_until_served(connection: Connection, prefix: str) -> None:
    """A partition log first has to elect its leader."""
    keys = {prefix + kind for _, kind, _, _ in _reads(1)}
    wait_for(f"the keys '{prefix}*'", lambda: [connection.call("TYPE", key) for key in keys])


def _names(count: int) -> list[bytes]:
    return [b"e%03d" % index for index in range(count)]


def _fill_group(one: Connection, other: Connection, prefix: str, count: int) -> None:
    names = _names(count)
    key = prefix + "hash"
    one.call("HSET", key, "expired", "", *(part for name in names for part in (name, name.upper())))
    one.call("HINCRBY", key, "count", 5)
    other.call("HINCRBY", key, "count", 7)
    other.call("HPEXPIREAT", key, EXPIRY_MS, "FIELDS", 1, names[0])
    other.call("HPEXPIRE", key, 1, "FIELDS", 1, "expired")

    one.call("SADD", prefix + "set", "removed", *names)
    other.call("SREM", prefix + "set", "removed")
    one.call("ZADD", prefix + "zset", *(part for name in names for part in (name[1:], name)))
    other.call("ZINCRBY", prefix + "zset", "0.5", names[0])
    one.call("RPUSH", prefix + "list", *names[2:], "removed")
    other.call("LPUSH", prefix + "list", names[0])
    one.call("LINSERT", prefix + "list", "AFTER", names[0], names[1])
    other.call("RPOP", prefix + "list")

    key = prefix + "stream"
    for index, name in enumerate([*names, b"removed"]):
        one.call("XADD", key, f"{index + 1}-1", "name", name)
    other.call("XDEL", key, f"{count + 1}-1")
    other.call("XGROUP", "CREATE", key, "workers", 0)
    one.call("XREADGROUP", "GROUP", "workers", "alice", "COUNT", 3, "STREAMS", key, ">")
    other.call("XACK", key, "workers", "1-1")

    one.call("PFADD", prefix + "sketch", "a", "b", "c")
    one.call("GEOADD", prefix + "geo", "13.361389", "38.115556", "Palermo")
    one.call("SETBIT", prefix + "bitmap", 9, 1)
    for kind in ("expiring", "deleted"):
        one.call("SADD", prefix + kind, *names)
    other.call("PEXPIREAT", prefix + "expiring", EXPIRY_MS)
    other.call("DEL", prefix + "deleted")


def _reads(count: int) -> Iterator[tuple[str, str, str, Any]]:
    """A command, its key without the prefix, its other arguments, and its reply."""
    names = _names(count)
    fields = [part for name in names for part in (name, name.upper())]
    yield "HGETALL", "hash", "", [*fields, b"count", b"12"]
    yield "HPEXPIRETIME", "hash", "FIELDS 3 e000 e001 expired", [EXPIRY_MS, -1, -2]
    yield "SMEMBERS", "set", "", names
    yield "ZRANGE", "zset", "0 -1", names
    yield "ZMSCORE", "zset", "e000 e003", [b"0.5", b"3"]
    yield "LRANGE", "list", "0 -1", names
    entries = [[b"%d-1" % (index + 1), [b"name", name]] for index, name in enumerate(names)]
    yield "XRANGE", "stream", "- +", entries
    yield "XPENDING", "stream", "workers", [2, b"2-1", b"3-1", [[b"alice", b"2"]]]
    yield "PFCOUNT", "sketch", "", 3
    yield "GEOHASH", "geo", "Palermo", [b"sqc8b49rny0"]
    yield "GET", "bitmap", "", b"\x00\x40"
    yield "PEXPIRETIME", "expiring", "", EXPIRY_MS
    yield "EXISTS", "deleted", "", 0


def _verify_group(
    connection: Connection, prefix: str, count: int, only: tuple[str, ...] = ()
) -> None:
    for name, kind, arguments, reply in _reads(count):
        if not only or kind in only:
            found = connection.call(name, prefix + kind, *arguments.split())
            expect(f"{name} {prefix}{kind}", found, reply)
