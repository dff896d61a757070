"""Five nodes serve job queues, LangGraph and other clients through faults and maintenance.

Nothing that was acknowledged may be lost. Memory, disk use and descriptors must level off: the
last third of the run is compared with the middle third.
"""

import argparse
import contextlib
import itertools
import random
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from pathlib import Path

from backups import bank
from harness.checks import Failure
from harness.nodes import SMALL, Node, Nodes, wait_until_healthy
from harness.waiting import wait_for

from soaking.applications import Celery, Clients, LangGraph, Sidekiq
from soaking.growth import DESCRIPTORS, DISK, MEMORY

SETTINGS = SMALL | {"request-timeout-ms": 2000}
EVENT_SECONDS = 30
RESOURCES = [MEMORY, DISK, DESCRIPTORS]


def usage(node: Node) -> list[float]:
    """In the order of `RESOURCES`."""
    process, size = Path("/proc") / node.info()["process_id"], 0
    for path in node.data.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            size += path.stat().st_size
    resident = (process / "status").read_text().partition("VmRSS:")[2].split()[0]
    return [int(resident) / 1024, size / 2**20, len(list((process / "fd").iterdir()))]


class Soak:
    """The first node keeps its process, so that its leaks add up.

    The next two serve the workers. They are stalled and restarted, but not killed: as on Redis,
    a job is lost if its server dies between the pop and the reply.
    """

    def __init__(self, group: Nodes) -> None:
        self.group = group
        self.nodes = group.cluster(5)
        self.began = time.monotonic()
        # For each third of the run, the usage of the first node and of all nodes.
        self.samples: list[list[list[float]]] = [[], [], []]

    def say(self, text: str) -> None:
        print(f"{time.monotonic() - self.began:5.0f} s  {text}", flush=True)

    def choose(self, action: str, first: int = 0) -> Node:
        node = random.choice(self.nodes[first:])
        self.say(f"{action} {node.name}")
        return node

    def kill(self) -> None:
        node = self.choose("killing", first=3)
        node.kill()
        time.sleep(random.uniform(0, 10))
        node.start()

    def wipe(self) -> None:
        node = self.choose("wiping", first=3)
        node.kill()
        shutil.rmtree(node.data)
        node.start(join=self.nodes[0].peer_address)

    def stall(self) -> None:
        process = self.choose("stalling").process
        process.send_signal(signal.SIGSTOP)
        time.sleep(random.uniform(1, 10))
        process.send_signal(signal.SIGCONT)

    def fill_disk(self) -> None:
        """Raises the floor above the free space, since all nodes share the file system."""
        node = self.choose("filling the disk of")
        node.martletctl("config", "set", "disk-floor", "1tb")
        wait_for("a full disk", lambda: node.request("GET", "/ready").status == 503)
        time.sleep(random.uniform(5, 20))
        node.martletctl("config", "set", "disk-floor", SETTINGS["disk-floor"])

    def restart_all(self) -> None:
        self.say("restarting the nodes in turn")
        for node in self.nodes[1:]:
            node.stop()
            node.start()
            wait_until_healthy(self.nodes)

    def join(self) -> None:
        self.say("adding a node")
        first = self.nodes[0]
        self.nodes.append(self.group.start(join=first.peer_address))
        wait_until_healthy(self.nodes)
        wait_for("the join", lambda: not first.get("/v1/transfers")["moving"])

    def back_up(self) -> None:
        self.say("making a backup")
        self.nodes[0].martletctl("backup", self.group.folder / "backups")

    def disturb(self, seconds: float, check_clients: Callable[[], None]) -> None:
        cycle = [self.stall, self.kill, self.back_up, self.fill_disk, self.restart_all, self.wipe]
        events = itertools.chain(cycle, [self.join], itertools.cycle(cycle))
        pause = due = min(EVENT_SECONDS, seconds / 15)
        while (elapsed := time.monotonic() - self.began) < seconds:
            each = [usage(node) for node in self.nodes]
            totals = [sum(column) for column in zip(*each, strict=True)]
            self.samples[int(3 * elapsed / seconds)].append(each[0] + totals)
            check_clients()
            if elapsed >= due:
                next(events)()
                wait_until_healthy(self.nodes)
                due = time.monotonic() - self.began + pause
            time.sleep(2)

    def report_levels(self) -> list[str]:
        """Returns what is still growing."""
        columns = itertools.product(("node-1", "all nodes"), RESOURCES)
        growing = []
        for column, (where, resource) in enumerate(columns):
            name = f"{resource.name}, {where}"
            thirds = [[sample[column] for sample in third] for third in self.samples]
            self.say(f"{name}: " + ", ".join(f"{resource.level(third):.1f}" for third in thirds))
            if resource.is_growing(thirds):
                growing.append(name)
        return growing

    def run(self, seconds: float) -> None:
        clients = Clients(self.nodes)
        # Sentinel then names the second node, and the third while that is away.
        with self.nodes[0].connect() as connection:
            connection.call("SENTINEL", "FAILOVER", "mymaster")
        with contextlib.ExitStack() as stack:
            sidekiq = Sidekiq(self.nodes[:3], self.group.folder, stack)
            celery = Celery(self.nodes[2], self.group.folder, stack)
            agent = LangGraph(self.nodes, self.group.folder, stack)
            pool = stack.enter_context(ThreadPoolExecutor(16))
            stack.callback(clients.stop.set)
            steps = [clients.use_cache, clients.use_cache, clients.write_expiring]
            running = [pool.submit(clients.repeat, step, 0.01) for step in steps]
            running.append(pool.submit(clients.repeat, clients.pipeline, 0.05))
            running += [
                pool.submit(clients.repeat, partial(clients.transfer, prefix, teller), 0.1)
                for prefix in bank.PREFIXES for teller in ("a", "b")]

            def check_clients() -> None:
                agent.check()
                sidekiq.check()
                celery.check()
                for client in filter(Future.done, running):
                    client.result()

            self.disturb(seconds, check_clients)
            clients.stop.set()
            for client in running:
                client.result()
            for what, count in sorted(clients.counts.items()):
                self.say(f"{count:,} {what}")
            growing = self.report_levels()
            for node in self.nodes:
                bank.check(node, clients.bank.acknowledged)
            problems = [f"still growing: {name}" for name in growing]
            for finish in (agent.finish, sidekiq.finish, celery.finish):
                try:
                    self.say(finish())
                except Failure as failure:
                    problems.append(str(failure))
            if problems:
                raise Failure("\n".join(problems))


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools/soak endurance", description=__doc__)
    parser.add_argument("--binaries", type=Path, required=True)
    parser.add_argument("--minutes", type=int, default=60)
    parser.add_argument("--dir", type=Path, default=Path("/var/tmp"))
    options = parser.parse_args()
    if options.minutes < 3:
        parser.error("'--minutes' must be 3 or more")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    directory = Path(tempfile.mkdtemp(prefix="martlet-soak-", dir=options.dir.resolve()))
    print(f"data and logs, kept unless the run passes: {directory}", flush=True)
    try:
        with Nodes(directory, options.binaries.resolve(), SETTINGS) as group:
            Soak(group).run(60 * options.minutes)
    except (Failure, OSError) as error:
        print(f"tools/soak endurance: {error}", file=sys.stderr)
        return 1
    shutil.rmtree(directory)
    return 0


if __name__ == "__main__":
    sys.exit(main())
