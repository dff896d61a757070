"""What nobody has to see to: damaged disks, a crash with much data, the traces of deleted keys."""

import contextlib
import hashlib
import random
import socket
import time
from pathlib import Path

from harness.checks import ReplyError
from harness.resp import read_reply
from harness.waiting import Timeout

from . import repair
from .faults import say, seconds_text
from .report import mebibytes
from .servers import StartError, command, metric, serves, wait_until

KEYS, KEYS_QUICK = 1_000_000, 100_000
RESTART_KEYS_FACTOR = 5
# Commands that are sent before their replies are read.
WINDOW = 200
BLOCK_SIZE = 4096
DAMAGED_PART = 0.01
# Filter, index and footer are at a table's end: without these it is lost as a whole.
TABLE_END_PART = 0.05
WAIT_SECONDS_MAX = 900
PURGE_REST_SECONDS = 10
SPACE_RATIO_MAX = 1.1
HEALED = "martlet_records_healed_total"
PURGED = "martlet_tombstones_purged_total"
TOMBSTONES = "martlet_tombstones"


def start(programs, **settings):
    return programs.start_martlet("Martlet ×3", nodes=3, n=3, r=2, w=2, wal_sync=1000, **settings)


def directory(process):
    return Path(process.args[process.args.index("--data-dir") + 1])


def value_of(key):
    """100 bytes that tell their key, and do not compress away."""
    return hashlib.shake_128(key.encode()).hexdigest(50)


def replies(address, commands):
    """The replies to commands of one connection, in their order; errors as ReplyError."""
    with socket.create_connection(address, timeout=60) as connection:
        stream = connection.makefile("rb")
        for first in range(0, len(commands), WINDOW):
            window = commands[first:first + WINDOW]
            connection.sendall("".join(each + "\r\n" for each in window).encode())
            for _ in window:
                try:
                    yield read_reply(stream, as_text=True)
                except ReplyError as error:
                    yield error


def carry_out(address, commands):
    """Repeats those that a busy machine has refused."""
    for _ in range(10):
        commands = [each for each, reply in zip(commands, replies(address, commands))
                    if isinstance(reply, ReplyError)]
        if not commands:
            return
        time.sleep(1)
    raise StartError(f"Martlet: {len(commands):,} commands fail again and again")


def check(address, keys, expected, r):
    """How many of the keys are read wrong, and how many not at all."""
    found = replies(address, [f"CONSISTENCY R {r}", *[f"GET {key}" for key in keys]])
    next(found)
    unexpected = [reply for key, reply in zip(keys, found) if reply != expected(key)]
    failed = sum(isinstance(reply, ReplyError) for reply in unexpected)
    return len(unexpected) - failed, failed


def time_until_zero(martlet, what, left):
    """Seconds until `left()` is 0; none where it never was."""
    began, said = time.monotonic(), 0

    def is_zero():
        nonlocal said
        count, now = left(), time.monotonic() - began
        if count and now - said >= 10:
            said = now
            say(f"{now:5.1f} s: {count:,.0f} {what}")
        return not count

    with contextlib.suppress(Timeout):
        martlet.expect(what, is_zero, WAIT_SECONDS_MAX, interval=1)
        return time.monotonic() - began
    return None


@contextlib.contextmanager
def stopped(programs, martlet, index):
    """The node's process, while it does not run."""
    martlet.processes[index].terminate()
    martlet.processes[index].wait()
    yield martlet.processes[index]
    programs.restart(martlet, index)
    wait_until(martlet.processes[index], "Martlet", lambda: serves(martlet.addresses[index]))


def tables_of_objects(process):
    """Their properties, at their ends, name the family: RocksDB's default one."""
    return [path for path in directory(process).rglob("*.sst")
            if b"namedefault" in path.read_bytes()[-8192:]]


# Damaged disks


def flip_bits(table, chance):
    """One bit in some of its blocks; returns in how many."""
    blocks = int(table.stat().st_size * (1 - TABLE_END_PART)) // BLOCK_SIZE
    chosen = chance.sample(range(blocks), round(blocks * DAMAGED_PART / (1 - TABLE_END_PART)))
    with open(table, "r+b") as file:
        for block in chosen:
            file.seek(block * BLOCK_SIZE)
            byte = file.read(1)[0]
            file.seek(block * BLOCK_SIZE)
            file.write(bytes([byte ^ 0x10]))
    return len(chosen)


def damage(programs, runner, report):
    keys = [f"key:{index}" for index in range(KEYS_QUICK if runner.settings.quick else KEYS)]
    report.title("Damaged disks")
    martlet = start(programs)
    carry_out(martlet.addresses[0], [f"SET {key} {value_of(key)}" for key in keys])
    for index in (1, 2):
        # A start writes what is in the log as tables.
        with stopped(programs, martlet, index):
            pass
    runner.settle(martlet)
    repair.wait_until_equal(martlet)
    chance = random.Random(1)
    with stopped(programs, martlet, 1) as process:
        blocks = sum(flip_bits(table, chance) for table in tables_of_objects(process))
    with stopped(programs, martlet, 2) as process:
        sizes = {table: table.stat().st_size for table in tables_of_objects(process)}
        lost = min(sizes, key=lambda table: abs(sizes[table] - sum(sizes.values()) / 4))
        lost.unlink()
        process.args += ["--recover", "yes"]
    reads = []

    def left():
        reads.append(check(chance.choice(martlet.addresses), chance.sample(keys, 100), value_of, 2))
        return sum(repair.total(martlet, name)
                   for name in ("martlet_storage_damaged", "martlet_partition_gaps"))

    seconds = time_until_zero(martlet, "partitions with gaps, and damaged disks", left)
    healed, sent = metric(martlet.admins[1], HEALED), repair.total(martlet, repair.KEYS_SENT)
    wrong, failed = map(sum, zip(*reads))
    missing = sum(sum(check(address, keys, value_of, 1)) for address in martlet.addresses[1:])
    missing += metric(martlet.admins[1], HEALED) - healed
    report.paragraph(
        f"Three nodes with {len(keys):,} keys. Under one, while it is stopped, a bit flips in"
        f" {DAMAGED_PART:.0%} of the blocks ({blocks:,}); under another a table is deleted, with"
        f" {sizes[lost] / sum(sizes.values()):.0%} of its data. Both start again, the second with"
        " `--recover yes`.")
    report.bullets([
        f"No gap is left, and no node finds damage any more, after {seconds_text(seconds)}",
        f"Damaged records that were given back: {healed:,.0f}; keys sent in all: {sent:,.0f}",
        f"Of {100 * len(reads):,} reads meanwhile {wrong:,} were wrong, and {failed:,} refused",
        f"Keys that are wrong or missing afterwards, each node read alone: {missing:,.0f}"])
    report.goal(
        "Damage heals by itself, and is never served", seconds_text(seconds), "at last",
        seconds is not None and healed > 0 and wrong == missing == 0)
    report.record("damage", {
        "seconds": seconds, "blocks": blocks, "healed": healed, "sent": sent, "wrong": wrong,
        "failed": failed, "missing": missing})
    programs.stop(martlet)


# A crash


def restart(programs, runner, report):
    keys = RESTART_KEYS_FACTOR * (KEYS_QUICK if runner.settings.quick else KEYS)
    report.title("A crash with much data")
    martlet = start(programs)
    repair.write(programs, martlet.addresses, "load", keys, seed=1)
    runner.settle(martlet)
    repair.wait_until_equal(martlet)
    report.record("restart", repair.restart(programs, martlet, keys, report))
    programs.stop(martlet)


# Deleted keys


def space(martlet):
    """Bytes of the files of all nodes."""
    return sum(path.stat().st_size for process in martlet.processes
               for path in directory(process).rglob("*") if path.is_file())


def purge(programs, runner, report):
    count = KEYS_QUICK if runner.settings.quick else KEYS
    kept, deleted, expired = [
        [f"{kind}:{index}" for index in range(count)] for kind in ("kept", "deleted", "expired")]
    report.title("Deleted and expired keys")
    report.paragraph(
        f"Three nodes with {3 * count:,} keys, `purge-rest {PURGE_REST_SECONDS}`. While one is away"
        " a third of them is deleted, and a third expires. Beside them three nodes that have only"
        " ever had the rest.")
    martlet, plain = start(programs, purge_rest=PURGE_REST_SECONDS), start(programs)
    for system, keys in ((plain, kept), (martlet, kept + deleted + expired)):
        say(f"{len(keys):,} keys are written")
        carry_out(system.addresses[0], [f"SET {key} {value_of(key)}" for key in keys])
    full = space(martlet)
    with stopped(programs, martlet, 2):
        say("keys are deleted, and expire, without node 3")
        carry_out(martlet.addresses[0], [f"PEXPIRE {key} 1000" for key in expired])
        carry_out(martlet.addresses[0], [f"DEL {key}" for key in deleted])
        time.sleep(3 * PURGE_REST_SECONDS)
        early = sum(metric(admin, PURGED) for admin in martlet.admins[:2])
    seconds = time_until_zero(martlet, "tombstones are left", lambda: max(
        repair.total(martlet, TOMBSTONES), 6 * count - repair.total(martlet, PURGED)))
    freed = time_until_zero(martlet, "bytes too many", lambda: max(
        0, space(martlet) - SPACE_RATIO_MAX * space(plain)))
    used, least = space(martlet), space(plain)
    back = sum(check(martlet.addresses[2], deleted + expired, lambda key: None, 1))
    wrong = sum(check(martlet.addresses[2], kept[::10], value_of, 3))
    size = command(martlet.addresses[2], "DBSIZE")
    report.bullets([
        f"Tombstones purged while the node was away: {early:,.0f}",
        f"All are purged {seconds_text(seconds)} after it is back; keys that have come back there:"
        f" {back:,}; DBSIZE {size:,}",
        f"Files: {mebibytes(full)} with all keys; {mebibytes(used)} after {seconds_text(freed)}"
        f" more; {mebibytes(least)} where there never were more"])
    report.goal(
        "Tombstones go by proof, and nothing comes back", seconds_text(seconds), "at last",
        seconds is not None and early == back == wrong == 0)
    report.goal(
        "Space afterwards, to that of nodes that never had them", f"{used / least:.2f} ×",
        f"≤ {SPACE_RATIO_MAX} ×", freed is not None)
    report.record("purge", {
        "seconds": seconds, "early": early, "back": back, "bytes": used, "bytes_plain": least})
    programs.stop(martlet)
    programs.stop(plain)
