"""`DCHANGES` and `martlet-dump mirror`, as an operator uses them."""

import shutil
import unittest
from collections.abc import Iterable
from typing import Any

import redis
from manual.cluster import HOST
from ports import reserve_port

from changes.servers import (
    BINARIES,
    Node,
    Sandbox,
    connect,
    wait_until,
    wait_until_whole,
)

Change = tuple[int, bytes]
# As docs/changes.md has them.
SOURCE_RULES = "~* +@read +@connection +info +cluster +multi +exec +watch +unwatch"
TARGET_RULES = (
    "~* +@connection +info +scan +type +memory|usage +set +restore +del"
    " +cluster|slots +cluster|nodes"
)
TRANSIENT = ("NOQUORUM", "TRYAGAIN", "CLOCK", "OVERLOADED")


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

    wait_until(str(words[0]), attempt)
    return replies[0]


def write(node: Node, prefix: str, count: int) -> set[Change]:
    keys = [f"{prefix}{number}".encode() for number in range(count)]
    for key in keys:
        call(node.client, "SET", key, "v")
    return {(0, key) for key in keys}


class Consumer:
    def __init__(self, node: Node) -> None:
        self.cursor = call(node.client, "DCHANGES", "$")[0]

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
            missing.difference_update(self.page(node.client, "BLOCK", 100))
            return not missing

        wait_until("the changes", is_complete)


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.sandbox = Sandbox(self)

    def assert_error(self, pattern: str, client: Any, *words: object) -> None:
        with self.assertRaisesRegex(redis.ResponseError, pattern):
            call(client, *words)


class Stream(Case):
    def test_policies_options_and_permissions(self) -> None:
        node = Node(self.sandbox, "a", "--feature-level=3", "--flush=yes")
        client = node.client
        self.assert_error("needs feature level 4", client, "DCHANGES", "$")
        refusal = node.control("keyspace", "set", "user:", "changes=24h", status=1)
        self.assertIn("needs feature level 4", refusal)
        self.assertIn("No keyspaces", node.control("keyspace", "list"))
        node.control("upgrade", "finalize")
        self.assert_error("change stream is off", client, "DCHANGES", "$")
        write(node, "user:", 3)
        self.assertEqual(node.metric("martlet_journal_entries_total"), 0)
        self.assertIn("1s to 365d", node.control("keyspace", "set", "a", "changes=1w", status=1))
        self.assertIn("changes = 24h", node.control("keyspace", "set", "user:", "changes=24h"))
        node.control("keyspace", "set", "user:lock:", "mode=linearizable")
        node.control("keyspace", "database", "3", "changes=90s")
        self.assertRegex(node.control("keyspace", "list"), r"user: +24h\n.*database 3 +90s")

        consumer = Consumer(node)
        start = consumer.cursor
        expected = write(node, "user:", 30) | write(node, "user:lock:", 2)
        write(node, "other:", 3)
        connect(node.port, db=3).sadd("set", "m")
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
        app = connect(node.port, username="app", password="pw")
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
        wait_until("the disconnect", lambda: client.info()["blocked_clients"] == 0)

        node.control("keyspace", "set", "user:", "changes=7d")
        self.assertEqual(consumer.page(client), [])
        client.flushall()
        self.assert_error("^RESYNC .*flushed", client, "DCHANGES", consumer.cursor)
        consumer = Consumer(node)
        node.control("keyspace", "unset", "user:")
        self.assert_error("^RESYNC", client, "DCHANGES", consumer.cursor)
        self.assertEqual(node.metric("martlet_changes_resyncs_total"), 2)

    def block(self, node: Node, client: Any, consumer: Consumer) -> Any:
        connection = client.connection_pool.make_connection()
        self.addCleanup(connection.disconnect)
        connection.send_command("DCHANGES", consumer.cursor, "BLOCK", 0)
        wait_until("a blocked client", lambda: node.client.info()["blocked_clients"] == 1)
        return connection

    def test_restarts_rollback_and_trimming(self) -> None:
        node = Node(self.sandbox, "a", "--wal-sync=60000")
        node.control("keyspace", "set", "", "changes=1h")
        consumer = Consumer(node)
        expected = set()
        for shards in (3, 1):
            expected |= write(node, f"{shards}:", 20)
            node.kill()
            node.start(f"--shards={shards}")
        expected |= write(node, "last:", 20)
        node.kill()
        folder = self.sandbox.folder
        shutil.copytree(folder / "a", folder / "copy")
        node.start()
        self.assertEqual(consumer.drain(node.client), expected)

        # The cursor has not seen the entries that the rollback takes away.
        write(node, "lost:", 5)
        node.kill()
        shutil.rmtree(folder / "a")
        (folder / "copy").rename(folder / "a")
        node.start()
        self.assert_error("^RESYNC", node.client, "DCHANGES", consumer.cursor)

        behind, current = Consumer(node), Consumer(node)
        current.expect(node, write(node, "old:", 5))
        node.control("keyspace", "set", "", "changes=1s")
        wait_until("trimming by age", lambda: node.metric("martlet_journal_bytes") == 0)
        self.assert_error("^RESYNC .*retention", node.client, "DCHANGES", behind.cursor)
        self.assertEqual(current.page(node.client), [])
        node.control("keyspace", "set", "", "changes=1h")
        node.client.config_set("journal-bytes-max", "64kb")
        write(node, "k" * 4000, 50)
        wait_until("trimming by size", lambda: node.metric("martlet_journal_bytes") <= 65536)
        self.assert_error("^RESYNC", node.client, "DCHANGES", current.cursor)

    def test_failures_and_rebalancing(self) -> None:
        a = Node(self.sandbox, "a", "--cluster-mode=yes")
        b, c = a.join("b"), a.join("c")
        wait_until_whole([a, b, c])
        a.control("keyspace", "set", "user:", "changes=24h")
        paused, live = Consumer(b), Consumer(a)
        expected = write(a, "user:a", 30)
        live.expect(c, expected)

        c.kill()
        late = Consumer(a)
        during = write(a, "user:b", 30)
        live.expect(b, during)
        c.start("--shards=1")
        wait_until_whole([a, b, c])
        late.expect(c, during)

        d = a.join("d")
        wait_until_whole([a, b, c, d])
        expected |= during | write(d, "user:c", 30)
        a.control("partitions", "128")
        a.control("leave", "2")
        wait_until("the node to leave", lambda: b.process.poll() is not None)
        wait_until_whole([a, c, d])
        paused.expect(d, expected | write(c, "user:d", 30))

        paused.drain(a.client)
        c.kill()
        d.kill()
        with self.assertRaisesRegex(redis.ResponseError, "^NOQUORUM"):
            for _ in range(100):
                paused.cursor = a.client.execute_command("DCHANGES", paused.cursor)[0]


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
        self.node = Node(self.sandbox, "a", "--flush=yes")
        self.mirror = [str(BINARIES / "martlet-dump"), "mirror"]
        self.mirror += ["--node", f"{HOST}:{self.node.port}"]

    def test_all_types_over_tls_through_restarts(self) -> None:
        sandbox, source = self.sandbox, self.node.client
        sandbox.run(str(BINARIES / "martletctl"), "tls", "init", "--dir", "tls", HOST)
        files = f"--tls-cert-file tls/{HOST}.crt --tls-key-file tls/{HOST}.key"

        def settings(port: int) -> str:
            user = f"--user mirror on >s3cr:et {TARGET_RULES}"
            return f"--port 0 --tls-port {port} {files} --tls-auth-clients no {user}"

        server, port = sandbox.start_redis(settings)
        tls = {"ssl": True, "ssl_ca_certs": str(sandbox.folder / "tls/ca.crt")}
        target = connect(port, **tls)
        source.execute_command("ACL", "SETUSER", "reader", "on", ">pw", *SOURCE_RULES.split())
        sandbox.environment["MARTLET_PASSWORD"] = "pw"
        mirror = [*self.mirror, "--whole-max", "4096", "--target-cacert", "tls/ca.crt"]
        mirror += ["--user", "reader"]
        output = sandbox.run(*mirror, f"rediss://mirror:wr0ng@{HOST}:{port}", status=1)
        self.assertIn("WRONGPASS", output)
        self.assertNotIn("wr0ng", output)
        mirror.append(f"rediss://mirror:s3cr%3Aet@{HOST}:{port}")
        self.assertIn("change stream is off", sandbox.run(*mirror, status=1))
        self.node.control("keyspace", "set", "", "changes=24h")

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
        process = sandbox.start("mirror.log", *mirror)
        wait_until("the first copy", lambda: "following changes" in sandbox.log("mirror.log"))
        self.assertEqual(contents(target), contents(source))
        source.delete("hash")
        source.persist("large")
        connect(self.node.port, db=5).sadd("set", "m")
        wait_until("the changes", lambda: "db5" in target.info("keyspace") and is_equal())

        process.kill()
        process.wait()
        source.rename("zset", "moved")
        output = sandbox.run(*mirror, "--once")
        self.assertNotIn("copying", output)
        self.assertEqual(contents(target), contents(source))
        source.set("refused", 1)
        target.config_set("min-replicas-to-write", 1)
        self.assertIn("min-replicas-to-write 0", sandbox.run(*mirror, status=1))
        target.config_set("min-replicas-to-write", 0)

        process = sandbox.start("mirror.log", *mirror)
        wait_until("the refused key", is_equal)
        server.kill()
        server.wait()
        sandbox.start_redis(settings, port)
        wait_until("the second copy", lambda: "following changes" in sandbox.log("mirror.log"))
        target = connect(port, **tls)
        self.assertEqual(contents(target), contents(source))
        source.flushall()
        wait_until("the flush", lambda: not target.info("keyspace"))
        self.assertNotIn("s3cr", sandbox.log("mirror.log"))

    def test_failovers_of_the_target(self) -> None:
        def settings(port: int) -> str:
            return f"--port {port} --repl-diskless-sync-delay 0 --dbfilename {port}.rdb"

        (_, port), (server, other_port) = (self.sandbox.start_redis(settings) for _ in range(2))
        first, second = connect(port), connect(other_port)
        self.node.control("keyspace", "set", "", "changes=24h")

        def attach(replica: Any, primary_port: int) -> None:
            replica.execute_command("REPLICAOF", HOST, primary_port)
            wait_until("the replica", lambda: replica.info()["master_link_status"] == "up")

        def expect(target: Any, value: bytes) -> None:
            call(self.node.client, "SET", "k", value)
            wait_until("the write", lambda: target.get("k") == value)

        attach(second, port)
        replica_url = f"redis://{HOST}:{other_port}"
        self.assertIn("is a replica", self.sandbox.run(*self.mirror, replica_url, status=1))
        self.sandbox.start("mirror.log", *self.mirror, f"redis://{HOST}:{port}")
        expect(second, b"1")
        second.execute_command("REPLICAOF", "NO", "ONE")
        attach(first, other_port)
        expect(second, b"2")
        expect(first, b"3")
        server.kill()
        first.execute_command("REPLICAOF", "NO", "ONE")
        expect(first, b"4")

    def test_once_ends_while_fields_expire(self) -> None:
        _, port = self.sandbox.start_redis(lambda port: f"--port {port}")
        self.node.control("keyspace", "set", "", "changes=24h")
        self.node.client.hset("hash", mapping=dict.fromkeys([*range(10_000), "lasting"], "v"))
        # For two minutes, a field expires in less time than reading the hash takes.
        start_ms = 1000 * self.node.client.time()[0]
        pipeline = self.node.client.pipeline(transaction=False)
        for number in range(2400):
            time_ms = start_ms + 50 * number
            pipeline.execute_command("HPEXPIREAT", "hash", time_ms, "FIELDS", 1, number)
            if number % 100 == 99:
                # A busy node may reject some of them.
                pipeline.execute(raise_on_error=False)
        url = f"redis://{HOST}:{port}"
        self.sandbox.run(*self.mirror, "--once", "--whole-max", "4096", url, status=3)
        self.assertEqual(call(self.node.client, "HGET", "hash", 2399), b"v")
        self.assertEqual(connect(port).hget("hash", "lasting"), b"v")

    def test_one_keyspace_to_a_redis_cluster(self) -> None:
        def settings(port: int) -> str:
            return (
                f"--port {port} --cluster-enabled yes --cluster-port {reserve_port()} "
                f"--cluster-config-file nodes-{port}.conf"
            )

        servers, ports = zip(*(self.sandbox.start_redis(settings) for _ in range(2)))
        first, second = (connect(port) for port in ports)
        first.execute_command("CLUSTER ADDSLOTSRANGE", 0, 8191)
        second.execute_command("CLUSTER ADDSLOTSRANGE", 8192, 16383)
        bus = second.config_get("cluster-port")["cluster-port"]
        first.execute_command("CLUSTER MEET", HOST, ports[1], bus)
        wait_until(
            "a Redis Cluster",
            lambda: all(one.cluster("INFO")["cluster_state"] == "ok" for one in (first, second)),
        )
        first.mset({"user:{b}stale": 1, "other{b}": 1})
        self.node.control("keyspace", "set", "user:", "changes=24h")
        expected = {key for _, key in write(self.node, "user:", 20)}
        write(self.node, "unjournaled:", 3)
        url = f"redis://{HOST}:{ports[0]}"
        first.execute_command("CLUSTER", "SETSLOT", 0, "MIGRATING", second.cluster("MYID"))
        waiting = self.sandbox.start("mirror.log", *self.mirror, url)
        wait_until("a retry", lambda: "is migrating slots" in self.sandbox.log("mirror.log"))
        waiting.kill()
        waiting.wait()
        first.execute_command("CLUSTER", "SETSLOT", 0, "STABLE")
        self.sandbox.run(*self.mirror, "--once", url)
        self.assertEqual({*first.keys(), *second.keys()}, expected | {b"other{b}"})

        # The second run copies nothing.
        call(self.node.client, "HSETEX", "user:h", "EX", 9000, "FIELDS", 1, "f", "v")
        for _ in range(2):
            self.assertIn("their TTLs", self.sandbox.run(*self.mirror, "--once", url, status=3))
        # The URL's server fails, and the other one takes its slots.
        gone = first.cluster("MYID")
        servers[0].kill()
        second.execute_command("CLUSTER", "FORGET", gone)
        second.execute_command("CLUSTER ADDSLOTSRANGE", 0, 8191)
        wait_until("the slots", lambda: second.cluster("INFO")["cluster_state"] == "ok")
        self.sandbox.run(*self.mirror, "--once", url, status=3)
        self.assertEqual({*second.keys()}, expected | {b"user:h"})
        own = f"redis://{HOST}:{self.node.port}"
        self.assertIn("is a node of the cluster", self.sandbox.run(*self.mirror, own, status=1))


if __name__ == "__main__":
    unittest.main()
