"""What the cases of `tools/soak schedules` share: clusters, and commands with their results."""

import contextlib
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import quote

from harness.checks import ReplyError
from harness.nodes import Node, Nodes, form_cluster, wait_until_settled
from harness.programs import preloadable
from harness.resp import Connection, Word, encode
from harness.waiting import wait_for
from regions import cluster as regions
from regions.wan import WAN

from .histories import UNKNOWN, outcome_of

Command = Sequence[Word]


@dataclass
class Result:
    """What a client has seen of a command, or of the last one of a block."""

    reply: Any = None
    # Both are empty after a success.
    error: str = ""
    outcome: str = ""
    seconds: float = 0
    is_disconnected: bool = False

    def __str__(self) -> str:
        return self.error or repr(self.reply)


def send(connection: Connection, *commands: Command) -> None:
    connection.socket.sendall(b"".join(encode(*command) for command in commands))


def receive(connection: Connection, count: int = 1) -> Result:
    result = Result()
    for _ in range(count):
        try:
            result.reply = connection.read()
        except ReplyError as error:
            result.error, result.outcome = str(error), outcome_of(str(error))
        except OSError as error:
            return Result(error=repr(error), outcome=UNKNOWN, is_disconnected=True)
    return result


def attempt(connection: Connection, *commands: Command) -> Result:
    began = time.monotonic()
    try:
        send(connection, *commands)
    except OSError as error:
        return Result(error=repr(error), outcome=UNKNOWN, is_disconnected=True)
    result = receive(connection, len(commands))
    result.seconds = time.monotonic() - began
    return result


def read(node: Node, *words: Word) -> Any:
    """Repeats a read until it succeeds."""
    return wait_for(f"{words[0]!r} through {node.name}", lambda: [node.call(*words)])[0]


def set_keyspace(nodes: list[Node], prefix: str, **settings: str) -> None:
    nodes[0].fetch("PUT", f"/v1/keyspaces?prefix={quote(prefix)}", settings)
    regions.settle(nodes)


def start(nodes: list[Node]) -> None:
    form_cluster(nodes)
    wait_until_settled(nodes)


@dataclass
class Stage:
    binaries: Path
    folder: Path

    @contextlib.contextmanager
    def nodes(self, count: int = 3, **settings: object) -> Iterator[list[Node]]:
        """Nodes with default settings that are not started yet."""
        with Nodes(self.folder, self.binaries, settings) as group:
            yield [group.add() for _ in range(count)]

    def redirect(self, routes: Mapping[Node, Mapping[int, int]]) -> None:
        """Makes each node connect to other ports in place of some of its peers'."""
        library = preloadable(regions.REDIRECT, self.folder)
        for node, ports in routes.items():
            pairs = " ".join(f"{port}:{proxy}" for port, proxy in ports.items())
            node.variables = {"LD_PRELOAD": str(library), "REDIRECT_PORTS": pairs}

    @contextlib.contextmanager
    def delayed(self, nodes: list[Node], only: Node | None = None) -> Iterator[WAN]:
        """Puts a proxy between all nodes, or between `only` and the others."""
        with WAN(node.peer_port for node in nodes) as wan:
            self.redirect({
                node: {
                    peer.peer_port: wan.ports[peer.peer_port]
                    for peer in nodes if only in (None, node, peer)}
                for node in nodes})
            yield wan
