"""Three nodes with `memory 256mb` hold a sorted set of 10 million members and a list of 2 GB.

Under load, a node is wiped, a fourth joins, and all is exported and then imported into three new
nodes. Every element must be as written, and no node may exceed the memory of docs/sizing.md.
"""

import argparse
import array
import contextlib
import ctypes
import hashlib
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

from benchmark import membership, proc, servers
from benchmark.connection import Command, Connection, NotMeasured
from benchmark.datatypes_kinds import member
from benchmark.datatypes_scenarios import BUDGET_MEBIBYTES, SETTINGS, chunks

# The older parts of tools/bench have no type annotations.
Untyped = Any
processes: Untyped = proc
serving: Untyped = servers

MEMBERS = 10_000_000
ELEMENTS = 2_000_000
ELEMENT_SIZE = 1000
RETRY_SECONDS_MAX = 60
PROGRESS_SECONDS = 30
LOAD_PAUSE_SECONDS = 0.02


class SoakError(Exception):
    """A check failed."""


class Client:
    """Repeats idempotent commands at the first node until they succeed."""

    def __init__(self, system: Untyped) -> None:
        self.address = system.addresses[0]
        self.connection = Connection(self.address)
        self.requests = self.retries = 0

    def call(self, command: Command, is_done: Callable[[], bool] = lambda: False) -> Any:
        """`is_done` tells whether a failed command that is not idempotent has taken effect."""
        deadline = time.monotonic() + RETRY_SECONDS_MAX
        self.requests += 1
        while True:
            try:
                return self.connection.pipeline([command])[0]
            except NotMeasured as error:
                if time.monotonic() > deadline:
                    raise SoakError(f"{command[0]} keeps failing: {error}") from error
            self.retries += 1
            time.sleep(1)
            self.connection.close()
            self.connection = Connection(self.address)
            if is_done():
                return None


def storage_order(count: int) -> Sequence[int]:
    """Member numbers in the order of their cells, so that a batch rewrites few pages."""
    xxh3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits
    xxh3.argtypes, xxh3.restype = [ctypes.c_char_p, ctypes.c_size_t], ctypes.c_uint64
    size = len(member(0))
    numbers = sorted(range(count), key=lambda number: int(xxh3(member(number).encode(), size)))
    return array.array("I", numbers)


class Soak:
    def __init__(self, programs: Untyped, scale: float, is_scattered: bool) -> None:
        self.programs = programs
        self.scale = scale
        self.members, self.elements = int(MEMBERS * scale), int(ELEMENTS * scale)
        # In another process, since a child's peak memory starts from its parent's.
        with ProcessPoolExecutor(1) as pool:
            self.numbers: Sequence[int] = (
                range(self.members) if is_scattered
                else pool.submit(storage_order, self.members).result())
        # The indexes that the load has overwritten. Each has one new value, so retries are safe.
        self.rescored: set[int] = set()
        self.rewritten: set[int] = set()
        self.started = self.printed = time.monotonic()
        self.peak_mebibytes = 0
        self.system = self.start_cluster()

    def start_cluster(self) -> Untyped:
        system = self.programs.start_martlet("Martlet", 3, **SETTINGS)
        membership.wait_balanced(system)
        return system

    def report(self, text: str) -> None:
        """Also records the nodes' peak memory, so it must be called before one is stopped."""
        self.system.check()
        peaks = [processes.memory_bytes(pid)[1] >> 20 for pid in self.system.pids]
        self.peak_mebibytes = max(self.peak_mebibytes, *peaks)
        self.printed = time.monotonic()
        print(f"{self.printed - self.started:6.0f} s  {text}; peak MiB {peaks}", flush=True)

    def steps(self, what: str, size: int, step: int) -> Iterator[range]:
        for chunk in chunks(size, step):
            yield chunk
            if chunk.stop == size or time.monotonic() > self.printed + PROGRESS_SECONDS:
                self.report(f"{what}: {chunk.stop:,} of {size:,}")

    def member(self, rank: int) -> str:
        return member(self.numbers[rank])

    def score(self, index: int) -> str:
        """A new score keeps the member's rank."""
        return f"{index}.5" if index in self.rescored else str(index)

    def element(self, index: int) -> str:
        seed = f"{index} {index in self.rewritten}"
        return hashlib.shake_128(seed.encode()).hexdigest(ELEMENT_SIZE // 2)

    def fill(self) -> None:
        client = Client(self.system)

        def has_length(length: int) -> bool:
            """The failed push was coordinated by the same node, so its read includes that copy."""
            return bool(client.call(["LLEN", "list"]) == length)

        for chunk in self.steps("members written", self.members, 1000):
            words = (word for rank in chunk for word in (self.score(rank), self.member(rank)))
            client.call(["ZADD", "board", *words])
        for chunk in self.steps("elements written", self.elements, 500):
            client.call(
                ["RPUSH", "list", *map(self.element, chunk)], partial(has_length, chunk.stop))

    def check_members(self, client: Client, ranks: range) -> None:
        found = client.call(["ZRANGE", "board", ranks[0], ranks[-1], "WITHSCORES"])
        if found != [word for index in ranks for word in (self.member(index), self.score(index))]:
            raise SoakError(f"the sorted set differs in {ranks}")

    def check_elements(self, client: Client, indexes: range) -> None:
        found = client.call(["LRANGE", "list", indexes[0], indexes[-1]])
        if found != list(map(self.element, indexes)):
            raise SoakError(f"the list differs in {indexes}")

    def compare(self) -> None:
        client = Client(self.system)
        lengths = client.call(["ZCARD", "board"]), client.call(["LLEN", "list"])
        if lengths != (self.members, self.elements):
            raise SoakError(f"the sorted set and the list have the lengths {lengths}")
        for chunk in self.steps("members equal", self.members, 2000):
            self.check_members(client, chunk)
        for chunk in self.steps("elements equal", self.elements, 1000):
            self.check_elements(client, chunk)

    @contextlib.contextmanager
    def load(self, what: str, reads: bool, writes: bool) -> Iterator[None]:
        """Writes small keys meanwhile, and if asked reads and writes the two collections."""
        client, stopped = Client(self.system), threading.Event()

        def run() -> None:
            while not stopped.wait(LOAD_PAUSE_SECONDS):
                rank, index = random.randrange(self.members), random.randrange(self.elements)
                client.call(["SET", f"small:{index % 1000}", rank])
                if writes:
                    self.rescored.add(rank)
                    self.rewritten.add(index)
                    client.call(["ZADD", "board", self.score(rank), self.member(rank)])
                    client.call(["LSET", "list", index, self.element(index)])
                if reads:
                    self.check_members(client, range(rank, rank + 1))
                    self.check_elements(client, range(index, index + 1))

        self.report(f"{what} begins")
        with ThreadPoolExecutor(1) as pool:
            running = pool.submit(run)
            try:
                yield
            finally:
                stopped.set()
            running.result()
        self.report(f"{what} done, beside {client.requests:,} requests ({client.retries} retries)")

    def check_replicas(self) -> None:
        """The last node must hold both collections, with the digests of the other replicas."""
        def explain() -> list[Any]:
            keys = ("board", "list")
            return [membership.ask(self.system, f"/v1/explain?key={key}") for key in keys]

        membership.expect(self.system, "agreement", lambda: all(key["agree"] for key in explain()))
        host, port = self.system.addresses[-1]
        for key in explain():
            states = {each["client_address"]: each["state"] for each in key["replicas"]}
            if states.get(f"{host}:{port}") != "object":
                raise SoakError(f"{host}:{port} does not hold '{key['key']}': {states}")
        self.report("the replicas agree")

    def wipe(self) -> None:
        victim, admin = self.system.processes[-1], self.system.admins[-1]
        victim.kill()
        victim.wait()
        shutil.rmtree(victim.log.parent / "data")
        membership.restart(self.programs, self.system, -1)
        membership.expect(self.system, "the rebuild", lambda: serving.ask_admin(admin, "/ready"))

    def dump(self, action: str, *options: str) -> None:
        host, port = self.system.addresses[0]
        directory = self.programs.directory
        process = subprocess.Popen(
            [f"{self.programs.martlet}-dump", action, "--node", f"{host}:{port}", *options,
             directory / "dump"], env={**os.environ, "TMPDIR": str(directory)})
        self.programs.started.append(process)
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        if process.returncode != 0:
            raise SoakError(f"martlet-dump {action} exited with status {process.returncode}")
        self.peak_mebibytes = max(self.peak_mebibytes, usage.ru_maxrss >> 10)
        self.report(f"martlet-dump {action} used at most {usage.ru_maxrss >> 10} MiB")

    def run(self, dump_format: str) -> None:
        self.fill()
        # A replica that has fallen behind and the wiped one would leave no quorum.
        self.check_replicas()
        with self.load("rebuild of a wiped node", reads=True, writes=True):
            self.wipe()
        self.check_replicas()
        with self.load("join", reads=True, writes=True):
            # This weight gives it a replica of every partition.
            membership.join(self.programs, self.system, {**SETTINGS, "weight": 200})
        self.check_replicas()
        # The import is compared with the final contents.
        with self.load("export", reads=True, writes=False):
            whole_max = int((32 << 20) * min(self.scale, 1))
            self.dump("export", "--format", dump_format, "--whole-max", str(whole_max))
        self.programs.stop(self.system)
        for process in self.system.processes:
            shutil.rmtree(process.log.parent / "data")
        self.system = self.start_cluster()
        with self.load("import into a new cluster", reads=False, writes=False):
            self.dump("import")
        self.compare()
        self.check_replicas()
        memory = f"the largest process had {self.peak_mebibytes} MiB of {BUDGET_MEBIBYTES} allowed"
        if self.peak_mebibytes > BUDGET_MEBIBYTES:
            raise SoakError(memory)
        self.report(f"passed: {memory}")


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools/soak large", description=__doc__)
    parser.add_argument("--binaries", type=Path, required=True)
    parser.add_argument("--scale", type=float, default=1)
    parser.add_argument("--scattered", action="store_true")
    parser.add_argument("--format", choices=("martlet", "rdb"), default="martlet")
    parser.add_argument("--dir", type=Path, default=Path("/var/tmp"))
    options = parser.parse_args()
    if not options.scale >= 0.0001:
        parser.error("'--scale' must be 0.0001 or more")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    directory = Path(tempfile.mkdtemp(prefix="martlet-soak-", dir=options.dir.resolve()))
    print(f"data and logs, kept unless the run passes: {directory}", flush=True)
    programs = serving.Programs(options.binaries.resolve(), directory)
    try:
        Soak(programs, options.scale, options.scattered).run(options.format)
    except (SoakError, NotMeasured, servers.StartError, OSError) as error:
        print(f"tools/soak large: {error}", file=sys.stderr)
        return 1
    finally:
        programs.stop_all()
    shutil.rmtree(directory)
    return 0


if __name__ == "__main__":
    sys.exit(main())
