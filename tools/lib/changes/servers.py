"""Nodes and Redis servers on free loopback ports, which end with their test."""

import os
import subprocess
import tempfile
import time
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

import redis  # type: ignore[import]
from manual.cluster import HOST, SERVING, environment
from manual.cluster import Node as AdminPorts
from ports import reserve_port

BINARIES = Path(os.environ["BINARIES"])
TIMEOUT_SECONDS = 180


def wait_until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out waiting for {what}")
        time.sleep(0.2)


def connect(port: int, **options: Any) -> Any:
    return redis.Redis(HOST, port, socket_timeout=TIMEOUT_SECONDS, **options)


class Sandbox:
    """A folder, and the processes that run in it."""

    def __init__(self, test: unittest.TestCase) -> None:
        folder = tempfile.TemporaryDirectory(prefix="martlet-changes-")
        test.addCleanup(folder.cleanup)
        self.test = test
        self.folder = Path(folder.name)
        self.environment = environment(BINARIES)

    def start(self, log: str, *words: str) -> subprocess.Popen[bytes]:
        with (self.folder / log).open("wb") as file:
            process = subprocess.Popen(
                words, stdout=file, stderr=file, env=self.environment, cwd=self.folder
            )
        self.test.addCleanup(process.wait)
        self.test.addCleanup(process.kill)
        return process

    def log(self, name: str) -> str:
        return (self.folder / name).read_text()

    def run(self, *words: str, status: int | None = 0) -> str:
        """What the program prints. Its exit status is checked unless `status` is None."""
        result = subprocess.run(
            words,
            check=False,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
            env=self.environment,
            cwd=self.folder,
            timeout=TIMEOUT_SECONDS,
        )
        if status is not None:
            self.test.assertEqual(result.returncode, status, result.stdout)
        return result.stdout

    def start_redis(
        self, settings: Callable[[int], str], port: int = 0
    ) -> tuple[subprocess.Popen[bytes], int]:
        port = port or reserve_port()
        log = f"redis-{port}.log"
        words = ["redis-server", "--bind", HOST, "--save", "", *settings(port).split()]
        process = self.start(log, *words)
        wait_until(
            "Redis", lambda: "Ready to accept" in self.log(log) or process.poll() is not None
        )
        self.test.assertIsNone(process.poll(), self.log(log))
        return process, port


class Node:
    def __init__(self, sandbox: Sandbox, name: str, *settings: str) -> None:
        self.sandbox = sandbox
        self.name = name
        self.settings = settings
        self.start()

    def start(self, *settings: str) -> None:
        """Each start gets new ports."""
        words = [f"--{name}={HOST}:0" for name in ("listen", "peer-listen", "admin-listen")]
        words += ["--disk-floor=0", "--request-timeout-ms=20000", "--partitions=64", "--shards=2"]
        given = {word.split("=")[0]: word for word in (*words, *self.settings, *settings)}
        log = f"{self.name}.log"
        self.process = self.sandbox.start(
            log, str(BINARIES / "martlet"), f"--data-dir={self.name}", *given.values()
        )
        wait_until(
            self.name,
            lambda: SERVING.search(self.sandbox.log(log)) or self.process.poll() is not None,
        )
        serving = SERVING.search(self.sandbox.log(log))
        if serving is None:
            raise AssertionError(f"{self.name} did not start:\n{self.sandbox.log(log)}")
        self.port, self.peer_port, self.admin_port = (int(port) for port in serving.groups())
        self.client = connect(self.port)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def control(self, *words: str, status: int | None = 0) -> str:
        admin = f"{HOST}:{self.admin_port}"
        return self.sandbox.run(
            str(BINARIES / "martletctl"), "--admin", admin, *words, status=status
        )

    def get(self, path: str) -> Any:
        return AdminPorts(self.process, self.port, self.peer_port, self.admin_port).get(path)

    def metric(self, name: str) -> float:
        metrics = self.get("/v1/metrics")["metrics"]
        return float(sum(s["value"] for m in metrics if m["name"] == name for s in m["samples"]))

    def join(self, name: str) -> "Node":
        return Node(self.sandbox, name, *self.settings, f"--join={HOST}:{self.peer_port}")


def wait_until_whole(nodes: list[Node]) -> None:
    """Until these are all members, reach each other, and move no partition."""

    def is_whole(node: Node) -> bool:
        return (
            not node.get("/v1/keyspaces")["moving"]
            and node.metric("martlet_peer_reachable") == len(nodes) - 1
            and node.metric("martlet_consensus_voters") == len(nodes)
            and node.metric("martlet_writes_held") == 0
        )

    wait_until("a whole cluster", lambda: all(is_whole(node) for node in nodes))
