"""Workloads on collections that exceed the cache. Each yields its figures for one server."""

import contextlib
import random
import shutil
import statistics
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from . import kvrocks, membership, proc
from .connection import Command, Connection
from .datatypes_costs import FILL_CHUNK, cpu_seconds
from .datatypes_kinds import HASH, SET, SORTED_SET, member

# The older parts of tools/bench have no type annotations.
Untyped = Any
processes: Untyped = proc

MEMORY_MEBIBYTES = 256
# docs/sizing.md: `memory`, the program and `client-memory`.
BUDGET_MEBIBYTES = MEMORY_MEBIBYTES + 64 + 256
SETTINGS = {"wal_sync": 1000, "memory": f"{MEMORY_MEBIBYTES}mb"}


@dataclass(frozen=True)
class Figure:
    name: str
    value: float
    # Martlet's goal: at most this, or with `is_relative` at most this many times Kvrocks' figure.
    limit: float | None = None
    is_relative: bool = False


@dataclass(frozen=True)
class Subject:
    """Martlet, or the Kvrocks at `program`."""

    runner: Untyped
    program: str | None = None

    def size(self, wanted: int) -> int:
        return min(wanted, int(self.runner.settings.elements))

    @contextlib.contextmanager
    def started(self, nodes: int = 1) -> Iterator[Untyped]:
        programs = self.runner.programs
        system = (
            kvrocks.start(programs, self.program, MEMORY_MEBIBYTES) if self.program
            else programs.start_martlet("Martlet", nodes, **SETTINGS))
        try:
            if nodes > 1:
                membership.wait_balanced(system)
            yield system
        finally:
            for process in system.processes:
                process.kill()
            programs.stop(system)
            if not self.runner.settings.keeps:
                for process in system.processes:
                    shutil.rmtree(process.log.parent / "data", ignore_errors=True)

    def restart(self, system: Untyped) -> Connection:
        """Empties the server's caches, but not the kernel's."""
        membership.restart(self.runner.programs, system)
        self.runner.settle(system)
        return Connection(system.addresses[0])

    def add_members(self, connection: Connection, keys: Sequence[str], size: int) -> int:
        """Adds to the sorted sets in turn for --seconds, and returns the number of commands."""
        count, deadline = 0, time.monotonic() + self.runner.settings.seconds
        while time.monotonic() < deadline and count < size * len(keys) / 10:
            for key in keys:
                add_member(connection, key, size)
            count += len(keys)
        return count


def chunks(size: int, step: int = FILL_CHUNK) -> Iterator[range]:
    return (range(start, min(start + step, size)) for start in range(0, size, step))


def fill_sorted_sets(connection: Connection, keys: Sequence[str], size: int) -> None:
    for key in keys:
        for chunk in chunks(size):
            connection.expect(SORTED_SET.add(key, chunk), len(chunk))


def fill_hashes(connection: Connection, count: int, fields: int) -> None:
    for chunk in chunks(count, 20):
        connection.pipeline([HASH.add(f"hash:{each}", range(fields)) for each in chunk])


def fill_stream(connection: Connection, key: str, size: int, value_size: int) -> None:
    for chunk in chunks(size, 200):
        connection.pipeline([["XADD", key, "*", "f", noise(value_size)] for _ in chunk])


def noise(size: int) -> str:
    return random.randbytes(size // 2).hex()


def add_member(connection: Connection, key: str, size: int) -> None:
    index = random.randrange(size)
    connection.expect(["ZADD", key, index, f"{member(index)}+{noise(12)}"], 1)


def uncached(subject: Subject) -> Iterator[Figure]:
    for size in sorted({subject.size(10 ** power) for power in range(3, 8)}):
        keys = [f"set:{each}" for each in range(max(1, min(9, 300_000 // size)))]
        with subject.started() as system:
            fill_sorted_sets(Connection(system.addresses[0]), keys, size)
            costs: list[float] = []
            while len(costs) < 3:
                connection = subject.restart(system)
                # The first write of a process also pays for what it initializes.
                add_member(connection, "other", size)
                for key in keys:
                    before = cpu_seconds(system)
                    add_member(connection, key, size)
                    costs.append(cpu_seconds(system) - before)
            name = f"ZADD on {size:,} members"
            first = statistics.median(costs)
            yield Figure(f"{name}, first after a start, µs of CPU", first * 1e6, 2, True)
            before = cpu_seconds(system)
            count = subject.add_members(connection, keys, size)
            later = (cpu_seconds(system) - before) / count
            yield Figure(f"{name}, the following, µs of CPU", later * 1e6, 2, True)


def leaderboards(subject: Subject) -> Iterator[Figure]:
    size, costs = subject.size(100_000), []
    with subject.started() as system:
        connection = Connection(system.addresses[0])
        for boards in (4, 8):
            keys = [f"board:{each}" for each in range(boards)]
            fill_sorted_sets(connection, keys[-4:], size)
            subject.runner.settle(system)
            before = cpu_seconds(system)
            count = subject.add_members(connection, keys, size)
            costs.append((cpu_seconds(system) - before) / count)
            yield Figure(f"ZADD on {boards} leaderboards of {size:,}, µs of CPU", costs[-1] * 1e6)
    yield Figure("8 leaderboards to 4, ratio", costs[1] / costs[0], 2)


def queues(subject: Subject) -> Iterator[Figure]:
    size, keys = subject.size(130_000), [f"queue:{each}" for each in range(8)]
    with subject.started() as system:
        connection = Connection(system.addresses[0])
        for key in keys:
            for chunk in chunks(size, 500):
                connection.expect(["RPUSH", key, *(noise(1000) for _ in chunk)], chunk.stop)
        deadline = time.monotonic() + subject.runner.settings.seconds
        while time.monotonic() < deadline:
            for key in keys:
                connection.expect(["RPUSH", key, noise(1000)], size + 1)
                connection.pipeline([["LPOP", key]])
        _, peak = processes.memory_bytes(system.pids[0])
    name = f"8 queues of {size / 1000:g} MB, peak resident MiB"
    yield Figure(name, peak / (1 << 20), BUDGET_MEBIBYTES)


def blocked(subject: Subject) -> Iterator[Figure]:
    size, keys = subject.size(100_000) // 500 + 1, [f"stream:{each}" for each in range(200)]
    with subject.started() as system, contextlib.ExitStack() as readers:
        def idle_percent() -> float:
            subject.runner.settle(system)
            before, seconds = cpu_seconds(system), max(3.0, float(subject.runner.settings.seconds))
            time.sleep(seconds)
            return 100 * (cpu_seconds(system) - before) / seconds

        connection = Connection(system.addresses[0])
        for key in keys:
            fill_stream(connection, key, size, 8000)
        alone = idle_percent()
        yield Figure(f"idle with 200 streams of {size * 8:,} kB, % of a core", alone)
        for key in keys:
            reader = readers.enter_context(contextlib.closing(Connection(system.addresses[0])))
            reader.send([["XREAD", "BLOCK", 0, "STREAMS", key, "$"]])
        yield Figure("added by an XREAD BLOCK on each, % of a core", idle_percent() - alone, 1)


def longest_delay_ms(subject: Subject, system: Untyped, command: Command, reply: object) -> float:
    """The slowest GET of other keys, during a command and for half a second after it."""
    sender, reader = Connection(system.addresses[0]), Connection(system.addresses[0])

    def run() -> None:
        sender.expect(command, reply)
        time.sleep(0.5)

    subject.runner.settle(system)
    longest = 0.0
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(run)
        while not running.done():
            start = time.monotonic()
            reader.expect(["GET", noise(8)], None)
            longest = max(longest, time.monotonic() - start)
            time.sleep(0.0005)
        running.result()
    return longest * 1000


def delays(subject: Subject) -> Iterator[Figure]:
    with subject.started() as system:
        connection, size = Connection(system.addresses[0]), subject.size(300_000)
        fill_sorted_sets(connection, ["old"], size)
        delay = longest_delay_ms(subject, system, ["RENAME", "old", "new"], "OK")
        yield Figure(f"delay by RENAME of {size:,} members, ms", delay, 20)
        for chunk in chunks(size):
            connection.expect(SET.add("set", chunk), len(chunk))
        commands: list[Command] = [
            ["SINTERCARD", 2, "set", "set"],
            ["SUNIONSTORE", "result", "set", "set"],
            ["ZUNIONSTORE", "result", 2, "new", "new"],
            ["ZRANGESTORE", "result", "new", 0, -1],
        ]
        # Kvrocks sorts at most 512 elements.
        if not subject.program:
            commands.append(["SORT", "set", "STORE", "result"])
        for command in commands:
            delay = longest_delay_ms(subject, system, command, size)
            yield Figure(f"delay by {command[0]!s} of {size:,} members, ms", delay, 20)
        size = subject.size(200_000)
        fill_stream(connection, "jobs", size, 16)
        connection.expect(["XGROUP", "CREATE", "jobs", "g", 0], "OK")
        for chunk in chunks(size):
            connection.pipeline(
                [["XREADGROUP", "GROUP", "g", "c", "COUNT", len(chunk), "STREAMS", "jobs", ">"]])
        delay = longest_delay_ms(subject, system, ["XGROUP", "DELCONSUMER", "jobs", "g", "c"], size)
        yield Figure(f"delay by XGROUP DELCONSUMER with {size:,} pending, ms", delay, 20)


def bytes_written(system: Untyped) -> int:
    """What the running nodes have passed to write(2) and writev(2), for files and sockets."""
    return sum(
        int(Path(f"/proc/{process.pid}/io").read_text().partition("wchar:")[2].split()[0])
        for process in system.processes if process.poll() is None)


def fallback(subject: Subject) -> Iterator[Figure]:
    size, written = subject.size(100_000), []
    with subject.started(5) as system:
        addresses = [f"{host}:{port}" for host, port in system.addresses]
        home, *others = (
            addresses.index(replica["client_address"])
            for replica in membership.ask(system, "/v1/explain?key=set")["replicas"])
        connection = Connection(system.addresses[home])
        fill_sorted_sets(connection, ["set"], size)
        subject.runner.settle(system)
        for down in (others[:0], others):
            for index in down:
                system.processes[index].terminate()
                system.processes[index].wait()
                time.sleep(1)
            before, start = bytes_written(system), time.monotonic()
            count = subject.add_members(connection, ["set"], size)
            name = f"ZADD on {size:,} members, {len(down)} primaries down"
            elapsed = time.monotonic() - start
            written.append((bytes_written(system) - before) / count)
            yield Figure(f"{name}, ms", elapsed / count * 1000)
            yield Figure(f"{name}, bytes written", written[-1])
    yield Figure("bytes written with 2 primaries down to none, ratio", written[1] / written[0], 2)


def join(subject: Subject) -> Iterator[Figure]:
    count, seconds = subject.size(500_000) // 10, []
    for fields in (32, 33):
        with subject.started(3) as system:
            fill_hashes(Connection(system.addresses[0]), count, fields)
            subject.runner.settle(system)
            start = time.monotonic()
            membership.join(subject.runner.programs, system, SETTINGS)
            seconds.append(time.monotonic() - start)
        yield Figure(f"join with {count:,} hashes of {fields} fields, s", seconds[-1])
    yield Figure("join with 33 fields to 32, ratio", seconds[1] / seconds[0], 1.5)


def disk(subject: Subject) -> Iterator[Figure]:
    size = subject.size(1_000_000)
    with subject.started() as system:
        connection = Connection(system.addresses[0])
        for chunk in chunks(size):
            connection.expect(HASH.add(f"hash:{chunk.start}", chunk), len(chunk))
        # A restart flushes the memtables.
        subject.restart(system)
        files = (system.processes[0].log.parent / "data").rglob("*")
        total = sum(each.stat().st_size for each in files if each.suffix in (".sst", ".blob"))
    yield Figure(f"disk per field in hashes of {FILL_CHUNK:,}, bytes", total / size, 28)
