"""Real nodes lose and repeat nothing beside a replica that lags or is full."""

import collections
import contextlib
import itertools
import os
import random
import tempfile
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from backups import bank
from harness import suites
from harness.checks import ReplyError
from harness.nodes import SMALL, Nodes, wait_until_healthy
from harness.waiting import wait_for

BINARIES = Path(os.environ["BINARIES"])
JOB_BYTES = 1000
BATCH = 100
# The low rate keeps a returning replica behind for longer.
SETTINGS = SMALL | {"background-rate-max": "4mb", "memory": "128mb"}


def job(number):
    return b"%d " % number + random.randbytes(JOB_BYTES)


def number_of(job):
    return int(job.partition(b" ")[0])


def push(node, numbers):
    with node.connect() as connection:
        for first in range(0, len(numbers), BATCH):
            connection.call("LPUSH", "queue", *map(job, numbers[first : first + BATCH]))


def remaining(node):
    starts = range(0, node.call("LLEN", "queue"), 2000)
    return [number_of(j) for s in starts for j in node.call("LRANGE", "queue", s, s + 1999)]


def set_full(node, is_full):
    node.martletctl("config", "set", "disk-floor", "1tb" if is_full else "16mb")
    wait_for("the disk's state", lambda: (node.request("GET", "/ready").status == 503) == is_full)


class Balancer:
    """Sends each call to a random node, as a load balancer does, and records the failures."""

    def __init__(self, nodes):
        self.nodes = list(nodes)
        self.failures = []
        self.calls = 0
        self._busy = collections.Counter()
        self._lock = threading.Condition()

    def call(self, *arguments):
        with self._lock:
            node = random.choice(self.nodes)
            self._busy[node] += 1
            self.calls += 1
        try:
            return node.call(*arguments)
        except (ReplyError, OSError) as error:
            self.failures.append(f"{arguments[0]} through {node.name}: {error}")
            return None
        finally:
            with self._lock:
                self._busy[node] -= 1
                self._lock.notify_all()

    @contextlib.contextmanager
    def without(self, node):
        with self._lock:
            self.nodes.remove(node)
            self._lock.wait_for(lambda: self._busy[node] == 0)
        yield
        self.nodes.append(node)


class FitnessTests(unittest.TestCase):
    def cluster(self, count):
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="martlet-", dir="/var/tmp"))
        return self.enterContext(Nodes(Path(folder), BINARIES, SETTINGS)).cluster(count)

    def replica_and_other(self, nodes, key):
        replicas = nodes[0].get(f"/v1/explain?key={key}")["replicas"]
        address = min(replicas, key=lambda replica: replica["number"])["client_address"]
        return sorted(nodes, key=lambda node: node.address != address)[:2]

    def assert_delivered_once(self, pushed, popped, node):
        counts = collections.Counter(popped + remaining(node))
        self.assertEqual([number for number, count in counts.items() if count > 1][:10], [])
        self.assertEqual([number for number in pushed if number not in counts][:10], [])

    def test_additions_count_beside_a_replica_that_has_returned(self):
        nodes = self.cluster(5)
        stale, other = self.replica_and_other(nodes, "hash")

        def fill(numbers):
            for first in numbers[::BATCH]:
                other.call("HSET", "hash", *(x for n in range(BATCH) for x in (first + n, job(n))))

        fill(range(5000))
        stale.stop()
        fill(range(5000, 35_000))
        other.call("HSET", "hash", "balance", 1000)
        stale.start()
        script = """
            local balance = (redis.call('HGET', KEYS[1], 'balance') or 0) + 1
            redis.call('HSET', KEYS[1], 'balance', balance)
            return balance"""
        balances = [node.call("EVAL", script, 1, "hash") for node in nodes * 10]
        self.assertEqual(balances, list(range(1001, 1051)))

    def test_jobs_are_delivered_once_beside_a_full_replica(self):
        nodes = self.cluster(5)
        full, other = self.replica_and_other(nodes, "queue")
        push(other, range(5000))
        set_full(full, True)
        push(other, range(5000, 35_000))
        popped = [
            number_of(node.call("BLMOVE", "queue", "taken", "RIGHT", "LEFT", 1))
            for node in nodes * 40
        ]
        self.assertEqual(popped, list(range(200)))

    def test_a_ready_node_has_caught_up(self):
        first, second, third = self.cluster(3)
        push(third, range(80_000))
        first.stop()
        push(third, range(80_000, 100_000))
        first.start()
        second.stop()
        popped = [number_of(third.call("BRPOP", "queue", 1)[1]) for _ in range(200)]
        self.assertEqual(popped, list(range(200)))

    def test_linearizable_keys_take_writes_beside_a_full_disk(self):
        full, *healthy = self.cluster(3)
        bank.Bank(full)
        set_full(full, True)
        for number in range(60):
            self.assertEqual(healthy[number % 2].call("SET", f"linearizable:{number}", 1), b"OK")

    def test_a_cache_keeps_its_bound_beside_a_full_disk(self):
        full, node, _ = self.cluster(3)
        node.martletctl("keyspace", "set", "cache:", "size-max=2mb", "evict=lru")
        set_full(full, True)
        for number in range(12_000):
            wait_for("room", partial(node.call, "SET", f"cache:{number}", job(number)))
        wait_for("eviction", lambda: len(node.call("KEYS", "cache:*")) * JOB_BYTES <= 2 * 2**20)

    def test_a_polled_list_leaves_a_cache_writable(self):
        nodes = self.cluster(3)
        nodes[0].martletctl("keyspace", "set", "cache:", "size-max=2mb", "evict=lru")
        wait_for("the bound", lambda: all(n.get("/v1/keyspaces")["bounds"] for n in nodes))
        for node in nodes * 2:
            with contextlib.suppress(ReplyError):
                length = node.call("RPUSH", "cache:list", *map(job, range(1500)))
                self.assertLessEqual(length * JOB_BYTES, 2 * 2**20)

        def polls_and_writes():
            for node in nodes:
                node.call("LLEN", "cache:list")
            return nodes[0].call("SET", "cache:k", 1)

        wait_for("room", polls_and_writes)

    def test_a_rolling_restart_and_a_full_disk_fail_no_request(self):
        nodes = self.cluster(5)
        pushed, popped, transfers = list(range(100_000)), [], collections.Counter()
        push(nodes[0], pushed)
        bank.Bank(nodes[0])
        balancer, stop, numbers = Balancer(nodes), threading.Event(), itertools.count(len(pushed))

        def produce():
            batch = list(itertools.islice(numbers, 10))
            if balancer.call("LPUSH", "queue", *map(job, batch)):
                pushed.extend(batch)

        def consume():
            if reply := balancer.call("BRPOP", "queue", 1):
                popped.append(number_of(reply[1]))

        def transfer(prefix):
            keys = [*random.sample(bank.accounts(prefix), 2), prefix + "count"]
            if balancer.call("EVAL", bank.TRANSFER, 3, *keys, random.randint(1, 99)):
                transfers[prefix + "count"] += 1

        def repeat(work, *arguments):
            while not stop.wait(0.02):
                work(*arguments)

        with ThreadPoolExecutor(5) as pool:
            clients = [pool.submit(repeat, work) for work in (produce, consume, consume)]
            clients += [pool.submit(repeat, transfer, prefix) for prefix in bank.PREFIXES]
            try:
                for node in nodes:
                    with balancer.without(node):
                        node.stop()
                        time.sleep(5)
                        node.start()
                full, _ = self.replica_and_other(nodes, "queue")
                with balancer.without(full):
                    set_full(full, True)
                    time.sleep(20)
                    set_full(full, False)
                time.sleep(10)
            finally:
                stop.set()
            for client in clients:
                client.result()
        wait_until_healthy(nodes)
        print(
            f"{balancer.calls} requests, {len(balancer.failures)} failed; "
            f"{len(pushed)} jobs pushed, {len(popped)} popped; {transfers.total()} transfers"
        )
        self.assertEqual(balancer.failures[:10], [])
        self.assert_delivered_once(pushed, popped, nodes[0])
        for node in nodes:
            bank.check(node, transfers)


if __name__ == "__main__":
    suites.main("tools/soak fitness", is_verbose=True)
