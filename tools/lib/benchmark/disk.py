"""Data past memory, which a store on disk is for: what it costs beside RocksDB by itself, driven by its
own db_bench with the same batches, compression and cache."""

import os
import re
import subprocess
import time

from .report import number
from .servers import StartError

VALUE_SIZE = 500
MEMORY_MB = 256
PIPELINE = 16
KEYS = 2_000_000
KEYS_QUICK = 200_000
GOAL = 1.7


def measure(programs, runner, report):
    keys = KEYS_QUICK if runner.settings.quick else KEYS
    reads = keys // 4
    report.title("Data past memory")
    report.paragraph(
        f"{keys:,} new keys of {VALUE_SIZE} bytes with `memory {MEMORY_MB}mb`, {PIPELINE} at a time,"
        f" then {reads:,} reads of them, uniformly. Beside it RocksDB by itself, in the process that"
        " asks for it, with the same batches, LZ4 and as much cache. The ratio is that of CPU time.")
    own = martlet(programs, runner, keys, reads)
    theirs = rocksdb(programs, keys, reads)
    rows = []
    for what in ("new keys", "uniform reads"):
        ratio = own[what][0] / theirs[what][0]
        verdict = report.goal(
            f"Data past memory, {what}: CPU beside RocksDB's", f"{ratio:.2f} ×", f"≤ {GOAL} ×",
            ratio <= GOAL)
        rows.append([
            what, number(own[what][0] * 1e6), own[what][1], number(theirs[what][0] * 1e6),
            f"{ratio:.2f} ×", verdict])
    report.table(
        ["", "Martlet, µs of CPU each", "p99, ms", "RocksDB, µs of CPU each", "ratio", "goal"], rows)
    report.record("disk", {"martlet": own, "rocksdb": theirs})


def martlet(programs, runner, keys, reads):
    """CPU seconds an operation, and the driver's 99th percentile."""
    system = programs.start_martlet("Martlet", wal_sync=1000, memory=f"{MEMORY_MB}mb")
    options = ["--keys", keys, "--value-size", VALUE_SIZE, "--pipeline", PIPELINE]
    found = {}
    for what, words, count in (
            ("new keys", ["load"], keys),
            ("uniform reads", ["--distribution", "uniform", "--operations", reads, "get"], reads)):
        result = runner.drive(system, [*options, *words])
        if result.errors:
            raise StartError(f"Martlet: {result.errors}")
        found[what] = (result.cpu_seconds / count, f"{result.latency('p99'):.2f}")
    programs.stop(system)
    return found


def rocksdb(programs, keys, reads):
    directory = programs.new_directory()
    shared = [
        "db_bench", f"--db={directory}", f"--num={keys}", f"--value_size={VALUE_SIZE}",
        "--key_size=24", "--compression_type=lz4", "--compression_ratio=1", "--bloom_bits=10",
        f"--cache_size={MEMORY_MB << 19}", f"--db_write_buffer_size={MEMORY_MB << 18}",
        "--max_background_jobs=2", "--threads=1", "--sync=0"]
    found = {}
    for what, words, count in (
            ("new keys", ["--benchmarks=filluniquerandom,waitforcompaction", f"--batch_size={PIPELINE}"],
             keys),
            ("uniform reads", ["--benchmarks=readrandom", "--use_existing_db=1", f"--reads={reads}"],
             reads)):
        before = os.times()
        done = subprocess.run([*shared, *words], capture_output=True, text=True)
        if done.returncode != 0:
            raise StartError(f"db_bench: {done.stderr.strip()[-300:]}")
        after = os.times()
        seconds = (after.children_user - before.children_user
                   + after.children_system - before.children_system)
        found[what] = (seconds / count, "")
    return found
