"""Migrations from real Redis servers to real nodes. tools/check-follow runs these tests."""

import itertools
import json
import os
import re
import shlex
import signal
import subprocess
import tempfile
import threading
import time
import unittest
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from pathlib import Path

from harness import suites
from harness.checks import ReplyError
from harness.nodes import SMALL, Node, Nodes, wait_until_settled
from harness.ports import HOST, reserve_port
from harness.programs import Process, run
from harness.redis_server import Redis
from harness.waiting import TIMEOUT_SECONDS, wait_for
from manual.examples import matches, steps

from .facade import DENIED, UNKNOWN, Facade, document, payload, reply
from .programs import Follower, call_cluster, contents, source_program

BINARIES = Path(os.environ["BINARIES"])
DUMP = BINARIES / "martlet-dump"
JOB = Path(__file__).with_name("job.rb")
MANUAL = Path(__file__).parents[3] / "docs/migration.md"
# An overloaded machine must not make a cut-over give up.
PATIENCE = ["--pause-max", TIMEOUT_SECONDS]
soak_only = unittest.skipUnless("SOURCES" in os.environ, "needs --soak")

ALL_TYPES = """
    SET @s text; APPEND @s more; SETRANGE @s 20 x; SETBIT @bits 100 1; BITFIELD @bits INCRBY u8 0 7
    INCRBY @n 5; INCRBYFLOAT @f 1.5; MSET @a 1 @b 2; MSETNX @c 1 @d 2; GETDEL @d; RENAME @c @e
    SETEX @t1 9000 v; SET @t2 v PX 9000000; SET @t3 v; EXPIRE @t3 9000; GETEX @a EX 9000
    SET @t4 v EX 9000; PERSIST @t4; RPUSH @l a b c d e; LPOP @l; LINSERT @l BEFORE c x; LSET @l 0 y
    BLMOVE @l @l2 LEFT RIGHT 0; SORT @l ALPHA STORE @sorted; SADD @set 1 2 3 a b; SPOP @set
    SADD @ints 1 2 3; SUNIONSTORE @union @set @ints; HSET @h a 1 b 2; HINCRBYFLOAT @h a 0.25
    EXPIRE @h 9000; ZADD @z 1 a 2.5 b inf c -0 d; ZINCRBY @z 0.1 a; ZPOPMAX @z
    ZUNIONSTORE @zu 2 @z @ints; GEOADD @geo 13.4 52.5 berlin; PFADD @hll a b c; PFCOUNT @hll
    PFMERGE @hll2 @hll; XADD @x * a 1; XADD @x MAXLEN ~ 100 * b 2; XADD @x * c 3
    XGROUP CREATE @x g 0; XREADGROUP GROUP g one COUNT 2 STREAMS @x >
    XAUTOCLAIM @x g two 0 0 COUNT 1
    XGROUP CREATE @empty g $ MKSTREAM; MULTI; INCR @n; SELECT 3; SET @s three; EXEC
    COPY @s @copy DB 15; SET @moved v; MOVE @moved 0; PUBLISH channel message
"""
MANAGED = "ACL SETUSER default -psync -sync -replconf -config"
LIBRARY = "#!lua name=@\nredis.register_function('@', function() return 7 end)"


class Migrating(unittest.TestCase):
    program = "redis-server"

    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.spool = self.folder / "spool"
        self.is_over = threading.Event()

    def redis(self, *options: object) -> Redis:
        return self.enterContext(Redis(self.folder, *options, program=self.program))

    def cluster(self, count: int = 1, **settings: object) -> Node:
        settings = SMALL | {"shards": 2 if count == 1 else 1} | settings
        self.nodes = self.enterContext(Nodes(self.folder, BINARIES, settings)).cluster(count)
        wait_until_settled(self.nodes)
        return self.nodes[0]

    def spawn(self, line: list[object], log: str, **variables: str) -> Process:
        return self.enterContext(Process(line, self.folder / log, variables))

    def follow(self, url: str, *options: object) -> Follower:
        line = [DUMP, "follow", "--node", self.nodes[0].address, "--spool", self.spool, *options]
        log = self.folder / "follower"
        self.follower = self.enterContext(Follower([*line, url, "--json"], log))
        return self.follower

    def tool(self, name: str, *options: object, status: int = 0) -> str:
        return run(DUMP, name, "--spool", self.spool, *options, status=status)

    def catch_up(self, source: Redis, node: Node | None = None) -> None:
        reader = node or self.nodes[0]
        # The first mark may be anywhere in the snapshot. The second follows it.
        for _ in range(2):
            mark = call_cluster(source.port, "INCR", "mark")
            self.follower.expect(
                "the follower", lambda n=mark: int(reader.call("GET", "mark") or 0) == n)

    def cut_over(self, *options: object) -> str:
        output = self.tool("cutover", *PATIENCE, *options)
        self.follower.expect_exit(0)
        return output

    def mirror(self, source: Redis | Facade, *options: object, status: int = 0) -> str:
        line = ["mirror", "--once", "--node", self.nodes[0].address, *options, source.url]
        return run(DUMP, *line, "--state", self.folder / "mirror.json", status=status)

    def check(self, url: str, *options: object, status: int = 0) -> str:
        line = ["follow", "--check", "--node", self.nodes[0].address, *options, url]
        return run(DUMP, *line, status=status)

    def refuse_cutover_while_written(self, source: Redis) -> None:
        line = [DUMP, "cutover", "--spool", self.spool, "--no-fence", *PATIENCE]
        cutover = self.spawn(line, "cutover")
        wait_for("the cut-over", lambda: source.call("INCR", "late") and cutover.poll() is not None)
        self.assertIn("is still receiving writes", cutover.expect_exit(1))
        with self.assertRaisesRegex(ReplyError, "READONLY"):
            self.nodes[0].call("SET", "k", "v")

    def differences(self) -> list[tuple[int, str]]:
        report = json.loads(self.tool("verify", "--json", status=1).splitlines()[-1])
        return sorted((each["database"], each["key"]) for each in report["differences"])

    def write_until_refused(self, write: Callable[[int], object]) -> Future[int]:
        """The result is the number of acknowledged writes."""

        def work() -> int:
            for count in itertools.count():
                try:
                    write(count)
                except ReplyError as error:
                    self.assertIn("NOREPLICAS", str(error))
                    return count
                # On an overloaded machine, the follower must still be able to catch up.
                is_lagging = hasattr(self, "follower") and self.follower.is_lagging
                if self.is_over.wait(1 if is_lagging else 0.05):
                    break
            raise AssertionError("the source has never refused a write")

        pool = self.enterContext(ThreadPoolExecutor(1))
        self.addCleanup(self.is_over.set)
        return pool.submit(work)


class EverySource(Migrating):
    """What is tested with each product and version."""

    def test_sidekiq_jobs_run_once_through_crashes(self) -> None:
        source, node = self.redis(), self.cluster(3)

        def sidekiq(url: str) -> Process:
            line = ["sidekiq", "--require", JOB, "--concurrency", 2]
            return self.spawn(line, "worker", REDIS_URL=url, RUBYOPT="-W0")

        def increment(number: int) -> None:
            source.call("EVAL", "redis.call('INCR', KEYS[1]) redis.call('RPUSH', KEYS[2], ARGV[1])",
                        2, "counter", f"log:{number % 8}", number)

        worker = sidekiq(source.url)
        line = ["ruby", "-W0", "-r", JOB, "-e", "puts enqueue_until_refused"]
        producer = self.spawn(line, "producer", REDIS_URL=source.url)
        increments = self.write_until_refused(increment)
        wait_for("jobs to run", lambda: source.call("HLEN", "runs") > 10)
        for _ in range(3):
            self.follow(source.url)
            self.catch_up(source)
            self.follower.kill()
        self.follow(source.url)
        self.catch_up(source)
        node.kill()
        self.catch_up(source, self.nodes[1])
        node.start()
        self.assertIn("no difference", self.tool("verify"))

        source.secretly("INCRBY", "counter", 1000)
        self.assertEqual(self.differences(), [(0, "counter")])
        self.assertIn("'counter'", self.tool("cutover", *PATIENCE, status=1))
        source.secretly("DECRBY", "counter", 1000)

        worker.terminate()
        worker.wait(TIMEOUT_SECONDS)
        wait_for("a backlog", lambda: source.call("LLEN", "queue:default") > 10)
        self.assertIn(f"min-replicas-to-write to 1000000 on {source.address}", self.cut_over())
        self.assertIn("no difference", self.tool("verify"))
        self.assertEqual(source.field("sync_full"), "1")
        count = increments.result(TIMEOUT_SECONDS)
        self.assertEqual(int(node.call("GET", "counter")), count)
        for start in range(8):
            logged = node.call("LRANGE", f"log:{start}", 0, -1)
            self.assertEqual(list(map(int, logged)), list(range(start, count, 8)))

        jobs = int(producer.expect_exit(0).split()[-1])
        self.assertLess(node.call("HLEN", "runs"), jobs)
        worker = sidekiq(f"redis://{node.address}")
        wait_for("the jobs", lambda: int(node.call("GET", "done")) >= jobs)
        self.assertEqual(node.call("LLEN", "queue:default"), 0)
        self.assertEqual(node.call("HVALS", "runs"), [b"1"] * jobs)

    def test_all_types_arrive_in_the_snapshot_and_in_the_stream(self) -> None:
        source, node = self.redis(), self.cluster(value_max="64kb")
        version = [int(part) for part in source.field("redis_version").split(".")]
        has_field_ttls = source.call("COMMAND", "INFO", "hexpire") != [None]

        def fill(prefix: str) -> None:
            source.run(ALL_TYPES.replace("@", prefix))
            # Its value is written in parts.
            source.call("RPUSH", prefix + "large", *(os.urandom(20_000) for _ in range(10)))
            payload = source.call("DUMP", prefix + "large")
            source.call("RESTORE", prefix + "copy", 9_000_000, payload)
            if version >= [7]:
                source.call("FUNCTION", "LOAD", LIBRARY.replace("@", prefix))
            if has_field_ttls:
                source.run(f"HSET {prefix}ttl a 1 b 2; HEXPIRE {prefix}ttl 9000 FIELDS 1 a")

        fill("old")
        self.follow(source.url)
        self.catch_up(source)
        fill("new")
        source.run("SELECT 5; SET flushed v; FLUSHDB; SET kept v")
        self.catch_up(source)
        databases = [0, 3, 5, 15]
        self.assertEqual(contents(node, databases), contents(source, databases))
        self.assertIn("no difference", self.tool("verify"))
        for prefix in ["old", "new"] if version >= [7] else []:
            self.assertEqual(node.call("FCALL", prefix, 0), 7)
            self.assertEqual(
                node.call("PEXPIRETIME", prefix + "t1"), source.call("PEXPIRETIME", prefix + "t1"))
        for prefix in ["old", "new"] if has_field_ttls else []:
            words = ["HPEXPIRETIME", prefix + "ttl", "FIELDS", "2", "a", "b"]
            self.assertEqual(node.call(*words), source.call(*words))

        for command in ["DEL olds", "SET extra v", "HSET newh a 9", "EXPIRE oldt1 99000",
                        "LSET newlarge 7 x", "XGROUP SETID oldx g 0"]:
            source.secretly(*command.split())
        planted = ["extra", "newh", "newlarge", "olds", "oldt1", "oldx"]
        self.assertEqual(self.differences(), [(0, key) for key in planted])

        source.run("FLUSHALL; SET after v")
        self.catch_up(source)
        self.cut_over()
        self.assertEqual(contents(node, databases), contents(source, databases))

    def test_a_source_that_refuses_replicas(self) -> None:
        source, node = self.redis("--notify-keyspace-events", "EA"), self.cluster()
        has_functions = source.call("COMMAND", "INFO", "function") != [None]
        source.run(ALL_TYPES.replace("@", "old") + MANAGED)
        self.assertIn("refuses REPLCONF", self.check(source.url))
        self.follow(source.url, "--exclude", "private")
        self.catch_up(source)
        source.run(ALL_TYPES.replace("@", "new") + "SELECT 5; SET flushed v")
        self.follower.expect("a new key", lambda: "db5" in node.info())
        # A flush names no key.
        source.run("SELECT 5; FLUSHDB")
        self.follower.expect("the flush", lambda: "db5" not in node.info())
        source.run("MULTI; CLIENT KILL TYPE pubsub; SET unheard v; EXEC")
        self.follower.expect("a new pass", lambda: node.call("GET", "unheard"))
        self.assertIn("no difference", self.tool("verify"))
        self.assertIn("--no-fence", self.tool("cutover", status=1))
        self.refuse_cutover_while_written(source)

        # No notification names these.
        source.run("XREADGROUP GROUP g one STREAMS oldx >; ACL SETUSER default -psubscribe")
        source.run("CLIENT KILL TYPE pubsub; DEL olds; SET lock v PX 9000000; SET private v")
        if has_functions:
            source.call("FUNCTION", "LOAD", LIBRARY.replace("@", "late"))
        self.assertIn("no difference is left", self.tool("cutover", "--no-fence"))
        self.follower.expect_exit(0)
        source.call("DEL", "private")
        databases = [0, 3, 5, 15]
        self.assertEqual(contents(node, databases), contents(source, databases))
        if has_functions:
            self.assertEqual(node.call("FCALL", "late", 0), 7)


class Mirroring(Migrating):
    def test_a_source_near_its_maxmemory_evicts_nothing(self) -> None:
        source, node = self.redis("--maxmemory-policy", "allkeys-lru"), self.cluster()
        for number in range(24):
            source.call("SET", f"value:{number}", os.urandom(500_000))
        for number in range(100):
            source.call("HSET", "hash", number, os.urandom(40_000))
            source.call("XADD", "stream", "*", "f", os.urandom(20_000))
        source.run("XGROUP CREATE stream g 0; XREADGROUP GROUP g one COUNT 3 STREAMS stream >")
        self.follow(source.url)
        self.catch_up(source)
        source.call("CONFIG", "SET", "maxmemory", int(source.field("used_memory")) + (3 << 20))
        source.secretly("HSET", "hash", 7, "other")
        self.assertEqual(self.differences(), [(0, "hash")])
        self.assertEqual(source.field("evicted_keys"), "0")
        source.call("HSET", "hash", 7, "same")
        self.refuse_cutover_while_written(source)
        self.cut_over()
        self.tool("cutover", "--undo")
        node.martletctl("keyspace", "set", "", "changes=1h")
        node.call("HSET", "hash", *(word for n in range(9) for word in (f"new{n}", b"x" * 50_000)))
        self.assertRegex(self.mirror(source, "--match", "hash", status=1), "'hash'.*would evict")
        # A replication backlog counts towards maxmemory, and any writes fill it.
        source.call("CONFIG", "SET", "repl-backlog-size", "64kb")
        self.mirror(source, "--match", "value:*")
        self.assertEqual(source.field("evicted_keys"), "0")

    def test_a_mirror_harms_no_source_after_a_failed_cutover(self) -> None:
        source, node = self.redis("--maxmemory-policy", "allkeys-lru"), self.cluster()
        node.martletctl("keyspace", "set", "", "changes=1h")
        node.martletctl("keyspace", "set", "quota:", "size-max=1gb")
        source.call("SET", "private", "only")
        self.follow(source.url)
        self.catch_up(source)
        self.follower.kill()
        self.assertIn("size bounds", self.tool("cutover", status=1))
        node.call("DFOLLOW", "STOP")
        self.assertIn("has not been cut over", self.mirror(source, status=1))

        source.call("CONFIG", "SET", "maxmemory", int(source.field("used_memory")) + (1 << 20))
        for number in range(50):
            wait_for("writes", partial(node.call, "SET", number, os.urandom(40_000)))
        output = self.mirror(source, "--force", "--exclude", "private", status=1)
        self.assertIn("would evict", output)
        self.assertEqual(source.field("evicted_keys"), "0")

    def test_a_mirror_spares_what_was_not_copied(self) -> None:
        source, node = self.redis(), self.cluster(value_max="64kb")
        source.run("MSET a 1 b 2 private:1 only private:2 only; SETRANGE big 100000 x")
        self.follow(source.url, "--exclude", "big", "--exclude", "private:*")
        self.catch_up(source)
        node.martletctl("keyspace", "set", "", "changes=1h")
        self.assertIn("has not been cut over", self.mirror(source, status=1))
        self.cut_over()
        self.tool("cutover", "--undo")
        node.call("DEL", "b")
        self.assertIn("'private:*'", self.mirror(source))
        self.assertEqual(source.call("EXISTS", "b", "big", "private:1", "private:2"), 3)
        node.call("SET", "private:1", "other")
        self.assertIn("'private:1'", self.mirror(source, status=3))
        self.assertEqual(source.call("GET", "private:1"), b"only")

        # As after an import that has skipped a key and a database.
        (self.folder / "mirror.json").unlink()
        source.run("SETRANGE skipped 100000 x; SET stale v; SELECT 2; SET elsewhere v")
        self.assertRegex(self.mirror(source, status=3), "(?s)'elsewhere'.*'skipped'")
        self.assertEqual((source.call("EXISTS", "skipped", "stale"), source.field("db2")[:6]),
                         (1, "keys=1"))
        self.mirror(source, "--force", "--exclude", "big")
        self.assertEqual(sorted(source.call("KEYS", "*")), [b"a", b"big", b"mark", b"private:1"])

    def test_the_manual(self) -> None:
        source, node = self.redis(), self.cluster()
        source.run("MSET a 1 b 2; SWAPDB 8 9")
        places = {
            "redis.example:6379": source.address, "-h redis.example": f"-p {source.port}",
            "10.0.0.1:7379": node.address, "-h 10.0.0.1 -p 7379": f"-p {node.port}",
            "/var/spool/martlet": str(self.spool)}
        text = "".join(re.findall(r"```console migration\n(.*?)```", MANUAL.read_text(), re.DOTALL))
        for place, actual in places.items():
            text = text.replace(place, actual)
        self.assertGreater(len(steps(text)), 6)
        for command, expected in steps(text):
            name, *words = shlex.split(command)
            program = DUMP if name == DUMP.name else name
            if words[0] == "follow" and "--check" not in words:
                follower = self.spawn([program, *words], "follower")
                follower.expect(
                    command, lambda a=expected, b=follower: matches(a + "...", b.output))
                continue
            patience = PATIENCE if words[0] == "cutover" and "--undo" not in words else []
            output = run(program, *words, *patience, status=3 if "--check" in words else 0)
            self.assertTrue(matches(expected, output), f"{command}\n{output}")
        follower.expect_exit(0)

        node.call("SET", "a", "after the cut-over")
        node.call("DEL", "b")
        enable, mirror = re.findall(r"^    (martlet.* (?:changes=|mirror ).*)", MANUAL.read_text(),
                                    re.MULTILINE)
        node.martletctl(*shlex.split(enable)[1:])
        for place, actual in places.items():
            mirror = mirror.replace(place, actual)
        run(DUMP, *shlex.split(mirror)[1:], "--once", "--state", self.folder / "mirror.json")
        self.assertEqual(source.call("MGET", "a", "b"), [b"after the cut-over", None])


class Following(Migrating):
    def test_the_cluster_has_one_writer_and_no_expiry(self) -> None:
        source, node = self.redis("--enable-debug-command", "yes"), self.cluster()
        node.call("SET", "stale", "v")
        self.assertIn("'stale'", self.follow(source.url).expect_exit(1))
        node.call("DEL", "stale")
        blocked = self.enterContext(node.connect())
        blocked.socket.sendall(b"BLPOP queue 0\r\n")
        wait_for("a blocked client", lambda: node.info()["blocked_clients"] == "1")
        self.follow(source.url)
        source.run("DEBUG SET-ACTIVE-EXPIRE 0; RPUSH queue job")
        self.catch_up(source)
        self.assertIn(b"READONLY", blocked.stream.readline())
        for command in ["SET k v", "DEL mark", "FLUSHALL", "FLUSHDB", "FUNCTION FLUSH",
                        "LPOP queue", "DCALL W 1 DO INCR n", "DKEYS DELETE *",
                        "EVAL redis.call('incr','n') 0"]:
            with self.assertRaisesRegex(ReplyError, "READONLY", msg=command):
                node.call(*command.split())

        # The follower lags until the first TTLs have passed.
        self.follower.kill()
        source.run("MULTI; SET kept 1 PX 500; INCR kept; PERSIST kept; SET late 1 PX 500; EXEC")
        time.sleep(0.6)
        self.follow(source.url)
        self.catch_up(source)
        self.assertEqual(node.call("MGET", "kept", "late"), [b"2", b"1"])
        self.cut_over()
        self.assertEqual(node.call("MGET", "kept", "late"), [b"2", None])
        self.assertEqual(node.call("LPOP", "queue"), b"job")

    def test_a_batch_runs_once_or_not_at_all(self) -> None:
        node = self.cluster(3)
        with self.assertRaisesRegex(ReplyError, "NOFOLLOWER"):
            node.call("DAPPLY", "f:1", "", "a", 2, "INCR", "n")
        node.call("DFOLLOW", "START", "f")
        with self.assertRaisesRegex(ReplyError, "another follower"):
            node.call("DFOLLOW", "START", "g")
        for each, has_run in zip(self.nodes, [1, 0, 0]):
            self.assertEqual(each.call("DAPPLY", "f:1", "", "a", 2, "INCR", "n"), [has_run, b"a"])
        for tail in ["3 LPUSH n x", "2 INCR", "0", "1 FLUSHALL", "2 martlet.version n",
                     "2 SELECT 16"]:
            with self.assertRaises(ReplyError, msg=tail):
                node.call("DAPPLY", "f:1", "a", "b", 2, "INCR", "n", *tail.split())
        self.assertEqual(node.call("DAPPLY", "f:1", "", ""), [0, b"a"])
        self.assertEqual(node.call("GET", "n"), b"1")
        # An ordinary transaction would continue on the last node.
        for each in self.nodes[1:]:
            each.kill()
        with self.assertRaises(ReplyError):
            node.call("DAPPLY", "f:1", "a", "b", 2, "INCR", "n")
        self.nodes[1].start()
        wait_for("a majority", lambda: node.call("DAPPLY", "f:1", "a", "b", 2, "INCR", "n"))
        self.assertEqual(node.call("GET", "n"), b"2")

    def test_what_will_not_carry_over_stops_it(self) -> None:
        source, node = self.redis("--databases", 32), self.cluster(value_max="1mb")
        source.run("SET fine v; SETRANGE big 2000000 x; SELECT 20; SET far v")
        report = run(DUMP, "follow", "--check", "--node", node.address, source.url, status=3)
        self.assertRegex(report, "(?s)database 20.*'big'")
        self.assertRegex(self.follow(source.url).expect_exit(1), "(?s)'far'.*'big'")
        self.assertEqual((node.call("DBSIZE"), node.call("DEL", "writable")), (0, 0))
        self.follow(source.url, "--exclude", "big", "--exclude", "far")
        self.catch_up(source)

        source.run("INCR n; SET grows v; SETRANGE grows 2000000 x; INCR n")
        self.assertRegex(self.follower.expect_exit(1), "(?s)SETRANGE.*key 'grows'.*DFOLLOW STOP")
        self.assertEqual(node.call("GET", "n"), b"1")
        self.follow(source.url, "--exclude", "grow*")
        self.catch_up(source)
        self.assertEqual(node.call("MGET", "n", "grows"), [b"2", None])

        source.run("DEL big grows; SELECT 20; FLUSHDB")
        self.follower.kill()
        self.follow(source.url, "--resync")
        source.run("SETRANGE grows 2 x; SET mark 100")
        self.catch_up(source)
        self.assertEqual(contents(node), contents(source))

    def test_what_cannot_be_replayed_is_copied(self) -> None:
        source, node = self.redis(), self.cluster()
        node.martletctl("keyspace", "set", "cache:", "size-max=1mb", "evict=lru")
        self.follow(source.url, "--exclude", "private")
        source.call("SET", "cache:large", os.urandom(1_500_000))
        self.catch_up(source)

        # The follower copies keys as they are at the end, and must skip the commands before that.
        self.follower.kill()
        source.run("""
            RPUSH private a b c; RENAME private list; RPUSH list d; LMOVE list other LEFT LEFT
            RPUSH other e; SELECT 1; SET private 1; RENAME private n; FLUSHDB; INCR n; INCR n""")
        self.follow(source.url)
        self.catch_up(source)
        source.run("RPUSH list f; LMOVE list other LEFT LEFT")
        self.catch_up(source)
        self.assertEqual(contents(node, [0, 1]), contents(source, [0, 1]))
        self.assertEqual(source.field("sync_full"), "1")

        source.run("SWAPDB 0 1; SET mark 100")
        self.catch_up(source)
        self.assertIn("unsupported command SWAPDB", self.follower.output)
        self.assertEqual(contents(node, [0, 1]), contents(source, [0, 1]))

    def test_the_spool_is_bounded_and_checked(self) -> None:
        source, node, size_max = self.redis(), self.cluster(), 4 << 20
        self.follow(source.url, "--spool-max", size_max)
        self.catch_up(source)
        node.kill()
        for number in range(100):
            source.call("SET", f"key:{number % 5}", os.urandom(100_000))
            source.call("INCR", "n")
        self.follower.expect_output("the spool is full")
        self.assertLessEqual(sum(path.stat().st_size for path in self.spool.iterdir()), size_max)
        self.follower.kill()
        node.start()
        segments = sorted(self.spool.glob("1.1.[0-9]*"), key=lambda path: int(path.suffix[1:]))
        intact = segments[1].read_bytes()
        segments[1].write_bytes(intact[:100] + bytes([intact[100] ^ 1]) + intact[101:])
        self.assertIn("is corrupt", self.follow(source.url).expect_exit(1))
        segments[1].write_bytes(intact)
        # A torn write at the end is fetched again.
        last = max(self.spool.glob("1.1.[0-9]*"), key=lambda path: int(path.suffix[1:]))
        last.write_bytes(last.read_bytes()[:-5])
        self.follow(source.url)
        self.catch_up(source)
        self.assertEqual(contents(node), contents(source))
        self.assertEqual(source.field("sync_full"), "1")

    def test_tls_and_an_acl_user(self) -> None:
        certificate, key, port = self.folder / "certificate", self.folder / "key", reserve_port()
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
            "-nodes", "-subj", "/CN=redis", "-addext", f"subjectAltName=IP:{HOST}",
            "-keyout", key, "-out", certificate)
        source = self.redis(
            "--tls-port", port, "--tls-cert-file", certificate, "--tls-key-file", key,
            "--tls-ca-cert-file", certificate)
        node = self.cluster()
        own_rules = re.findall(r"ACL SETUSER follower on >\S+ (.*)", MANUAL.read_text())[0]
        node.call("ACL", "SETUSER", "follower", "on", "nopass", *own_rules.split())
        source.run(ALL_TYPES.replace("@", "old"))
        rules = re.findall(r"ACL SETUSER martlet on >\S+ (.*)", MANUAL.read_text())[0]
        source.run(f"ACL SETUSER martlet on >se@cret {rules}; SET k v")
        url = f"rediss://martlet:se%40cret@{HOST}:{port}"
        options = ["--source-cert", certificate, "--source-key", key, "--user", "follower"]
        output = self.follow(url, *options).expect_exit(1)
        self.assertIn("certificate", output)
        options += ["--source-cacert", certificate]
        output += self.follow(url.replace("se%40", "no"), *options).expect_exit(1)
        self.assertIn("WRONGPASS", output)
        output += run(DUMP, "follow", "--check", "--node", self.nodes[0].address, *options, url)
        self.follow(url, *options)
        self.catch_up(source)
        source.run(ALL_TYPES.replace("@", "new") + "SELECT 3; FLUSHDB")
        source.call("FUNCTION", "LOAD", LIBRARY.replace("@", "new"))
        self.assertIn("MARTLET_SOURCE_PASSWORD", self.tool("verify", status=1))
        source.secretly("SET", "k", "other")
        output += self.tool("verify", url, status=1)
        self.assertIn("key 'k'", output)
        source.call("SET", "k", "v")
        output += self.cut_over(url) + self.follower.output
        self.assertNotIn("cret", output)
        self.assertEqual(node.call("ACL", "LOG"), [])
        for path in self.spool.iterdir():
            self.assertNotIn(b"cret", path.read_bytes())


BITS = {"long": [7, 100_000, 150_000_000], "short": [3, 900_000], "tail": [140_000_000]}


class Bitmaps(Migrating):
    """Strings beyond `value-max`, which the cluster stores as pages."""

    def expect_bits(self, server: Node | Redis) -> None:
        for key, bits in BITS.items():
            self.assertEqual(server.call("STRLEN", key), bits[-1] // 8 + 1)
            self.assertEqual(server.call("BITCOUNT", key), len(bits))
            self.assertEqual([server.call("GETBIT", key, bit) for bit in bits], [1] * len(bits))
        self.assertGreater(server.call("TTL", "long"), 0)

    def test_they_come_from_a_redis_and_go_back(self) -> None:
        source, node = self.redis(), self.cluster()
        source.call("SETBIT", "long", 150_000_000, 1)
        source.call("EXPIRE", "long", 9000)
        self.follow(source.url)
        self.catch_up(source)
        source.call("SETBIT", "other", 140_000_000, 1)
        source.call("RESTORE", "tail", 0, source.call("DUMP", "other"))
        for key, bits in BITS.items():
            for bit in bits:
                source.call("SETBIT", key, bit, 1)
        self.catch_up(source)
        self.assertIn("no difference", self.tool("verify"))
        self.cut_over()
        self.expect_bits(node)
        self.assertLess(node.call("MEMORY", "USAGE", "long"), 5000)

        target = self.redis()
        node.martletctl("keyspace", "set", "", "changes=1h")
        self.mirror(target)
        self.expect_bits(target)
        for name, options in [("dump", []), ("rdb", ["--format", "rdb"])]:
            run(DUMP, "export", "--node", node.address, *options, self.folder / name)
            node.call("DEL", *BITS)
            run(DUMP, "import", "--node", node.address, self.folder / name)
            self.expect_bits(node)

    @soak_only
    def test_one_that_fits_no_reply_is_exported_in_parts(self) -> None:
        node, part = self.cluster(), os.urandom(1 << 20)
        for number in range(70):
            node.call("SETRANGE", "dense", number << 21, part)
        run(DUMP, "export", "--node", node.address, self.folder / "dump")
        node.call("DEL", "dense")
        run(DUMP, "import", "--node", node.address, self.folder / "dump")
        self.assertEqual(node.call("BITCOUNT", "dense"), 70 * int.from_bytes(part).bit_count())
        self.assertEqual(node.call("GETRANGE", "dense", 69 << 21, -1), part)


class Disguised(Migrating):
    """A Redis behind a `Facade`."""

    def setUp(self) -> None:
        super().setUp()
        self.source, self.node = self.redis(), self.cluster()
        self.facade = self.enterContext(Facade(self.source))

    def fill(self, count: int) -> None:
        self.source.call("MSET", *(word for n in range(count) for word in (f"key:{n}", n)))

    def begin(self) -> None:
        self.follow(self.facade.url).expect("the first key", lambda: self.node.call("DBSIZE"))

    def finish(self) -> str:
        output = self.tool("cutover", "--no-fence")
        self.follower.expect_exit(0)
        return output

    def refuse_to_follow(self, pattern: str) -> None:
        """Both commands name the cause, and the cluster is left as it was."""
        self.assertRegex(self.check(self.facade.url, status=3), pattern)
        self.assertRegex(self.follow(self.facade.url).expect_exit(1), pattern)
        self.assertEqual((self.node.call("DBSIZE"), self.node.call("DEL", "writable")), (0, 0))


class Providers(Disguised):
    """Sources that say little about themselves."""

    def setUp(self) -> None:
        super().setUp()
        self.facade.always(reply(b"# Server\r\nredis_version:7.1\r\n"), "INFO")
        self.facade.always(UNKNOWN, "MEMORY", "CLIENT")

    def test_a_serverless_cache(self) -> None:
        # It poses as a Redis Cluster of one shard.
        self.facade.always(b"-ERR SELECT is not allowed in cluster mode\r\n", "SELECT")
        self.facade.answers["CLUSTER"] = lambda words: reply({
            b"INFO": b"cluster_state:ok", b"NODES": b"",
            b"SLOTS": [[0, 16383, [HOST.encode(), self.facade.port]]]}[words[0]])
        self.fill(500)
        self.assertIn("500 keys", self.check(self.facade.url))
        self.begin()
        self.assertIn("Compared 500 keys: no difference", self.tool("verify"))
        self.source.run("DEL key:1; SET late v")
        self.assertIn("Compared 500 keys", self.finish())
        self.assertEqual(contents(self.node), contents(self.source))

        self.node.martletctl("keyspace", "set", "", "changes=1h")
        self.node.call("DEL", "late")
        self.mirror(self.facade)
        self.assertEqual(self.source.call("EXISTS", "late"), 0)

    def test_databases_are_found_without_info_or_dbsize(self) -> None:
        self.facade.always(UNKNOWN, "DBSIZE")
        self.source.run("SET a 0; SELECT 15; SET a 15")
        self.begin()
        self.assertIn("Compared 2 keys: no difference", self.tool("verify"))
        self.finish()
        self.assertEqual(contents(self.node, [0, 15]), contents(self.source, [0, 15]))

    def test_a_select_without_effect_shows_no_other_database(self) -> None:
        self.facade.always(reply("OK"), "SELECT")
        self.fill(3)
        self.assertIn("Redis 7.1, 3 keys", self.check(self.facade.url))
        self.node.martletctl("keyspace", "set", "", "changes=1h")
        self.mirror(self.facade, "--force", "--database", 1)
        self.assertEqual(self.source.call("DBSIZE"), 3)
        self.facade.always(DENIED, "SELECT")
        self.assertIn("denies SELECT", self.check(self.facade.url))

    def test_a_scan_that_misses_keys_is_no_success(self) -> None:
        self.fill(20)
        self.facade.always(UNKNOWN, "SELECT")
        self.facade.always(reply([b"0", []]), "SCAN")
        self.refuse_to_follow("SCAN returns 0 keys of database 0 .* DBSIZE counts 20")
        del self.facade.answers["SCAN"]
        self.begin()
        self.tool("verify")
        self.facade.always(reply([b"0", [b"key:%d" % n for n in range(19)]]), "SCAN")
        for line in [["verify"], ["cutover", "--no-fence"]]:
            self.assertRegex(self.tool(*line, status=1), "returns 19 keys .* counts 20")
        with self.assertRaisesRegex(ReplyError, "READONLY"):
            self.node.call("SET", "k", "v")

    def test_no_odd_reply_hides_keys(self) -> None:
        self.fill(20)
        for command in ["SELECT", "DBSIZE"]:
            self.facade.always(b"-ERR Throttled\r\n", command)
            self.assertIn(f"refused {command}: ERR", self.check(self.facade.url, status=1))
            self.facade.always(UNKNOWN, command)
            self.assertIn(f"denies {command}", self.check(self.facade.url))
            del self.facade.answers[command]
        self.facade.always(b"$-1\r\n", "DUMP")
        self.refuse_to_follow("DUMP omits")
        del self.facade.answers["DUMP"]
        self.facade.always(UNKNOWN, "SELECT")
        self.begin()
        self.tool("verify")
        self.facade.always(reply([b"0", [b"key:%d" % (n % 19) for n in range(38)]]), "SCAN")
        self.assertRegex(self.tool("verify", status=1), "returns 19 keys .* counts 20")
        self.facade.always(b"-LOADING\r\n", "SCAN")
        self.assertIn("no progress", self.tool("cutover", "--no-fence", "--timeout", 2, status=1))

    def test_what_cannot_be_read_leaves_the_cluster_writable(self) -> None:
        self.fill(20)
        self.facade.always(DENIED, "DUMP")
        self.refuse_to_follow("refused DUMP")
        del self.facade.answers["DUMP"]
        self.facade.disguise(b"future", "string", payload(b"\0\1v", version=18))
        self.refuse_to_follow(r"RDB version 18, type 0\): 'future'")


class Modules(Disguised):
    """Documents and indexes, and the formats of Redis 8.10."""

    def test_the_formats_of_redis_8_10(self) -> None:
        self.facade.disguise(b"hash", "hash", payload(b"\x1f\1\2\1a\1b\1x\1y"))
        cbor = bytes.fromhex("a1 6176 d855 48 cdcccc3d 000020c0")
        self.facade.disguise(b"json", "ReJSON-RL", payload(document(cbor)))
        self.assertIn("Decoded a sample of 2 keys", self.check(self.facade.url))
        self.begin()
        self.assertIn("no difference", self.tool("verify"))
        self.assertEqual(self.node.call("HMGET", "hash", "a", "b"), [b"x", b"y"])
        self.assertEqual(self.node.call("JSON.GET", "json"), b'{"v":[0.1,-2.5]}')

    def test_a_document_that_is_large_in_memory(self) -> None:
        self.node.call("JSON.SET", "json", "$", json.dumps(["x" * 5_000_000]))
        self.facade.disguise(b"json", "ReJSON-RL", reply(self.node.call("DUMP", "json")), 14 << 20)
        self.node.call("DEL", "json")
        self.check(self.facade.url)
        self.begin()
        self.assertIn("Compared 1 keys: no difference", self.tool("verify"))
        self.finish()
        self.assertEqual(self.node.call("JSON.STRLEN", "json", "$[0]"), [5_000_000])

        self.source.call("CONFIG", "SET", "maxmemory", "8mb")
        self.assertRegex(self.tool("verify", status=3), "maxmemory: 'json'")

    def test_index_definitions_follow_the_source(self) -> None:
        def index(*fields: str) -> list[object]:
            attributes = [
                ["identifier", name, "attribute", name, "type", *rest]
                for name, *rest in map(str.split, fields)]
            return ["index_definition", ["key_type", "HASH", "prefixes", ["book:"]],
                    "attributes", attributes]

        indexes = {
            b"books": index("year NUMERIC"), b"old": index("a TAG"), b"map": index("at GEOSHAPE")}
        self.facade.answers["FT._LIST"] = lambda _: reply(list(indexes))
        self.facade.answers["FT.INFO"] = lambda words: reply(indexes.get(words[0], []))
        self.source.run("HSET book:1 year 1999 title birds; HSET book:2 year 2020 title birds")
        self.node.call("FT.CREATE", "own", "SCHEMA", "a", "TAG")
        self.assertRegex(self.check(self.facade.url, status=3), "index 'map': .*GEO")
        self.begin()
        self.assertEqual(self.differences(), [(None, "map")])
        self.assertIn("index 'map'", self.tool("cutover", "--no-fence", status=1))

        self.node.call("FT.CREATE", "map", "SCHEMA", "a", "TAG")
        indexes[b"books"] = index("year NUMERIC SORTABLE", "title TEXT WEIGHT 2")
        del indexes[b"old"]
        self.assertIn("index 'map' is not the follower's copy", self.finish())
        self.assertEqual(sorted(self.node.call("FT._LIST")), [b"books", b"map", b"own"])
        found = wait_for("the index", lambda: self.node.call(
            "FT.SEARCH", "books", "bird @year:[1990 2000]", "NOCONTENT"))
        self.assertEqual(found, [1, b"book:1"])


class Failovers(Migrating):
    def test_a_cutover_compares_a_sample_by_itself(self) -> None:
        source, _ = self.redis(), self.cluster()
        source.run("SET k v; SET gone v")
        self.follow(source.url)
        self.catch_up(source)
        for planted, repair in [("SET k other", "SET k v"), ("DEL gone", "SET gone v")]:
            source.secretly(*planted.split())
            output = self.tool("cutover", *PATIENCE, status=1)
            self.assertRegex(output, f"key '{planted.split()[1]}'.*Nothing was changed")
            source.run(repair)
        self.assertIn("Compared a sample of 3 keys", self.cut_over())

    def test_a_failed_cutover_is_undone(self) -> None:
        source, node = self.redis("--min-replicas-max-lag", 0), self.cluster()
        self.follow(source.url)
        self.catch_up(source)
        # A replica that refuses its fence makes the cut-over fail after the primary has taken its.
        replica = self.redis("--replicaof", HOST, source.port)
        wait_for("the replica", lambda: replica.field("master_link_status") == "up")
        replica.run("ACL SETUSER default -config|set")
        self.assertIn("was undone", self.tool("cutover", *PATIENCE, status=1))
        settings = ["min-replicas-to-write", "min-replicas-max-lag"]
        self.assertEqual([source.setting(name) for name in settings], ["0", "0"])
        self.catch_up(source)
        with self.assertRaisesRegex(ReplyError, "READONLY"):
            node.call("SET", "k", "v")

        replica.run("ACL SETUSER default +@all")
        self.cut_over()
        with self.assertRaisesRegex(ReplyError, "NOREPLICAS"):
            source.call("SET", "k", "v")
        self.assertEqual(replica.setting(settings[0]), "1000000")
        self.tool("cutover", "--undo")
        self.assertEqual([source.setting(name) for name in settings], ["0", "0"])
        self.assertIn("was undone", self.tool("cutover", status=1))

    def test_no_cutover_beside_a_promoted_replica(self) -> None:
        source, node = self.redis(), self.cluster()
        replica = self.redis("--replicaof", HOST, source.port)
        wait_for("the replica", lambda: replica.field("master_link_status") == "up")
        self.assertIn("--spool-max", self.follow(source.url, "--spool-max", 1).expect_exit(1))
        self.follow(source.url)
        self.catch_up(source)
        replica.run("REPLICAOF NO ONE; SET k promoted; SET mark 100")
        wait_for("the replica to leave", lambda: source.field("connected_slaves") == "1")
        # The next one sees a source without replicas.
        self.follower.kill()
        self.follow(source.url)
        self.catch_up(source)
        for name in ["verify", "cutover"]:
            self.assertIn(f"{replica.address} is a primary too", self.tool(name, status=1))
        replica.run("CONFIG SET requirepass other")
        self.assertIn(f"--assume-stopped {replica.address}", self.tool("cutover", status=1))
        self.tool("verify", "--assume-stopped", replica.address)
        with replica.connect() as connection:
            connection.call("AUTH", "other")
            connection.call("CONFIG", "SET", "requirepass", "")
        source.process.kill()
        self.catch_up(replica)
        self.cut_over()
        self.assertEqual(node.call("GET", "k"), b"promoted")

    def test_a_failover_and_a_lost_backlog(self) -> None:
        source, node = self.redis(), self.cluster()
        replica = self.redis("--replicaof", HOST, source.port, "--repl-diskless-sync", "no")
        wait_for("the replica", lambda: replica.field("master_link_status") == "up")
        self.follow(source.url)
        source.run("INCR n; SET old v")
        self.catch_up(source)
        # Neither may be ahead of the other.
        source.run("CONFIG SET repl-ping-replica-period 9000; INCR n")
        wait_for("the replica's write", lambda: replica.call("GET", "n") == b"2")
        source.process.kill()
        replica.run("REPLICAOF NO ONE; INCR n")
        self.catch_up(replica)
        self.assertEqual((node.call("GET", "n"), replica.field("sync_full")), (b"3", "0"))

        self.follower.kill()
        replica.run("CONFIG SET repl-backlog-size 16384; DEL old; INCR n")
        for _ in range(10):
            replica.call("SET", "filler", "x" * 100_000)
        self.follow(source.url)
        self.catch_up(replica)
        self.assertEqual(replica.field("sync_full"), "1")
        self.assertEqual(contents(node), contents(replica))
        self.follower.kill()
        self.assertIn("does not continue", self.follow(self.redis().url).expect_exit(1))


@soak_only
class Redis62(EverySource):
    def setUp(self) -> None:
        super().setUp()
        self.program = source_program("redis6.2")

    def cut_over(self, *options: object) -> str:
        """conda-forge has only releases whose scripts ignore the fence."""
        self.assertIn("scripts can write", self.tool("cutover", status=1))
        return super().cut_over("--no-fence", *options)

    def test_sidekiq_jobs_run_once_through_crashes(self) -> None:
        self.skipTest("its writers run until the source refuses them")


class NewSource(Migrating):
    """What Redis 8.8 and Valkey 9.1 do in different ways."""

    def follow_slot_migrations(self, migrate: Callable[[Redis, Redis], object]) -> None:
        """`migrate` starts to move the slots 3000 to 4000 from one server to the other."""
        options = ["--cluster-enabled", "yes", "--cluster-port"]
        first, second = (self.redis(*options, reserve_port()) for _ in range(2))
        first.call("CLUSTER", "ADDSLOTSRANGE", 0, 8191)
        second.call("CLUSTER", "ADDSLOTSRANGE", 8192, 16383)
        first.call("CLUSTER", "MEET", HOST, second.port, second.setting("cluster-port"))
        wait_for("a Redis Cluster", lambda: all(
            b"cluster_state:ok" in each.call("CLUSTER", "INFO") for each in [first, second]))
        node = self.cluster()
        self.check(first.url)
        self.follow(first.url)
        self.catch_up(first)

        def move(origin: Redis, destination: Redis, value: int) -> None:
            origin.run(f"SET b {value}; RPUSH {{b}}list {value}; SET {{b}}{value} v")
            migrate(origin, destination)
            wait_for("the slots", lambda: destination.call("GET", "b") and all(
                len(each.call("CLUSTER", "SLOTS")) == (4 if origin is first else 2)
                for each in [first, second]))

        # There and back, so that the follower sees no other slot map.
        self.follower.kill()
        move(first, second, 1)
        second.call("DEL", "{b}1")
        move(second, first, 2)
        self.follow(first.url)
        self.follower.expect("a report", lambda: self.follower.reports)
        self.assertIn("no difference", self.tool("verify"))
        move(first, second, 3)
        self.follower.expect_output("slot map")
        self.assertIn("no difference", self.tool("verify"))
        self.cut_over()
        self.assertEqual(contents(node), contents(first) | contents(second))


@soak_only
class Redis8(EverySource, NewSource):
    def setUp(self) -> None:
        super().setUp()
        self.program = source_program("redis8")

    def test_atomic_slot_migrations(self) -> None:
        self.follow_slot_migrations(lambda _, to: to.run("CLUSTER MIGRATION IMPORT 3000 4000"))

    def test_commands_that_martlet_lacks(self) -> None:
        source, node = self.redis(), self.cluster()
        self.follow(source.url)
        self.catch_up(source)
        source.run("""
            HSET h f 1; HEXPIRE h 9000 FIELDS 1 f NX; SET a abc; SET b b; BITOP DIFF d a b
            ZADD z 1 m; ZUNIONSTORE u 2 z z AGGREGATE COUNT; XADD x IDMP p i * f 1
            XCFGSET x IDMP-DURATION 100; XADD x 9999999999999-0 f 2; XGROUP CREATE x g 0
            XREADGROUP GROUP g one STREAMS x >; XNACK x g FAIL IDS 1 9999999999999-0
            XADD x * f 3; INCREX n BYINT 1 EX 9000""")
        self.assertIn("no difference", self.tool("verify"))
        self.cut_over()
        self.assertEqual(contents(node), contents(source))
        self.assertEqual(source.field("sync_full"), "1")

    def test_a_module_command_stops_it(self) -> None:
        source, _ = self.redis(), self.cluster()
        self.assertIn("Nothing else was found", self.check(source.url))
        self.follow(source.url)
        self.catch_up(source)
        source.run("VADD vectors VALUES 2 1 0 first")
        output = self.follower.expect_exit(1)
        self.assertRegex(output, "(?s)module vectorset.*VADD, key 'vectors'")
        self.follow(source.url, "--exclude", "vectors")
        self.catch_up(source)


@soak_only
class Valkey(EverySource, NewSource):
    def setUp(self) -> None:
        super().setUp()
        self.program = source_program("valkey9")

    def test_atomic_slot_migrations(self) -> None:
        words = ["CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "3000", "4000", "NODE"]
        self.follow_slot_migrations(
            lambda origin, to: origin.call(*words, to.call("CLUSTER", "MYID")))


@soak_only
class Slow(Migrating):
    def test_a_redis_cluster_with_failovers_and_resharding(self) -> None:
        servers = [
            self.redis("--cluster-enabled", "yes", "--cluster-port", reserve_port(),
                       "--cluster-node-timeout", 5000) for _ in range(6)]
        addresses = [server.address for server in servers]
        run("redis-cli", "--cluster", "create", *addresses, "--cluster-replicas", 1,
            "--cluster-yes")
        wait_for("the replicas", lambda: all(
            server.field("master_link_status") == "up" for server in servers[3:]))
        node, seed = self.cluster(3), servers[2]
        script = "redis.call('RPUSH', KEYS[1], ARGV[1]) redis.call('INCR', KEYS[2])"

        def enqueue(number: int) -> None:
            """A write that a failover interrupts is not repeated."""
            keys = [f"{{{number % 20}}}:{name}" for name in ["jobs", "count"]]
            try:
                call_cluster(seed.port, "EVAL", script, 2, *keys, number)
            except ReplyError as error:
                if "NOREPLICAS" in str(error):
                    raise
            except OSError:
                return

        def replica_of(primary: Redis) -> Redis:
            return next(s for s in servers[3:] if s.field("master_port") == str(primary.port))

        writes = self.write_until_refused(enqueue)
        for _ in range(3):
            self.follow(servers[0].url)
            self.catch_up(seed)
            self.follower.kill()
        self.follow(servers[0].url)
        self.catch_up(seed)
        heirs = [replica_of(servers[0]), replica_of(servers[1])]
        heirs[1].call("CLUSTER", "FAILOVER")
        wait_for("the planned failover", lambda: heirs[1].field("role") == "master")
        self.nodes[1].kill()
        servers[0].process.kill()
        wait_for("the failover", lambda: heirs[0].field("role") == "master" and all(
            b"cluster_state:ok" in server.call("CLUSTER", "INFO") for server in servers[1:]))
        self.nodes[1].start()
        self.assertIn("no difference", self.tool("verify"))

        run("redis-cli", "--cluster", "reshard", seed.address, "--cluster-slots", 200,
            "--cluster-from", heirs[1].call("CLUSTER", "MYID").decode(),
            "--cluster-to", seed.call("CLUSTER", "MYID").decode(), "--cluster-yes")
        self.follower.expect_output("slot map")
        self.assertIn("no difference", self.tool("verify"))
        seed.secretly("SET", "a", "planted")
        self.assertEqual(self.differences(), [(0, "a")])
        seed.call("DEL", "a")
        self.cut_over()
        writes.result(TIMEOUT_SECONDS)
        expected = contents(seed) | contents(heirs[0]) | contents(heirs[1])
        self.assertEqual(len(expected), 41)
        self.assertEqual(contents(node), expected)

    def test_scanning_without_notifications_or_sizes(self) -> None:
        source, node = self.redis(), self.cluster()
        source.run(ALL_TYPES.replace("@", "old") + "ACL SETUSER default -psync -memory")
        source.call("SADD", "large", *range(5000))
        self.assertRegex(self.check(source.url), "(?s)refuses PSYNC.*are off")
        increments = self.write_until_refused(lambda _: source.call("INCR", "counter"))
        self.follow(source.url)
        self.catch_up(source)
        self.follower.kill()
        source.run("DEL olds; SREM large 7")
        self.follow(source.url)
        self.follower.expect_output("not arriving")
        self.assertIn("no difference", self.tool("verify"))
        self.cut_over()
        self.assertEqual(int(node.call("GET", "counter")), increments.result(TIMEOUT_SECONDS))
        self.assertEqual(contents(node, [0, 3, 15]), contents(source, [0, 3, 15]))
        self.assertEqual(source.field("sync_full"), "0")

    def test_crashes_during_the_snapshot_and_a_large_command(self) -> None:
        source, node = self.redis("--enable-debug-command", "yes"), self.cluster()
        source.call("DEBUG", "POPULATE", 12_000)
        source.call("RPUSH", "list", *(os.urandom(100_000) for _ in range(50)))
        self.follow(source.url)
        self.follower.expect("the first keys", lambda: node.call("DBSIZE") > 0)
        self.follower.kill()
        self.follow(source.url)
        self.catch_up(source)
        source.call("RPUSH", "list", *range(120_000))
        self.follower.expect("a part", lambda: node.call("LLEN", "list") > 50)
        self.follower.kill()
        self.follow(source.url)
        self.catch_up(source)
        self.assertEqual((node.call("DBSIZE"), node.call("LLEN", "list")), (12_002, 120_050))
        self.assertIn("no difference", self.tool("verify"))

    def test_a_cutover_that_is_killed_can_be_undone_or_repeated(self) -> None:
        source, node = self.redis(), self.cluster()
        self.follow(source.url)
        self.catch_up(source)
        # A replica that hangs keeps the cut-over between the fences of the two servers.
        replica = self.redis("--replicaof", HOST, source.port)
        wait_for("the replica", lambda: replica.field("master_link_status") == "up")

        def interrupt() -> None:
            self.follower.send_signal(signal.SIGSTOP)
            source.call("INCR", "n")
            replica.call("CONFIG", "RESETSTAT")
            line = [DUMP, "cutover", "--spool", self.spool, *PATIENCE]
            cutover = self.spawn(line, "cutover")
            wait_for("the replica's settings to be read",
                     lambda: "calls=2" in replica.field("cmdstat_config|get"))
            replica.process.send_signal(signal.SIGSTOP)
            self.follower.send_signal(signal.SIGCONT)
            wait_for("the fence", lambda: source.setting("min-replicas-to-write") != "0")
            cutover.send_signal(signal.SIGHUP)
            self.assertRaises(subprocess.TimeoutExpired, cutover.wait, 0.5)
            cutover.kill()
            replica.process.send_signal(signal.SIGCONT)

        interrupt()
        self.tool("cutover", "--undo")
        self.catch_up(source)
        interrupt()
        self.assertIn("it was 0", self.cut_over())
        self.assertEqual(node.call("INCR", "n"), 3)


if __name__ == "__main__":
    suites.main("tools/check-follow")
