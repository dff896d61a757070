"""`DCHANGES` and `martlet-dump mirror`, as an operator uses them."""

import os
import shutil
import tempfile
import unittest
from collections.abc import Iterable
from functools import cache
from pathlib import Path
from typing import Any

import redis
from harness import suites
from harness.nodes import SMALL, Node, Nodes, wait_until_settled
from harness.ports import HOST, reserve_port
from harness.programs import Process, run
from harness.redis_server import Redis
from harness.resp import Server
from harness.waiting import TIMEOUT_SECONDS, wait_for

BINARIES = Path(os.environ["BINARIES"])
SETTINGS = SMALL | {"request-timeout-ms": 20_000}

Change = tuple[int, bytes]
# As docs/changes.md has them.
SOURCE_RULES = "~* +@read +@connection +info +cluster +multi +exec +watch +unwatch"
TARGET_RULES = (
    "~* +@connection +info +scan +type +memory|usage +set +restore +del"
    " +cluster|slots +cluster|nodes"
)
TRANSIENT = ("NOQUORUM", "TRYAGAIN", "CLOCK", "OVERLOADED")


@cache
def client_of(server: Server, **options: Any) -> Any:
    return redis.Redis(HOST, server.port, socket_timeout=TIMEOUT_SECONDS, **options)


def call(client: Any, *words: object) -> Any:
    """Repeats an idempotent command while the cluster is not ready for it."""
    replies = []

    def attempt() -> bool:
        try:
            replies.append(client.execute_command(*words))
        except redis.ResponseError as error:
            if not str(error).startswith(TRANSIENT):
                raise
        return bool(replies)

    wait_for(str(words[0]), attempt)
    return replies[0]


def write(node: Node, prefix: str, count: int) -> set[Change]:
    keys = [f"{prefix}{number}".encode() for number in range(count)]
    for key in keys:
        call(client_of(node), "SET", key, "v")
    return {(0, key) for key in keys}


class Consumer:
    def __init__(self, node: Node) -> None:
        self.cursor = call(client_of(node), "DCHANGES", "$")[0]

    def page(self, client: Any, *options: object) -> list[Change]:
        self.cursor, keys = call(client, "DCHANGES", self.cursor, *options)
        return [(database, key) for database, key in keys]

    def drain(self, client: Any, *options: object) -> set[Change]:
        found: set[Change] = set()
        while keys := self.page(client, *options):
            found.update(keys)
        return found

    def expect(self, node: Node, keys: Iterable[Change]) -> None:
        missing = set(keys)

        def is_complete() -> bool:
            missing.difference_update(self.page(client_of(node), "BLOCK", 100))
            return not missing

        wait_for("the changes", is_complete)


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.nodes = self.enterContext(Nodes(self.folder, BINARIES, SETTINGS))

    def assert_error(self, pattern: str, client: Any, *words: object) -> None:
        with self.assertRaisesRegex(redis.ResponseError, pattern):
            call(client, *words)


class Stream(Case):
    def test_policies_options_and_permissions(self) -> None:
        node = self.nodes.start(flush="yes")
        client = client_of(node)
        self.assert_error("change stream is off", client, "DCHANGES", "$")
        write(node, "user:", 3)
        self.assertEqual(node.metric("martlet_journal_entries_total"), 0)
        self.assertIn("1s to 365d", node.martletctl("keyspace", "set", "a", "changes=1w", status=1))
        self.assertIn("changes = 24h", node.martletctl("keyspace", "set", "user:", "changes=24h"))
        node.martletctl("keyspace", "set", "user:lock:", "mode=linearizable")
        node.martletctl("keyspace", "database", "3", "changes=90s")
        self.assertRegex(node.martletctl("keyspace", "list"), r"user: +24h\n.*database 3 +90s")

        consumer = Consumer(node)
        start = consumer.cursor
        expected = write(node, "user:", 30) | write(node, "user:lock:", 2)
        write(node, "other:", 3)
        client_of(node, db=3).sadd("set", "m")
        client.pipeline().incr("user:t1").rpush("user:t2", "e").execute()
        client.delete("user:0")
        expected |= {(3, b"set"), (0, b"user:t1"), (0, b"user:t2")}
        first = consumer.page(client, "COUNT", 7)
        self.assertEqual(len(set(first)), 7)
        self.assertEqual(consumer.drain(client, "COUNT", 7) | set(first), expected)
        consumer.cursor = start
        self.assertEqual(consumer.drain(client, "MATCH", "*t2", "COUNT", 1), {(0, b"user:t2")})

        rules = ["on", ">pw", "~user:t*", "~set", "+dchanges", "+ping"]
        client.execute_command("ACL", "SETUSER", "app", *rules)
        app = client_of(node, username="app", password="pw")
        consumer.cursor = start
        self.assertEqual(consumer.drain(app), {(0, b"user:t1"), (0, b"user:t2")})
        forged = start[:-1] + (b"0" if start[-1:] != b"0" else b"1")
        for cursor in (forged, start[:-2], "0", ""):
            self.assert_error("invalid cursor", client, "DCHANGES", cursor)
        self.assert_error("syntax", client, "DCHANGES", start, "COUNT")
        self.assert_error("negative", client, "DCHANGES", start, "BLOCK", -1)

        self.assertEqual(consumer.page(client, "BLOCK", 50), [])
        blocked = self.block(node, app, consumer)
        client.set("user:hidden", 1)
        client.set("user:t3", 1)
        self.assertEqual(blocked.read_response()[1], [[0, b"user:t3"]])
        consumer.drain(client)
        blocked = self.block(node, app, consumer)
        client.execute_command("ACL", "SETUSER", "app", "-dchanges")
        with self.assertRaises(redis.exceptions.NoPermissionError):
            blocked.read_response()
        blocked = self.block(node, client, consumer)
        (waiter,) = (one["id"] for one in client.client_list() if "b" in one["flags"])
        self.assertEqual(client.execute_command("CLIENT", "UNBLOCK", waiter), 1)
        self.assertEqual(blocked.read_response()[1], [])
        self.block(node, client, consumer).disconnect()
        wait_for("the disconnect", lambda: client.info()["blocked_clients"] == 0)

        node.martletctl("keyspace", "set", "user:", "changes=7d")
        self.assertEqual(consumer.page(client), [])
        client.flushall()
        self.assert_error("^RESYNC .*flushed", client, "DCHANGES", consumer.cursor)
        consumer = Consumer(node)
        node.martletctl("keyspace", "unset", "user:")
        self.assert_error("^RESYNC", client, "DCHANGES", consumer.cursor)
        self.assertEqual(node.metric("martlet_changes_resyncs_total"), 2)

    def block(self, node: Node, client: Any, consumer: Consumer) -> Any:
        connection = client.connection_pool.make_connection()
        self.addCleanup(connection.disconnect)
        connection.send_command("DCHANGES", consumer.cursor, "BLOCK", 0)
        wait_for("a blocked client", lambda: client_of(node).info()["blocked_clients"] == 1)
        return connection

    def test_restarts_rollback_and_trimming(self) -> None:
        node = self.nodes.add()
        node.settings["wal-sync"] = 60_000
        node.start()
        node.martletctl("keyspace", "set", "", "changes=1h")
        consumer = Consumer(node)
        expected = set()
        for shards in (3, 1):
            expected |= write(node, f"{shards}:", 20)
            node.kill()
            node.start(shards=shards)
        expected |= write(node, "last:", 20)
        node.kill()
        copy = shutil.copytree(node.data, self.folder / "copy")
        node.start()
        self.assertEqual(consumer.drain(client_of(node)), expected)

        # The cursor has not seen the entries that the rollback takes away.
        write(node, "lost:", 5)
        node.kill()
        shutil.rmtree(node.data)
        copy.rename(node.data)
        node.start()
        self.assert_error("^RESYNC", client_of(node), "DCHANGES", consumer.cursor)

        behind, current = Consumer(node), Consumer(node)
        current.expect(node, write(node, "old:", 5))
        node.martletctl("keyspace", "set", "", "changes=1s")
        wait_for("trimming by age", lambda: node.metric("martlet_journal_bytes") == 0)
        self.assert_error("^RESYNC .*retention", client_of(node), "DCHANGES", behind.cursor)
        self.assertEqual(current.page(client_of(node)), [])
        node.martletctl("keyspace", "set", "", "changes=1h")
        client_of(node).config_set("journal-bytes-max", "64kb")
        write(node, "k" * 4000, 50)
        wait_for("trimming by size", lambda: node.metric("martlet_journal_bytes") <= 65536)
        self.assert_error("^RESYNC", client_of(node), "DCHANGES", current.cursor)

    def test_failures_and_rebalancing(self) -> None:
        a, b, c = self.nodes.cluster(3, cluster_mode="yes")
        wait_until_settled([a, b, c])
        a.martletctl("keyspace", "set", "user:", "changes=24h")
        paused, live = Consumer(b), Consumer(a)
        expected = write(a, "user:a", 30)
        live.expect(c, expected)

        c.kill()
        late = Consumer(a)
        during = write(a, "user:b", 30)
        live.expect(b, during)
        c.start(cluster_mode="yes", shards=1)
        wait_until_settled([a, b, c])
        late.expect(c, during)

        d = self.nodes.start(cluster_mode="yes", join=a.peer_address)
        wait_until_settled([a, b, c, d])
        expected |= during | write(d, "user:c", 30)
        a.martletctl("partitions", "128")
        a.martletctl("leave", "2")
        b.process.expect_exit(0)
        wait_until_settled([a, c, d])
        paused.expect(d, expected | write(c, "user:d", 30))

        paused.drain(client_of(a))
        c.kill()
        d.kill()
        with self.assertRaisesRegex(redis.ResponseError, "^NOQUORUM"):
            for _ in range(100):
                paused.cursor = client_of(a).execute_command("DCHANGES", paused.cursor)[0]


def contents(client: Any) -> dict[bytes, tuple[bytes, object, int]]:
    readers = {
        b"string": client.get,
        b"hash": client.hgetall,
        b"set": client.smembers,
        b"list": lambda key: client.lrange(key, 0, -1),
        b"zset": lambda key: client.zrange(key, 0, -1, withscores=True),
        b"stream": lambda key: (client.xrange(key), client.xpending(key, "group")),
        b"none": lambda _: None,
    }
    kinds = {key: client.type(key) for key in client.keys("*")}
    return {
        key: (kind, readers[kind](key), client.execute_command("PEXPIRETIME", key))
        for key, kind in kinds.items()
    }


class Mirror(Case):
    def setUp(self) -> None:
        super().setUp()
        self.node = self.nodes.start(flush="yes")
        self.mirror = [BINARIES / "martlet-dump", "mirror", "--node", self.node.address]
        self.variables: dict[str, str] = {}

    def redis(self, *options: object, port: int | None = None) -> Redis:
        return self.enterContext(Redis(self.folder, *options, port=port))

    def run_mirror(self, *words: object, status: int = 0) -> str:
        return run(*self.mirror, *words, status=status, cwd=self.folder, variables=self.variables)

    def start_mirror(self, url: str) -> Process:
        return self.enterContext(Process([*self.mirror, url], self.folder / "log", self.variables))

    def test_all_types_over_tls_through_restarts(self) -> None:
        source, port, files = client_of(self.node), reserve_port(), self.folder / "tls"
        run(BINARIES / "martletctl", "tls", "init", "--dir", files, HOST)
        settings = [
            "--port", 0, "--tls-port", port, "--tls-cert-file", files / f"{HOST}.crt",
            "--tls-key-file", files / f"{HOST}.key", "--tls-auth-clients", "no",
            "--user", "mirror", "on", ">s3cr:et", *TARGET_RULES.split(),
        ]  # fmt: skip
        server = self.redis(*settings, port=port)
        tls = {"ssl": True, "ssl_ca_certs": str(files / "ca.crt")}
        target = client_of(server, **tls)
        source.execute_command("ACL", "SETUSER", "reader", "on", ">pw", *SOURCE_RULES.split())
        self.variables["MARTLET_PASSWORD"] = "pw"
        self.mirror += ["--whole-max", 4096, "--target-cacert", "tls/ca.crt", "--user", "reader"]
        output = self.run_mirror(f"rediss://mirror:wr0ng@{server.address}", status=1)
        self.assertIn("WRONGPASS", output)
        self.assertNotIn("wr0ng", output)
        url = f"rediss://mirror:s3cr%3Aet@{server.address}"
        self.assertIn("change stream is off", self.run_mirror(url, status=1))
        self.node.martletctl("keyspace", "set", "", "changes=24h")

        def is_equal() -> bool:
            return contents(target) == contents(source)

        source.set(b"\xff\x00", "binary", ex=86400)
        source.hset("hash", mapping={"f": "v"})
        source.zadd("zset", {"m": 1.5})
        source.pfadd("hll", "a", "b")
        source.rpush("large", *range(600))
        source.expire("large", 86400)
        source.xadd("stream", {"f": "v"})
        source.xgroup_create("stream", "group", "0")
        source.xreadgroup("group", "reader", {"stream": ">"})
        target.set("stale", 1)
        process = self.start_mirror(url)
        process.expect_output("following changes")
        self.assertEqual(contents(target), contents(source))
        source.delete("hash")
        source.persist("large")
        client_of(self.node, db=5).sadd("set", "m")
        wait_for("the changes", lambda: "db5" in target.info("keyspace") and is_equal())

        process.kill()
        source.rename("zset", "moved")
        output = self.run_mirror("--once", url)
        self.assertNotIn("copying", output)
        self.assertEqual(contents(target), contents(source))
        source.set("refused", 1)
        target.config_set("min-replicas-to-write", 1)
        self.assertIn("min-replicas-to-write 0", self.run_mirror(url, status=1))
        target.config_set("min-replicas-to-write", 0)

        process = self.start_mirror(url)
        wait_for("the refused key", is_equal)
        server.process.kill()
        server = self.redis(*settings, port=port)
        process.expect_output("following changes")
        target = client_of(server, **tls)
        self.assertEqual(contents(target), contents(source))
        source.flushall()
        wait_for("the flush", lambda: not target.info("keyspace"))
        self.assertNotIn("s3cr", process.output)

    def test_failovers_of_the_target(self) -> None:
        primary, server = self.redis(), self.redis()
        first, second = client_of(primary), client_of(server)
        self.node.martletctl("keyspace", "set", "", "changes=24h")

        def attach(replica: Any, primary_port: int) -> None:
            replica.execute_command("REPLICAOF", HOST, primary_port)
            wait_for("the replica", lambda: replica.info()["master_link_status"] == "up")

        def expect(target: Any, value: bytes) -> None:
            call(client_of(self.node), "SET", "k", value)
            wait_for("the write", lambda: target.get("k") == value)

        attach(second, primary.port)
        self.assertIn("is a replica", self.run_mirror(server.url, status=1))
        self.start_mirror(primary.url)
        expect(second, b"1")
        second.execute_command("REPLICAOF", "NO", "ONE")
        attach(first, server.port)
        expect(second, b"2")
        expect(first, b"3")
        server.process.kill()
        first.execute_command("REPLICAOF", "NO", "ONE")
        expect(first, b"4")

    def test_once_ends_while_fields_expire(self) -> None:
        server = self.redis()
        self.node.martletctl("keyspace", "set", "", "changes=24h")
        client_of(self.node).hset("hash", mapping=dict.fromkeys([*range(10_000), "lasting"], "v"))
        # For two minutes, a field expires in less time than reading the hash takes.
        start_ms = 1000 * client_of(self.node).time()[0]
        pipeline = client_of(self.node).pipeline(transaction=False)
        for number in range(2400):
            time_ms = start_ms + 50 * number
            pipeline.execute_command("HPEXPIREAT", "hash", time_ms, "FIELDS", 1, number)
            if number % 100 == 99:
                # A busy node may reject some of them.
                pipeline.execute(raise_on_error=False)
        self.run_mirror("--once", "--whole-max", "4096", server.url, status=3)
        self.assertEqual(call(client_of(self.node), "HGET", "hash", 2399), b"v")
        self.assertEqual(client_of(server).hget("hash", "lasting"), b"v")

    def test_a_document_needs_the_module(self) -> None:
        self.node.martletctl("keyspace", "set", "", "changes=1h")
        client_of(self.node).execute_command("JSON.SET", "doc", "$", "{}")
        url = self.redis().url
        self.assertIn("RedisJSON", self.run_mirror("--once", url, status=1))
        self.run_mirror("--once", "--exclude", "doc", url)

    def test_one_keyspace_to_a_redis_cluster(self) -> None:
        options = ["--cluster-enabled", "yes", "--cluster-port"]
        servers = [self.redis(*options, reserve_port()) for _ in range(2)]
        first, second = map(client_of, servers)
        first.execute_command("CLUSTER ADDSLOTSRANGE", 0, 8191)
        second.execute_command("CLUSTER ADDSLOTSRANGE", 8192, 16383)
        bus = second.config_get("cluster-port")["cluster-port"]
        first.execute_command("CLUSTER MEET", HOST, servers[1].port, bus)
        wait_for(
            "a Redis Cluster",
            lambda: all(one.cluster("INFO")["cluster_state"] == "ok" for one in (first, second)),
        )
        first.mset({"user:{b}stale": 1, "other{b}": 1})
        self.node.martletctl("keyspace", "set", "user:", "changes=24h")
        expected = {key for _, key in write(self.node, "user:", 20)}
        write(self.node, "unjournaled:", 3)
        url = servers[0].url
        first.execute_command("CLUSTER", "SETSLOT", 0, "MIGRATING", second.cluster("MYID"))
        waiting = self.start_mirror(url)
        waiting.expect_output("is migrating slots")
        waiting.kill()
        first.execute_command("CLUSTER", "SETSLOT", 0, "STABLE")
        self.run_mirror("--once", url)
        self.assertEqual({*first.keys(), *second.keys()}, expected | {b"other{b}"})

        # The second run copies nothing.
        call(client_of(self.node), "HSETEX", "user:h", "EX", 9000, "FIELDS", 1, "f", "v")
        for _ in range(2):
            self.assertIn("their TTLs", self.run_mirror("--once", url, status=3))
        # The URL's server fails, and the other one takes its slots.
        gone = first.cluster("MYID")
        servers[0].process.kill()
        second.execute_command("CLUSTER", "FORGET", gone)
        second.execute_command("CLUSTER ADDSLOTSRANGE", 0, 8191)
        wait_for("the slots", lambda: second.cluster("INFO")["cluster_state"] == "ok")
        self.run_mirror("--once", url, status=3)
        self.assertEqual({*second.keys()}, expected | {b"user:h"})
        own = f"redis://{self.node.address}"
        self.assertIn("is a node of the cluster", self.run_mirror(own, status=1))


if __name__ == "__main__":
    suites.main("tools/check-changes")
