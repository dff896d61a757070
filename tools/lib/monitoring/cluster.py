"""The cluster that the admin page shows. Its nodes need a password."""

from pathlib import Path

from harness.nodes import Node, Nodes

PASSWORD = "dashboard-password"
SETTINGS = {"shards": 1, "partitions": 64, "wal-sync": 1000}


class Cluster(Nodes):
    def __init__(self, folder: Path, binaries: Path) -> None:
        super().__init__(folder, binaries, SETTINGS, PASSWORD)
        self.members: list[Node] = []

    @property
    def page_url(self) -> str:
        return f"http://operator:{PASSWORD}@{self.members[0].admin_address}/"

    def grow(self, **settings: object) -> Node:
        """Starts the first member, or one that joins it. The settings also apply to restarts."""
        node = self.add()
        node.settings |= settings
        node.start(**{"join": self.members[0].peer_address} if self.members else {})
        self.members.append(node)
        return node
