"""Records the profile that guides the optimization of a packaged server.

Usage: python3 -m benchmark.training INSTRUMENTED_PROGRAMS PROFILE

The compiler makes code that never ran here smaller and slower. So the load has every data type, at
both sizes, and the background work that clients would wait for.
"""

import contextlib
import json
import os
import random
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from . import documents, families, faults, moves, replicated, servers, transactions
from .connection import Command, Connection, NotMeasured
from .transactions import KEYS, Workload, value

# The older parts of tools/bench have no type annotations.
Untyped = Any
failing: Untyped = faults
moving: Untyped = moves
serving: Untyped = servers

SECONDS_PER_WORKLOAD = 0.4
BACKGROUND_SECONDS_MAX = 300
LARGE_COUNT = 2000
# The instrumented server is slow, and so may be the machine that builds packages.
PATIENT = {"request_timeout_ms": 20_000, "overload_delay_ms": 0}


def get_key() -> list[Command]:
    return [["GET", f"key:{random.randrange(KEYS)}"]]


def set_key() -> list[Command]:
    return [["SET", f"key:{random.randrange(KEYS)}", value()]]


WORKLOADS = [
    Workload("GET", get_key, lines=2), Workload("pipelined GET", get_key, lines=2, depth=16),
    Workload("SET", set_key), Workload("pipelined SET", set_key, depth=16),
    *(case.workload for case in replicated.CASES)]


def use_large_collections(connection: Connection) -> None:
    for number in random.sample(range(LARGE_COUNT), LARGE_COUNT):
        member = f"member:{number}"
        connection.pipeline([
            ["HSET", "hash", member, value()], ["SADD", "set", member],
            ["ZADD", "sorted", number, member], ["RPUSH", "list", number],
            ["XADD", "stream", "*", "field", value()]])
    for number in range(0, LARGE_COUNT - 100, 10):
        member = f"member:{number}"
        connection.pipeline([
            ["HGET", "hash", member], ["HINCRBY", "hash", "count", 1], ["HDEL", "hash", member],
            ["SISMEMBER", "set", member], ["SREM", "set", member], ["ZRANK", "sorted", member],
            ["ZINCRBY", "sorted", 1, member], ["ZRANGE", "sorted", number, number + 100],
            ["ZPOPMIN", "sorted"], ["LRANGE", "list", 0, 100], ["RPOPLPUSH", "list", "list"],
            ["XRANGE", "stream", "-", "+", "COUNT", 10], ["SCAN", 0], ["HSCAN", "hash", 0]])
    whole: list[Command] = [
        ["SUNIONSTORE", "union", "set"], ["ZUNIONSTORE", "sum", 2, "sorted", "set"],
        ["SINTER", "set", "union"], ["SORT", "list"], ["HGETALL", "hash"],
        ["RENAME", "hash", "renamed"], ["DEL", "union", "sum", "renamed"]]
    for command in whole:
        connection.pipeline([command])


def serve_clients(system: Untyped, requests: list[list[bytes]]) -> None:
    replicated.fill(system)
    for workload, own in zip(WORKLOADS, requests, strict=True):
        transactions.run(system, workload, own, SECONDS_PER_WORKLOAD)
    with contextlib.closing(Connection(system.addresses[0])) as connection:
        for name in families.OPERATIONS:
            families.run(connection, name, range(families.ELEMENTS))
    use_documents(system)


def use_documents(system: Untyped) -> None:
    documents.run_all(system, map(documents.document, range(LARGE_COUNT)))
    documents.create_index(system)
    for draw in documents.OPERATIONS.values():
        documents.rate(system, draw, LARGE_COUNT, SECONDS_PER_WORKLOAD)
    query = documents.load_vectors(system, LARGE_COUNT)
    documents.run_all(system, [query() for _ in range(20)])
    documents.run_all(system, [["FT.DROPINDEX", "docs"], ["FT.DROPINDEX", "vectors"]])


def deliver_hints(programs: Untyped, system: Untyped) -> None:
    # A node writes its counts only when it stops in order.
    system.processes[-1].terminate()
    system.processes[-1].wait(BACKGROUND_SECONDS_MAX)
    replicated.fill(system)
    programs.restart(system, len(system.processes) - 1)
    system.expect("hints", lambda: failing.pending_hints(system) == 0, BACKGROUND_SECONDS_MAX, 0.2)


def add_node(programs: Untyped, system: Untyped) -> None:
    first = system.processes[0].args
    address, _, process = programs.launch_martlet(
        first[first.index("--peer-listen") + 1], {"shards": 1, "wal_sync": 1000, **PATIENT})
    serving.wait_until(
        process, "the new node", lambda: serving.sees(address, len(system.addresses) + 1),
        BACKGROUND_SECONDS_MAX)
    system.expect(
        "the join", lambda: not moving.ask(system, "/v1/transfers")["moving"],
        BACKGROUND_SECONDS_MAX, 0.2)
    system.addresses.append(address)


def train(programs: Untyped) -> None:
    requests = [workload.requests() for workload in WORKLOADS]
    single = programs.start_martlet("one node", shards=2, wal_sync=1000, **PATIENT)
    serve_clients(single, requests)
    with contextlib.closing(Connection(single.addresses[0])) as connection:
        use_large_collections(connection)
    programs.stop_all()
    serve_clients(programs.start_martlet("synced nodes", nodes=3, shards=1, **PATIENT), requests)
    programs.stop_all()
    cluster = programs.start_martlet("three nodes", nodes=3, shards=1, wal_sync=1000, **PATIENT)
    serve_clients(cluster, requests)
    with contextlib.closing(Connection(cluster.addresses[0])) as connection:
        use_large_collections(connection)
    deliver_hints(programs, cluster)
    # With four nodes, commands are forwarded too.
    add_node(programs, cluster)
    serve_clients(cluster, requests)


def profile_tool() -> Path:
    """That of the Swift toolchain: another version of LLVM cannot read the counts."""
    answer = subprocess.run(
        ["swiftc", "-print-target-info"], check=True, capture_output=True, text=True)
    resources = json.loads(answer.stdout)["paths"]["runtimeResourcePath"]
    return Path(resources).parents[1] / "bin/llvm-profdata"


def record(binaries: Path, profile: Path) -> None:
    with tempfile.TemporaryDirectory(prefix="martlet-training-") as folder:
        directory = Path(folder)
        os.environ["LLVM_PROFILE_FILE"] = str(directory / "%p.profraw")
        programs = serving.Programs(binaries, directory)
        try:
            train(programs)
        finally:
            programs.stop_all()
        unfinished = profile.with_suffix(".partial")
        subprocess.run(
            [profile_tool(), "merge", "--output", unfinished, *directory.glob("*.profraw")],
            check=True)
        unfinished.replace(profile)


if __name__ == "__main__":
    try:
        record(Path(sys.argv[1]).resolve(), Path(sys.argv[2]))
    except (NotMeasured, serving.StartError, subprocess.SubprocessError) as error:
        sys.exit(f"cannot record a profile: {error}")
