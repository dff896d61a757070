"""Schedules in which two transfers try to spend one balance.

They find their moments by what any protocol must send: the written values, and the keys' names.
"""

import contextlib
import itertools
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor

from harness.nodes import Node, wait_until_healthy
from harness.waiting import wait_for

from .histories import NOT_DONE
from .links import Links, Match, is_background
from .stage import Result, Stage, attempt, read, set_keyspace, start

PREFIX = "account:"
BALANCE = 100
# A balance is followed by a memo, which shows the proxy when it is written.
TRANSFER = """
local balance = tonumber(string.match(redis.call('get', KEYS[1]), '%d+'))
if balance == 0 then return 0 end
local memo = ' ' .. string.upper(ARGV[1])
redis.call('set', KEYS[1], 0 .. memo)
redis.call('set', KEYS[2], balance .. memo)
return balance
"""
# For a step that the nodes may rightly never take.
STEP_SECONDS = 2.5
# A little more than the request timeout of release 0.4.0.
GIVE_UP_SECONDS = 1.15
# Enough for a node to declare its peers dead.
CUT_SECONDS = 7
# For a step that they must take.
PATIENCE_SECONDS = 20
# They run side by side. In some, the driver gives up before the failure detector's verdict.
CUT_CLUSTERS = 3
# For hints and read repair.
SETTLE_SECONDS = 1


class Bank:
    """One balance, which a slow driver and a rival each try to move to an account of their own."""

    def __init__(self, nodes: list[Node], links: Links, name: str) -> None:
        self._nodes = nodes
        self._links = links
        self._keys = {each: f"{PREFIX}{name}:{each}" for each in ("source", "first", "second")}
        self._pool = ThreadPoolExecutor(2)
        self._transfers: dict[str, Future[Result]] = {}
        for account, key in self._keys.items():
            nodes[0].call("SET", key, BALANCE if account == "source" else 0)
        time.sleep(0.1)

    def prepare_first(self, driver: Node) -> Future[Result]:
        """Starts the first transfer, and holds the driver's requests that follow its writes."""
        gates = [gate for (source, _), gate in self._links.requests.items() if source is driver]
        events = [gate.after(lambda frame: b" FIRST" in frame, gate) for gate in gates]
        transfer = self._transfers["first"] = self._pool.submit(self._transfer, driver, "first")
        wait_for(
            "the first transfer's writes", lambda: any(each.is_set() for each in events),
            PATIENCE_SECONDS, interval=0.002)
        # The peers acknowledge them.
        time.sleep(0.05)
        return transfer

    def start_second(self, node: Node) -> Future[Result]:
        def insist() -> Result:
            deadline = time.monotonic() + PATIENCE_SECONDS
            while (result := self._transfer(node, "second")).outcome == NOT_DONE:
                if time.monotonic() > deadline:
                    break
                time.sleep(0.05)
            return result

        self._transfers["second"] = self._pool.submit(insist)
        return self._transfers["second"]

    def judge(self) -> Iterator[str]:
        self._links.release()
        results = {name: transfer.result() for name, transfer in self._transfers.items()}
        self._pool.shutdown()
        wait_until_healthy(self._nodes)
        time.sleep(SETTLE_SECONDS)
        print("  " + "; ".join(
            f"{name} after {each.seconds:.1f} s: {each}" for name, each in results.items()))
        if all(result.error for result in results.values()):
            yield "neither transfer has succeeded"
        if all(result.reply == BALANCE for result in results.values()):
            yield "both transfers have spent the balance"
        for node in self._nodes:
            values = read(node, "MGET", *self._keys.values())
            found = dict(zip(self._keys, (int(each.split()[0]) for each in values), strict=True))
            if sum(found.values()) != BALANCE:
                yield f"{BALANCE} has become {sum(found.values())} through {node.name}: {found}"
            for name, result in results.items():
                if result.outcome in ("", NOT_DONE) and found[name] != (result.reply or 0):
                    yield f"the {name} transfer has got {result}, but {node.name} has {found}"

    def _transfer(self, node: Node, target: str) -> Result:
        with node.connect() as connection:
            keys = self._keys["source"], self._keys[target]
            return attempt(connection, ["EVAL", TRANSFER, 2, *keys, target])


@contextlib.contextmanager
def linked(stage: Stage) -> Iterator[tuple[list[Node], Links]]:
    # With one shard, a node's requests to a peer share one connection.
    with stage.nodes(shards=1) as nodes, Links(nodes) as links:
        stage.redirect({node: links.ports(node) for node in nodes})
        start(nodes)
        yield nodes, links


def names_account(frame: bytes) -> bool:
    return PREFIX.encode() in frame


def about_decision(number: int) -> Match:
    """Matches the frame with this number among those that name no account."""
    count = itertools.count(1)
    return lambda frame: (
        not names_account(frame) and not is_background(frame) and next(count) == number)


def finish(*transfers: Future[Result], seconds: float) -> None:
    deadline = time.monotonic() + seconds
    for transfer in transfers:
        with contextlib.suppress(TimeoutError):
            transfer.result(max(0, deadline - time.monotonic()))


def late_abort(stage: Stage) -> Iterator[str]:
    """An abort is accepted but answered late, while the slow driver's commit arrives."""
    with linked(stage) as (nodes, links):
        # Locks are taken in this order, so C is the first to miss the driver.
        a, c, b = nodes
        set_keyspace(nodes, PREFIX, atomicity="strict")
        # The abort is C's first request about the decision, or its second after a lock.
        for number in (1, 2):
            bank = Bank(nodes, links, str(number))
            bank.prepare_first(a)
            for pair in ((b, a), (b, c), (c, a)):
                links.requests[pair].hold()
            aborted = links.requests[c, b].after(about_decision(number), links.responses[c, b])
            second = bank.start_second(c)
            has_aborted = aborted.wait(STEP_SECONDS)
            time.sleep(GIVE_UP_SECONDS)
            # A may decide with C, but not tell it to apply the writes.
            has_decided = links.requests[a, c].release_until(names_account).wait(STEP_SECONDS)
            print(f"  C's request {number} answered late: {has_aborted}; A went on: {has_decided}")
            links.responses[c, b].release()
            links.requests[b, c].release()
            finish(second, seconds=STEP_SECONDS)
            yield from bank.judge()


def cut_off_once(stage: Stage) -> list[str]:
    with linked(stage) as (nodes, links):
        a, b, c = nodes
        bank = Bank(nodes, links, "cut")
        # With a silent peer A locks before it proposes, so it knows that its commit has not left.
        links.requests[a, c].hold()
        first = bank.prepare_first(a)
        links.cut_off(a)
        finish(first, bank.start_second(b), seconds=CUT_SECONDS)
        return list(bank.judge())


def cut_off(stage: Stage) -> Iterator[str]:
    """A driver is cut off just before it decides, until it has declared its peers dead."""
    stages = [Stage(stage.binaries, stage.folder / str(number)) for number in range(CUT_CLUSTERS)]
    with ThreadPoolExecutor(len(stages)) as pool:
        return itertools.chain(*pool.map(cut_off_once, stages))
