"""Clients that ask for more than their part: each does one thing, over and over, until it is ended.

What they send is small beside what it costs. A node must bear all of them, and serve the others.
"""

import itertools
import select
import socket
import time
from dataclasses import dataclass
from typing import Callable

from harness.resp import encode

MEGABYTE = 1 << 20
# The default of `value-max`.
LARGE = 16 * MEGABYTE
LARGE_KEY = "large"
# So many of them are more than the node's memory holds.
COLD = 60
# A rude client that was disconnected is back after so many seconds.
PAUSE_SECONDS = 0.05
REPLY_SECONDS_MAX = 60


class Connection:
    """A blocking connection that sends commands and can count replies without keeping them."""

    def __init__(self, address, buffer=None, timeout=REPLY_SECONDS_MAX):
        self.socket = socket.socket()
        if buffer:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, buffer)
        self.socket.settimeout(timeout)
        self.socket.connect(address)
        self.stream = self.socket.makefile("rb")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stream.close()
        self.socket.close()

    def send(self, data):
        self.socket.sendall(data)

    def skip(self, count=1):
        """Reads so many replies and drops them; returns whether none was an error."""
        is_fine = True
        while count > 0:
            line = self.stream.readline()
            if not line.endswith(b"\r\n"):
                raise ConnectionError("closed by the node")
            count -= 1
            mark, size = line[:1], line[1:-2]
            is_fine = is_fine and mark != b"-"
            if mark in b"$=" and int(size) >= 0:
                left = int(size) + 2
                while left > 0:
                    chunk = self.stream.read(min(left, MEGABYTE))
                    if not chunk:
                        raise ConnectionError("closed by the node")
                    left -= len(chunk)
            elif mark == b"*":
                count += max(0, int(size))
        return is_fine

    def ask(self, *words):
        self.send(encode(*words))
        self.skip()


def pipeline(address, commands, reply_count=None):
    """Sends all at once, reads all replies, and begins again."""
    data = b"".join(commands)
    reply_count = reply_count or len(commands)
    with Connection(address) as connection:
        while True:
            connection.send(data)
            connection.skip(reply_count)


def prepare_nothing(_):
    pass


def prepare_large(address):
    with Connection(address) as connection:
        connection.ask("SET", LARGE_KEY, b"v" * LARGE)


def prepare_large_ones(address):
    with Connection(address) as connection:
        for index in range(8):
            connection.ask("SET", f"{LARGE_KEY}:{index}", b"v" * LARGE)


def prepare_cold_ones(address):
    with Connection(address) as connection:
        for index in range(COLD):
            connection.ask("SET", f"{LARGE_KEY}:{index}", "v" * LARGE)


def prepare_long_texts(address):
    with Connection(address) as connection:
        connection.ask("SET", "{text}left", b"ab" * 7000)
        connection.ask("SET", "{text}right", b"ba" * 7000)


def prepare_many_keys(address):
    with Connection(address) as connection:
        for start in range(0, 100_000, 10_000):
            connection.ask("MSET", *numbered(10_000, b"v", start))


def numbered(count, value, start=0):
    """The words of an MSET."""
    return [word for index in range(start, start + count) for word in (f"key:{index}", value)]


# What they do


def set_bits(address):
    pipeline(address, [encode("SETBIT", LARGE_KEY, index, 1) for index in range(40)])


def count_bits(address):
    pipeline(address, [encode("BITCOUNT", LARGE_KEY)] * 200)


def find_bits(address):
    pipeline(address, [encode("BITPOS", LARGE_KEY, 0)] * 200)


def combine_bits(address):
    pipeline(address, [encode("BITOP", "XOR", "result", *[LARGE_KEY] * 500)])


def read_fields(address):
    words = ["GET", "u8", "0"] * 100_000
    pipeline(address, [encode("BITFIELD", LARGE_KEY, *words)])


def set_ranges(address):
    pipeline(address, [encode("SETRANGE", LARGE_KEY, index, "x") for index in range(40)])


def compare_texts(address):
    pipeline(address, [encode("LCS", "{text}left", "{text}right", "LEN")] * 50)


def add_floats(address):
    number = "3402823669209384634633.746074317682114559"
    pipeline(address, [encode("SET", "float", "0"), encode("INCRBYFLOAT", "float", number)] * 500)


def write_many(address):
    pipeline(address, [encode("MSET", *numbered(25_000, b"v"))] * 2)


def delete_many(address):
    keys = [f"key:{index}" for index in range(30_000)]
    pipeline(address, [encode("MSET", *numbered(30_000, b"v")), encode("DEL", *keys)])


def transact(address):
    pipeline(address, [encode("MULTI"), encode("INCR", "rude") * 100_000, encode("EXEC")], 100_002)


def ask_for_many(address):
    data = encode("EXISTS", *[f"key:{index}" for index in range(250_000)])
    with Crowd(address, 8) as crowd:
        while True:
            crowd.write(data)
            for connection in crowd.connections:
                connection.skip()


def ask_and_leave(address):
    data = encode("MGET", *[f"key:{index}" for index in range(50)])
    with Crowd(address, 2000) as crowd:
        crowd.send(data)


def read_much(address):
    pipeline(address, [encode("MGET", *[LARGE_KEY] * 150)])


def read_from_disk(address):
    data = encode("MGET", *[f"{LARGE_KEY}:{index}" for index in range(COLD)])
    with Crowd(address, 6) as crowd:
        crowd.send(data)
        for connection in crowd.connections:
            connection.skip()


def write_large(address):
    data = encode("SET", LARGE_KEY, b"w" * LARGE) * 6
    with Crowd(address, 8) as crowd:
        crowd.write(data)


def make_of_nothing(address):
    """New values, none of which is in memory: each takes 40 bytes to ask for."""
    keys = itertools.count()
    with Crowd(address, 8) as crowd:
        while True:
            for each in crowd.connections:
                each.send(encode("SETBIT", f"new:{next(keys)}", 8 * LARGE - 1, 1))
            for each in crowd.connections:
                each.skip()


def write_and_wait(address):
    data = encode("SET", LARGE_KEY, b"w" * LARGE) * 2
    with Crowd(address, 40) as crowd:
        crowd.write(data)
        for connection in crowd.connections:
            connection.skip(2)


def ask_without_reading(address):
    with Crowd(address, 150, buffer=4096) as crowd:
        crowd.send(encode("GET", LARGE_KEY))
        time.sleep(REPLY_SECONDS_MAX)


def ask_for_different(address):
    with Crowd(address, 150, buffer=4096) as crowd:
        crowd.send(b"".join(encode("GET", f"{LARGE_KEY}:{index}") for index in range(8)))
        time.sleep(REPLY_SECONDS_MAX)


def take_long_names(address):
    with Crowd(address, 40) as crowd:
        crowd.write(encode("CLIENT", "SETNAME", b"n" * LARGE))
        crowd.send(encode("CLIENT", "LIST"))
        time.sleep(REPLY_SECONDS_MAX)


def list_clients(address):
    with Crowd(address, 900), Connection(address) as connection:
        while True:
            connection.send(encode("CLIENT", "LIST") * 50)
            connection.skip(50)


def list_keys(address):
    pipeline(address, [encode("KEYS", "*")] * 20)


def scan_widely(address):
    pipeline(address, [encode("SCAN", 0, "COUNT", 100_000)] * 20)


def write_blindly(address):
    pipeline(address, [encode("DPUT", "siblings", "", b"v" * LARGE)] * 8)


def announce_much(address):
    half = encode("SET", LARGE_KEY, b"v" * LARGE)[:-MEGABYTE]
    with Crowd(address, 64) as crowd:
        crowd.write(half)
        time.sleep(REPLY_SECONDS_MAX)


def connect_often(address):
    while True:
        with Connection(address):
            pass


def connect_idly(address):
    with Crowd(address, 10_000):
        time.sleep(REPLY_SECONDS_MAX)


def trickle(address):
    command = encode("SET", "slow", b"v" * 1000)
    with Crowd(address, 900) as crowd:
        for index in range(len(command)):
            crowd.send(command[index:index + 1])


def rest_after_work(address):
    """Many connections that each had a deep pipeline once, and keep what that took."""
    with Crowd(address, 900) as crowd:
        crowd.write(encode("SET", "key", b"v" * 100) * 1000, reads=True)
        time.sleep(REPLY_SECONDS_MAX)


def loop_in_scripts(address):
    with Crowd(address, 8) as crowd:
        for index, each in enumerate(crowd.connections):
            each.send(encode("EVAL", "while true do end", 1, f"script:{index}"))
        for each in crowd.connections:
            each.skip()


def allocate_in_scripts(address):
    script = "local t = {} for i = 1, 1e9 do t[i] = string.rep('x', 1e5) .. i end"
    with Crowd(address, 8) as crowd:
        while True:
            crowd.send(encode("EVAL", script, 0))
            for each in crowd.connections:
                each.skip()


def call_in_scripts(address):
    pipeline(address, [encode("EVAL", "while true do redis.call('incr', KEYS[1]) end", 1, "rude")])


def subscribe_without_reading(address):
    with Crowd(address, 200, buffer=4096) as crowd:
        crowd.send(encode("SUBSCRIBE", "news"))
        pipeline(address, [encode("PUBLISH", "news", b"v" * 10_000)] * 100)


def subscribe_to_patterns(address):
    with Connection(address) as connection:
        for start in range(0, 10_000, 500):
            patterns = [f"*a*b*{index}?" for index in range(start, start + 500)]
            connection.send(encode("PSUBSCRIBE", *patterns))
            connection.skip(len(patterns))
        pipeline(address, [encode("PUBLISH", "ab" * 50, "v")] * 100)


class Crowd:
    """Many connections at once."""

    def __init__(self, address, count, buffer=None):
        self.connections = []
        for _ in range(count):
            try:
                self.connections.append(Connection(address, buffer))
            except OSError:
                break

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for connection in self.connections:
            connection.__exit__()

    def send(self, data):
        """Something short, on each."""
        for connection in self.connections:
            connection.send(data)

    def write(self, data, reads=False):
        """Something long, on all at the same time, as fast as each is read from."""
        left = {each.socket: memoryview(data) for each in self.connections}
        for each in left:
            each.setblocking(False)
        while left:
            ready = select.poll()
            by_number = {each.fileno(): each for each in left}
            for number in by_number:
                ready.register(number, select.POLLOUT | (select.POLLIN if reads else 0))
            for number, event in ready.poll(1000 * REPLY_SECONDS_MAX):
                each = by_number[number]
                if event & select.POLLIN:
                    each.recv(MEGABYTE)
                if event & (select.POLLERR | select.POLLHUP):
                    del left[each]
                elif event & select.POLLOUT:
                    left[each] = left[each][each.send(left[each]):]
                    if not left[each]:
                        del left[each]
        for each in self.connections:
            each.socket.settimeout(REPLY_SECONDS_MAX)


@dataclass
class Rude:
    summary: str
    act: Callable
    prepare: Callable = prepare_nothing
    # Whether values of 16 MB are read or written, each of which is some ms of work by itself.
    is_large: bool = False


ALL = {
    "setbit": Rude("40 pipelined SETBITs on 16 MB", set_bits, prepare_large, True),
    "setrange": Rude("40 pipelined SETRANGEs on 16 MB", set_ranges, prepare_large, True),
    "bitcount": Rude("200 pipelined BITCOUNTs of 16 MB", count_bits, prepare_large, True),
    "bitpos": Rude("200 pipelined BITPOSs of 16 MB", find_bits, prepare_large, True),
    "bitop": Rude("BITOP of 500 × 16 MB", combine_bits, prepare_large, True),
    "bitfield": Rude("BITFIELD with 100,000 parts", read_fields, prepare_large, True),
    "lcs": Rude("50 pipelined LCS of 14 kB", compare_texts, prepare_long_texts),
    "float": Rude("500 pipelined INCRBYFLOATs at the edge", add_floats),
    "mset": Rude("2 pipelined MSETs of 25,000 keys", write_many),
    "del": Rude("MSET and DEL of 30,000 keys", delete_many),
    "exec": Rude("MULTI, 100,000 INCRs, EXEC", transact),
    "exists": Rude("8 × EXISTS of 250,000 keys", ask_for_many),
    "leavers": Rude("2,000 MGETs of clients that leave", ask_and_leave),
    "mget": Rude("MGET of 150 × 16 MB", read_much, prepare_large, True),
    "cold": Rude("6 × MGET of 60 × 16 MB on disk", read_from_disk, prepare_cold_ones, True),
    "writers": Rude("8 × 6 pipelined SETs of 16 MB", write_large, is_large=True),
    "flood": Rude("40 × 2 SETs of 16 MB at once", write_and_wait, is_large=True),
    "nothing": Rude("8 × SETBITs that make 16 MB each", make_of_nothing, is_large=True),
    "half": Rude("64 × 15 of 16 MB of a SET", announce_much, is_large=True),
    "deaf": Rude("150 GETs of 16 MB, not read", ask_without_reading, prepare_large, True),
    "deafer": Rude(
        "150 × 8 GETs of 16 MB, not read", ask_for_different, prepare_large_ones, True),
    "names": Rude("40 names of 16 MB, CLIENT LIST", take_long_names, is_large=True),
    "list": Rude("50 pipelined CLIENT LISTs of 900", list_clients),
    "keys": Rude("20 pipelined KEYS of 100,000", list_keys, prepare_many_keys),
    "scan": Rude("20 pipelined SCANs of 100,000", scan_widely, prepare_many_keys),
    "siblings": Rude("8 pipelined blind DPUTs of 16 MB", write_blindly, is_large=True),
    "endless": Rude("8 endless scripts", loop_in_scripts),
    "greedy": Rude("8 scripts that allocate without end", allocate_in_scripts),
    "calls": Rude("a script that calls INCR without end", call_in_scripts),
    "subscribers": Rude("200 subscribers that do not read", subscribe_without_reading),
    "patterns": Rude("PUBLISH to 10,000 patterns", subscribe_to_patterns),
    "connects": Rude("connects without end", connect_often),
    "crowd": Rude("10,000 idle connections", connect_idly),
    "trickle": Rude("900 commands, byte by byte", trickle),
    "resting": Rude("900 that rest after a deep pipeline", rest_after_work),
}


def run(name, address):
    """Does what `name` does until the process is ended."""
    while True:
        try:
            ALL[name].act(address)
        except (OSError, ValueError):
            pass
        time.sleep(PAUSE_SECONDS)
