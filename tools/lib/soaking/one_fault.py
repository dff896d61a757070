"""One replica is dead, hung or slow, and the commands that it must not fail or delay."""

import collections
import itertools
import signal
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from harness.nodes import Node
from workers.faults import SlowDisk

from .stage import Command, Result, Stage, attempt, start

LATENCY_MAX_SECONDS = 1
SLOW_FSYNC_MS = 400
# A command that waits for a slow fsync may find it under way, so the limit is below a whole one.
UNDELAYED_SECONDS = 0.25
FAULT_SECONDS = 4
# Long enough for the failure detector to declare the node dead, and for its links to close.
HANG_SECONDS = 7
PAUSE_SECONDS = 0.01
SCRIPT = "redis.call('incr', KEYS[1]) return redis.call('incr', KEYS[#KEYS])"


def block(prefix: str) -> list[Command]:
    return [["MULTI"], ["INCR", f"{prefix}:x"], ["INCR", f"{prefix}:y"], ["EXEC"]]


def operations(prefix: str, number: int) -> list[tuple[str, list[Command]]]:
    """Each read comes right after a write of its key."""
    value, other, queue = f"{prefix}:value", f"{prefix}:other", f"{prefix}:queue"
    return [
        ("SET", [["SET", value, number]]),
        ("GET", [["GET", value]]),
        ("INCR", [["INCR", f"{prefix}:counter"]]),
        ("LPUSH", [["LPUSH", queue, number]]),
        ("RPOP", [["RPOP", queue]]),
        ("script, one key", [["EVAL", SCRIPT, 1, f"{prefix}:limit"]]),
        ("script, two keys", [["EVAL", SCRIPT, 2, f"{prefix}:p", f"{prefix}:q"]]),
        ("MSET", [["MSET", value, number, other, number]]),
        ("MGET", [["MGET", value, other]]),
        ("MULTI", block(prefix)),
    ]


def work(node: Node, is_shared: bool, stop: threading.Event) -> list[tuple[str, Result]]:
    results = []
    numbers = itertools.count()
    with node.connect() as connection:
        while True:
            number = next(numbers)
            text = b"%d" % number
            expected = {} if is_shared else {"GET": text, "MGET": [text, text]}
            for name, commands in operations("shared" if is_shared else node.name, number):
                result = attempt(connection, *commands)
                if result.error:
                    expected = {}
                elif result.reply != expected.get(name, result.reply):
                    result.error = f"{result} instead of {expected[name]!r}"
                results.append((name, result))
                pause = 0 if name in ("SET", "MSET") else PAUSE_SECONDS
                if result.is_disconnected or stop.wait(pause):
                    return results


def judge(
    nodes: list[Node], fault: Callable[[], object], judged: list[Node],
    seconds: float = FAULT_SECONDS, limit: float = LATENCY_MAX_SECONDS,
) -> Iterator[str]:  # fmt: skip
    """Each node has a client with keys of its own, and one with keys that all nodes share.

    The faulty node has them too, so that the fault can meet it with locks and proposals.
    """
    stop = threading.Event()
    clients = list(itertools.product(nodes, (False, True)))
    with ThreadPoolExecutor(len(clients)) as pool:
        workers = [pool.submit(work, node, is_shared, stop) for node, is_shared in clients]
        try:
            time.sleep(0.5)
            fault()
            time.sleep(seconds)
        finally:
            stop.set()
            # The fault lasts until the commands that are judged have ended.
            for (node, _), worker in zip(clients, workers, strict=True):
                if node in judged:
                    worker.exception()
            for node in nodes:
                node.kill()
    longest: dict[str, list[float]] = collections.defaultdict(lambda: [0.0] * 2 * len(judged))
    columns = [each for each in zip(clients, workers, strict=True) if each[0][0] in judged]
    problems = []
    for column, ((node, is_shared), worker) in enumerate(columns):
        for name, result in worker.result():
            longest[name][column] = max(longest[name][column], result.seconds)
            if result.error or result.seconds > limit:
                where = f"{'shared' if is_shared else 'own'} keys through {node.name}"
                problems.append(f"{name} of {where} after {result.seconds:.2f} s: {result}")
    print(f"  {'longest, in seconds':20}" + "".join(f"{node.name:>8}  shared" for node in judged))
    for name, row in longest.items():
        print(f"  {name:20}" + "".join(f"{each:8.2f}" for each in row))
    yield from problems


# The faulty node is always the first, because every locking round begins there.


def dead(stage: Stage) -> Iterator[str]:
    """One replica is killed."""
    with stage.nodes() as nodes:
        start(nodes)
        yield from judge(nodes, nodes[0].kill, nodes[1:])


def hung(stage: Stage) -> Iterator[str]:
    """One replica is paused."""
    with stage.nodes() as nodes:
        start(nodes)
        process = nodes[0].process
        yield from judge(
            nodes, lambda: process.send_signal(signal.SIGSTOP), nodes[1:], HANG_SECONDS)


def slow_links(round_trip_ms: int, stage: Stage) -> Iterator[str]:
    with stage.nodes() as nodes, stage.delayed(nodes, only=nodes[0]) as wan:
        start(nodes)
        yield from judge(nodes, lambda: wan.set_round_trip(round_trip_ms), nodes[1:])


def slow_link(stage: Stage) -> Iterator[str]:
    """One replica's round trips take 300 ms, which is too little to count as a stall."""
    return slow_links(300, stage)


def stalled_link(stage: Stage) -> Iterator[str]:
    """One replica's round trips take 1.5 s."""
    return slow_links(1500, stage)


def start_with_disk(stage: Stage, nodes: list[Node], delay_ms: int) -> SlowDisk:
    disk = SlowDisk(stage.folder, delay_ms)
    nodes[0].variables = disk.variables
    start(nodes)
    return disk


def stalled_disk(stage: Stage) -> Iterator[str]:
    """One replica's fsyncs take 1.5 s."""
    with stage.nodes() as nodes:
        yield from judge(nodes, start_with_disk(stage, nodes, 1500).begin, nodes[1:])


def slow_disk(stage: Stage) -> Iterator[str]:
    """One node's fsyncs take 400 ms, and no command waits for them, not even through that node."""
    with stage.nodes() as nodes:
        disk = start_with_disk(stage, nodes, SLOW_FSYNC_MS)
        yield from judge(nodes, disk.begin, nodes, limit=UNDELAYED_SECONDS)


def slow_multi(stage: Stage) -> Iterator[str]:
    """A lone client's MULTI on two keys, through the only node whose fsyncs take 400 ms."""
    with stage.nodes() as nodes:
        start_with_disk(stage, nodes, SLOW_FSYNC_MS).begin()
        with nodes[0].connect() as connection:
            results = [attempt(connection, *block("lone")) for _ in range(3)]
    print("  " + ", ".join(f"{result.seconds:.3f} s" for result in results))
    for count, result in enumerate(results, 1):
        if result.reply != [count, count] or result.seconds > UNDELAYED_SECONDS:
            yield f"EXEC after {result.seconds:.2f} s: {result}"
