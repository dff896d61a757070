"""Regions of real nodes. tools/check-regions runs these tests."""

import os
import shutil
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import suites
from harness.checks import ReplyError
from harness.nodes import Node, Nodes, wait_until_healthy
from harness.waiting import wait_for
from releases.load import Client

from .cluster import WITNESS, Cluster, has_caught_up, regions_seen_by, running, settle
from .ledger import Ledger

BINARIES = Path(os.environ["BINARIES"])
soak_only = unittest.skipUnless(os.environ.get("SOAK"), "needs --soak")

SETTINGS = {"shards": 1, "wal-sync": 1000, "rebalance-settle-ms": 0, "probe-period-ms": 1000}
ROUND_TRIP_MS = 20
INTERVAL_SECONDS = 0.05
# Enough for a hash to be stored in pages.
FIELDS = 2000
MOVE = "redis.call('decrby', KEYS[1], ARGV[1]) return redis.call('incrby', KEYS[2], ARGV[1])"


def fill_hash(node: Node, key: str, numbers: range) -> None:
    for start in range(0, len(numbers), 500):
        pairs = [(f"field:{number}", f"{number:0100}") for number in numbers[start : start + 500]]
        node.call("HSET", key, *(word for pair in pairs for word in pair))


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.clients: list[Client] = []

    def cluster(
        self, sizes: dict[str, int], spared: str | None = None, **settings: object
    ) -> Cluster:
        cluster = self.enterContext(
            running(self.folder, BINARIES, sizes, SETTINGS | settings, spared))
        cluster.wan.set_round_trip(ROUND_TRIP_MS)
        return cluster

    def load(self, node: Node, interval: float = INTERVAL_SECONDS) -> Client:
        """Starts a client that checks every reply. Its keys begin with its number and a colon."""
        self.clients.append(client := Client(node, len(self.clients), interval))
        self.addCleanup(setattr, client, "is_stopped", True)
        client.start()
        return client

    def progress(self, *clients: Client) -> None:
        """Waits for a few more requests of each client, none of which may have failed."""
        wanted = {client: client.requests + 10 for client in clients}
        wait_for("requests", lambda: all(c.failure or c.requests >= wanted[c] for c in clients))
        self.assertEqual([client.failure for client in clients if client.failure], [])

    def finish(self, client: Client) -> None:
        client.is_stopped = True
        client.join()
        if client.connection:
            client.connection.close()
        self.assertIsNone(client.failure)

    def assert_has(self, node: Node, client: Client) -> None:
        with node.connect() as connection:
            found = {key: connection.call("GET", key) for key in client.values}
        self.assertEqual(found, client.values, f"at {node.name}")

    def assert_refused(self, node: Node, *command: str) -> None:
        with node.connect() as connection:
            connection.call("CONSISTENCY", "TIMEOUT", 300)
            with self.assertRaisesRegex(ReplyError, "NOQUORUM|TRYAGAIN"):
                connection.call(*command)

    def assert_states(self, node: Node, **states: str) -> None:
        regions = regions_seen_by(node)
        self.assertEqual({name: region["state"] for name, region in regions.items()}, states)

    def forget(self, node: Node, region: str) -> None:
        wait_for(
            f"{region} to be unreachable", lambda: regions_seen_by(node)[region]["reachable"] == 0)
        self.assertIn(
            f"Region {region} is removed", node.martletctl("region", "forget", "--plan", region))
        # An election may be in progress.
        wait_for(
            f"{region} to be forgotten",
            lambda: region not in regions_seen_by(node)
            or node.post("/v1/regions/forget", {"region": region}))


class Lifecycle(Case):
    """One cluster goes through all steps, since forming it costs more than any of them."""

    def test_a_region_is_added_cut_off_and_lost(self) -> None:
        self.all = self.cluster({"eu": 3, "us": 3, WITNESS: 1})
        self.eu, self.us, [self.witness] = self.all.regions.values()
        self.name_the_existing_cluster()
        self.add_a_region_under_load()
        self.use_both_scopes()
        self.change_a_scope_under_load()
        self.cut_the_wan()
        self.lose_a_region()

    def name_the_existing_cluster(self) -> None:
        self.all.start_all(self.eu, region="default")
        wait_until_healthy(self.eu)
        self.eu[0].call("MSET", *(word for n in range(100) for word in (f"old:{n}", n)))
        fill_hash(self.eu[0], "large", range(FIELDS))
        table = self.eu[0].get("/v1/ring")["table"]
        self.eu[2].stop()
        self.all.start(self.eu[2], shards=2)
        wait_for("the new name", lambda: all(node.info()["region"] == "eu" for node in self.eu))
        self.assertEqual(self.eu[0].get("/v1/ring")["table"], table)

    def add_a_region_under_load(self) -> None:
        first = self.eu[0]
        self.load(first)
        self.all.start_all([*self.us, self.witness])
        wait_until_healthy(self.all.nodes)
        self.load(self.us[0])
        self.assert_states(first, eu="serving", us="not_added", third="witness")
        self.assertIn("martletctl region add us", self.us[0].martletctl("status"))
        self.assertIn("--scope local", first.martletctl("region", "add", "us", status=1))
        plan = first.martletctl("region", "add", "--plan", "us", "--scope", "local")
        self.assertIn("region us is added", plan)
        self.assertIn("192 vnodes left to copy", plan)
        first.martletctl("region", "add", "us", "--scope", "local")
        settle(self.all.nodes)
        self.progress(*self.clients)
        self.assert_states(self.us[1], eu="serving", us="serving", third="witness")
        held = [node.info()["partitions_held"] for node in self.all.nodes]
        self.assertEqual(held, ["64"] * 6 + ["0"])
        self.assertEqual(self.us[1].call("HLEN", "large"), FIELDS)
        self.assertEqual(self.witness.call("GET", "old:7"), b"7")
        self.assertNotIn("replicas of global", first.martletctl("status"))
        leaver = regions_seen_by(first)["us"]["members"][0]
        self.assertIn("'eu' has 3 of the 5 replicas", first.martletctl("leave", "--plan", leaver))

    def use_both_scopes(self) -> None:
        eu, us = self.eu[1], self.us[1]
        eu.martletctl("keyspace", "set", "each:", "w=EACH")
        eu.martletctl("keyspace", "set", "lock:", "scope=global")
        settle(self.all.nodes)
        for key, scope, w in (("old:1", "local", 2), ("lock:1", "global", 4)):
            report = us.get(f"/v1/explain?key={key}")
            self.assertEqual((report["scope"], report["quorums"]["w"]), (scope, w))
            self.assertEqual(len(report["replicas"]), 6)
        for number in range(5):
            self.assertEqual(eu.call("SET", f"lock:{number}", "eu", "NX"), b"OK")
            self.assertIsNone(us.call("SET", f"lock:{number}", "us", "NX"))
            eu.call("SET", "each:1", number)
            self.assertEqual(us.call("GET", "each:1"), b"%d" % number)
        with us.connect() as connection:
            for command in (["MULTI"], ["SET", "from", "10"], ["SET", "lock:to", "0"]):
                connection.call(*command)
            self.assertEqual(connection.call("EXEC"), [b"OK", b"OK"])
        self.assertEqual(us.call("EVAL", MOVE, 2, "from", "lock:to", 3), 3)
        self.assertEqual(us.call("EVAL", MOVE, 2, "from", "to", 2), 2)
        self.assertEqual(eu.call("GET", "lock:to"), b"3")
        wait_for("the local keys", lambda: eu.call("MGET", "from", "to") == [b"5", b"2"])

    def change_a_scope_under_load(self) -> None:
        for scope in ("global", "DEFAULT"):
            shown = self.us[2].martletctl("keyspace", "set", "1:", f"scope={scope}")
            self.assertIn("Keyspace '1:'", shown)
            settle(self.all.nodes)
            self.progress(*self.clients)

    def cut_the_wan(self) -> None:
        eu, us = self.eu[1], self.us[1]
        for nodes, codec in ((self.eu, "zstd"), (self.us, "lz4")):
            for node in nodes:
                node.call("CONFIG", "SET", "wan-compression", codec, "wan-rate-max", "8mb")
        self.all.wan.cut()
        for node, name in ((eu, "eu"), (us, "us")):
            node.call("INCRBY", "counter", 5)
            node.call("SADD", "set", name)
            self.assert_refused(node, "SET", "each:cut", name)
            self.assert_refused(node, "GET", "lock:1")
        eu.call("DEL", "old:1")
        eu.call("HDEL", "large", "field:0")
        fill_hash(eu, "large", range(FIELDS, FIELDS + 50))
        fill_hash(us, "large", range(FIELDS + 50, FIELDS + 100))
        wait_for("the cut to be noticed", lambda: regions_seen_by(eu)["us"]["reachable"] == 0)
        self.us[2].stop()
        self.all.start(self.us[2], shards=2)
        self.assertEqual(self.us[2].call("INCR", "counter"), 6)
        self.progress(*self.clients)
        for node in self.eu + self.us:
            node.wait_until_ready()
        behind = regions_seen_by(eu)["us"]
        self.assertGreater(behind["lag_seconds"], 1)
        self.assertGreater(behind["backlog_records"], 0)
        lags = [node.metric("martlet_region_lag_seconds", region="us") for node in self.eu]
        self.assertGreater(max(lags), 1)
        self.assertRegex(eu.martletctl("status"), r"us +serving +0 of 3 +[\d.]+ s")

        self.all.wan.heal()
        self.finish(self.clients[1])
        with self.clients[0].lock:
            wait_for("the regions to converge", lambda: has_caught_up(self.eu + self.us))
            self.assert_has(us, self.clients[0])
        self.assert_has(eu, self.clients[1])
        for node in (eu, us):
            self.assertEqual(node.call("MGET", "counter", "old:1"), [b"11", None])
            self.assertEqual(sorted(node.call("SMEMBERS", "set")), [b"eu", b"us"])
            wait_for("the large hash", lambda n=node: n.call("HLEN", "large") == FIELDS + 99)
        for nodes in (self.eu, self.us):
            sent, plain = (
                sum(node.metric(f"martlet_region_sent_{kind}_total") for node in nodes)
                for kind in ("bytes", "uncompressed_bytes"))
            self.assertLess(sent, plain)

    def lose_a_region(self) -> None:
        wait_until_healthy(self.all.nodes)
        refusal = self.eu[0].martletctl("region", "forget", "us", status=1)
        self.assertIn("is reachable", refusal)
        with Ledger(self.us[0], "each:order:", 0) as ledger:
            wait_for("writes", lambda: len(ledger.acknowledged) >= 20)
            for node in self.us:
                node.kill()
        self.progress(self.clients[0])
        self.assertEqual(ledger.missing_at(self.eu[1]), [])
        self.forget(self.eu[0], "us")
        settle([*self.eu, self.witness])
        self.assert_states(self.eu[0], eu="serving", third="witness")
        self.assertEqual(self.eu[1].call("SET", "each:after", "1"), b"OK")
        self.assertEqual(self.eu[1].call("GET", "lock:1"), b"eu")
        self.finish(self.clients[0])
        self.assert_has(self.eu[2], self.clients[0])


class Starting(Case):
    def assert_fails(self, node: Node, reason: str, **settings: object) -> None:
        self.assertIn(reason, node.launch(**settings).expect_failure())

    def test_settings_that_cannot_work_are_explained(self) -> None:
        nodes = self.enterContext(Nodes(self.folder, BINARIES))
        old, new = nodes.add("old"), nodes.add("new")
        self.assert_fails(new, "1 to 63 letters", region="a b")
        self.assert_fails(new, "'region' is not set", witness="yes")
        self.assert_fails(new, "cannot bootstrap a cluster", witness="yes", region="x")

        old.start()
        old.stop()
        old.start(region="eu", w="EACH")
        self.assertEqual(old.call("SET", "key", "value"), b"OK")
        wait_for("the new name", lambda: old.info()["region"] == "eu")
        old.martletctl("region", "rename", "eu", "west")
        self.assertIn("has this node in region 'west'", old.martletctl("status"))


@soak_only
class Soak(Case):
    def test_a_plan_is_aborted_and_a_region_is_removed(self) -> None:
        cluster = self.cluster({"eu": 3, "us": 3, WITNESS: 1}, **{"wan-rate-max": "256kb"})
        eu, us, [witness] = cluster.regions.values()
        cluster.start_all(cluster.nodes)
        wait_until_healthy(cluster.nodes)
        for number in range(200):
            eu[0].call("SET", f"old:{number}", os.urandom(10_000))
        clients = [self.load(eu[0]), self.load(us[0])]

        eu[0].martletctl("region", "add", "us", "--scope", "local")
        wait_for("a move", lambda: us[0].info()["partitions_held"] != "0")
        eu[0].martletctl("abort")
        settle(cluster.nodes)
        self.assert_states(eu[0], eu="serving", us="not_added", third="witness")
        eu[0].martletctl("region", "add", "us", "--scope", "local")
        settle(cluster.nodes)
        self.progress(*clients)

        self.finish(clients[0])
        us[0].martletctl("region", "remove", "eu")
        for node in eu:
            node.process.expect_exit(0)
        us[0].martletctl("region", "remove", WITNESS)
        witness.process.expect_exit(0)
        settle(us)
        self.assert_states(us[0], us="serving")
        self.finish(clients[1])
        for client in clients:
            self.assert_has(us[1], client)
        self.assertEqual(us[1].call("EXISTS", *(f"old:{number}" for number in range(200))), 200)

    def test_tombstones_are_purged_beside_hot_keys(self) -> None:
        cluster = self.cluster({"eu": 3, "us": 3, WITNESS: 1}, **{"purge-rest": 10})
        cluster.wan.set_round_trip(80)
        cluster.form()
        eu, us, _ = cluster.regions.values()
        keys = [f"{{hot}}:{number}" for number in range(50)]
        eu[0].call("MSET", *(word for key in keys for word in (key, "value")))
        eu[0].call("DEL", *keys)
        count = 0

        def are_purged() -> bool:
            nonlocal count
            for _ in range(20):
                eu[1].call("INCR", "{hot}:counter")
                us[1].call("INCR", "{hot}:counter")
                count += 2
            replicas = eu[0].get(f"/v1/explain?key={keys[-1]}")["replicas"]
            return all(replica["state"] == "none" for replica in replicas)

        wait_for("tombstone GC", are_purged)
        wait_for("the counter", lambda: us[0].call("GET", "{hot}:counter") == b"%d" % count)
        self.assertEqual(us[0].call("EXISTS", *keys), 0)

    def test_a_region_is_lost_without_a_witness_and_brought_back(self) -> None:
        cluster = self.cluster({"eu": 3, "us": 3})
        cluster.form()
        eu, us = cluster.regions.values()
        wait_for("six voters", lambda: len(eu[0].get("/v1/status")["consensus"]["voters"]) == 6)
        client = self.load(eu[0])
        lost = regions_seen_by(eu[0])["us"]["members"]
        for node in us:
            node.kill()
        wait_for("a recovery", lambda: eu[0].post("/v1/recover", {"nodes": lost}))
        self.forget(eu[0], "us")
        settle(eu)
        for node in us:
            shutil.rmtree(node.data)
        cluster.start_all(us)
        wait_until_healthy(cluster.nodes)
        eu[0].martletctl("region", "add", "us", "--scope", "local")
        settle(cluster.nodes)
        self.finish(client)
        wait_for("the regions to converge", lambda: has_caught_up(eu + us))
        self.assert_has(us[0], client)

    def test_regions_of_different_sizes_are_reported(self) -> None:
        cluster = self.cluster({"eu": 3, "us": 1, "ap": 1})
        first = cluster.regions["eu"][0]
        cluster.start_all(cluster.nodes)
        wait_until_healthy(cluster.nodes)
        for words in (["--plan", "us"], ["us"]):
            shown = first.martletctl("region", "add", *words, "--scope", "global")
            self.assertIn("'eu' has 3 of the 4 replicas", shown)
        settle(cluster.nodes)
        self.assertIn("unavailable while it is lost", first.martletctl("region", "add", "ap"))
        settle(cluster.nodes)
        self.assertIn("unavailable while it is lost", first.martletctl("status"))
        self.assertEqual(first.call("SET", "key", "old"), b"OK")
        cluster.wan.cut()
        self.assert_refused(first, "SET", "key", "new")

    def cut_cluster(self) -> tuple[list[Node], list[Node]]:
        """Two regions with a spare node each, once they have noticed a cut between them."""
        cluster = self.cluster({"eu": 4, "us": 4}, None, **{"request-timeout-ms": 2000})
        cluster.form()
        eu, us = cluster.regions.values()
        eu[0].martletctl("keyspace", "set", "global:", "scope=global")
        eu[0].martletctl("keyspace", "set", "each:", "w=EACH")
        settle(cluster.nodes)
        eu[0].call("RPUSH", "global:queue", "job")
        eu[0].call("SET", "each:key", 1)
        eu[0].call("SET", "balance", 10)
        cluster.wan.cut()
        wait_for("the cut to be noticed", lambda: all(
            regions_seen_by(node)["us" if node in eu else "eu"]["reachable"] == 0
            for node in cluster.nodes))  # fmt: skip
        return eu, us

    def test_neither_side_of_a_cut_has_a_global_quorum(self) -> None:
        eu, us = self.cut_cluster()
        for node in eu + us:
            self.assert_refused(node, "LPOP", "global:queue")
            self.assert_refused(node, "SET", "global:lock", node.name, "NX")

    def test_a_cut_fails_a_command_that_changes_nothing(self) -> None:
        eu, _ = self.cut_cluster()
        self.assert_refused(eu[0], "DEL", "each:absent")
        self.assert_refused(eu[0], "SET", "each:key", 2, "NX")

    def test_a_cut_refuses_a_transaction_whole(self) -> None:
        eu, _ = self.cut_cluster()
        with eu[0].connect() as connection:
            for command in ("MULTI", "DECRBY balance 1", "RPUSH global:queue x"):
                connection.call(*command.split())
            self.assertRaises(ReplyError, connection.call, "EXEC")
        self.assertEqual(eu[0].call("GET", "balance"), b"10")

    def test_one_broken_link_among_three_regions_fails_no_linearizable_command(self) -> None:
        cluster = self.cluster({"eu": 3, "us": 3, "ap": 3}, spared="ap")
        cluster.form()
        eu, us, ap = cluster.regions.values()
        eu[0].martletctl("keyspace", "set", "lock:", "mode=linearizable")
        settle(cluster.nodes)
        keys = [f"lock:{number}" for number in range(8)]
        cluster.wan.cut()
        # A cut that closes no connection is noticed after about ten seconds.
        time.sleep(15)

        def count_failures(node: Node) -> int:
            failures = 0
            for key in keys * 5:
                try:
                    node.call("INCR", key)
                except ReplyError:
                    failures += 1
            return failures

        with ThreadPoolExecutor(3) as pool:
            # The first round moves the leaders.
            rounds = [list(pool.map(count_failures, [eu[0], us[0], ap[0]])) for _ in range(2)]
        self.assertEqual(rounds[1], [0, 0, 0], rounds)

    def test_idle_nodes_notice_a_cut_that_spares_the_witness(self) -> None:
        cluster = self.cluster({"eu": 3, "us": 3, WITNESS: 1}, spared=WITNESS, shards=2)
        cluster.form()
        eu, us, _ = cluster.regions.values()

        def reachable() -> list[int]:
            pairs = [(node, "us") for node in eu] + [(node, "eu") for node in us]
            return [regions_seen_by(node)[name]["reachable"] for node, name in pairs]

        # The comparisons after a start would notice the cut.
        time.sleep(15)
        cluster.wan.cut()
        started = time.monotonic()
        wait_for("the cut to be noticed", lambda: reachable() == [0] * 6)
        self.assertLess(time.monotonic() - started, 30)
        cluster.wan.heal()
        wait_for("the cut to end", lambda: reachable() == [3] * 6)

    def test_busy_nodes_notice_a_cut_that_spares_the_witness(self) -> None:
        cluster = self.cluster({"eu": 3, "us": 3, WITNESS: 1}, spared=WITNESS, shards=2)
        cluster.form()
        eu, us, _ = cluster.regions.values()
        pairs = [(node, "us") for node in eu] + [(node, "eu") for node in us]
        for _ in range(3):
            wait_for("all links", lambda: all(
                regions_seen_by(node)[name]["reachable"] == 3 for node, name in pairs))
            # The comparisons that follow a new link may take long, and so have no timeout.
            cluster.wan.cut()
            started = time.monotonic()
            wait_for("the cut to be noticed", lambda: all(
                regions_seen_by(node)[name]["reachable"] == 0 for node, name in pairs))
            self.assertLess(time.monotonic() - started, 30)
            cluster.wan.heal()

    def test_local_writes_beyond_the_rate_limit_fail_no_global_write(self) -> None:
        settings = {"wan-rate-max": "2mb", "request-timeout-ms": 3000}
        cluster = self.cluster({"eu": 3, "us": 3}, None, **settings)
        cluster.form()
        eu, us = cluster.regions.values()
        eu[0].martletctl("keyspace", "set", "0:", "scope=global")
        settle(cluster.nodes)
        client = self.load(eu[0])
        large = os.urandom(8 << 20)
        eu[0].call("SET", "large", large)
        for number in range(100):
            eu[0].call("SET", f"small:{number}", large[: 40 << 10])
        self.progress(client)
        wait_for("the large value", lambda: us[0].call("STRLEN", "large") == len(large))
        wait_for("the others", lambda: has_caught_up(eu, lag_seconds_max=1))
        self.finish(client)

    def test_a_round_trip_of_half_a_second_is_no_failure(self) -> None:
        cluster = self.cluster({"eu": 3, "us": 3}, **{"probe-period-ms": 500})
        cluster.wan.set_round_trip(500)
        cluster.form()
        eu, us = cluster.regions.values()
        eu[0].martletctl("keyspace", "set", "0:", "w=EACH")
        client = self.load(eu[0])
        for _ in range(5):
            self.progress(client)
        self.finish(client)
        self.assert_has(us[0], client)
        for node in cluster.nodes:
            self.assertNotIn("a member is declared dead", node.log)


if __name__ == "__main__":
    suites.main("tools/check-regions")
