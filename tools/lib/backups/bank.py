"""Scripts that move money between accounts, in each consistency mode that has transactions."""

import contextlib
import random
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from harness.checks import expect
from harness.nodes import Node
from harness.waiting import wait_for

PREFIXES = ["ordered:", "linearizable:"]
ACCOUNTS = 20
BALANCE = 1000
TRANSFER = """
redis.call('DECRBY', KEYS[1], ARGV[1])
redis.call('INCRBY', KEYS[2], ARGV[1])
return redis.call('INCR', KEYS[3])
"""


def accounts(prefix: str) -> list[str]:
    return [f"{prefix}{number}" for number in range(ACCOUNTS)]


class Bank:
    def __init__(self, node: Node) -> None:
        # The last value of each teller's counter of transfers.
        self.acknowledged: dict[str, int] = {}
        # Between two transfers of a teller, in seconds.
        self.pause = 0.0
        for prefix in PREFIXES:
            node.martletctl("keyspace", "set", prefix, f"mode={prefix[:-1]}")
        keys = [key for prefix in PREFIXES for key in accounts(prefix)]
        wait_for("the accounts", lambda: all(node.call("SET", key, BALANCE) for key in keys))

    @contextlib.contextmanager
    def transferring(self, nodes: list[Node]) -> Iterator[None]:
        """Raises at its end if a transfer has failed."""
        stop = threading.Event()

        def work(node: Node, prefix: str) -> None:
            counter = prefix + node.name
            draw = random.Random(counter)
            with node.connect() as connection:
                while not stop.wait(self.pause):
                    pair, amount = draw.sample(accounts(prefix), 2), draw.randint(1, 99)
                    count = connection.call("EVAL", TRANSFER, 3, *pair, counter, amount)
                    self.acknowledged[counter] = count

        with ThreadPoolExecutor(len(nodes) * len(PREFIXES)) as pool:
            tellers = [pool.submit(work, node, prefix) for node in nodes for prefix in PREFIXES]
            try:
                wait_for("transfers", lambda: len(self.acknowledged) >= len(tellers))
                yield
            finally:
                stop.set()
                for teller in tellers:
                    teller.result()


def check(node: Node, acknowledged: dict[str, int]) -> None:
    def read(keys: list[str]) -> list[int]:
        values = wait_for("the accounts' leaders", lambda: node.call("MGET", *keys))
        return [int(value) for value in values]

    for prefix in PREFIXES:
        expect(f"the total of {prefix}", sum(read(accounts(prefix))), ACCOUNTS * BALANCE)
    lost = [counter for counter, count in acknowledged.items() if read([counter])[0] < count]
    expect("tellers with lost transfers", lost, [])
