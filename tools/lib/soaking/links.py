"""A proxy between nodes that holds back the frames of one direction, from a chosen frame on.

It knows the framing but not the messages about keys, so it outlives their changes. It never drops
or reorders a frame.
"""

import contextlib
import itertools
import socket
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Self

from harness.nodes import Node
from harness.ports import HOST

# A frame begins with its payload's length and checksum.
LENGTH_BYTES, PREFIX_BYTES = 4, 12

# Then come a header and the first message, whose kind is never reused.
KIND_OFFSET = 53
EXECUTE, TREE, CONTROL = 4, 11, 64

Match = Callable[[bytes], bool]


def is_background(frame: bytes) -> bool:
    """Whether it is of the kinds that idle nodes exchange."""
    return len(frame) <= KIND_OFFSET or frame[KIND_OFFSET] in (EXECUTE, TREE, CONTROL)


class Gate:
    """The requests of one node to another, or the responses to them."""

    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._is_held = False
        self._trigger: Trigger | None = None

    def hold(self) -> None:
        self._is_held = True

    def release(self) -> None:
        with self._changed:
            self._is_held, self._trigger = False, None
            self._changed.notify_all()

    def after(self, matches: Match, held: "Gate") -> threading.Event:
        """Lets the first matching frame pass, and holds all that follows at `held`, which may be
        this gate. The event says that the frame has come."""
        self._trigger = Trigger(matches, held, passes=True)
        return self._trigger.seen

    def release_until(self, matches: Match) -> threading.Event:
        """Holds again at the first matching frame. The event says that it has come."""
        with self._changed:
            self.release()
            self._trigger = Trigger(matches, self, passes=False)
            return self._trigger.seen

    def admit(self, frame: bytes) -> None:
        """Returns once the frame may pass."""
        with self._changed:
            self._changed.wait_for(lambda: not self._is_held)
            if (trigger := self._trigger) and trigger.matches(frame):
                self._trigger = None
                trigger.held.hold()
                trigger.seen.set()
                if not trigger.passes:
                    self._changed.wait_for(lambda: not self._is_held)


@dataclass
class Trigger:
    matches: Match
    held: Gate
    # Whether the matching frame itself passes.
    passes: bool
    seen: threading.Event = field(default_factory=threading.Event)


class Links:
    """Carries the nodes' connections to each other, until its `with` block ends."""

    def __init__(self, nodes: list[Node]) -> None:
        pairs = list(itertools.permutations(nodes, 2))
        # Both are indexed by the node that asks, and the node that is asked.
        self.requests = {pair: Gate() for pair in pairs}
        self.responses = {pair: Gate() for pair in pairs}
        self._listeners = {pair: socket.create_server((HOST, 0)) for pair in pairs}

    def __enter__(self) -> Self:
        for pair in self._listeners:
            threading.Thread(target=self._accept, args=[pair], daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.release()
        for listener in self._listeners.values():
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()

    def ports(self, node: Node) -> dict[int, int]:
        """For each peer's port, the one that this node must connect to."""
        return {
            target.peer_port: listener.getsockname()[1]
            for (source, target), listener in self._listeners.items() if source is node}

    def cut_off(self, node: Node) -> None:
        for gates in (self.requests, self.responses):
            for pair, gate in gates.items():
                if node in pair:
                    gate.hold()

    def release(self) -> None:
        for gate in [*self.requests.values(), *self.responses.values()]:
            gate.release()

    def _accept(self, pair: tuple[Node, Node]) -> None:
        with contextlib.suppress(OSError):
            while True:
                near = self._listeners[pair].accept()[0]
                threading.Thread(target=self._serve, args=[near, pair], daemon=True).start()

    def _serve(self, near: socket.socket, pair: tuple[Node, Node]) -> None:
        def carry(source: socket.socket, target: socket.socket, gate: Gate) -> None:
            with contextlib.suppress(OSError), source.makefile("rb") as stream:
                target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                while prefix := stream.read(PREFIX_BYTES):
                    frame = prefix + stream.read(int.from_bytes(prefix[:LENGTH_BYTES], "little"))
                    gate.admit(frame)
                    target.sendall(frame)
            # The end of a connection is held like a frame.
            gate.admit(b"")
            with contextlib.suppress(OSError):
                target.shutdown(socket.SHUT_RDWR)

        address = (HOST, pair[1].peer_port)
        with near, contextlib.suppress(OSError), socket.create_connection(address) as far:
            back = threading.Thread(
                target=carry, args=[far, near, self.responses[pair]], daemon=True)
            back.start()
            carry(near, far, self.requests[pair])
            back.join()
