"""Three Martlet nodes or one Redis, and what each event does to them."""

import abc
import contextlib
from collections.abc import Callable
from pathlib import Path

from harness.nodes import Nodes, form_cluster, wait_until_healthy, wait_until_settled
from harness.ports import HOST, reserve_port
from harness.programs import Process
from harness.redis_server import Redis
from harness.waiting import wait_for

from . import faults

STALL_SECONDS = 8
SLOW_DISK_SECONDS = 12
PEER_CUT_SECONDS = 9
OWN_CUT_SECONDS = 8


class Servers(abc.ABC):
    """They run until the stack that they were given ends."""

    # Where the workers connect, and where those that use Sentinel ask.
    address: str
    sentinels: list[str]
    disk: faults.SlowDisk

    @abc.abstractmethod
    def restart(self) -> None: ...

    @abc.abstractmethod
    def stall(self, seconds: float) -> None: ...

    @abc.abstractmethod
    def cut(self, seconds: float, is_own: bool) -> None:
        """Cuts off the workers' own node, or another."""

    @abc.abstractmethod
    def wait_until_healthy(self) -> None: ...


class Cluster(Servers):
    """Nodes with default settings. Workers use the first, which is also Sentinel's master."""

    def __init__(self, folder: Path, binaries: Path, stack: contextlib.ExitStack) -> None:
        self.disk = faults.SlowDisk(folder)
        group = stack.enter_context(Nodes(folder, binaries, settings={}))
        self._nodes = [group.add() for _ in range(3)]
        for node in self._nodes:
            node.variables = self.disk.variables
            # The packet filter knows a node's outgoing connections by this group ID.
            node.launcher = ["setpriv", "--regid", node.peer_port, "--clear-groups"]
        form_cluster(self._nodes)
        wait_until_settled(self._nodes)
        self.sentinels = [node.address for node in self._nodes]
        self.address = self.sentinels[0]

    def restart(self) -> None:
        for node in self._nodes:
            faults.stop(node.process)
            node.start()

    def stall(self, seconds: float) -> None:
        faults.stall([node.process for node in self._nodes[1:]], seconds)

    def cut(self, seconds: float, is_own: bool) -> None:
        port = self._nodes[0 if is_own else -1].peer_port
        peers = ", ".join(str(node.peer_port) for node in self._nodes)
        faults.cut([f"tcp dport {port}", f"meta skgid {port} tcp dport {{ {peers} }}"], seconds)

    def wait_until_healthy(self) -> None:
        wait_until_healthy(self._nodes)


class Control(Servers):
    """One Redis that syncs every write, and one Sentinel that names it."""

    def __init__(self, folder: Path, stack: contextlib.ExitStack) -> None:
        self.disk = faults.SlowDisk(folder)
        self._folder, self._stack, self._port = folder, stack, reserve_port()
        self._redis = self._start()
        self.address = self._redis.address
        port, settings = reserve_port(), folder / "sentinel.conf"
        settings.write_text(
            f"bind {HOST}\nport {port}\nsentinel monitor mymaster {HOST} {self._port} 1\n")
        sentinel = Process(["redis-server", settings, "--sentinel"], folder / "sentinel.log")
        stack.enter_context(sentinel).expect_output("+monitor")
        self.sentinels = [f"{HOST}:{port}"]

    def restart(self) -> None:
        faults.stop(self._redis.process)
        self._redis = self._start()

    def stall(self, seconds: float) -> None:
        faults.stall([self._redis.process], seconds)

    def cut(self, seconds: float, is_own: bool) -> None:
        faults.cut([f"tcp dport {self._port}", f"tcp sport {self._port}"], seconds)

    def wait_until_healthy(self) -> None:
        wait_for("Redis", lambda: self._redis.call("PING"))

    def _start(self) -> Redis:
        options = ["--appendonly", "yes", "--appendfsync", "always"]
        redis = Redis(self._folder, *options, port=self._port, variables=self.disk.variables)
        return self._stack.enter_context(redis)


EVENTS: dict[str, Callable[[Servers], None]] = {
    "restart": lambda servers: servers.restart(),
    "stall": lambda servers: servers.stall(STALL_SECONDS),
    "fsync": lambda servers: servers.disk.slow_down(SLOW_DISK_SECONDS),
    "cut-peer": lambda servers: servers.cut(PEER_CUT_SECONDS, is_own=False),
    "cut-own": lambda servers: servers.cut(OWN_CUT_SECONDS, is_own=True),
}
