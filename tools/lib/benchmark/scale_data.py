"""Data sets for the `scale` and `large-node` sections, and what nodes spend on them."""

import random
import shutil
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import islice
from pathlib import Path
from typing import Any, Self

from harness.checks import Failure, ReplyError
from harness.nodes import Node
from harness.resp import Server, encode
from harness.waiting import wait_for

from . import counts, proc

# The older parts of tools/bench have no type annotations.
Untyped = Any
processes: Untyped = proc

MB = 1_000_000
HOUR = 3600
BATCH = 500
OK = b"+OK\r\n"
# Values are slices of this, so that they do not compress and can be checked.
NOISE = random.Random(1).randbytes(1 << 24)


def value_of(index: int, size: int) -> bytes:
    start = index * 7919 % (len(NOISE) - size)
    return NOISE[start : start + size]


def key_of(index: int) -> bytes:
    return b"key:%d" % index


def sets(count: int, size: int, ttl_every: int = 0) -> Iterator[bytes]:
    """Commands that write the keys. Each `ttl_every`-th gets a TTL of a week."""
    for index in range(count):
        ttl = (b"EX", b"604800") if ttl_every and index % ttl_every == 0 else ()
        yield encode(b"SET", key_of(index), value_of(index, size), *ttl)


def write(server: Server, commands: Iterable[bytes], bytes_per_second: float = 0) -> int:
    """Sends commands that answer OK, again if one is refused. Returns the bytes sent."""
    began, sent, rest = time.monotonic(), 0, iter(commands)
    with server.connect() as connection:
        batch = list(islice(rest, BATCH))
        while batch:
            sent += sum(map(len, batch))
            connection.socket.sendall(b"".join(batch))
            following = list(islice(rest, BATCH))
            refused = [command for command in batch if connection.stream.readline() != OK]
            if refused:
                time.sleep(0.1)
            batch = refused + following
            if bytes_per_second:
                time.sleep(max(0, began + sent / bytes_per_second - time.monotonic()))
    return sent


@dataclass(frozen=True)
class Usage:
    """Totals of some processes. Bytes are those of read and write calls, sockets included."""

    seconds: float
    cpu: float
    read: int
    written: int

    @classmethod
    def of(cls, pids: Sequence[int]) -> Self:
        files = [counts.fields(Path(f"/proc/{pid}/io")) for pid in pids]
        return cls(
            time.monotonic(), processes.cpu_seconds(pids),
            sum(int(each["rchar"]) for each in files), sum(int(each["wchar"]) for each in files))

    def __sub__(self, other: Self) -> "Usage":
        return Usage(
            self.seconds - other.seconds, self.cpu - other.cpu, self.read - other.read,
            self.written - other.written)


def spent(nodes: Sequence[Node], work: Callable[[], object]) -> Usage:
    """What the nodes spend during `work`, which may start some of them."""
    before = Usage.of([node.process.pid for node in nodes if is_running(node)])
    work()
    return Usage.of([node.process.pid for node in nodes]) - before


def is_running(node: Node) -> bool:
    return node.data.exists() and node.process.poll() is None


def sizes(folder: Path, pattern: str = "*") -> list[int]:
    found = []
    for path in folder.rglob(pattern):
        try:
            found.append(path.stat().st_size)
        except FileNotFoundError:
            continue
    return found


def settle(nodes: Sequence[Node]) -> None:
    """Waits until the compactions that a load has caused are over."""

    def is_quiet() -> bool:
        time.sleep(1)
        return not any(
            node.metric("martlet_storage_running_compactions")
            or node.metric("martlet_storage_running_flushes") for node in nodes)

    wait_for("compactions to end", is_quiet, HOUR)


def join(node: Node, member: Node) -> None:
    """Starts a new node and waits until it has its partitions."""
    epoch = member.get("/v1/transfers")["epoch"]
    node.launch(join=member.peer_address)

    def has_joined() -> bool:
        transfers = node.get("/v1/transfers")
        is_placed = node.get("/v1/ring")["nodes"][-1]["vnodes"] > 0
        return bool(transfers["epoch"] > epoch + 1 and is_placed and not transfers["moving"])

    wait_for("a join", has_joined, HOUR)


def wipe(node: Node) -> None:
    node.kill()
    shutil.rmtree(node.data)


def refill(node: Node, member: Node) -> None:
    """Starts a wiped node and waits until it is verified."""
    node.launch(join=member.peer_address)
    wait_for("a refill", lambda: node.fetch("GET", "/ready"), HOUR)


class Clients:
    """Until its `with` block ends, reads and rewrites keys at 1,000 requests a second."""

    RATE = 1000
    CONNECTIONS = 4

    def __init__(self, server: Server, keys: int, size: int) -> None:
        self.latencies: list[float] = []
        self.errors = 0
        self.wrong = 0
        self._is_over = threading.Event()
        self._threads = [
            threading.Thread(target=self._run, args=(server, keys, size, seed))
            for seed in range(self.CONNECTIONS)]

    def __enter__(self) -> Self:
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._is_over.set()
        for thread in self._threads:
            thread.join()
        if self.wrong:
            raise Failure(f"clients have read {self.wrong} wrong values")

    @property
    def p99_ms(self) -> float:
        return 1000 * sorted(self.latencies)[len(self.latencies) * 99 // 100]

    def _run(self, server: Server, keys: int, size: int, seed: int) -> None:
        choices, due = random.Random(seed), time.monotonic()
        with server.connect() as connection:
            while not self._is_over.wait(max(0, due - time.monotonic())):
                index, began = choices.randrange(keys), time.monotonic()
                due = max(due + self.CONNECTIONS / self.RATE, began - 1)
                try:
                    if choices.random() < 0.5:
                        connection.call("SET", key_of(index), value_of(index, size), "KEEPTTL")
                    elif connection.call("GET", key_of(index)) != value_of(index, size):
                        self.wrong += 1
                except ReplyError:
                    self.errors += 1
                self.latencies.append(time.monotonic() - began)
