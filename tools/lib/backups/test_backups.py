"""Backups of real nodes to an S3 server. tools/check-backups runs these tests."""

import contextlib
import json
import os
import random
import re
import shutil
import subprocess
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import boto3
from botocore.exceptions import BotoCoreError, ClientError
from harness import suites
from harness.nodes import SMALL, Node, Nodes, form_cluster, wait_until_healthy, wait_until_settled
from harness.ports import HOST
from harness.waiting import wait_for

from . import bank, stores, test_undo

BINARIES = Path(os.environ["BINARIES"])
WEED = os.environ.get("WEED")
BUCKET = "backups"
soak_only = unittest.skipUnless(WEED, "needs --soak")
moto_only = unittest.skipIf(WEED, "needs features of moto")


def fill(node, count):
    draw = random.Random(1)
    values = {f"key:{number}": draw.randbytes(50_000) for number in range(count)}
    for key, value in values.items():
        node.call("SET", key, value)
    return values


def fill_list(node: Node, key: str, megabytes: int) -> None:
    draw = random.Random(key)
    for _ in range(megabytes):
        node.call("RPUSH", key, *(draw.randbytes(10_000) for _ in range(100)))


class Case(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.port = cls.enterClassContext(stores.server(folder, WEED))
        cls.s3 = boto3.client(
            "s3", endpoint_url=f"http://{HOST}:{cls.port}", region_name="us-east-1",
            aws_access_key_id=stores.KEY, aws_secret_access_key=stores.SECRET)

        def create():
            with contextlib.suppress(BotoCoreError, ClientError):
                return cls.s3.create_bucket(Bucket=BUCKET)
            return None

        wait_for("the S3 server", create)

    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.proxy = self.enterContext(contextlib.closing(stores.Proxy(self.port)))
        self.url = f"s3://{BUCKET}/{self.folder.name}"
        settings = SMALL | {
            "s3-endpoint": f"http://{HOST}:{self.proxy.server_port}",
            "s3-credentials-file": self.folder / "credentials"}
        self.nodes = self.enterContext(Nodes(self.folder, BINARIES, settings))
        self.use_key(stores.KEY, stores.SECRET)

    def tearDown(self):
        for log in self.folder.glob("*/log"):
            self.expect_no_key(log.read_text())

    def expect_no_key(self, text):
        self.assertNotIn(stores.KEY, text)
        self.assertNotIn(stores.SECRET, text)

    def use_key(self, key, secret):
        file = self.folder / "credentials"
        file.write_text(f"[default]\naws_access_key_id = {key}\naws_secret_access_key = {secret}\n")
        file.chmod(0o600)

    def cluster(self, count, **settings):
        nodes = self.nodes.cluster(count, **settings)
        wait_until_settled(nodes)
        return nodes

    def restored(self, suffix=""):
        return self.cluster(1, restore=self.url + suffix)[0]

    def restore_members(self, nodes):
        for node in nodes:
            node.kill()
            shutil.rmtree(node.data)
        for number, node in enumerate(nodes, 1):
            node.launch(restore=f"{self.url}/node-{number}")
        wait_until_healthy(nodes)

    def expect_refusal(self, reason, node=None, **settings):
        node = node or self.nodes.add()
        output = node.launch(**{"restore": self.url, **settings}).expect_failure()
        self.assertIn(reason, output)
        self.assertNotIn("restore finished", output)

    def expect_failure(self, reason, node, *words):
        output = node.martletctl(*words, status=1)
        self.assertIn(reason, output)
        self.expect_no_key(output + json.dumps(node.get("/v1/backup")))

    def expect_values(self, node, values):
        self.assertEqual([key for key in values if node.call("GET", key) != values[key]], [])

    def hurry_until_the_cut(self, accounts):
        """Transfers are back to back until the next upload begins, and then leave it the CPU."""

        def slow_down(_, method, path):
            if method == "PUT" and "/chunks/" in path:
                accounts.pause = 0.2

        accounts.pause, self.proxy.fault = 0, slow_down

    def chunks(self):
        """Of the first member, the largest first."""
        found = self.s3.list_objects_v2(Bucket=BUCKET, Prefix=f"{self.folder.name}/node-1/chunks/")
        return [each["Key"] for each in sorted(found["Contents"], key=lambda each: -each["Size"])]

    def sets(self, node):
        return json.loads(node.martletctl("--json", "backup", "--list", self.url))["sets"]


class Members(Case):
    def test_totals_hold_in_new_clusters_and_in_restored_members(self):
        nodes = self.cluster(5)
        accounts, promised = bank.Bank(nodes[0]), []
        with accounts.transferring(nodes if WEED else nodes[:2]):
            for number in range(20 if WEED else 2):
                self.hurry_until_the_cut(accounts)
                promised.append(dict(accounts.acknowledged))
                nodes[number % 5].martletctl("backup", self.url, "--name", f"b{number}")
        for number, acknowledged in enumerate(promised):
            node = self.restored(f"@b{number}")
            bank.check(node, acknowledged)
            node.kill()
        self.restore_members(nodes)
        bank.check(nodes[3], promised[-1])

    def test_members_of_a_paused_plan_serve(self):
        nodes = self.cluster(3, rebalance="manual")
        values = fill(nodes[0], 64)
        nodes.append(self.nodes.start(join=nodes[0].peer_address))
        # No move ends while a replica is away.
        nodes[2].stop()
        nodes[0].martletctl("commit")
        wait_for("moves", lambda: "cannot be reached" in nodes[0].martletctl("transfers"))
        nodes[0].martletctl("pause")
        nodes[2].start()
        wait_until_healthy(nodes)
        nodes[0].martletctl("backup", self.url)
        self.expect_values(self.restored(), values)
        self.restore_members(nodes)
        self.expect_values(nodes[3], values)
        self.assertIn("paused", nodes[0].martletctl("plan"))

    @soak_only
    def test_restored_members_go_on_without_one_that_was_down(self) -> None:
        nodes = self.cluster(3)
        bank.Bank(nodes[0])
        nodes.pop().kill()
        nodes[0].martletctl("backup", self.url)
        for node in nodes:
            node.kill()
            shutil.rmtree(node.data)
        for number, node in enumerate(nodes, 1):
            node.launch(restore=f"{self.url}/node-{number}")
        for node in nodes:
            wait_for("the loss to be noticed", lambda node=node: "declared dead" in node.log)
        nodes[0].martletctl("recover", 3)
        nodes[0].martletctl("forget", 3)
        bank.check(nodes[1], {})


class AbsentMembers(Case):
    def test_a_minority_may_be_down(self):
        nodes = self.cluster(3)
        accounts = bank.Bank(nodes[0])
        nodes[2].stop()
        bank.check(nodes[0], {})
        with accounts.transferring(nodes[:2]):
            self.hurry_until_the_cut(accounts)
            promised = dict(accounts.acknowledged)
            output = nodes[0].martletctl("backup", self.url)
            self.assertIn("Node 3 was not backed up: it is unreachable", output)
        self.assertNotIn("has prepared a transaction", nodes[0].log)
        nodes[1].kill()
        self.expect_failure("needs a majority", nodes[0], "backup", self.url)
        bank.check(self.restored(), promised)

    def test_a_member_whose_disk_hangs_is_left_out(self):
        library, flag = self.folder / "hung_disk.so", self.folder / "hung"
        source = Path(__file__).with_name("hung_disk.c")
        subprocess.run(["clang", "-shared", "-fPIC", "-o", library, source], check=True)
        nodes = [self.nodes.add() for _ in range(3)]
        nodes[2].variables = {"LD_PRELOAD": str(library), "HUNG_WHILE": str(flag)}
        form_cluster(nodes)
        wait_until_settled(nodes)
        flag.touch()
        nodes[0].call("SET", "key", "value")
        self.assertIn("disk is stalled", nodes[0].martletctl("backup", self.url))
        self.assertIn("the disk is stalled", nodes[2].request("GET", "/ready").body)
        flag.unlink()
        nodes[2].wait_until_ready()
        self.assertEqual(self.restored().call("GET", "key"), b"value")

    def test_a_backup_that_exists_is_not_reported_as_missing(self):
        nodes = self.cluster(2)
        self.proxy.fault = lambda _, method, path: (
            "403" if method == "PUT" and "/node-2/complete/" in path else None)
        self.expect_failure("was made, but", nodes[0], "backup", self.url)
        nodes[0].martletctl("backup", "--check", self.url)

    def test_the_schedule_prunes_and_outlives_a_member(self):
        self.url = str(self.folder / "backups")
        nodes = self.cluster(3)
        for node in nodes:
            node.call("CONFIG", "SET", "backup-destination", self.url, "backup-period", 1,
                      "backup-keep", 2)

        def numbers():
            return [int(path.name) for path in Path(self.url).glob("node-2/complete/[0-9]*")
                    if path.name.isdigit()]

        wait_for("the first backup to be pruned", lambda: min(numbers(), default=0) > 1)
        nodes[0].stop()
        nodes[1].call("SET", "k", "late")
        last = max(numbers())
        wait_for("backups without node 1", lambda: max(numbers()) > last + 1)
        metrics = nodes[1].fetch("GET", "/metrics")
        age = re.search(r"\nmartlet_backup_age_seconds (\d+)", metrics)
        self.assertLess(int(age[1]), 60)
        for node in nodes:
            node.kill()
        self.expect_values(self.restored(), {"k": b"late"})


class Failures(Case):
    def test_a_backup_resumes_and_survives_a_bad_network(self):
        [node] = self.cluster(1)
        values = fill(node, 200)
        self.proxy.fault = lambda _, method, path: (
            "403" if method == "PUT" and "/manifests/" in path else None)
        self.expect_failure("does not know the access key", node, "backup", self.url)
        self.expect_refusal("holds no backup")
        largest = self.chunks()[0]
        self.proxy.fault = lambda number, *_: {1: "503", 3: "cut"}.get(number % 7)
        node.martletctl("backup", self.url)
        self.assertEqual(self.proxy.stored[f"/{BUCKET}/{largest}"], 1)
        node.martletctl("backup", "--check", self.url)
        self.expect_values(self.restored(), values)
        self.assertGreater(min(self.proxy.faults["503"], self.proxy.faults["cut"]), 3)

    def test_a_failed_restore_never_looks_complete(self):
        [node] = self.cluster(1)
        values = fill(node, 200)
        self.expect_failure("bucket does not exist", node, "backup", "s3://missing/prefix")
        node.martletctl("backup", self.url)
        node.kill()
        failed = self.nodes.add()
        self.expect_refusal("bucket does not exist", failed, restore="s3://missing/prefix")
        self.expect_refusal("has failed", failed, restore="")
        self.expect_refusal("MiB are free", disk_floor=shutil.disk_usage(self.folder).total)

        chunk, other = self.chunks()[0], self.nodes.add()
        self.proxy.fault = lambda _, __, path: "503" if chunk in path else None
        other.launch(restore=self.url)
        wait_for("the restore to stall", lambda: self.proxy.faults["503"])
        other.process.terminate()
        self.assertIn("interrupted", other.process.expect_failure())
        self.expect_refusal("interrupted", other, restore="")
        self.proxy.fault = lambda *_: None
        other.start(restore=self.url)
        self.expect_values(other, values)

        size = self.s3.head_object(Bucket=BUCKET, Key=chunk)["ContentLength"]
        self.s3.put_object(Bucket=BUCKET, Key=chunk, Body=bytes(size))
        node.start()
        for reason in ["is corrupt", "is missing"]:
            text = f"{Path(chunk).name} {reason}"
            self.expect_failure(text, node, "backup", "--check", self.url)
            self.expect_failure(text, node, "restore", self.url, "--all")
            for url in [self.url, self.url + "/node-1"]:
                self.expect_refusal(text, restore=url)
            self.s3.delete_object(Bucket=BUCKET, Key=chunk)
        node.martletctl("backup", self.url)
        node.martletctl("backup", "--check", self.url)

    def test_a_failed_restore_leaves_the_live_keys(self) -> None:
        [node] = self.cluster(1)
        fill_list(node, "list", 14)
        names = [f"small:{number}" for number in range(600)]
        node.call("MSET", *(word for name in names for word in (name, "old")))
        node.martletctl("backup", self.url)
        node.call("MSET", *(word for name in names for word in (name, "live")))
        length = node.call("RPUSH", "list", "live")
        node.call("EXPIRE", "list", 5000)

        def expect_intact_list(*words: str) -> None:
            for word in words:
                self.expect_failure(word, node, "restore", self.url, "--all", "--replace")
            self.assertEqual(node.call("LLEN", "list"), length)
            self.assertGreater(node.call("TTL", "list"), 4000)

        # Opening the backup reads only the ends of an SST file.
        folder = f"{self.folder.name}/node-1"
        manifest = self.s3.get_object(Bucket=BUCKET, Key=f"{folder}/manifests/1")["Body"].read()
        files = json.loads(manifest.split(b"\n", 1)[1])["files"]
        largest = max(files, key=lambda file: file["size"])
        chunk = f"{folder}/chunks/{largest['chunks'][-2]}"
        intact = self.s3.get_object(Bucket=BUCKET, Key=chunk)["Body"].read()
        self.s3.put_object(Bucket=BUCKET, Key=chunk, Body=bytes([intact[0] ^ 1]) + intact[1:])
        expect_intact_list("is corrupt")
        self.s3.put_object(Bucket=BUCKET, Key=chunk, Body=intact)
        self.proxy.fault = lambda _, __, path: "403" if chunk in path else None
        expect_intact_list("GET failed")
        self.assertEqual(set(node.call("MGET", *names)), {b"live"})
        self.proxy.fault = lambda *_: None
        node.martletctl("keyspace", "set", "list", "size-max=5mb")
        expect_intact_list("size-max")
        node.martletctl("keyspace", "set", "list", "size-max=none")
        node.martletctl("restore", self.url, "--all", "--replace")
        self.assertEqual((node.call("LLEN", "list"), node.call("TTL", "list")), (length - 1, -1))

    def test_a_wrong_key_is_refused(self):
        [node] = self.cluster(1)
        node.martletctl("backup", self.url)
        for key in [(stores.KEY, stores.SECRET + "x"), (stores.KEY + "X", stores.SECRET)]:
            self.use_key(*key)
            self.expect_failure("s3-credentials-file", node, "backup", self.url)
            self.expect_refusal("s3-credentials-file")


class LiveRestores(Case):
    def test_keys_return_to_a_running_cluster(self):
        [node] = self.cluster(1, flush="yes")
        elements = [b"%01000d" % number for number in range(6000)]
        for start in range(0, len(elements), 1000):
            node.call("RPUSH", "user:list", *elements[start:start + 1000])
        node.call("EXPIRE", "user:list", 5000)
        node.call("MSET", "user:name", "old", "other", "old", "moved", "old")
        node.call("MOVE", "moved", 3)
        node.martletctl("backup", self.url)
        then = self.sets(node)[0]["time"]
        node.call("FLUSHALL")
        node.call("SET", "user:name", "new")
        wait_for("the next second", lambda: time.time() > then + 1.1)
        node.martletctl("backup", self.url)
        source = self.url + time.strftime("@%Y-%m-%dT%H:%M:%S", time.gmtime(then))

        self.assertIn("Skipped 1", node.martletctl("restore", source, "--prefix", "user:"))
        self.assertTrue(node.call("LRANGE", "user:list", 0, -1) == elements)
        self.assertGreater(node.call("TTL", "user:list"), 4000)
        self.expect_values(node, {"user:name": b"new", "other": None})
        node.martletctl("restore", source, "--prefix", "user:", "--replace")
        self.assertEqual(node.call("LLEN", "user:list"), len(elements))
        node.martletctl("restore", source, "--database", 3)
        self.expect_values(node, {"user:name": b"old", "other": None})
        with node.connect() as connection:
            connection.call("SELECT", 3)
            self.assertEqual(connection.call("KEYS", "*"), [b"moved"])

        [first] = self.cluster(1, restore=source, restore_keys="no")
        self.assertEqual(first.call("KEYS", "*"), [])
        second = self.nodes.start(join=first.peer_address)
        self.assertIn("Restored 4 keys", second.martletctl("restore", source, "--all"))
        self.assertTrue(first.call("LRANGE", "user:list", 0, -1) == elements)

    def test_rejected_keys_are_left_out_and_listed(self) -> None:
        [node] = self.cluster(1)
        values = fill(node, 20)
        node.call("MSET", "quota:a", bytes(5000), "quota:b", bytes(5000), "quota:fits", "1")
        fill_list(node, "quota:list", 2)
        node.martletctl("backup", self.url)
        node.call("DEL", *node.call("KEYS", "*"))
        node.martletctl("keyspace", "set", "quota:", "size-max=4kb")
        output = node.martletctl("restore", self.url, "--all", status=1)
        self.expect_values(node, values | {"quota:fits": b"1", "quota:list": None})
        listed = sorted(re.findall(r"\n  database 0, key '(.*?)': .*size-max", output))
        self.assertEqual(listed, ["quota:a", "quota:b", "quota:list"])
        self.assertEqual(node.get("/v1/backup")["keys_left_out"], 3)

    def test_a_new_cluster_is_not_mistaken_for_the_old_one(self) -> None:
        self.url = str(self.folder / "backups")
        [old] = self.cluster(1)
        values = fill(old, 5)
        old.martletctl("backup", self.url, "--name", "last")
        old_id = old.get("/v1/status")["cluster"]["id"]
        old.kill()
        schedule = {"backup-destination": self.url, "backup-period": 1, "backup-keep": 1}
        [new] = self.cluster(1, restore=self.url, restore_keys="no", **schedule)
        wait_for("the schedule", lambda: "a scheduled backup is" in new.log)
        output = new.martletctl("restore", self.url, "--all")
        self.expect_values(new, values)
        self.assertIn(f"another cluster ({old_id})", output)

        new.call("DEL", "key:0")
        wait_for("backups and pruning", lambda: new.log.count("backup is complete") > 1)
        new_id = new.get("/v1/status")["cluster"]["id"]
        self.assertEqual({each["cluster"] for each in self.sets(new)}, {old_id, new_id})
        self.assertIn(f"this cluster ({new_id})", new.martletctl("backup", "--list", self.url))
        self.expect_failure("backups of 2 clusters", new, "restore", self.url, "--all")
        self.expect_refusal("backups of 2 clusters")
        new.martletctl("restore", self.url, "--all", "--cluster", old_id[:8])
        self.expect_values(new, values)
        [third] = self.cluster(1, restore=self.url, restore_cluster=old_id)
        self.expect_values(third, values)

    def test_listing_and_restoring_run_beside_a_scheduled_backup(self) -> None:
        [node] = self.cluster(1)
        node.call("SET", "key", "value")
        node.martletctl("backup", self.url, "--name", "first")
        node.call("DEL", "key")
        held, met = {("PUT", "/manifests/")}, set[tuple[str, str]]()

        def hold(_: int, method: str, path: str) -> None:
            found = {(verb, part) for verb, part in set(held) if method == verb and part in path}
            met.update(found)
            while found & held:
                time.sleep(0.01)

        self.addCleanup(held.clear)
        self.proxy.fault = hold
        node.call("CONFIG", "SET", "backup-destination", self.url, "backup-keep", 1,
                  "backup-period", 1)
        wait_for("the upload to stall", lambda: met)
        self.assertIn("first", node.martletctl("backup", "--list", self.url))
        node.martletctl("backup", "--check", self.url)

        # The backup ends during the restore, and must not prune what that reads.
        held.add(("GET", "/chunks/"))
        with ThreadPoolExecutor(1) as pool:
            restore = pool.submit(node.martletctl, "restore", self.url, "--all")
            wait_for("the restore to stall", lambda: ("GET", "/chunks/") in met or restore.done())
            held.remove(("PUT", "/manifests/"))
            wait_for("the backup", lambda: "a scheduled backup is complete" in node.log)
            self.assertEqual(self.sets(node)[0]["name"], "first")
            held.clear()
            self.assertIn("Restored 1 key", restore.result())

    @soak_only
    def test_a_partly_restored_key_is_reported(self) -> None:
        node, other, _ = self.cluster(3)
        for _ in range(50):
            node.call("RPUSH", "list", *[bytes(1000)] * 1000)
        node.martletctl("backup", self.url)
        node.call("DEL", "list")
        with ThreadPoolExecutor(1) as pool:
            first = pool.submit(node.martletctl, "restore", self.url, "--all", status=1)
            wait_for("the first part", lambda: node.call("LLEN", "list"))
            node.stop()
            self.assertIn("the restore failed", first.result())
        length = other.call("RPUSH", "list", "own")
        self.assertIn("'list'", other.martletctl("restore", self.url, "--all", status=1))
        self.assertEqual(other.call("LLEN", "list"), length)
        other.martletctl("restore", self.url, "--all", "--replace")
        self.assertEqual(other.call("LLEN", "list"), 50_000)

    @soak_only
    def test_a_very_large_key_is_replaced_whole_or_not_at_all(self) -> None:
        [node] = self.cluster(1)
        fill_list(node, "list", 80)
        node.martletctl("backup", self.url)
        node.call("LTRIM", "list", 0, 0)
        node.martletctl("keyspace", "set", "list", "size-max=40mb")
        self.expect_failure("do not fit", node, "restore", self.url, "--all", "--replace")
        self.assertEqual(node.call("LLEN", "list"), 1)
        node.martletctl("keyspace", "set", "list", "size-max=none")
        order = {"directory": self.url, "step": "restore", "replace": True}
        node.post("/v1/backup", order)
        wait_for("the first part", lambda: node.call("LLEN", "list") > 1)
        node.martletctl("backup", "--stop")
        wait_for("the restore to end", lambda: node.get("/v1/backup")["state"] != "copying")
        self.assertEqual(node.call("LLEN", "list"), 8000)


class Buckets(Case):
    def test_pruning_spares_the_last_intact_backup(self):
        [node] = self.cluster(1)
        node.martletctl("backup", self.url, "--name", "good")
        values = fill(node, 20)
        node.martletctl("backup", self.url, "--name", "bad")
        chunk = self.chunks()[0]
        size = self.s3.head_object(Bucket=BUCKET, Key=chunk)["ContentLength"]
        self.s3.put_object(Bucket=BUCKET, Key=chunk, Body=bytes(size))
        self.expect_failure("is corrupt", node, "backup", "--check", self.url)
        self.expect_failure("backup is 'good'", node, "restore", self.url, "--all")
        node.martletctl("backup", "--prune", self.url, "--keep", 1)
        self.assertEqual([each["name"] for each in self.sets(node)], ["good", "bad"])
        node.martletctl("backup", self.url, "--keep", 1)
        self.expect_values(self.restored(), values)

    @moto_only
    def test_archived_chunks_are_not_relied_on(self) -> None:
        [node] = self.cluster(1)
        node.martletctl("backup", self.url, "--name", "early")
        values = fill(node, 20)
        node.martletctl("backup", self.url, "--name", "full")
        chunk = self.chunks()[0]

        def move(key: str, storage_class: str) -> None:
            body = self.s3.get_object(Bucket=BUCKET, Key=key)["Body"].read()
            self.s3.put_object(Bucket=BUCKET, Key=key, Body=body, StorageClass=storage_class)

        for storage_class in ["GLACIER", "DEEP_ARCHIVE", "INTELLIGENT_TIERING"]:
            move(chunk, storage_class)
            self.proxy.archived.add(f"/{BUCKET}/{chunk}")
            if storage_class == "GLACIER":
                node.martletctl("backup", "--prune", self.url, "--keep", 1)
                self.assertEqual([each["name"] for each in self.sets(node)], ["early", "full"])
                self.expect_failure("is archived", node, "restore", self.url, "--all")
            self.assertIn("is archived", self.sets(node)[-1]["defect"])
            output = node.martletctl("backup", self.url, "--name", storage_class, "--keep", 1)
            self.assertIn("1 archived chunk", output)
            node.martletctl("backup", "--check", self.url)
        for storage_class in ["GLACIER_IR", "INTELLIGENT_TIERING"]:
            move(chunk, storage_class)
            node.martletctl("backup", self.url, "--name", f"readable-{storage_class}")
        self.assertEqual(self.proxy.stored[f"/{BUCKET}/{chunk}"], 4)
        for kind in ["manifests", "complete"]:
            self.proxy.archived.add(f"/{BUCKET}/{self.folder.name}/node-1/{kind}/7")
        node.martletctl("backup", self.url, "--name", "last", "--keep", 1)
        self.assertEqual([each["name"] for each in self.sets(node)], ["last"])
        self.expect_values(self.restored(), values)

    @moto_only
    def test_listings_continue_after_any_key(self) -> None:
        [node] = self.cluster(1)
        node.martletctl("backup", self.url)
        # Each ends a page, and sorts before the member's folder.
        for name in [" a", "%2B", "a b", "a&b=c", "a*~", "a+b", "a+b/c", "aé"]:
            self.s3.put_object(Bucket=BUCKET, Key=f"{self.folder.name}/{name}", Body=b"x")
        self.proxy.page_size = 1
        self.assertEqual([each["defect"] for each in self.sets(node)], [None])
        self.assertIn("start-after", " ".join(self.proxy.queries))

    @moto_only
    def test_a_bucket_with_object_lock_takes_backups_and_frees_nothing(self) -> None:
        self.s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
        self.s3.put_object_lock_configuration(Bucket="locked", ObjectLockConfiguration={
            "ObjectLockEnabled": "Enabled",
            "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}})
        [node] = self.cluster(1)
        for url in [self.url, "s3://locked/prefix"]:
            node.martletctl("backup", url, "--name", "first")
            output = node.martletctl("backup", url, "--keep", 1)
            self.assertEqual("noncurrent versions" in output, url != self.url, output)
            node.martletctl("backup", "--check", url)

    @soak_only
    def test_a_listing_has_several_pages(self):
        [node] = self.cluster(1)
        values = fill(node, 10)
        node.martletctl("backup", self.url, "--name", "first")
        # They sort before the real chunks.
        unused = [f"{self.folder.name}/node-1/chunks/{number:064x}" for number in range(2100)]
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(
                lambda key: self.s3.put_object(Bucket=BUCKET, Key=key, Body=b"x"), unused))
        self.expect_values(self.restored(), values)
        node.martletctl("backup", self.url, "--name", "second")
        node.martletctl("backup", "--prune", self.url, "--keep", 1)
        self.assertEqual([each["name"] for each in self.sets(node)], ["second"])
        self.assertFalse(set(unused) & set(self.chunks()))
        node.martletctl("backup", "--check", self.url)


class Snapshots(test_undo.Snapshots):
    """These and the following need no S3 server."""


class Directories(test_undo.Directories):
    pass


if __name__ == "__main__":
    suites.main("tools/check-backups")
