"""Real nodes with default settings keep `ordered` keys right through stalls, restarts and delay."""

import argparse
import contextlib
import itertools
import math
import os
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote

from harness.checks import Failure
from harness.nodes import Node, Nodes, wait_until_settled
from harness.programs import Process
from harness.waiting import Timeout, wait_for
from regions import cluster as regions

from soaking.trial import Client, Step, Trial

QUEUE, COUNTER, BANK = "queue", "counter", "bank"
PUSH: list[Step] = [(Client.push, [QUEUE])]
POP: list[Step] = [(Client.pop, [QUEUE])]
BLOCKING_POP: list[Step] = [(Client.pop_blocking, [QUEUE])]
INCREMENT: list[Step] = [(Client.increment, [COUNTER])]
TRANSFER: list[Step] = [(Client.transfer, [BANK])]
AUDIT: list[Step] = [(Client.audit, [BANK])]

ROUND_TRIP_MS = 200
# A second, and some time for the request itself and for a client that shares the processors.
LATENCY_MAX_SECONDS = 1.25
# Long enough for the failure detector to declare the node dead.
OUTAGE_SECONDS = 12
# Without progress for so long, a queue is judged as it is.
PATIENCE_SECONDS = 30
SPIN = "import os\nparent = os.getppid()\nwhile os.getppid() == parent: pass"


@dataclass
class Setup:
    binaries: Path
    folder: Path
    scale: float

    def times(self, count: int) -> int:
        return max(1, round(count * self.scale))

    @contextlib.contextmanager
    def cluster(self, count: int, name: str = "") -> Iterator[list[Node]]:
        with Nodes(self.folder / name, self.binaries, settings={}) as group:
            nodes = group.cluster(count)
            wait_until_settled(nodes)
            yield nodes

    def in_turn(self, nodes: list[Node], count: int) -> Iterator[Node]:
        return itertools.islice(itertools.cycle(nodes), self.times(count))


def replicas_of(key: str, nodes: list[Node]) -> list[Node]:
    replicas = nodes[0].get(f"/v1/explain?key={quote(key)}")["replicas"]
    by_address = {node.address: node for node in nodes}
    return [by_address[replica["client_address"]] for replica in replicas]


def progress_to(goal: int, count: Callable[[], int]) -> Iterator[None]:
    """Yields until the count reaches the goal, and raises if it stops rising."""
    last, risen = count(), time.monotonic()
    while last < goal:
        yield
        if (current := count()) > last:
            last, risen = current, time.monotonic()
        elif time.monotonic() - risen > PATIENCE_SECONDS:
            raise Failure(f"only {last} of {goal} jobs could be pushed")


def drain(node: Node) -> None:
    """Waits until the consumers have emptied the queue, or no longer shorten it."""
    length = math.inf

    def is_shorter() -> bool:
        nonlocal length
        before, length = length, min(length, node.call("LLEN", QUEUE))
        return length < before

    with contextlib.suppress(Timeout):
        while length > 0:
            wait_for("a shorter queue", is_shorter, PATIENCE_SECONDS, interval=0.5)


def start_contention(trial: Trial) -> None:
    """Clients at every node share one queue, one counter and one bank."""
    trial.start(trial.nodes, PUSH, pause=0.002)
    trial.start(trial.nodes, POP, pause=0.003)
    trial.start(trial.nodes, INCREMENT, pause=0.002)
    trial.start(trial.nodes, TRANSFER + AUDIT, pause=0.02)


def stalls(setup: Setup) -> bool:
    """Three nodes, of which one at a time stalls for 2.5 s."""
    with setup.cluster(3) as nodes:
        with Trial(nodes) as trial:
            start_contention(trial)
            for node in setup.in_turn(nodes, 9):
                trial.stall(node, 2.5)
        return trial.judge()


def restarts(setup: Setup) -> bool:
    """Three nodes restart in order, on a machine whose processors are all busy."""
    with setup.cluster(3) as nodes:
        with Trial(nodes) as trial, contextlib.ExitStack() as stack:
            for _ in os.sched_getaffinity(0):
                stack.enter_context(Process([sys.executable, "-c", SPIN], setup.folder / "busy"))
            start_contention(trial)
            for node in setup.in_turn(nodes, 10):
                trial.restart(node)
        return trial.judge()


def totals(setup: Setup) -> bool:
    """Five nodes; MGET of ten accounts through a node that pauses for 5 s."""
    with setup.cluster(5) as nodes:
        with Trial(nodes) as trial:
            *others, paused = nodes
            trial.start(others, TRANSFER, pause=0.05)
            # Without a pause, so that each stall interrupts some.
            trial.start([paused] * 4, AUDIT, pause=0)
            for _ in range(setup.times(5)):
                trial.stall(paused, 5)
        return trial.judge()


def global_queue(setup: Setup) -> bool:
    """A global queue, with a round trip of 200 ms between two regions and no fault."""
    sizes, jobs = {"eu": 3, "us": 3}, setup.times(204)
    with regions.running(setup.folder, setup.binaries, sizes, {}, base={}) as cluster:
        cluster.form()
        nodes = cluster.nodes
        nodes[0].martletctl("keyspace", "set", QUEUE, "scope=global")
        regions.settle(nodes)
        wait_until_settled(nodes)
        cluster.wan.set_round_trip(ROUND_TRIP_MS)
        with Trial(nodes) as trial:
            for first, second, third in cluster.regions.values():
                trial.start([first, second], PUSH, 0.2, until=lambda: trial.pushed(QUEUE) >= jobs)
                trial.start([second, third], BLOCKING_POP, pause=0.01)
                trial.start([first], POP, pause=0.2)
            for _ in progress_to(jobs, lambda: trial.pushed(QUEUE)):
                time.sleep(0.5)
            drain(nodes[0])
        return trial.judge(allows_refusals=False)


def kills(setup: Setup) -> bool:
    """Five nodes; BRPOP through the two that are no replicas, while replicas are killed."""
    jobs = setup.times(11_560)
    with setup.cluster(5) as nodes:
        replicas = replicas_of(QUEUE, nodes)
        others = [node for node in nodes if node not in replicas]
        with Trial(nodes) as trial:
            trial.start(replicas * 2, PUSH, 0.01, until=lambda: trial.pushed(QUEUE) >= jobs)
            trial.start(others * 4, BLOCKING_POP, pause=0)
            trial.start(others, TRANSFER + AUDIT, pause=0.1)
            victims = itertools.cycle(replicas)
            for _ in progress_to(jobs, lambda: trial.pushed(QUEUE)):
                trial.kill(next(victims), 1)
            drain(others[0])
        return trial.judge()


def mixed_steps(prefixes: list[str]) -> list[Step]:
    def keys(name: str) -> list[str]:
        return [f"{prefix}:{name}" for prefix in prefixes]

    return [
        (Client.get, keys("value")), (Client.set, keys("value")),
        (Client.increment, keys(COUNTER)), (Client.push, keys(QUEUE)), (Client.pop, keys(QUEUE)),
        (Client.transfer, keys(BANK)), (Client.audit, keys(BANK)),
    ]  # fmt: skip


def outages(setup: Setup) -> bool:
    """One hung or dead replica fails no request through the others, and delays none for long."""
    seconds = max(3, OUTAGE_SECONDS * min(1, setup.scale))
    verdicts = []
    for count in (3, 5):
        with setup.cluster(count, f"{count}-nodes") as nodes:
            for name, fault in (("hung", Trial.stall), ("killed", Trial.kill)):
                print(f" {count} nodes, one {name}")
                # The hash tag gives all hot keys the same replicas.
                hot = f"hot:{{{name}}}"
                spread = [f"spread:{name}:{number}" for number in range(50)]
                with Trial(nodes) as trial:
                    trial.start(nodes * 2, mixed_steps([hot]), pause=0.01)
                    trial.start(nodes * 2, mixed_steps(spread), pause=0.01)
                    for node in setup.in_turn(replicas_of(hot, nodes), 1):
                        fault(trial, node, seconds)
                verdicts.append(trial.judge(False, LATENCY_MAX_SECONDS))
    return all(verdicts)


CASES: dict[str, Callable[[Setup], bool]] = {
    "stalls": stalls, "restarts": restarts, "totals": totals, "global": global_queue,
    "kills": kills, "outages": outages,
}  # fmt: skip


def run(name: str, options: argparse.Namespace) -> bool:
    print(f"{name}: {CASES[name].__doc__}")
    folder = Path(tempfile.mkdtemp(prefix=f"martlet-{name}-", dir=options.dir.resolve()))
    try:
        if CASES[name](Setup(options.binaries.resolve(), folder, options.scale)):
            shutil.rmtree(folder)
            return True
    except (Failure, OSError) as error:
        print(f"  FAILED: {error}")
    print(f"  data and logs: {folder}")
    return False


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools/soak ordered", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="CASE", help=", ".join(CASES))
    parser.add_argument("--binaries", type=Path, required=True)
    parser.add_argument("--scale", type=float, default=10, metavar="FACTOR")
    parser.add_argument("--dir", type=Path, default=Path("/var/tmp"))
    options = parser.parse_intermixed_args()
    if not 0 < options.scale < math.inf:
        parser.error("'--scale' must be a positive number")
    if not options.dir.is_dir():
        parser.error("'--dir' needs a folder")
    for name in set(options.names) - set(CASES):
        parser.error(f"there is no case '{name}'; choose from {', '.join(CASES)}")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    failed = [name for name in options.names or CASES if not run(name, options)]
    if failed:
        print(f"tools/soak ordered: failed: {' '.join(failed)}", file=sys.stderr)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
