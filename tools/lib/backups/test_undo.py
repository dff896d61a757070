"""Snapshots, the options of a restore, and backups on the members' own disks."""

import json
import os
import shutil
import tempfile
import time
import unittest
from pathlib import Path

from harness.checks import ReplyError
from harness.nodes import Nodes, form_cluster, wait_until_healthy, wait_until_settled
from harness.waiting import wait_for

from . import bank

# Another directory for each node, under one path.
OWN_DISK = "/proc/self/cwd/backups"


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.nodes = self.enterContext(Nodes(self.folder, Path(os.environ["BINARIES"]).resolve()))

    def cluster(self, count, **settings):
        nodes = [self.nodes.add() for _ in range(count)]
        for node in nodes:
            node.launcher = ["env", "-C", node.data.parent]
            node.settings |= {"flush": "yes", "snapshot-free-percent": 0, **settings}
        form_cluster(nodes)
        wait_until_settled(nodes)
        return nodes

    def sets(self, node, location="snapshots"):
        return json.loads(node.martletctl("--json", "backup", "--list", location))["sets"]

    def last_flush(self, node):
        """The first periodic snapshot can be later."""
        names = [each["name"] for each in self.sets(node)]
        return "snapshots@" + max(name for name in names if name.startswith("flush-"))

    def restore(self, node, *words):
        return json.loads(node.martletctl("--json", "restore", *words))


class Snapshots(Case):
    def test_a_deleted_prefix_returns_from_the_time_before(self):
        nodes = self.cluster(3, **{"snapshot-period": 1})
        node, accounts = nodes[1], bank.Bank(nodes[0])
        keys = [f"user:{number}" for number in range(50)]
        for key in keys:
            node.call("HSET", key, "name", key, "visits", 1)
        with accounts.transferring(nodes[:1]):
            written = int(time.time())
            wait_for("a snapshot", lambda: node.metric("martlet_snapshots") > 0)
            wait_for("a later one", lambda: self.sets(node)[-1]["time"] > written + 1)
            before = self.sets(node)[-1]["time"]
            wait_for("the next", lambda: self.sets(node)[-1]["time"] > before + 1)
            node.call("DEL", *keys)
            node.call("HSET", "user:0", "visits", 2)
            # Backups and snapshots do not keep each other from running.
            node.martletctl("backup", self.folder / "backups")
        source = "snapshots@" + time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(before))
        nodes[0].kill()
        report = self.restore(node, source, "--prefix", "user:", "--merge")
        self.assertEqual([report["keys_restored"], report["elements_added"]], [49, 1])
        self.assertEqual(node.call("HMGET", "user:0", "name", "visits"), [b"user:0", b"2"])
        self.assertEqual(node.call("HGET", "user:49", "name"), b"user:49")

        # A snapshot is one instant, and also restores an empty node.
        nodes[0].start()
        wait_until_healthy(nodes)
        for member in nodes:
            member.call("CONFIG", "SET", "snapshot-period", 0)
        (self.folder / "all").mkdir()
        for number, member in enumerate(nodes, 1):
            member.stop()
            shutil.move(member.data / f"snapshots/node-{number}", self.folder / "all")
        restored = self.nodes.start(restore=source.replace("snapshots", str(self.folder / "all")))
        bank.check(restored, {})

    def test_a_flush_can_be_undone(self):
        first, second, third = self.cluster(3, **{"snapshot-period": 3600})
        first.call("FT.CREATE", "people", "PREFIX", 1, "p:", "SCHEMA", "name", "TAG")
        first.call("ACL", "SETUSER", "intern", "on", ">secret")
        first.call("HSET", "p:1", "name", "ann")
        first.call("FLUSHALL")
        first.call("ACL", "DELUSER", "intern")
        third.kill()
        output = second.martletctl("restore", self.last_flush(second), "--all")
        for text in ["Restored 1 key from backup flush-", "index 'people'", "user 'intern'"]:
            self.assertIn(text, output)
        found = second.call("FT.SEARCH", "people", "@name:{ann}", "NOCONTENT")
        self.assertEqual(found, [1, b"p:1"])

        with second.connect() as connection:
            for command in [["MULTI"], ["SET", "before", 1], ["FLUSHDB"], ["SET", "after", 1]]:
                connection.call(*command)
            self.assertEqual(len(connection.call("EXEC")), 3)
        self.assertEqual(first.call("KEYS", "*"), [b"after"])
        output = first.martletctl("restore", self.last_flush(first), "--database", 0)
        self.assertIn("Restored index", output)
        self.assertEqual(first.call("HGET", "p:1", "name"), b"ann")

    def test_paged_strings_return(self):
        node = self.cluster(1, **{"snapshot-period": 3600})[0]
        text = os.urandom(1_500_000)
        node.call("SETBIT", "sparse", 2**32 - 1, 1)
        node.call("SETRANGE", "dense", 20_000_000, text)
        node.call("FLUSHALL")
        self.assertEqual(self.restore(node, self.last_flush(node), "--all")["keys_restored"], 2)
        self.assertEqual(node.call("BITPOS", "sparse", 1), 2**32 - 1)
        self.assertEqual(node.call("GETRANGE", "dense", 19_999_999, -1), b"\0" + text)
        self.assertLess(node.call("MEMORY", "USAGE", "sparse"), 2000)

    def test_a_flush_needs_its_snapshot_unless_the_disk_is_low(self):
        [node] = self.cluster(1, **{"snapshot-period": 3600})
        node.call("SET", "key", "value")
        wait_for("a snapshot", lambda: node.metric("martlet_snapshots") == 1)
        links = node.data / "snapshots/node-1/links"
        links.rename(links.with_name("aside"))
        links.write_text("not a folder")
        with self.assertRaisesRegex(ReplyError, "nothing was flushed.*snapshot-period 0"):
            node.call("FLUSHALL")
        self.assertEqual(node.call("GET", "key"), b"value")
        links.unlink()
        links.with_name("aside").rename(links)

        node.call("CONFIG", "SET", "snapshot-free-percent", 100)
        wait_for("snapshots to be given up", lambda: not any(links.iterdir()))
        node.call("FLUSHALL")
        self.assertIn("flushing without a snapshot", node.log)
        self.assertIn("snapshot-free-percent", node.martletctl("backup", "snapshots", status=1))

    def test_a_changed_file_is_not_trusted_and_old_snapshots_go(self):
        [node] = self.cluster(1)
        node.call("SET", "key", "value")
        node.martletctl("backup", self.folder / "backups")
        node.martletctl("backup", "snapshots", "--name", "mine")
        node.martletctl("backup", "--check", "snapshots")
        tables = list(node.data.glob("snapshots/node-1/links/*/*.sst"))
        self.assertEqual({table.stat().st_nlink for table in tables}, {2})
        tables[0].touch()
        self.assertIn("was repaired", node.martletctl("restore", "snapshots", "--all", status=1))
        node.call("CONFIG", "SET", "snapshot-age", 1)
        wait_for("its removal", lambda: not tables[0].exists())


class Directories(Case):
    def test_members_serve_their_folders_and_a_majority_suffices(self):
        nodes = self.cluster(3)
        values = {f"key:{number}": os.urandom(20_000) for number in range(100)}
        for key, value in values.items():
            nodes[0].call("SET", key, value)
        nodes[0].martletctl("backup", OWN_DISK)
        for lost in ([], nodes[:1]):
            for node in lost:
                shutil.rmtree(node.data.with_name("backups"))
            nodes[0].call("FLUSHALL")
            output = nodes[0].martletctl("restore", OWN_DISK, "--all")
            self.assertEqual("lacks the part of node 1" in output, bool(lost))
            self.assertEqual({key: nodes[1].call("GET", key) for key in values}, values)
        nodes[0].call("FLUSHALL")
        shutil.rmtree(nodes[2].data.with_name("backups"))
        output = nodes[1].martletctl("restore", OWN_DISK, "--all", status=1)
        self.assertIn("lack a majority", output)
        self.assertEqual(nodes[1].call("KEYS", "*"), [])

    def test_a_restore_can_be_inspected_first(self):
        [node], location = self.cluster(1), self.folder / "backups"
        node.call("MSET", "a:gone", 1, "a:same", 1, "a:changed", 1, "other", 1)
        node.call("RPUSH", "a:list", "old")
        for start in range(0, 300, 100):
            node.call("HSET", "a:large", *(w for n in range(100) for w in (start + n, "x" * 9000)))
        node.martletctl("backup", location, "--name", "good")
        node.call("DEL", "a:gone")
        node.call("SET", "a:changed", 2)
        node.call("HDEL", "a:large", *range(0, 300, 3))
        node.call("RPUSH", "a:list", "new")

        report = self.restore(node, location, "--prefix", "a:", "--dry-run", "--replace")
        names = ["keys_new", "keys_equal", "keys_differing", "keys_unmergeable", "elements_missing"]
        self.assertEqual([report[name] for name in names], [1, 1, 3, 1, 100])
        self.assertEqual(node.call("MGET", "a:gone", "a:changed"), [None, b"2"])

        node.martletctl("restore", location, "--prefix", "a:", "--to-prefix", "old:")
        self.assertEqual(node.call("MGET", "old:gone", "old:changed", "a:gone"), [b"1", b"1", None])
        node.martletctl("restore", location, "--database", 0, "--to-database", 5)
        self.assertIn("keys=6,", node.info()["db5"])

        output = node.martletctl("restore", location, "--all", "--merge", status=1)
        self.assertIn("Added 100 elements to 1 existing key", output)
        self.assertIn("key 'a:list': it is a list", output)
        self.assertEqual([node.call("HLEN", "a:large"), node.call("GET", "a:changed")], [300, b"2"])

        node.call("FLUSHALL")
        node.martletctl("backup", location, "--name", "empty")
        self.assertEqual([each["keys"] for each in self.sets(node, location)], [6, 0])
        self.assertIn("backup 'good' has 6", node.martletctl("restore", location, "--all"))

    def test_the_first_node_of_a_join_list_restores_a_cluster(self):
        [old], location = self.cluster(1), self.folder / "backups"
        old.call("SET", "key", "value")
        old.martletctl("backup", location)
        (location / "manifests").mkdir()
        (location / "manifests/deployment.yaml").touch()
        nodes = [self.nodes.add() for _ in range(3)]
        join = " ".join(node.peer_address for node in nodes)
        self.assertIn("names first", nodes[1].launch(join=join, restore=location).expect_failure())
        shutil.rmtree(nodes[1].data)
        beside = nodes[0].launch(join=f"{join} {old.peer_address}", restore=location)
        self.assertIn("is running at the addresses", beside.expect_failure())
        shutil.rmtree(nodes[0].data)
        nodes[0].launch(join=join, restore=location)
        for node in nodes[1:]:
            node.launch(join=join)
        wait_until_settled(nodes)
        self.assertEqual(nodes[2].call("GET", "key"), b"value")
