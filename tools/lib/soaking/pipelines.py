"""Programs that rely on the order of a pipeline's commands, on three healthy nodes."""

import itertools
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor

from harness.nodes import Node
from harness.resp import Connection

from .stage import Command, Stage, attempt, read, start

SECONDS = 4

# Takes one turn on a connection, and returns what it has counted.
Turn = Callable[[Connection], int]


def repeat(clients: Sequence[tuple[Node, Turn]]) -> list[int]:
    """Lets the clients take turns side by side, and returns the sum of each."""
    stop = threading.Event()

    def work(node: Node, turn: Turn) -> int:
        total = 0
        with node.connect() as connection:
            while not stop.is_set():
                total += turn(connection)
        return total

    with ThreadPoolExecutor(len(clients)) as pool:
        workers = [pool.submit(work, *client) for client in clients]
        time.sleep(SECONDS)
        stop.set()
        return [worker.result() for worker in workers]


def sending(*commands: Command) -> Turn:
    return lambda connection: int(not attempt(connection, *commands).error)


def paddings() -> Iterator[list[Command]]:
    """With two more keys, a pipeline runs as a transaction."""
    return itertools.cycle([[], [["INCR", "one"], ["INCR", "two"]]])


def unlock(stage: Stage) -> Iterator[str]:
    """A deposit and the release of its lock are pipelined, while others increment another field."""
    padding = paddings()

    def deposit(connection: Connection) -> int:
        if attempt(connection, ["SET", "lock", 1, "NX"]).reply is None:
            return 0
        balance = int(attempt(connection, ["HGET", "account", "balance"]).reply or 0)
        store: Command = ["HSET", "account", "balance", balance + 1]
        return sending(store, ["DEL", "lock"], *next(padding))(connection)

    with stage.nodes() as nodes:
        start(nodes)
        turns = [deposit, sending(["HINCRBY", "account", "visits", 1])]
        counts = repeat([(node, turn) for turn in turns for node in nodes])
        deposits, balance = sum(counts[: len(nodes)]), read(nodes[0], "HGET", "account", "balance")
    print(f"  {deposits} deposits leave {int(balance)}")
    if deposits != int(balance):
        yield "deposits are lost"


def enqueue(stage: Stage) -> Iterator[str]:
    """A job and its ID in the queue are pipelined, and each popped ID must have its job."""
    numbers, padding = itertools.count(), paddings()
    missing: list[bytes] = []

    def produce(connection: Connection) -> int:
        job = next(numbers)
        turn = sending(["HSET", "jobs", job, 1], ["RPUSH", "queue", job], *next(padding))
        return turn(connection)

    def consume(connection: Connection) -> int:
        job = attempt(connection, ["LPOP", "queue"]).reply
        if job is not None and attempt(connection, ["HDEL", "jobs", job]).reply != 1:
            missing.append(job)
        return int(job is not None)

    with stage.nodes() as nodes:
        start(nodes)
        turns = [consume, consume, produce, sending(["HINCRBY", "jobs", "ticks", 1])]
        popped = sum(repeat([(node, turn) for turn in turns for node in nodes])[: 2 * len(nodes)])
    print(f"  {len(missing)} of {popped} popped IDs had no job")
    yield from (f"job {job!r} was missing" for job in missing)
