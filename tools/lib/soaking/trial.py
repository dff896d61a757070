"""Clients that record their commands, the faults beside them, and the verdict on both."""

import collections
import contextlib
import itertools
import random
import signal
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from typing import Any, Self

from harness.checks import ReplyError
from harness.nodes import Node, wait_until_healthy
from harness.resp import Connection, Word
from harness.waiting import wait_for

from . import histories
from .histories import NO_REPLY, NOT_DONE, POPS, UNKNOWN, Fault, Faults, Operation

ACCOUNTS = 10
BLOCK_SECONDS = 1
# The default request timeout. A node that has resumed does not know at once what it has missed.
RECOVERY_SECONDS = 1
RETRY_SECONDS = 0.05
CLIENTS_MAX = 64
EXAMPLES = 3


def accounts(bank: str) -> list[str]:
    return [f"{bank}:{number}" for number in range(ACCOUNTS)]


class Client:
    """Sends one command at a time to one node, and never repeats one."""

    def __init__(self, trial: "Trial", node: Node) -> None:
        self._trial = trial
        self._node = node
        self._connection: Connection | None = None

    def get(self, key: str) -> None:
        self._run(key, [["GET", key]])

    def set(self, key: str) -> None:
        value = self._trial.unique_value()
        self._run(key, [["SET", key, value]], value)

    def increment(self, key: str) -> None:
        self._run(key, [["INCR", key]])

    def push(self, key: str) -> None:
        job = self._trial.unique_value()
        self._run(key, [["LPUSH", key, job]], job)

    def pop(self, key: str) -> None:
        self._run(key, [["RPOP", key]])

    def pop_blocking(self, key: str) -> None:
        operation = self._run(key, [["BRPOP", key, BLOCK_SECONDS]])
        operation.reply = operation.reply and operation.reply[1]

    def transfer(self, bank: str) -> None:
        (source, target), amount = random.sample(accounts(bank), 2), random.randint(1, 99)
        block: list[list[Word]] = [
            ["MULTI"], ["DECRBY", source, amount], ["INCRBY", target, amount], ["EXEC"]]
        self._run(bank, block, {source: -amount, target: amount})

    def audit(self, bank: str) -> None:
        self._run(bank, [["MGET", *accounts(bank)]])

    def close(self) -> None:
        if self._connection:
            self._connection.close()
        self._connection = None

    def _run(self, key: str, commands: list[list[Word]], value: object = None) -> Operation:
        """Only the last of the commands can have an effect."""
        name = str(commands[0][0])
        operation = Operation(self._node.name, name, key, self._trial.now(), value=value)
        may_write = False
        try:
            self._connection = self._connection or self._node.connect()
            for command in commands[:-1]:
                self._connection.call(*command)
            may_write = name not in ("GET", "MGET")
            operation.reply = self._connection.call(*commands[-1])
            if name == "MULTI" and operation.reply is None:
                raise ReplyError("NULL from EXEC without WATCH [outcome=not-done]")
        except ReplyError as error:
            operation.error, operation.code = str(error), str(error).partition(" ")[0]
            operation.outcome = histories.outcome_of(str(error)) if may_write else NOT_DONE
        except OSError as error:
            operation.error, operation.code = repr(error), NO_REPLY
            operation.outcome = UNKNOWN if may_write else NOT_DONE
        operation.end = self._trial.now()
        self._trial.record(operation)
        if operation.code:
            self.close()
            time.sleep(RETRY_SECONDS)
        return operation


# A method of `Client`, and the keys from which it gets one.
Step = tuple[Callable[[Client, str], None], Sequence[str]]


class Trial:
    """Clients run until its `with` block ends. Then `judge` gives the verdict."""

    def __init__(self, nodes: list[Node]) -> None:
        self.nodes = nodes
        self._history: list[Operation] = []
        self._faults = Faults()
        self._pushed: collections.Counter[str] = collections.Counter()
        self._began = time.monotonic()
        self._numbers = itertools.count()
        self._lock = threading.Lock()
        self._stop = threading.Event()
        self._pool = ThreadPoolExecutor(CLIENTS_MAX)
        self._clients: list[Future[None]] = []

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._pool.shutdown()
        for client in self._clients:
            client.result()

    def now(self) -> float:
        return time.monotonic() - self._began

    def unique_value(self) -> bytes:
        with self._lock:
            return b"%d" % next(self._numbers)

    def record(self, operation: Operation) -> None:
        with self._lock:
            self._history.append(operation)
            if operation.command == "LPUSH" and operation.is_acknowledged:
                self._pushed[operation.key] += 1

    def pushed(self, queue: str) -> int:
        return self._pushed[queue]

    def start(
        self, nodes: list[Node], steps: Sequence[Step], pause: float,
        until: Callable[[], bool] = lambda: False,
    ) -> None:  # fmt: skip
        """Starts a client at each node. It draws steps, with a mean of `pause` seconds between."""

        def work(node: Node) -> None:
            with contextlib.closing(Client(self, node)) as client:
                while not self._stop.wait(random.uniform(0, 2 * pause)) and not until():
                    action, keys = random.choice(steps)
                    action(client, random.choice(keys))

        self._clients += [self._pool.submit(work, node) for node in nodes]
        assert len(self._clients) <= CLIENTS_MAX

    def stall(self, node: Node, seconds: float) -> None:
        with self._fault(node):
            node.process.send_signal(signal.SIGSTOP)
            try:
                time.sleep(seconds)
            finally:
                node.process.send_signal(signal.SIGCONT)

    def kill(self, node: Node, seconds: float) -> None:
        with self._fault(node):
            node.kill()
            time.sleep(seconds)
            node.start()

    def restart(self, node: Node) -> None:
        with self._fault(node, is_orderly=True):
            node.stop()
            node.start()

    @contextlib.contextmanager
    def _fault(self, node: Node, is_orderly: bool = False) -> Iterator[None]:
        time.sleep(random.uniform(0.5, 1))
        self._faults.all.append(fault := Fault(node.name, is_orderly, self.now()))
        yield
        time.sleep(RECOVERY_SECONDS)
        wait_until_healthy(self.nodes)
        fault.end = self.now()

    def judge(self, allows_refusals: bool = True, latency_max: float | None = None) -> bool:
        """Prints the counts and the violations, and returns whether there were none.

        Both limits apply to commands through healthy nodes. A refusal is a `not-done` error.
        """
        healthy = [each for each in self._history if not self._faults.hitting(each)]
        self._print_counts(healthy)
        violations: dict[str, list[str]] = collections.defaultdict(list)
        for each in self._history:
            if each.is_in_doubt and not self._faults.excuses(each):
                violations["unknown outcomes without an excuse"].append(str(each))
        for each in healthy:
            if each.outcome == NOT_DONE and not allows_refusals:
                violations["refusals through healthy nodes"].append(str(each))
            if latency_max is not None and (latency := each.end - each.start) > latency_max:
                violations[f"slower than {latency_max} s"].append(f"{latency:.2f} s for {each}")
        served = {each.command for each in healthy if each.is_acknowledged}
        for command in {each.command for each in self._history} - served:
            violations["commands that never succeeded"].append(command)
        for kind, example in self._check_keys():
            violations[kind].append(example)
        for kind, examples in violations.items():
            print(f"  FAILED, {kind}: {len(examples):,}")
            for example in examples[:EXAMPLES]:
                print(f"    {example}")
        if not violations:
            print("  passed: nothing lost, nothing twice, no wrong total")
        return not violations

    def _check_keys(self) -> Iterator[tuple[str, str]]:
        by_key: dict[str, list[Operation]] = collections.defaultdict(list)
        for each in self._history:
            by_key[each.key].append(each)
        for key, history in by_key.items():
            # Nodes that agree would repeat each violation.
            found = (self._check_key(key, history, node) for node in self.nodes)
            yield from dict.fromkeys(itertools.chain.from_iterable(found))

    def _check_key(
        self, key: str, history: list[Operation], node: Node
    ) -> Iterator[tuple[str, str]]:
        def read(*words: Word) -> Any:
            return wait_for(f"{key} at {node.name}", partial(_boxed_call, node, words))[0]

        command = history[0].command
        if command in ("LPUSH", *POPS):
            return histories.check_queue(history, read("LRANGE", key, 0, -1), self._faults)
        if command == "INCR":
            return histories.check_counter(history, int(read("GET", key) or 0))
        if command in ("GET", "SET"):
            last = Operation(node.name, "GET", key, self.now(), reply=read("GET", key))
            return histories.check_register([*history, last])
        balances = [int(balance or 0) for balance in read("MGET", *accounts(key))]
        return histories.check_accounts(history, dict(zip(accounts(key), balances, strict=True)))

    def _print_counts(self, healthy: list[Operation]) -> None:
        popped = [each for each in self._history if each.command in POPS and each.reply]
        print(
            f"  {len(self._history):,} operations and {len(self._faults.all)} faults in"
            f" {self.now():.0f} s; {self._pushed.total():,} jobs pushed, {len(popped):,} popped;"
            f" {len(self._faults.losing_pops(self._history))} excused pops of unknown outcome")
        groups: dict[str, list[Operation]] = collections.defaultdict(list)
        for each in healthy:
            groups[f"{each.command} {each.key.partition(':')[0]}"].append(each)
        print(f"  {'through healthy nodes':24}{'operations':>11}{'failed':>8}{'longest':>10}")
        for name, group in sorted(groups.items()):
            failed = sum(not each.is_acknowledged for each in group)
            longest = max(each.end - each.start for each in group)
            print(f"  {name:24}{len(group):11,}{failed:8,}{longest:8.2f} s")
        errors = collections.Counter(
            ("the faulty node" if self._faults.hitting(each) else "healthy nodes",
             each.code, each.outcome)
            for each in self._history if each.code)  # fmt: skip
        for (where, code, outcome), count in sorted(errors.items()):
            print(f"  errors through {where}: {count:,} {code} ({outcome})")


def _boxed_call(node: Node, words: Sequence[Word]) -> list[Any]:
    """True for `wait_for` also if the reply is empty."""
    return [node.call(*words)]
