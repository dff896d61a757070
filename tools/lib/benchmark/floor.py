"""Builds and starts floor.cc, which makes Martlet's socket and RocksDB calls and nothing else."""

from pathlib import Path
from typing import Any

from . import servers, setup

# The older parts of tools/bench have no type annotations.
Untyped = Any
serving: Untyped = servers
building: Untyped = setup

SOURCE = Path(__file__).resolve().with_suffix(".cc")
EXTENSIONS = SOURCE.parents[3] / "Sources/C/CRocksDBEvents"
SHARED_SOURCES = ["checksum.cc", "memtable.cc", "order.cc", "yield.cc"]
LIBRARIES = [":librocksdb.a", "snappy", "z", "bz2", "lz4", "zstd", "xxhash"]


def start(programs: Untyped, nodes: int) -> Untyped:
    program = programs.directory / "floor"
    if not program.exists():
        building.run([
            "g++", "-std=c++20", "-O2", "-DNDEBUG", "-I", EXTENSIONS / "include", "-o", program,
            SOURCE, *(EXTENSIONS / name for name in SHARED_SOURCES),
            "-Wl,--wrap=_ZN7rocksdb6crc32c6ExtendEjPKcm", *(f"-l{name}" for name in LIBRARIES)])
    ports, processes = serving.free_ports(nodes), []
    for index in range(nodes):
        line = [program, "data", *ports[index:], *ports[:index]]
        processes.append(programs.start(line, programs.new_directory()))
    addresses = [("127.0.0.1", port) for port in ports]
    for address, process in zip(addresses, processes, strict=True):
        serving.wait_until(process, "floor", lambda at=address: serving.command(at, "PING"))
    return serving.System(f"Floor ×{nodes}", addresses, processes)
