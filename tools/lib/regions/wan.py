"""A TCP proxy on loopback that stands for a WAN: it delays bytes, and can be cut."""

import collections
import contextlib
import multiprocessing
import os
import selectors
import socket
import time
from collections.abc import Iterable
from typing import Self

from harness.ports import HOST

# The proxy works in steps, which saves most of its processor time and adds up to two to the delay.
STEP_SECONDS = 0.001
IDLE_SECONDS = 0.05
READ_BYTES = 256 << 10
# In one direction of one connection, like a TCP window.
WINDOW_BYTES = 4 << 20


class Direction:
    """The bytes on their way from one socket to another. An empty chunk is the end."""

    def __init__(self, source: socket.socket, target: socket.socket) -> None:
        self.source = source
        self.target = target
        self.chunks: collections.deque[tuple[float, bytes]] = collections.deque()
        self.size = 0
        self.has_ended = False

    def read(self, due: float) -> None:
        if self.size >= WINDOW_BYTES:
            return
        try:
            chunk = self.source.recv(READ_BYTES)
        except BlockingIOError:
            return
        except OSError:
            chunk = b""
        self.chunks.append((due, chunk))
        self.size += len(chunk)
        self.has_ended = not chunk

    def write(self, now: float) -> bool:
        """Delivers what is due. Returns whether the connection goes on."""
        while self.chunks and self.chunks[0][0] <= now:
            due, chunk = self.chunks[0]
            if not chunk:
                return False
            try:
                count = self.target.send(chunk)
            except BlockingIOError:
                break
            except OSError:
                return False
            self.size -= count
            self.chunks[0] = (due, chunk[count:])
            if count == len(chunk):
                self.chunks.popleft()
        return True


class Relay:
    """The proxy's event loop."""

    def __init__(self, listeners: dict[socket.socket, int]) -> None:
        self._listeners = listeners
        self._selector = selectors.DefaultSelector()
        self._directions: dict[socket.socket, Direction] = {}
        self._busy: set[Direction] = set()
        for listener in listeners:
            listener.setblocking(False)
            self._selector.register(listener, selectors.EVENT_READ)

    def step(self, delay: float) -> None:
        waits = [direction.chunks[0][0] - time.monotonic() for direction in self._busy]
        events = self._selector.select(min([IDLE_SECONDS, *waits]))
        now = time.monotonic()
        for key, _ in events:
            assert isinstance(key.fileobj, socket.socket)
            if key.fileobj in self._listeners:
                self._accept(key.fileobj)
                continue
            direction = self._directions[key.fileobj]
            direction.read(now + delay)
            self._busy.add(direction)
            if direction.has_ended:
                self._selector.unregister(direction.source)
        for direction in list(self._busy):
            if direction in self._busy and not direction.write(now):
                self._close(direction)
            elif not direction.chunks:
                self._busy.discard(direction)
        time.sleep(STEP_SECONDS)

    def drop_waiting(self) -> None:
        """Connections that were dialled during a cut would not have been made."""
        for listener in self._listeners:
            with contextlib.suppress(BlockingIOError):
                while True:
                    listener.accept()[0].close()

    def _accept(self, listener: socket.socket) -> None:
        near = listener.accept()[0]
        try:
            far = socket.create_connection((HOST, self._listeners[listener]))
        except OSError:
            near.close()
            return
        for source, target in ((near, far), (far, near)):
            source.setblocking(False)
            source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self._directions[source] = Direction(source, target)
            self._selector.register(source, selectors.EVENT_READ)

    def _close(self, ended: Direction) -> None:
        for source in (ended.source, ended.target):
            direction = self._directions.pop(source)
            self._busy.discard(direction)
            if not direction.has_ended:
                self._selector.unregister(source)
            source.close()


class WAN:
    """Runs a `Relay` in a process of its own, until the `with` block ends."""

    def __init__(self, targets: Iterable[int]) -> None:
        self._listeners = {socket.create_server((HOST, 0), backlog=1024): port for port in targets}
        # For each target, the port that leads to it.
        self.ports = {port: each.getsockname()[1] for each, port in self._listeners.items()}
        context = multiprocessing.get_context("fork")
        self._shared = context.RawArray("d", 2)
        self._process = context.Process(target=self._run, args=[os.getpid()], daemon=True)

    def __enter__(self) -> Self:
        self._process.start()
        for listener in self._listeners:
            listener.close()
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.join()

    def set_round_trip(self, ms: float) -> None:
        self._shared[0] = ms / 2000

    def cut(self) -> None:
        """Nothing passes any more, and no connection is closed."""
        self._shared[1] = 1
        time.sleep(2 * IDLE_SECONDS)

    def heal(self) -> None:
        self._shared[1] = 0

    def _run(self, parent: int) -> None:
        relay = Relay(self._listeners)
        with contextlib.suppress(KeyboardInterrupt):
            while os.getppid() == parent:
                if self._shared[1]:
                    time.sleep(IDLE_SECONDS)
                    if not self._shared[1]:
                        relay.drop_waiting()
                else:
                    relay.step(self._shared[0])
