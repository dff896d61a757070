"""Finds and starts Kvrocks, which Debian does not package."""

import os
import shutil
from collections.abc import Sequence
from typing import Any

from . import servers

# The older parts of tools/bench have no type annotations.
Untyped = Any
serving: Untyped = servers

VARIABLE = "KVROCKS"


def find() -> str:
    """The absolute path of the program that the environment names, or of the one on PATH."""
    named = os.environ.get(VARIABLE)
    if path := shutil.which(named or "kvrocks"):
        return os.path.abspath(path)
    problem = f"{VARIABLE}={named} is not a program" if named else "there is no kvrocks on PATH"
    raise servers.StartError(
        f"{problem}; install it with `micromamba create -y -p DIRECTORY -c conda-forge kvrocks`"
        f" and set `{VARIABLE}=DIRECTORY/bin/kvrocks`")


def start(
    programs: Untyped, program: str, cache_mebibytes: int, syncs: bool = False,
    options: Sequence[str] = (),
) -> Untyped:
    """One server with a worker per core, which writes its WAL and by default does not sync it."""
    directory = programs.new_directory()
    [port] = serving.free_ports(1)
    process = programs.start(
        [program, "--bind", "127.0.0.1", "--port", port, "--dir", directory / "data",
         "--log-dir", "stdout", "--workers", len(os.sched_getaffinity(0)),
         "--rocksdb.block_cache_size", cache_mebibytes,
         "--rocksdb.write_options.disable_wal", "no",
         "--rocksdb.write_options.sync", "yes" if syncs else "no", *options],
        directory)
    address = ("127.0.0.1", port)
    serving.wait_until(process, "Kvrocks", lambda: serving.command(address, "PING") == "PONG")
    return serving.System("Kvrocks", [address], [process])


def start_replicated(
    programs: Untyped, program: str, cache_mebibytes: int, syncs: bool = False
) -> Untyped:
    """A master with two asynchronous replicas. Clients use the master, and all CPU time counts."""
    master, *replicas = (start(programs, program, cache_mebibytes, syncs) for _ in range(3))
    [(host, port)] = master.addresses
    for replica in replicas:
        [address], [process] = replica.addresses, replica.processes
        serving.command(address, "SLAVEOF", host, str(port))
        serving.wait_until(
            process, "Kvrocks",
            lambda at=address: "master_link_status:up" in serving.command(at, "INFO"))
        master.processes.append(process)
    master.name = "Kvrocks ×3"
    return master
