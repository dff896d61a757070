"""One client of many: session after session, each with pipelines of any depth."""

import itertools
import random
import select
import socket
import time

from harness.checks import ReplyError
from harness.resp import encode, read_reply

from .words import KEYS, Words

# Commands that each pipeline draws from, and those of them that are made anew for it: making one
# takes longer than carrying it out.
STOCK = 5000
FRESH = 250
DEPTHS = (1, 1, 5, 50, 200, 200, 1000, 2000)
# A client may ask for so much that it waits for long itself; a bystander must not.
PATIENCE_FACTOR = 5


class Client:
    """Runs in a process of its own. `count` is shared with the others."""

    def __init__(self, address, table, options, index, count, directory):
        self.address = address
        self.options = options
        self.random = random.Random(f"{options.seed}/{index}")
        self.words = Words(table, self.random, options.value_max)
        self.stock = [self.words.command() for _ in range(STOCK)]
        self.index = index
        self.count = count
        self.directory = directory

    def run(self, deadline):
        for session in itertools.count():
            if time.monotonic() > deadline or self.count.value >= self.options.commands:
                return
            try:
                with socket.create_connection(self.address, self.options.patience) as connection:
                    self.learn(connection)
                    self.talk(connection, session)
            except (ConnectionError, EOFError):
                # The node may close a connection for what came on it; whether it still runs, and
                # answers, is the supervisor's to see.
                time.sleep(0.01)

    def learn(self, connection):
        """Gets a context and a dump that are right, to be used and to be changed."""
        key = self.random.choice(KEYS)
        connection.sendall(encode(b"DGET", key) + encode(b"DUMP", key))
        with connection.makefile("rb") as stream:
            found = read_answer(stream)
            dump = read_answer(stream)
        if isinstance(found, list):
            self.words.learn_context(key, found[0])
        if isinstance(dump, bytes) and len(dump) < 100_000:
            self.words.learn_dump(dump)

    def talk(self, connection, session):
        for _ in range(self.random.choice((1, 2, 10))):
            fresh = self.random.randrange(STOCK - FRESH)
            self.stock[fresh:fresh + FRESH] = [self.words.command() for _ in range(FRESH)]
            depth = self.random.choice(DEPTHS)
            commands = self.random.choices(self.stock, k=depth)
            end = b"end of %d of %d" % (session, self.index)
            data = b"".join(commands)
            is_damaged = not self.random.randrange(40)
            if is_damaged:
                data = self.damage(data)
            # Else it would be queued where a transaction was begun.
            data += encode(b"DISCARD")
            data += b"".join(encode(prefix + b"UNSUBSCRIBE") for prefix in (b"", b"P", b"S"))
            data += encode(b"CLIENT", b"REPLY", b"ON") + encode(b"ECHO", end)
            # What was sent last is there when the node has ended.
            (self.directory / f"sent.{self.index}.{session % 2}").write_bytes(data)
            if is_damaged:
                return self.give(connection, data)
            self.exchange(connection, data, b"$%d\r\n%s\r\n" % (len(end), end))
            with self.count.get_lock():
                self.count.value += depth
            if not self.random.randrange(50):
                # Somebody who does not wait for the answers.
                connection.sendall(b"".join(commands[:200]))
                return

    def damage(self, data):
        changed = bytearray(data)
        for _ in range(self.random.randrange(1, 5)):
            changed[self.random.randrange(len(changed))] = self.random.randrange(256)
        return bytes(changed)

    def give(self, connection, data):
        """Damaged lengths may promise more than ever comes: nobody waits for an answer."""
        connection.settimeout(1)
        try:
            connection.sendall(data)
        except TimeoutError:
            pass

    def exchange(self, connection, data, end):
        """Sends and reads at once, as a client must whose pipelines are longer than buffers."""
        connection.setblocking(False)
        rest = memoryview(data)
        tail = b""
        patience = PATIENCE_FACTOR * self.options.patience
        deadline = time.monotonic() + patience
        # After MONITOR, more follows the end.
        while end not in tail:
            moved = False
            if rest:
                try:
                    rest = rest[connection.send(rest[:1 << 18]):]
                    moved = True
                except BlockingIOError:
                    pass
            try:
                part = connection.recv(1 << 20)
                if not part:
                    raise EOFError
                tail = tail[-len(end):] + part
                moved = True
            except BlockingIOError:
                pass
            if moved:
                deadline = time.monotonic() + patience
            elif time.monotonic() > deadline:
                raise SystemExit(f"client {self.index} was not answered for {patience:g} s")
            else:
                select.select([connection], [connection] if rest else [], [], 1)
        connection.setblocking(True)
        connection.settimeout(self.options.patience)


def read_answer(stream):
    """Errors are answers like others, by their text."""
    try:
        return read_reply(stream)
    except ReplyError as error:
        return str(error)
