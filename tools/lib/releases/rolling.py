"""A rolling upgrade, downgrade, upgrade and finalization of three nodes under load."""

import shutil
import time
from pathlib import Path

from harness.checks import expect_text
from harness.nodes import Node, Nodes, wait_until_healthy
from harness.programs import run
from harness.waiting import wait_for

from . import features
from .load import AVAILABLE_PREFIX, Load


class Roll:
    def __init__(self, nodes: Nodes, new: Path, rate: int, pause: float) -> None:
        """`nodes` has the programs of the previous release, and `new` those of the new one."""
        self.old = nodes.binaries / "martlet"
        self.new = new / "martlet"
        self.nodes = nodes
        self.pause = pause
        self.cluster = nodes.cluster(3)
        self.cluster[0].martletctl("keyspace", "set", AVAILABLE_PREFIX, "mode=available")
        self.payloads = features.fill(self.cluster)
        self.tickets = 0
        self.load = Load(self.cluster, clients_per_node=4, rate=rate)

    def run(self) -> None:
        first, second, third = self.cluster
        self._done("three nodes run the previous release")
        self._restart(first, self.new)
        self._refuse_finalization(first)
        self._rebalance("new-guest", self.new)
        self._restart(second, self.new)
        self._repair(second)
        self._restart(third, self.new, kills=True)
        self._restore_with_old_release()

        self._restart(first, self.old)
        self._refuse_finalization(second)
        self._rebalance("old-guest", self.old)
        self._repair(first)
        self._restart(second, self.old, kills=True)
        self._restart(third, self.old)

        for node in self.cluster:
            self._restart(node, self.new)
        copy = self.nodes.folder / "before-finalization"
        with self.load.avoiding(third):
            third.stop()
            shutil.copytree(third.data, copy)
            self._start(third, self.new)
        print(first.martletctl("upgrade", "status"))
        expect_text("finalize", second.martletctl("upgrade", "finalize"), "Finalized")
        self._done("the upgrade is finalized")
        self._refuse_old_release(third, copy)

        self.load.stop()
        keys = max(self.load.verify(node) for node in self.cluster)
        print(f"{self.load.requests} requests, none failed; all {keys} keys are as last written")
        jobs = max(self.load.verify_queue(node) for node in self.cluster)
        print(f"none of {jobs} jobs was lost or delivered twice, and every total was right")
        print(f"scripts on available keys drew {self.tickets} tickets, and none twice")

    def _done(self, step: str) -> None:
        self.tickets += self.load.count_tickets(self.pause)
        features.verify_scan(self.cluster)
        for node in self.cluster:
            features.verify_keys(node)
            features.verify_cluster(node)
            features.verify_code(node)
            features.use(self.payloads, node)
        self.load.check()
        print(f"{self.load.requests:8} requests: {step}", flush=True)

    def _start(self, node: Node, program: Path, **settings: object) -> None:
        node.program = program
        node.start(**settings)
        wait_until_healthy(self.cluster)
        # The next node may be stopped only when this one counts in every quorum.
        wait_for(f"{node.name} to be verified", lambda: _is_verified(node))

    def _restart(self, node: Node, program: Path, kills: bool = False) -> None:
        with self.load.avoiding(node):
            if kills:
                node.kill()
            else:
                node.stop()
            time.sleep(self.pause)
            self._start(node, program)
        release = "new" if program == self.new else "previous"
        self._done(f"{node.name} runs the {release} release" + (" after kill -9" if kills else ""))

    def _refuse_finalization(self, node: Node) -> None:
        expect_text("refusal", node.martletctl("upgrade", "finalize", status=1), "upgrade it first")
        expect_text("status", node.martletctl("upgrade", "status"), "Not ready")

    def _rebalance(self, name: str, program: Path) -> None:
        """A fourth node joins, receives partitions, and leaves again."""
        member = self.cluster[0]
        guest = self.nodes.add(name)
        guest.program = program
        guest.start(join=member.peer_address)
        wait_until_healthy([*self.cluster, guest])
        wait_for("the join to end", lambda: not guest.get("/v1/status")["cluster"]["moving"])
        self._done(f"{name} has joined the mixed cluster")
        member.martletctl("leave", guest.info()["node_number"])
        guest.process.expect_exit(0)
        wait_until_healthy(self.cluster)
        self._done(f"{name} has left")

    def _repair(self, node: Node) -> None:
        """A node loses its directory, and anti-entropy refills it from the others."""
        other = next(each for each in self.cluster if each.program != node.program)
        with self.load.avoiding(node):
            node.stop()
            shutil.rmtree(node.data)
            self._start(node, node.program, recover="yes", join=other.peer_address)
        other.martletctl("repair", "now")
        self._done(f"{node.name} is repaired in the mixed cluster")

    def _restore_with_old_release(self) -> None:
        """The previous release reads what the new one backs up and exports before finalization."""
        backup, dump = self.nodes.folder / "backup", self.nodes.folder / "keys.dump"
        restored, imported = self.nodes.add("restored"), self.nodes.add("imported")
        with self.load.avoiding(*self.cluster):
            self.cluster[0].martletctl("backup", backup)
            exporter, importer = (each.with_name("martlet-dump") for each in (self.new, self.old))
            run(exporter, "export", "--node", self.cluster[0].address, dump)
            restored.start(restore=backup)
            imported.start()
            run(importer, "import", "--node", imported.address, dump)
            for node in (restored, imported):
                self.load.verify(node)
                features.verify_keys(node)
                self.load.verify_queue(node)
                node.stop()
        self._done("the previous release reads the new one's backup and dump")

    def _refuse_old_release(self, node: Node, copy: Path) -> None:
        joiner = self.nodes.add("late-joiner").launch(join=self.cluster[0].peer_address)
        expect_text("an old joiner", joiner.expect_exit(1), "upgrade the node")
        with self.load.avoiding(node):
            node.stop()
            self._refuse_directory(node)
            self._start(node, self.new)
            node.stop()
            shutil.rmtree(node.data)
            shutil.copytree(copy, node.data)
            node.program = self.old
            node.launch()
            wait_for("the members to refuse an old node", lambda: "upgrade the node" in node.log)
            node.kill()
            self._start(node, self.new)
            node.stop()
            self._refuse_directory(node)
            self._start(node, self.new)
        self._done("the previous release is refused; its directory rejoins with the new one")

    def _refuse_directory(self, node: Node) -> None:
        node.program = self.old
        output = node.launch().expect_exit(1)
        expect_text("a finalized directory", output, "written by a newer version")


def _is_verified(node: Node) -> bool:
    metrics = node.fetch("GET", "/metrics")
    return "martlet_consensus_sure 1\n" in metrics and "martlet_partition_gaps 0\n" in metrics
