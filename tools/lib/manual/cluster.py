"""Three nodes on free loopback ports, for the manual's examples and reference tables."""

import http.client
import json
import os
import re
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self

HOST = "127.0.0.1"
TIMEOUT_SECONDS = 60
SERVING = re.compile(r"clients at \S+:(\d+), peers at \S+:(\d+), admins at \S+:(\d+)")


class ClusterError(Exception):
    pass


@dataclass(frozen=True)
class Node:
    process: subprocess.Popen[bytes]
    client_port: int
    peer_port: int
    admin_port: int

    def request(self, method: str, path: str) -> tuple[http.client.HTTPResponse, str]:
        connection = http.client.HTTPConnection(HOST, self.admin_port, timeout=TIMEOUT_SECONDS)
        try:
            connection.request(method, path)
            response = connection.getresponse()
            return response, response.read().decode()
        finally:
            connection.close()

    def get(self, path: str) -> Any:
        response, body = self.request("GET", path)
        if response.status != 200:
            raise ClusterError(f"GET {path}: {response.status} {body}")
        return json.loads(body)

    def is_ready(self) -> bool:
        return self.request("GET", "/ready")[0].status == 200


def wait_until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise ClusterError(f"timed out waiting for {what}")
        time.sleep(0.05)


def environment(binaries: Path) -> dict[str, str]:
    # The caller's passwords and settings are for another cluster.
    inherited = {
        name: value
        for name, value in os.environ.items()
        if not name.startswith(("MARTLET_", "REDISCLI_")) and not name.lower().endswith("_proxy")
    }
    return inherited | {"PATH": f"{binaries}{os.pathsep}{os.environ['PATH']}"}


class Cluster:
    def __init__(self, binaries: Path, folder: Path) -> None:
        self.binaries = binaries
        self.folder = folder
        self.nodes: list[Node] = []
        self.processes: list[subprocess.Popen[bytes]] = []
        self.environment = environment(binaries)

    def __enter__(self) -> Self:
        try:
            settings = self.optional_features()
            for number in (1, 2, 3):
                self.nodes.append(self.start(number, settings))
            wait_until("three ready nodes", self.is_whole)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for process in self.processes:
            process.kill()
            process.wait()

    def output(self, program: str, *arguments: str) -> str:
        """What one of Martlet's programs prints."""
        return self.run(str(self.binaries / program), *arguments)

    def command(self, *words: str) -> str:
        """The first node's reply to a Redis command, as JSON."""
        return self.run("redis-cli", "--json", "-p", str(self.nodes[0].client_port), *words)

    def run(self, *words: str) -> str:
        return subprocess.run(
            words,
            check=True,
            stdout=subprocess.PIPE,
            encoding="utf-8",
            env=self.environment,
            cwd=self.folder,
            timeout=TIMEOUT_SECONDS,
        ).stdout

    def optional_features(self) -> list[str]:
        """Settings that turn on the features whose metrics are otherwise absent."""
        self.output("martletctl", "tls", "init", "--dir", "tls", "node")
        files = {"cert": "node.crt", "key": "node.key", "ca-cert": "ca.crt"}
        return ["--tls=optional"] + [
            f"--tls-{kind}-file=tls/{name}" for kind, name in files.items()
        ]

    def start(self, number: int, settings: list[str]) -> Node:
        words = [str(self.binaries / "martlet"), f"--data-dir=node-{number}", *settings]
        words += [f"--{name}={HOST}:0" for name in ("listen", "peer-listen", "admin-listen")]
        words += ["--shards=1", "--disk-floor=0", "--request-timeout-ms=20000"]
        words += [f"--join={HOST}:{node.peer_port}" for node in self.nodes[:1]]
        log = self.folder / f"node-{number}.log"
        with log.open("wb") as file:
            process = subprocess.Popen(
                words, stdout=file, stderr=file, env=self.environment, cwd=self.folder
            )
        self.processes.append(process)
        wait_until(
            f"node {number}", lambda: SERVING.search(log.read_text()) or process.poll() is not None
        )
        serving = SERVING.search(log.read_text())
        if serving is None:
            raise ClusterError(f"node {number} did not start:\n{log.read_text()}")
        return Node(process, int(serving[1]), int(serving[2]), int(serving[3]))

    def is_whole(self) -> bool:
        """Whether every node is ready, reaches the others and accepts writes."""
        expected = {
            "martlet_peer_reachable": [1, 1],
            "martlet_writes_held": [0],
            "martlet_partitions_moving": [0],
            "martlet_consensus_voters": [3],
        }
        for node in self.nodes:
            if not node.is_ready():
                return False
            metrics = node.get("/v1/metrics")["metrics"]
            values = {m["name"]: [sample.get("value") for sample in m["samples"]] for m in metrics}
            if any(values.get(name) != value for name, value in expected.items()):
                return False
        return True
