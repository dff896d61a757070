"""Real nodes in several regions, with a `WAN` between them."""

import contextlib
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from harness.nodes import SMALL, Node, Nodes, Settings, wait_until_healthy
from harness.programs import preloadable
from harness.waiting import wait_for

from .wan import WAN

# The region of the witness.
WITNESS = "third"
REDIRECT = Path(__file__).with_name("redirect.c")


class Cluster:
    """Its nodes have their ports from the start, and run once they are started."""

    def __init__(self, regions: dict[str, list[Node]], wan: WAN) -> None:
        self.regions = regions
        self.wan = wan
        self._seed = next(iter(regions.values()))[0]

    @property
    def nodes(self) -> list[Node]:
        return [node for nodes in self.regions.values() for node in nodes]

    def start(self, node: Node, **overrides: object) -> None:
        region = next(name for name, nodes in self.regions.items() if node in nodes)
        settings: dict[str, object] = {"region": region, **overrides}
        if region == WITNESS:
            settings["witness"] = "yes"
        if node is not self._seed:
            settings["join"] = self._seed.peer_address
        node.start(**settings)

    def start_all(self, nodes: list[Node], **overrides: object) -> None:
        """Starts the nodes together, so their numbers are in no particular order."""
        if self._seed in nodes:
            self.start(self._seed, **overrides)
        others = [node for node in nodes if node is not self._seed]
        with ThreadPoolExecutor(len(nodes)) as pool:
            list(pool.map(lambda node: self.start(node, **overrides), others))

    def form(self, scope: str = "local") -> None:
        """Starts all nodes and adds all regions. Without data nothing has to move."""
        self.start_all(self.nodes)
        wait_until_healthy(self.nodes)
        for name in list(self.regions)[1:]:
            if name != WITNESS:
                self._seed.martletctl("region", "add", name, "--scope", scope)
        settle(self.nodes)


@contextlib.contextmanager
def running(
    folder: Path, binaries: Path, sizes: Mapping[str, int], settings: Settings,
    spared: str | None = None, base: Settings = SMALL,
) -> Iterator[Cluster]:  # fmt: skip
    """A cluster with so many nodes in each region. The first region founds it.

    The connections of the `spared` region do not use the WAN, and so survive a cut. `settings`
    override `base`.
    """
    library = preloadable(REDIRECT, folder)
    with Nodes(folder, binaries, {**base, **settings}) as nodes:
        regions = {
            name: [nodes.add(f"{name}-{index + 1}") for index in range(size)]
            for name, size in sizes.items()}
        routed = [members for name, members in regions.items() if name != spared]
        every = [node for members in routed for node in members]
        with WAN(node.peer_port for node in every) as wan:
            for members in routed:
                remote = [node.peer_port for node in every if node not in members]
                pairs = " ".join(f"{port}:{wan.ports[port]}" for port in remote)
                for node in members:
                    node.variables = {"LD_PRELOAD": str(library), "REDIRECT_PORTS": pairs}
            yield Cluster(regions, wan)


def settle(nodes: list[Node]) -> None:
    """Waits until the nodes have one topology, in which nothing moves or changes.

    Each new epoch is progress, and renews the deadline.
    """
    epoch, is_settled = 0, False

    def has_progressed() -> bool:
        nonlocal epoch, is_settled
        report = nodes[0].get("/v1/keyspaces")
        is_settled = not (report["moving"] or report["scope_change"] or report["mode_change"])
        is_settled = is_settled and all(
            node.get("/v1/keyspaces")["epoch"] == report["epoch"] for node in nodes)
        before, epoch = epoch, report["epoch"]
        return is_settled or epoch > before

    while not is_settled:
        wait_for("the topology to settle", has_progressed)


def regions_seen_by(node: Node) -> dict[str, Any]:
    return {region["name"]: region for region in node.get("/v1/regions")["regions"]}


def has_caught_up(nodes: list[Node], lag_seconds_max: float = 0) -> bool:
    """Asks each node itself, since /v1/regions leaves out those that respond late."""
    return all(node.metric("martlet_region_lag_seconds") <= lag_seconds_max for node in nodes)
