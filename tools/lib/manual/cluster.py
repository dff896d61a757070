"""Three nodes for the manual's examples and reference tables."""

import os
from pathlib import Path

from harness.nodes import Nodes, form_cluster, wait_until_settled
from harness.programs import run

# For a busy machine with a small disk. The examples show the defaults of all other settings.
SETTINGS = {"shards": 1, "disk-floor": 0, "request-timeout-ms": 20_000}


def search_path(binaries: Path) -> dict[str, str]:
    """The environment variable with which a shell finds these programs first."""
    return {"PATH": f"{binaries}{os.pathsep}{os.environ['PATH']}"}


class Cluster(Nodes):
    def __init__(self, folder: Path, binaries: Path) -> None:
        super().__init__(folder, binaries, SETTINGS)
        self.members = [self.add() for _ in range(3)]

    def form(self) -> None:
        """Starts the nodes, with the features whose metrics are otherwise absent."""
        tls = self.folder / "tls"
        self.output("martletctl", "tls", "init", "--dir", tls, "node")
        form_cluster(
            self.members, tls="optional", tls_cert_file=tls / "node.crt",
            tls_key_file=tls / "node.key", tls_ca_cert_file=tls / "ca.crt",
        )  # fmt: skip
        wait_until_settled(self.members)

    def output(self, program: str, *words: object) -> str:
        """What one of Martlet's programs prints."""
        return run(self.binaries / program, *words)

    def command(self, *words: str) -> str:
        """The first node's reply to a Redis command, as JSON."""
        return run("redis-cli", "--json", "-p", self.members[0].port, *words)
