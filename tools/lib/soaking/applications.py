"""The clients of the endurance soak. Each knows what the cluster has acknowledged to it."""

import collections
import contextlib
import hashlib
import random
import re
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path

from backups import bank
from harness.checks import Failure, ReplyError, expect
from harness.nodes import Node
from harness.programs import REPOSITORY, Process
from harness.resp import Connection
from harness.waiting import wait_for
from workers.libraries import Application

from .stage import receive, send

CACHE_KEYS = 20_000
# A quarter of what all keys would take.
CACHE_SIZE = "5mb"
COUNTERS = 8
EXPIRING_MS = 5000
# A job that Celery holds when its node stops returns to the queue after this time, by default an
# hour. The worker looks for such jobs every 100 s.
VISIBILITY_SECONDS = 60
JOB = str(Path(__file__).with_name("job.rb"))
AGENT = REPOSITORY / "Tests/System/ClusterTests/Programs/langgraph_agent.py"


def cached_value(key: str) -> bytes:
    return hashlib.shake_128(key.encode()).digest(1000)


class Clients:
    """Users of a cache and tellers of a bank, who go to another node when theirs fails."""

    def __init__(self, nodes: list[Node]) -> None:
        self.nodes, self.stop = nodes, threading.Event()
        self.bank = bank.Bank(nodes[0])
        self.counts: collections.Counter[str] = collections.Counter()
        # By teller: the transfers that were sent and are not known to have taken effect.
        self.unknown: collections.Counter[str] = collections.Counter()
        # By counter, the highest value that a reply has shown.
        self.seen: collections.Counter[str] = collections.Counter()
        # Keys with a TTL, and when each has certainly expired.
        self.expiring: collections.deque[tuple[str, float]] = collections.deque()
        nodes[0].martletctl("keyspace", "set", "cache:", f"size-max={CACHE_SIZE}", "evict=lru")

    def repeat(self, step: Callable[[Connection], None], pause: float) -> None:
        while not self.stop.wait(pause):
            try:
                with random.choice(self.nodes).connect() as connection:
                    for _ in range(100):
                        step(connection)
                        if self.stop.wait(pause):
                            break
            except ReplyError as error:
                self.counts[re.sub(r"\d+", "N", f"errors '{error}'")] += 1
            except OSError:
                self.counts["failed connections"] += 1

    def use_cache(self, connection: Connection) -> None:
        key = f"cache:{int(CACHE_KEYS * random.random() ** 3)}"
        if (value := connection.call("GET", key)) is None:
            connection.call("SET", key, cached_value(key))
        else:
            expect(key, value, cached_value(key))
        self.counts["cache hits" if value else "cache misses"] += 1

    def pipeline(self, connection: Connection) -> None:
        """Each read must see the increment before it, and no increment may count twice."""
        keys = [f"counter:{number}" for number in range(COUNTERS)]
        commands = [[name, key] for name in ("INCR", "GET") for key in keys]
        self.unknown.update(keys)
        send(connection, *commands)
        for name, key in commands:
            result = receive(connection)
            if result.is_disconnected:
                raise ConnectionError(result.error)
            if result.error:
                self.counts[re.sub(r"\d+", "N", f"pipelined errors '{result.error}'")] += 1
                continue
            value, last = int(result.reply or 0), self.seen[key]
            if not last + (name == "INCR") <= value <= last + self.unknown[key]:
                raise Failure(f"{name} {key} gave {value} after {last}")
            self.unknown[key] -= value - last
            self.seen[key] = value
        self.counts["pipelines"] += 1

    def write_expiring(self, connection: Connection) -> None:
        key = f"session:{random.getrandbits(64)}"
        connection.call("SET", key, cached_value(key), "PX", EXPIRING_MS)
        self.expiring.append((key, time.monotonic() + EXPIRING_MS / 1000 + 1))
        self.counts["expiring writes"] += 1
        while self.expiring and self.expiring[0][1] < time.monotonic():
            expired, _ = self.expiring.popleft()
            expect(expired, connection.call("GET", expired), None)

    def transfer(self, prefix: str, teller: str, connection: Connection) -> None:
        counter, accounts = prefix + teller, bank.accounts(prefix)
        pair, amount = random.sample(accounts, 2), random.randint(1, 99)
        self.unknown[counter] += 1
        count = connection.call("EVAL", bank.TRANSFER, 3, *pair, counter, amount)
        last = self.bank.acknowledged.get(counter, 0)
        if not last < count <= last + self.unknown[counter]:
            raise Failure(f"{counter} went from {last} to {count} in {self.unknown[counter]} calls")
        # A failed transfer may still take effect later.
        self.unknown[counter] -= count - last
        self.bank.acknowledged[counter] = count
        self.counts["transfers"] += 1
        if count % 10 == 0:
            total = sum(map(int, connection.call("MGET", *accounts)))
            expect(f"the total of {prefix}", total, bank.ACCOUNTS * bank.BALANCE)


class Sidekiq:
    """A worker and a producer, which find a node by Sentinel and print their jobs' numbers."""

    def __init__(self, nodes: list[Node], folder: Path, stack: contextlib.ExitStack) -> None:
        def start(log: str, *line: str) -> Process:
            variables = {"SENTINELS": " ".join(node.address for node in nodes)}
            return stack.enter_context(Process(line, folder / log, variables))

        self.folder = folder
        self.worker = start("worker.log", "sidekiq", "--require", JOB, "--concurrency", "5")
        self.producer = start("producer.log", "ruby", "-W0", "-r", JOB, "-e", "enqueue_forever")

    def check(self) -> None:
        if self.worker.poll() is not None:
            raise Failure(f"the Sidekiq worker has exited:\n{self.worker.output[-2000:]}")

    def jobs(self, log: str) -> list[str]:
        return re.findall(r"(?m)^job (\d+)$", (self.folder / log).read_text(errors="replace"))

    def finish(self) -> str:
        """Raises if an acknowledged job never runs, or any job twice."""
        expect("the producer's exit status", self.producer.poll(), None)
        self.producer.kill()
        enqueued = set(self.jobs("producer.log"))
        with contextlib.suppress(Failure):
            wait_for("the last jobs", lambda: enqueued <= set(self.jobs("worker.log")))
        runs = self.jobs("worker.log")
        lost = sorted(enqueued - set(runs))
        repeated = len(runs) - len(set(runs))
        summary = f"of {len(enqueued):,} Sidekiq jobs, {repeated} ran twice and {len(lost)} never"
        if lost or repeated:
            raise Failure(f"{summary}; lost: {lost[:100]}")
        return summary


class Celery:
    """A worker and a producer."""

    def __init__(self, node: Node, folder: Path, stack: contextlib.ExitStack) -> None:
        # With these features, Debian 12's Celery takes no jobs after it reconnects, also to Redis.
        options = ["--without-mingle", "--without-gossip", "--without-heartbeat"]
        settings = {"VISIBILITY_SECONDS": str(VISIBILITY_SECONDS)}
        self.application = Application("celery", node.address, folder, stack, (), options, settings)
        self.application.worker.expect("Celery's first job", self.application.has_run_job)
        self.application.enter("busy")

    def check(self) -> None:
        if self.application.has_exited():
            raise Failure(f"the Celery worker has exited:\n{self.application.outcome().details}")

    def finish(self) -> str:
        """Raises if an acknowledged job never runs, or any job twice."""
        self.application.enter("last")
        with contextlib.suppress(Failure):
            wait_for(
                "the last jobs",
                lambda: self.application.has_run_job() and not self.application.outcome().lost,
                VISIBILITY_SECONDS + 120)
        outcome = self.application.outcome()
        summary = (
            f"of {outcome.enqueued:,} Celery jobs, {outcome.duplicated} ran twice and "
            f"{outcome.lost} never")
        if outcome.state != "ok" or outcome.lost or outcome.duplicated:
            raise Failure(f"{summary}; the worker is {outcome.state}\n{outcome.details}")
        return summary


class LangGraph:
    """An agent that checkpoints through one node and resumes through another."""

    def __init__(self, nodes: list[Node], folder: Path, stack: contextlib.ExitStack) -> None:
        line = [sys.executable, "-B", AGENT, *(node.address for node in nodes)]
        variables = {"PYTHONPATH": str(REPOSITORY / ".build/programs/recent")}
        self.agent = stack.enter_context(Process(line, folder / "agent.log", variables))

    def check(self) -> None:
        if self.agent.poll() is not None:
            raise Failure(f"the LangGraph agent has exited:\n{self.agent.output[-2000:]}")

    def finish(self) -> str:
        self.check()
        counts = collections.Counter(re.findall(r"(?m)^(resumed|failed) ", self.agent.output))
        summary = f"{counts['resumed']:,} LangGraph threads resumed, {counts['failed']:,} failed"
        errors = collections.Counter(re.findall(r"(?m)^failed \d+ (\w+)", self.agent.output))
        summary += "".join(f", {count} with {name}" for name, count in errors.most_common())
        if counts["resumed"] <= counts["failed"]:
            raise Failure(summary)
        return summary
