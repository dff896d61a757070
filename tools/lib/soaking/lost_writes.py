"""Schedules in which a command's outcome is in doubt: a race, stalled pops, and a departure."""

import collections
import contextlib
import itertools
import random
import signal
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any

from harness.nodes import Node, wait_until_healthy
from workers.faults import stall

from .histories import NOT_DONE
from .stage import Command, Result, Stage, attempt, read, receive, send, set_keyspace, start

# Keeps messages in flight for most of the time, so that a fault meets them.
ROUND_TRIP_MS = 10
RACE_ROUND_TRIP_MS = 50
LEAVING_ROUND_TRIP_MS = 60


@dataclass(frozen=True)
class Race:
    """Two sides, 0 and 1, write a new key."""

    name: str
    keys: int
    write: Callable[[str, int], Command]
    read: Callable[[str], Command]
    # The replies of the side that comes first and second. None stands for an error.
    replies: tuple[Any, Any]
    # What is read after the writes of these sides, in this order.
    value: Callable[[tuple[int, ...]], Any]

    def explains(self, results: list[Result], found: Any) -> bool:
        """Whether some order of some of the writes gives these results and this value."""

        def fits(side: int, order: tuple[int, ...]) -> bool:
            result = results[side]
            if result.error:
                return result.outcome != NOT_DONE or side not in order
            return side in order and result.reply == self.replies[order.index(side)]

        return any(
            fits(0, order) and fits(1, order) and self.value(order) == found
            for count in range(3) for order in itertools.permutations((0, 1), count))


def first_of(order: tuple[int, ...]) -> bytes | None:
    return b"%d" % order[0] if order else None


RACES = [
    Race("SET NX", 36, lambda key, side: ["SET", key, side, "NX"], lambda key: ["GET", key],
         (b"OK", None), first_of),
    Race("HSETNX", 12, lambda key, side: ["HSETNX", key, "f", side],
         lambda key: ["HGET", key, "f"], (1, 0), first_of),
    Race("SETBIT", 12, lambda key, side: ["SETBIT", key, 7 - side, 1], lambda key: ["GET", key],
         (0, 0), lambda order: bytes([sum(1 << side for side in order)]) if order else None),
    Race("APPEND", 12, lambda key, side: ["APPEND", key, side], lambda key: ["GET", key],
         (1, 2), lambda order: b"".join(b"%d" % side for side in order) or None),
    Race("XADD", 12, lambda key, side: ["XADD", key, "1-*", "f", side],
         lambda key: ["XRANGE", key, "-", "+"], (b"1-0", b"1-1"),
         lambda order: [[b"1-%d" % n, [b"f", b"%d" % side]] for n, side in enumerate(order)]),
]  # fmt: skip


def race(stage: Stage) -> Iterator[str]:
    """Clients of two nodes race for new keys while the third is paused."""
    keys = [(each, f"{each.name}:{number}") for each in RACES for number in range(each.keys)]
    with stage.nodes() as nodes, stage.delayed(nodes) as wan, contextlib.ExitStack() as stack:
        start(nodes)
        a, b, c = nodes
        pairs, readers = (
            [[stack.enter_context(node.connect()) for node in (a, c)] for _ in keys]
            for _ in range(2))
        # The proposals cross on their way.
        wan.set_round_trip(RACE_ROUND_TRIP_MS)
        b.process.send_signal(signal.SIGSTOP)
        for turn in range(2):
            for index, (each, key) in enumerate(keys):
                side = (index + turn) % 2
                send(pairs[index][side], each.write(key, side))
            time.sleep(0.002)
        # A command that waits behind the later write makes its node give that one up first.
        time.sleep(0.1)
        for index, (each, key) in enumerate(keys):
            send(readers[index][(index + 1) % 2], each.read(key))
        results = [[receive(connection) for connection in pair] for pair in pairs]
        wan.set_round_trip(0)
        b.process.send_signal(signal.SIGCONT)
        wait_until_healthy(nodes)
        time.sleep(1)
        failed = sum(bool(result.error) for pair in results for result in pair)
        print(f"  {len(keys)} keys, {failed} commands failed")
        for (each, key), pair in zip(keys, results, strict=True):
            found = [read(node, *each.read(key)) for node in (b, a, c)]
            if found != found[:1] * len(nodes) or not each.explains(pair, found[0]):
                yield f"{key} reads {found} after {pair[0]} and {pair[1]}"


def stalled_pops(stage: Stage) -> Iterator[str]:
    """The node of some BRPOP workers stalls three times for 1.5 s."""
    queues = [f"{mode}:{number}" for mode in ("ordered", "linearizable") for number in range(4)]
    jobs = [b"%d" % number for number in range(1000)]
    stop = threading.Event()

    def work(node: Node, queue: str) -> list[Result]:
        results: list[Result] = []
        with node.connect() as connection:
            while not stop.is_set() and not (results and results[-1].is_disconnected):
                results.append(attempt(connection, ["BRPOP", queue, 1]))
        return results

    with stage.nodes() as nodes, stage.delayed(nodes) as wan:
        start(nodes)
        set_keyspace(nodes, "linearizable:", mode="linearizable")
        for queue in queues:
            read(nodes[0], "LLEN", queue)
            nodes[0].call("LPUSH", queue, *jobs)
        wan.set_round_trip(ROUND_TRIP_MS)
        with ThreadPoolExecutor(2 * len(queues)) as pool:
            workers = {
                queue: [pool.submit(work, nodes[0], queue) for _ in range(2)] for queue in queues}
            try:
                for _ in range(3):
                    time.sleep(random.uniform(0.7, 1))
                    stall([nodes[0].process], 1.5)
                time.sleep(0.5)
            finally:
                stop.set()
        wait_until_healthy(nodes)
        counts: collections.Counter[str] = collections.Counter()
        for queue in queues:
            results = [result for worker in workers[queue] for result in worker.result()]
            popped = [result.reply[1] for result in results if result.reply]
            counts.update(popped=len(popped), failed=sum(bool(each.error) for each in results))
            seen = collections.Counter(popped + read(nodes[1], "LRANGE", queue, 0, -1))
            if not popped:
                yield f"no pop of {queue} has succeeded"
            if lost := [int(job) for job in jobs if not seen[job]]:
                yield f"{queue} has lost the jobs {lost}"
            if repeated := [int(job) for job in jobs if seen[job] > 1]:
                yield f"{queue} has repeated the jobs {repeated}"
        print(f"  {counts['popped']:,} jobs popped, {counts['failed']} pops failed")


def leave(stage: Stage) -> Iterator[str]:
    """One of six nodes leaves, while INCRs of 20 shared keys run through it and three others."""
    keys = [f"counter:{number}" for number in range(20)]
    stop = threading.Event()

    def work(node: Node, is_leaving: bool) -> list[tuple[Node, str, Result]]:
        results = []
        with node.connect() as connection:
            while not stop.wait(random.uniform(0, 0.01)):
                key = random.choice(keys)
                result = attempt(connection, ["INCR", key])
                if is_leaving and result.error.startswith("CLUSTERDOWN this node is shutting down"):
                    break
                results.append((node, key, result))
                if result.is_disconnected:
                    break
        return results

    with stage.nodes(6) as nodes, stage.delayed(nodes, only=nodes[-1]) as wan:
        start(nodes)
        leaving = nodes[-1]
        # As on a busy machine, the node learns late of each step of its departure.
        wan.set_round_trip(LEAVING_ROUND_TRIP_MS)
        clients = nodes[2:-1] * 2 + [leaving] * 12
        with ThreadPoolExecutor(len(clients)) as pool:
            workers = [pool.submit(work, node, node is leaving) for node in clients]
            try:
                nodes[0].post("/v1/leave", {"nodes": [len(nodes)]})
                leaving.process.expect_exit(0)
            finally:
                stop.set()
        results = [each for worker in workers for each in worker.result()]
        longest = max(result.seconds for _, _, result in results)
        print(f"  {len(results):,} commands, of which the longest took {longest:.2f} s")
        for node, key, result in results:
            # A node that stops closes idle connections, and a command may just miss that.
            has_missed = result.is_disconnected and result.seconds < LEAVING_ROUND_TRIP_MS / 1000
            if result.error and not (node is leaving and has_missed):
                yield f"INCR through {node.name} after {result.seconds:.2f} s: {result}"
        for key in keys:
            own = [result for _, each, result in results if each == key]
            replies = [result.reply for result in own if not result.error]
            total = int(read(nodes[0], "GET", key) or 0)
            if len(set(replies)) < len(replies):
                yield f"{key} has given a reply twice"
            if not len(replies) <= total <= sum(result.outcome != NOT_DONE for result in own):
                yield f"{key} is {total} after {len(replies)} acknowledged increments of {len(own)}"
