"""Clients that write down all that they do, and the judge of that history."""

import bisect
import collections
import contextlib
import itertools
import math
import random
import threading
import time
from typing import NamedTuple

from harness.checks import ReplyError
from harness.resp import read_reply

from .rude import Connection, encode

# In nearly all of 256 partitions.
KEYS = 1000
WRITERS, READERS = 2, 3
# They are witnesses, and not to be a part of the load.
PAUSE_SECONDS = 0.01
# All work on the same few keys, so that requests overlap; these move on by so many a second.
HOT_KEYS, KEYS_A_SECOND = 2, 50
# What a read shows of a key that is not there, and of one whose value no writer here makes.
ABSENT, STRANGE = 0, -1

STALE, BACK, NOWHERE, LOST = (
    "Reads that missed an acknowledged write", "Reads that went back behind an earlier read",
    "Reads of a value from nowhere", "Keys that lack an acknowledged write at the end")


class Request(NamedTuple):
    key: int
    is_write: bool
    # No two writes have the same. None where a read has failed.
    value: int | None
    began: float
    ended: float
    error: str | None


class Ledger:
    """Writes and reads at the given nodes as long as it is entered."""

    def __init__(self, addresses):
        self.addresses = addresses
        self.history = []
        self.last_reads = []
        self.values = itertools.count(1)
        self.ended = threading.Event()
        self.threads = [
            threading.Thread(target=self.run, args=(index, index < WRITERS), daemon=True)
            for index in range(WRITERS + READERS)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        for thread in self.threads:
            thread.join()

    def run(self, seed, is_writer):
        chance = random.Random(seed)
        with contextlib.closing(Client()) as client:
            while not self.ended.wait(chance.uniform(0, 2 * PAUSE_SECONDS)):
                key = (int(time.monotonic() * KEYS_A_SECOND) + chance.randrange(HOT_KEYS)) % KEYS
                # What was written a while ago may have moved since.
                if not is_writer and chance.random() < 1 / 3:
                    key = chance.randrange(KEYS)
                value = next(self.values) if is_writer else None
                self.history.append(client.ask(chance.choice(self.addresses), key, value))

    def failures(self, since):
        return [each for each in self.history if each.error and each.ended >= since]

    def read_all(self, addresses):
        """When all is over."""
        with contextlib.closing(Client()) as client:
            self.last_reads = [
                client.ask(addresses[key % len(addresses)], key) for key in range(KEYS)]


class Client:
    def __init__(self):
        self.connections = {}

    def ask(self, address, key, value=None):
        """Writes the value, or reads where there is none."""
        is_write, error, began = value is not None, None, time.monotonic()
        words = ("SET", f"ledger:{key}", value) if is_write else ("GET", f"ledger:{key}")
        try:
            if address not in self.connections:
                self.connections[address] = Connection(address)
            self.connections[address].send(encode(*words))
            reply = read_reply(self.connections[address].stream, as_text=True)
            if not is_write:
                value = ABSENT if reply is None else int(reply) if reply.isdecimal() else STRANGE
        except (OSError, ReplyError) as failure:
            error = str(failure) or type(failure).__name__
            # An answer may come late.
            self.close()
        return Request(key, is_write, value, began, time.monotonic(), error)

    def close(self):
        while self.connections:
            self.connections.popitem()[1].__exit__()


def judge(history, last_reads):
    """For each rule the reads that break it.

    A read must not show a write that was over before another one began, if that one was
    acknowledged, or shown to anybody, before the read began. Writes that overlap may come in either
    order, and one that has failed may take effect at any later time."""
    by_key = collections.defaultdict(list)
    for each in history:
        by_key[each.key].append(each)
    broken = {rule: [] for rule in (STALE, BACK, NOWHERE, LOST)}
    for last in last_reads:
        key = KeyHistory(by_key[last.key])
        for read in key.reads:
            if rule := key.rule_broken_by(read):
                broken[rule].append(read)
        if rule := LOST if last.error else key.rule_broken_by(last):
            broken[LOST if rule == STALE else rule].append(last)
    return broken


class KeyHistory:
    def __init__(self, requests):
        self.writes = {each.value: each for each in requests if each.is_write}
        self.reads = [each for each in requests if not each.is_write and not each.error]
        self.acknowledged = Known(
            (each.ended, each.began) for each in self.writes.values() if not each.error)
        self.shown = Known(
            (each.ended, self.writes[each.value].began) for each in self.reads
            if each.value in self.writes)

    def rule_broken_by(self, read):
        write = self.writes.get(read.value)
        if read.value == ABSENT:
            over = -math.inf
        elif write is None or write.began > read.ended:
            return NOWHERE
        else:
            over = math.inf if write.error else write.ended
        if over < self.acknowledged.latest_begin(read.began):
            return STALE
        return BACK if over < self.shown.latest_begin(read.began) else None


class Known:
    """Writes, each as the time from which it was known and that at which it began."""

    def __init__(self, pairs):
        pairs = sorted(pairs)
        self.times = [known for known, _ in pairs]
        self.begins = [-math.inf, *itertools.accumulate((began for _, began in pairs), max)]

    def latest_begin(self, before):
        return self.begins[bisect.bisect_left(self.times, before)]
