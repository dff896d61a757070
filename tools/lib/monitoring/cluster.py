"""Nodes on loopback, with a password. Only processes that were started here are ever stopped."""

import base64
import json
import os
import socket
import subprocess
import urllib.request
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self

from ports import reserve_port

from .checks import TIMEOUT_SECONDS, Failure, wait_until

PASSWORD = "dashboard-password"


@dataclass
class Node:
    client_port: int
    peer_port: int
    admin_port: int
    arguments: list[str]
    log: Path
    process: subprocess.Popen[bytes]

    @property
    def page_url(self) -> str:
        return f"http://operator:{PASSWORD}@127.0.0.1:{self.admin_port}/"

    def request(self, path: str, method: str = "GET", body: object = None) -> str:
        credentials = base64.b64encode(f"operator:{PASSWORD}".encode()).decode()
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.admin_port}{path}", method=method,
            data=None if body is None else json.dumps(body).encode(),
            headers={"Authorization": f"Basic {credentials}", "Content-Type": "application/json"})
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(request, timeout=TIMEOUT_SECONDS) as response:
            return str(response.read().decode())

    def get(self, path: str) -> Any:
        return json.loads(self.request(path))

    def send(self, *commands: Sequence[str | bytes]) -> list[bytes]:
        """Runs commands whose replies are one line each, and returns these."""
        address = ("127.0.0.1", self.client_port)
        with socket.create_connection(address, TIMEOUT_SECONDS) as connection:
            connection.sendall(b"".join(map(encode, [["AUTH", PASSWORD], *commands])))
            with connection.makefile("rb") as stream:
                return [stream.readline().strip() for _ in range(1 + len(commands))][1:]

    def is_ready(self) -> bool:
        if self.process.poll() is not None:
            raise Failure(f"a node has exited:\n{self.log.read_text()[-2000:]}")
        try:
            self.request("/ready")
        except OSError:
            return False
        return True

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


def encode(command: Sequence[str | bytes]) -> bytes:
    words = [word.encode() if isinstance(word, str) else word for word in command]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in words)


class Cluster:
    def __init__(self, binaries: Path, directory: Path) -> None:
        self.binaries = binaries
        self.directory = directory
        self.nodes: list[Node] = []
        self._processes: list[subprocess.Popen[bytes]] = []

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for process in self._processes:
            process.kill()
            process.wait()

    def spawn(self, program: str, arguments: list[str], log: Path) -> subprocess.Popen[bytes]:
        environment = {
            name: value for name, value in os.environ.items() if not name.startswith("MARTLET_")}
        with log.open("ab") as output:
            process = subprocess.Popen(
                [str(self.binaries / program), *arguments], stdin=subprocess.DEVNULL,
                stdout=output, stderr=output, env=environment | {"MARTLET_PASSWORD": PASSWORD})
        self._processes.append(process)
        return process

    def start(self, name: str, settings: dict[str, object]) -> Node:
        """Starts a node, which is not one of `nodes`, and waits until it is ready."""
        client, peer, admin = (reserve_port() for _ in range(3))
        settings = {
            "data-dir": self.directory / name, "listen": f"127.0.0.1:{client}",
            "peer-listen": f"127.0.0.1:{peer}", "admin-listen": f"127.0.0.1:{admin}", "shards": 1,
            "wal-sync": 1000, **settings}
        arguments = [word for key, value in settings.items() for word in (f"--{key}", str(value))]
        log = self.directory / f"{name}.log"
        node = Node(client, peer, admin, arguments, log, self.spawn("martlet", arguments, log))
        self._wait_for(node)
        return node

    def add(self, settings: dict[str, object]) -> Node:
        """Starts the first node, or one that joins it."""
        seed = {"join": f"127.0.0.1:{self.nodes[0].peer_port}"} if self.nodes else {}
        self.nodes.append(self.start(f"node-{len(self.nodes) + 1}", {**settings, **seed}))
        return self.nodes[-1]

    def restart(self, node: Node) -> None:
        node.process = self.spawn("martlet", node.arguments, node.log)
        self._wait_for(node)

    def _wait_for(self, node: Node) -> None:
        wait_until(node.is_ready, lambda: f"a node is not ready:\n{node.log.read_text()[-2000:]}")
