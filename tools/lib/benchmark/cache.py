"""The `cache` section: a bounded keyspace under a Zipf load, beside Redis' `allkeys-lru`."""

import base64
import contextlib
import itertools
import random
import time
from pathlib import Path
from typing import Any

from . import report as reports
from . import servers
from .connection import Connection

# The older parts of tools/bench have no type annotations.
Untyped = Any
reporting: Untyped = reports
serving: Untyped = servers

# A key of 13 bytes and its value.
ENTRY_SIZE = 1013
LOAD_FACTOR = 5
ZIPF_EXPONENT = 0.99
BATCH = 100
BATCHES_PER_SAMPLE = 20
PHASES = 6


class Client:
    """Reads keys, and stores those that it misses. Every client draws the same sequence."""

    def __init__(self, system: Untyped, keys: int) -> None:
        self.connections = [Connection(address) for address in system.addresses]
        self.random = random.Random(1)
        self.weights = list(
            itertools.accumulate(rank**-ZIPF_EXPONENT for rank in range(1, keys + 1)))
        # The misses in each call of `run`.
        self.misses: list[int] = []

    def close(self) -> None:
        for connection in self.connections:
            connection.close()

    def run(self) -> None:
        self.misses.append(0)
        for connection in itertools.islice(itertools.cycle(self.connections), BATCHES_PER_SAMPLE):
            ranks = self.random.choices(range(len(self.weights)), cum_weights=self.weights, k=BATCH)
            keys = [f"cache:{rank:07}" for rank in ranks]
            values = connection.pipeline([["GET", key] for key in keys])
            missed = [key for key, value in zip(keys, values) if value is None]
            self.misses[-1] += len(missed)
            if missed:
                connection.pipeline([
                    ["SET", key, base64.b64encode(random.randbytes(750)).decode()]
                    for key in missed])

    def hit_percent(self) -> float:
        """Of the second half of the run."""
        late = self.misses[len(self.misses) // 2:]
        return 100 - 100 * sum(late) / (len(late) * BATCHES_PER_SAMPLE * BATCH)


def disk_bytes(directory: Path) -> int:
    total = 0
    for path in directory.rglob("*"):
        # A compaction may have deleted it.
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_size
    return total


def replay(redis: Untyped, keys: int, runs: int) -> tuple[float, int]:
    """Redis' hit rate and keys. Its `maxmemory` includes overhead, so it is steered to `keys`."""
    address, memory = redis.addresses[0], 0
    with contextlib.closing(Client(redis, LOAD_FACTOR * keys)) as client:
        for _ in range(runs):
            client.run()
            held = serving.command(address, "DBSIZE")
            if memory or held >= keys:
                info = serving.command(address, "INFO", "memory")
                memory = int(info.split("used_memory:")[1].split()[0]) + (keys - held) * ENTRY_SIZE
                serving.command(address, "CONFIG", "SET", "maxmemory", str(memory))
        return client.hit_percent(), serving.command(address, "DBSIZE")


def measure(programs: Untyped, runner: Untyped, report: Untyped) -> None:
    keys, seconds = (20_000, 15) if runner.settings.quick else (50_000, 60)
    bound = keys * ENTRY_SIZE
    report.title("A cache keyspace and Redis' allkeys-lru")
    report.paragraph(
        f"Three nodes with `memory 128mb` and `purge-rest 10`, and a bound of {keys:,} entries"
        f" ({reporting.mebibytes(bound)}). A client reads {LOAD_FACTOR} times as many keys through"
        f" all nodes (Zipf, {ZIPF_EXPONENT}), and stores what it misses.")
    ours = programs.start_martlet(
        "Martlet ×3", nodes=3, n=3, wal_sync=1000, memory="128mb", purge_rest=10)
    serving.set_keyspace(ours.admins[0], "cache:", size_max=bound, evict="lru")
    rows, sizes, disks = [], [0] * PHASES, [0] * PHASES
    with contextlib.closing(Client(ours, LOAD_FACTOR * keys)) as client:
        for phase in range(PHASES):
            end = time.monotonic() + seconds
            while time.monotonic() < end:
                client.run()
                # By the number of keys, which does not depend on the bound's own accounting.
                held = serving.command(ours.addresses[0], "DBSIZE")
                sizes[phase] = max(sizes[phase], held * ENTRY_SIZE)
                disks[phase] = max(disks[phase], disk_bytes(ours.processes[0].log.parent / "data"))
            evictions = sum(
                serving.metric(admin, "martlet_keyspace_evictions_total") for admin in ours.admins)
            rows.append([
                f"{(phase + 1) * seconds} s", reporting.mebibytes(sum(client.misses) * ENTRY_SIZE),
                f"{evictions:,.0f}", f"{100 * sizes[phase] / bound:.1f} %",
                reporting.mebibytes(disks[phase])])
    programs.stop(ours)
    report.table(["until", "written", "evictions", "peak size", "peak disk use of a node"], rows)
    redis = programs.start_redis("--appendonly", "no", "--maxmemory-policy", "allkeys-lru")
    theirs, their_keys = replay(redis, keys, len(client.misses))
    hits = client.hit_percent()
    report.table(["", "keys", "hit rate in the second half"], [
        ["Redis", f"{their_keys:,}", f"{theirs:.1f} %"], ["Martlet", f"{held:,}", f"{hits:.1f} %"]])
    peak, growth = 100 * max(sizes) / bound, max(disks[-2:]) / max(disks[-4:-2])
    report.goal("Cache: peak size", f"{peak:.1f} %", "≤ 110 %", peak <= 110)
    report.goal("Cache: hit rate", f"{hits:.1f} %", f"≥ {theirs - 5:.1f} %", hits >= theirs - 5)
    report.goal(
        "Cache: disk use, last to middle third", f"{growth:.2f} ×", "≤ 1.15 ×", growth <= 1.15)
