"""Martlet nodes of any release on loopback."""

import base64
import contextlib
import http.client
import json
import os
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple, Self

from .checks import ReplyError
from .ports import HOST, reserve_port
from .programs import Process, run
from .resp import Server
from .waiting import TIMEOUT_SECONDS, wait_for

# In names of settings, an underscore stands for a hyphen.
Settings = Mapping[str, object]

# Small, patient on a busy machine, and known to every release.
SMALL: dict[str, object] = {
    "shards": 2, "partitions": 64, "memory": "64mb", "disk-floor": "16mb",
    "request-timeout-ms": 10_000, "overload-delay-ms": 0,
}  # fmt: skip
VOTERS_MAX = 7


class Response(NamedTuple):
    status: int
    allowed_methods: list[str]
    body: str


class Node(Server):
    """A data directory and three ports, which last through restarts and changes of `program`."""

    def __init__(
        self, folder: Path, program: Path, settings: Settings, ports: Iterable[int] | None = None,
        password: str | None = None,
    ) -> None:  # fmt: skip
        port, self.peer_port, self.admin_port = ports or [reserve_port() for _ in range(3)]
        super().__init__(port, password)
        self.peer_address = f"{HOST}:{self.peer_port}"
        self.admin_address = f"{HOST}:{self.admin_port}"
        folder.mkdir(parents=True, exist_ok=True)
        self.name = folder.name
        self.data = folder / "data"
        self.program = program
        self.settings = {
            **settings, "data-dir": self.data, "listen": self.address,
            "peer-listen": self.peer_address, "admin-listen": self.admin_address,
        }  # fmt: skip
        if password:
            self.settings.setdefault("cluster-secret", "secret-of-the-harness")
        # Environment variables: for every program that connects to it, and for its own processes.
        self.credentials = {"MARTLET_PASSWORD": password} if password else {}
        self.variables: dict[str, str] = {}
        # A command that executes the program in its own place, such as setpriv.
        self.launcher: list[object] = []
        self._process: Process | None = None

    @property
    def process(self) -> Process:
        """The latest one."""
        assert self._process is not None, f"{self.name} was never started"
        return self._process

    @property
    def log(self) -> str:
        return self.process.output

    def launch(self, **overrides: object) -> Process:
        """Starts a process without waiting for it. The overrides are for that process only."""
        pairs = [*self.settings.items(), *overrides.items()]
        options = {"--" + name.replace("_", "-"): value for name, value in pairs}
        line = [self.program, *(word for option in options.items() for word in option)]
        variables = self.credentials | self.variables
        if preload := os.environ.get("SERVER_PRELOAD"):
            variables["LD_PRELOAD"] = f"{preload} {variables.get('LD_PRELOAD', '')}".strip()
        self._process = Process([*self.launcher, *line], self.data.with_name("log"), variables)
        return self._process

    def start(self, **overrides: object) -> None:
        self.launch(**overrides)
        self.wait_until_ready()

    def wait_until_ready(self) -> None:
        def is_ready() -> bool:
            self.fetch("GET", "/ready")
            self.call("EXISTS", "any key")
            return True

        self.process.expect(f"the readiness of {self.name}", is_ready)

    def stop(self) -> None:
        self.process.terminate()
        self.process.expect_exit(0)

    def kill(self) -> None:
        if self._process is not None:
            self._process.kill()

    def request(self, method: str, path: str, body: object = None) -> Response:
        """Sends a request to the admin port, with the body as JSON."""
        headers = {} if body is None else {"Content-Type": "application/json"}
        if self.password:
            token = base64.b64encode(f"operator:{self.password}".encode()).decode()
            headers["Authorization"] = f"Basic {token}"
        connection = http.client.HTTPConnection(HOST, self.admin_port, timeout=TIMEOUT_SECONDS)
        with contextlib.closing(connection):
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            allowed = response.getheader("Allow", "").split(", ")
            return Response(response.status, allowed, response.read().decode())

    def fetch(self, method: str, path: str, body: object = None) -> str:
        """The body of the response to a request that must succeed."""
        response = self.request(method, path, body)
        if response.status != 200:
            raise ReplyError(f"{method} {path}: {response.status} {response.body}")
        return response.body

    def get(self, path: str) -> Any:
        return json.loads(self.fetch("GET", path))

    def post(self, path: str, body: object) -> Any:
        return json.loads(self.fetch("POST", path, body))

    def metric(self, name: str, **labels: str) -> float:
        """The sum of the samples with these labels."""
        [family] = self.get(f"/v1/metrics?pattern={name}")["metrics"]
        samples = [each for each in family["samples"] if labels.items() <= each["labels"].items()]
        return float(sum(sample["value"] for sample in samples))

    def feature_level(self) -> int:
        return int(self.info().get("feature_level", 1))

    def martletctl(self, *words: object, status: int = 0) -> str:
        """Runs the martletctl of the release that this node runs."""
        line = [self.program.with_name("martletctl"), "--admin", self.admin_address, *words]
        return run(*line, status=status, variables=self.credentials)


class Nodes:
    """Creates nodes in a folder, and kills them when its `with` block ends."""

    def __init__(
        self, folder: Path, binaries: Path, settings: Settings = SMALL, password: str | None = None
    ) -> None:
        self.folder = folder
        self.binaries = binaries
        self._settings = settings
        self._password = password
        self._nodes: list[Node] = []

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for node in self._nodes:
            node.kill()

    def add(self, name: str | None = None, ports: Iterable[int] | None = None) -> Node:
        """A node that is not started yet."""
        folder = self.folder / (name or f"node-{len(self._nodes) + 1}")
        node = Node(folder, self.binaries / "martlet", self._settings, ports, self._password)
        self._nodes.append(node)
        return node

    def start(self, **overrides: object) -> Node:
        node = self.add()
        node.start(**overrides)
        return node

    def cluster(self, count: int, **overrides: object) -> list[Node]:
        nodes = [self.add() for _ in range(count)]
        form_cluster(nodes, **overrides)
        return nodes


def form_cluster(nodes: list[Node], **overrides: object) -> None:
    """Starts the nodes as a new cluster, in which they are numbered in this order."""
    nodes[0].start(**overrides)
    for node in nodes[1:]:
        node.start(**overrides, join=nodes[0].peer_address)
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


def wait_until_settled(nodes: list[Node]) -> None:
    """Waits until the cluster is healthy, all members vote and accept writes, and nothing moves."""

    def is_settled(node: Node) -> bool:
        return (
            not node.get("/v1/transfers")["moving"]
            and node.metric("martlet_consensus_voters") == min(len(nodes), VOTERS_MAX)
            and node.metric("martlet_writes_held") == 0
        )

    wait_until_healthy(nodes)
    wait_for("the cluster to settle", lambda: all(map(is_settled, nodes)))
