"""Part of the `rounds` section: the instructions of all nodes together, counted by valgrind."""

import re
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, NamedTuple

from harness.checks import Failure
from harness.nodes import Node
from harness.programs import run

from . import instructions
from .costs import MESSAGES
from .rounds_clock import SlowClock
from .rounds_operations import KEYS, Build, Client, Operation, start

# The older parts of tools/bench have no type annotations.
Untyped = Any
counting: Untyped = instructions

# More than valgrind's own, so that no read is hedged even on a busy machine.
SLOWDOWN = 300
# After a series the clocks run on, for deferred work such as the deletion of decisions.
AFTERMATH_SLOWDOWN = 2
NOTICES_SECONDS = 0.03
DECISIONS_SECONDS = 0.6
IDLE_SECONDS = 1.5
# A new cluster first compares its replicas, which would be taken for idle cost.
QUIET_AFTER_SECONDS = 9
# Reads are cheap, so they need a longer series to outweigh the idle cost.
READS = 10 * KEYS
THREAD_CHANGES = "martlet_shard_messages_total"


class Cost(NamedTuple):
    instructions: float
    # The first node's part of them.
    at_coordinator: float
    messages: float
    # The same series without valgrind, and with real clocks.
    plain_messages: float
    thread_changes: float


def length_of(operation: Operation) -> int:
    return KEYS if operation.fsyncs else READS


def aftermath_of(operation: Operation) -> float:
    return DECISIONS_SECONDS if operation.fsyncs > 1 else NOTICES_SECONDS


def messages_sent(nodes: list[Node]) -> float:
    return sum(node.metric(MESSAGES) for node in nodes)


def warm_up(client: Client) -> None:
    client.fill()
    for operation in client.operations:
        client.run(operation)
    client.trim()


def plain_messages(build: Build, kind: type[Client]) -> dict[str, tuple[float, float]]:
    """For each operation, its messages between nodes and between the loops of a node."""
    found = {}
    with build.nodes("messages", kind.NODES, shards=kind.SHARDS) as nodes:

        def counts() -> tuple[float, float]:
            return messages_sent(nodes), sum(node.metric(THREAD_CHANGES) for node in nodes)

        start(nodes)
        with kind(nodes[0]) as client:
            warm_up(client)
            time.sleep(DECISIONS_SECONDS)
            for operation in client.operations:
                length, before = length_of(operation), counts()
                client.run(operation, length)
                time.sleep(aftermath_of(operation))
                messages, changes = (new - old for new, old in zip(counts(), before, strict=True))
                found[operation.name] = (messages / length, changes / length)
    return found


class Meter:
    """Counts the instructions of the event loops of nodes that run under callgrind."""

    def __init__(self, nodes: list[Node], clock: SlowClock, profiles: Path) -> None:
        self._nodes = nodes
        self._clock = clock
        self._profiles = profiles
        self._began = clock.seconds()
        self._idle_rates = [0.0] * len(nodes)
        profiles.mkdir()
        self._tell("instrumentation", "on")

    def calibrate(self) -> None:
        """Measures what the nodes do without requests, which `end` then subtracts."""
        self.begin()
        self.let_pass(IDLE_SECONDS)
        counts = self.end("idle")
        self._idle_rates = [count / (self._clock.seconds() - self._began) for count in counts]
        if not all(counts):
            raise Failure("valgrind has counted nothing")

    def let_pass(self, seconds: float) -> None:
        """Waits for so much of the nodes' time."""
        self._clock.slow_down(AFTERMATH_SLOWDOWN)
        time.sleep(seconds * AFTERMATH_SLOWDOWN)
        self._clock.slow_down(SLOWDOWN)

    def begin(self) -> None:
        self._tell("zero")
        self._began = self._clock.seconds()

    def end(self, label: str) -> list[float]:
        """Each node's count since `begin`. Keeps the profile of its busiest loop."""
        seconds = self._clock.seconds() - self._began
        self._tell("dump")
        return [
            self._collect(node, label) - rate * seconds
            for node, rate in zip(self._nodes, self._idle_rates, strict=True)]

    def _collect(self, node: Node, label: str) -> int:
        dumps, loops = list(node.data.parent.glob("calls.*-*")), {}
        for path in dumps:
            text = path.read_text()
            if re.search(r"fn=epoll_p?wait", text):
                loops[path] = sum(map(int, re.findall(r"^totals: (\d+)", text, re.MULTILINE)))
        if loops:
            busiest = max(loops, key=loops.__getitem__).read_text()
            # callgrind_annotate would take a call from before `begin` for the caller's own cost.
            profile = busiest.replace("\ncalls=0 ", "\ncalls=1 ")
            (self._profiles / f"{label}.{node.name}").write_text(profile)
        for path in dumps:
            path.unlink(missing_ok=True)
        return sum(loops.values())

    def _tell(self, *words: str) -> None:
        with ThreadPoolExecutor(len(self._nodes)) as pool:
            list(pool.map(lambda node: run("vgdb", f"--pid={node.process.pid}", *words),
                          self._nodes))


def profiles_of(build: Build) -> Path:
    return build.folder / "callgrind"


def measure(build: Build, rounds: int, kind: type[Client] = Client) -> dict[str, Cost]:
    """The median of the rounds, for one operation."""
    plain = plain_messages(build, kind)
    series: dict[str, list[tuple[float, float, float]]] = {name: [] for name in plain}
    clock = SlowClock(build.folder)
    program = counting.readable(build.program, build.folder)
    preloaded = f"{clock.variables['LD_PRELOAD']} {counting.without_preemption(build.folder)}"
    with build.nodes("instructions", kind.NODES, shards=kind.SHARDS, **counting.PATIENT) as nodes:
        for node in nodes:
            node.program, node.launcher = program, counting.Counter.PREFIX
            node.variables = clock.variables | {"LD_PRELOAD": preloaded}
        start(nodes)
        time.sleep(QUIET_AFTER_SECONDS)
        clock.slow_down(SLOWDOWN)
        with kind(nodes[0]) as client:
            warm_up(client)
            meter = Meter(nodes, clock, profiles_of(build))
            meter.let_pass(DECISIONS_SECONDS)
            meter.calibrate()
            for _ in range(rounds):
                for operation in client.operations:
                    length, before = length_of(operation), messages_sent(nodes)
                    meter.begin()
                    client.run(operation, length)
                    meter.let_pass(aftermath_of(operation))
                    counts = meter.end(operation.label)
                    messages = messages_sent(nodes) - before
                    series[operation.name].append(
                        (sum(counts) / length, counts[0] / length, messages / length))
                client.trim()
    program.unlink()
    return {
        name: Cost._make([*map(statistics.median, zip(*rows, strict=True)), *plain[name]])
        for name, rows in series.items()}
