"""Martlet processes of any release on loopback, and minimal clients for their ports."""

import http.client
import json
import os
import socket
import subprocess
import time
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any, Self

from ports import reserve_port

HOST = "127.0.0.1"
WAIT_SECONDS_MAX = 120
# Small, patient on a busy machine, and known to every release.
SETTINGS: dict[str, object] = {
    "shards": "2", "partitions": "64", "memory": "64mb", "disk-floor": "16mb",
    "request-timeout-ms": "10000", "overload-delay-ms": "0",
}  # fmt: skip


class Failure(Exception):
    """A check has failed."""


class ReplyError(Failure):
    """The server has sent an error reply."""


def expect(what: str, found: object, wanted: object) -> None:
    if found != wanted:
        raise Failure(f"{what}: expected {wanted!r}, found {found!r}")


def expect_text(what: str, text: str, part: str) -> None:
    if part not in text:
        raise Failure(f"{what}: expected {part!r} in {text[-2000:]!r}")


def wait_for(what: str, condition: Callable[[], object]) -> None:
    """Polls until the condition is true. Connection errors and error replies count as false."""
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    problem = ""
    while time.monotonic() < deadline:
        try:
            if condition():
                return
        except (OSError, ReplyError, http.client.HTTPException) as error:
            problem = f": {error}"
        time.sleep(0.1)
    raise Failure(f"timed out waiting for {what}{problem}")


def environment() -> dict[str, str]:
    return {name: value for name, value in os.environ.items() if not name.startswith("MARTLET_")}


def run(program: Path, *arguments: object, status: int = 0) -> str:
    """Runs a program to its end, checks its exit status and returns all that it printed."""
    line = [str(program), *map(str, arguments)]
    result = subprocess.run(
        line, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        env=environment(), timeout=WAIT_SECONDS_MAX, check=False,
    )  # fmt: skip
    output = result.stdout.decode(errors="replace")
    if result.returncode != status:
        raise Failure(f"{' '.join(line)} exited with {result.returncode}: {output[-2000:]}")
    return output


class Connection:
    """A RESP2 connection."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection((HOST, port), timeout=WAIT_SECONDS_MAX)
        self.stream = self.socket.makefile("rb")

    def close(self) -> None:
        self.stream.close()
        self.socket.close()

    def call(self, *arguments: bytes | str | int) -> Any:
        parts = [each if isinstance(each, bytes) else str(each).encode() for each in arguments]
        body = b"".join(b"$%d\r\n%s\r\n" % (len(part), part) for part in parts)
        self.socket.sendall(b"*%d\r\n" % len(parts) + body)
        return self._read()

    def _read(self) -> Any:
        line = self.stream.readline()
        kind, text = line[:1], line[1:-2]
        if kind == b"+":
            return text
        if kind == b"-":
            raise ReplyError(text.decode(errors="replace"))
        if kind == b":":
            return int(text)
        if kind == b"$":
            return None if int(text) < 0 else self.stream.read(int(text) + 2)[:-2]
        if kind == b"*":
            return [self._read() for _ in range(int(text))]
        raise ConnectionError("the connection was closed")


class Node:
    """A data directory and three ports. Any release can be started on them, one at a time."""

    def __init__(self, folder: Path, ports: Iterable[int] | None = None) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self.name = folder.name
        self.data = folder / "data"
        self.port, self.peer_port, self.admin_port = ports or [reserve_port() for _ in range(3)]
        self.binaries = Path()
        # Added to the environment of its processes.
        self.variables: dict[str, str] = {}
        self._log = folder / "log"
        self._log_start = 0
        self._process: subprocess.Popen[bytes] | None = None

    @property
    def address(self) -> str:
        return f"{HOST}:{self.port}"

    @property
    def peer_address(self) -> str:
        return f"{HOST}:{self.peer_port}"

    @property
    def log(self) -> str:
        """What the latest process has printed."""
        return self._log.read_bytes()[self._log_start :].decode(errors="replace")

    def launch(self, binaries: Path, settings: Mapping[str, object] | None = None) -> None:
        self.binaries = binaries
        line = [str(binaries / "martlet")]
        places = {
            "data-dir": self.data, "listen": self.address, "peer-listen": self.peer_address,
            "admin-listen": f"{HOST}:{self.admin_port}",
        }  # fmt: skip
        for name, value in (SETTINGS | places | dict(settings or {})).items():
            line += [f"--{name}", str(value)]
        variables = environment() | self.variables
        if "SERVER_PRELOAD" in variables:
            libraries = [variables["SERVER_PRELOAD"], self.variables.get("LD_PRELOAD", "")]
            variables["LD_PRELOAD"] = " ".join(libraries).strip()
        with self._log.open("ab") as log:
            self._log_start = log.tell()
            self._process = subprocess.Popen(
                line, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                env=variables, cwd=self._log.parent,
            )  # fmt: skip

    def start(self, binaries: Path, settings: Mapping[str, object] | None = None) -> None:
        self.launch(binaries, settings)
        self.wait_until_ready()

    def wait_until_ready(self) -> None:
        def is_ready() -> bool:
            if self._process is None or self._process.poll() is not None:
                raise Failure(f"{self.name} has exited: {self.log[-2000:]}")
            status, _, body = self.request("GET", "/ready")
            if status != 200:
                raise ReplyError(body)
            self.call("EXISTS", "any key")
            return True

        wait_for(f"{self.name} to be ready", is_ready)

    def wait_for_exit(self) -> int:
        assert self._process is not None
        try:
            return self._process.wait(WAIT_SECONDS_MAX)
        except subprocess.TimeoutExpired:
            raise Failure(f"{self.name} does not exit: {self.log[-2000:]}") from None

    def terminate(self) -> None:
        assert self._process is not None
        self._process.terminate()

    def stop(self) -> None:
        self.terminate()
        expect(f"exit status of {self.name}", self.wait_for_exit(), 0)

    def kill(self) -> None:
        if self._process is not None:
            self._process.kill()
            self._process.wait()

    def call(self, *arguments: bytes | str | int) -> Any:
        connection = Connection(self.port)
        try:
            return connection.call(*arguments)
        finally:
            connection.close()

    def request(self, method: str, path: str, body: object = None) -> tuple[int, str, str]:
        """The status, the Allow header and the body of the admin port's response."""
        connection = http.client.HTTPConnection(HOST, self.admin_port, timeout=WAIT_SECONDS_MAX)
        try:
            if body is None:
                connection.request(method, path)
            else:
                headers = {"Content-Type": "application/json"}
                connection.request(method, path, json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, response.getheader("Allow", ""), response.read().decode()
        finally:
            connection.close()

    def get(self, path: str) -> Any:
        status, _, body = self.request("GET", path)
        if status != 200:
            raise ReplyError(f"GET {path}: {body}")
        return json.loads(body)

    def post(self, path: str, body: object) -> Any:
        status, _, answer = self.request("POST", path, body)
        if status != 200:
            raise ReplyError(f"POST {path}: {answer}")
        return json.loads(answer)

    def martletctl(self, *arguments: object, status: int = 0) -> str:
        """Runs the martletctl of the release that this node runs."""
        admin = f"{HOST}:{self.admin_port}"
        return run(self.binaries / "martletctl", "--admin", admin, *arguments, status=status)

    def info(self) -> dict[str, str]:
        lines = self.call("INFO", "everything").decode().splitlines()
        return dict(line.split(":", 1) for line in lines if ":" in line)

    def feature_level(self) -> int:
        return int(self.info().get("feature_level", 1))


class Nodes:
    """Creates nodes in a folder, and kills them when its `with` block ends."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._nodes: list[Node] = []

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for node in self._nodes:
            node.kill()

    def add(self, name: str, ports: Iterable[int] | None = None) -> Node:
        self._nodes.append(Node(self.folder / name, ports))
        return self._nodes[-1]


def form_cluster(
    nodes: list[Node], binaries: Path, settings: Mapping[str, object] | None = None
) -> None:
    nodes[0].start(binaries, settings)
    for node in nodes[1:]:
        node.start(binaries, {**(settings or {}), "join": nodes[0].peer_address})
    wait_until_healthy(nodes)

    # Members become voters one at a time. Until then, the loss of one may cost the majority.
    def all_vote(node: Node) -> bool:
        return len(node.get("/v1/status")["consensus"]["voters"]) == len(nodes)

    wait_for("all members to vote", lambda: all(map(all_vote, nodes)))


def wait_until_healthy(nodes: list[Node]) -> None:
    """Waits until these nodes are the members, reach each other and know of a leader."""

    def is_healthy(node: Node) -> bool:
        status = node.get("/v1/status")
        reachable = [member["reachable"] for member in status["members"]]
        return reachable == [True] * len(nodes) and bool(status["consensus"]["leader"])

    for node in nodes:
        node.wait_until_ready()
    wait_for("a healthy cluster", lambda: all(map(is_healthy, nodes)))
