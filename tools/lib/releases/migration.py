"""A cluster below the lowest feature level, whose nodes are restarted together."""

import hashlib
import time
from pathlib import Path

from harness.checks import expect, expect_text
from harness.nodes import Node, Nodes, wait_until_healthy
from harness.waiting import wait_for

from .fixtures import LOWEST_LEVEL
from .load import ACCOUNTS, Teller

# Its transactions have commit records and no intents.
OLD_LEVEL = 3


def migrate(nodes: Nodes, new: Path) -> None:
    """`nodes` has the programs of the previous release, and `new` those of the new one."""
    cluster = nodes.cluster(3, feature_level=OLD_LEVEL)
    _refuse_beside_old_members(cluster, new / "martlet")

    tellers = [Teller(node, number, 0) for number, node in enumerate(cluster * 4)]
    for teller in tellers:
        teller.start()
    time.sleep(2)
    for node in cluster:
        node.kill()
    for teller in tellers:
        teller.join()

    *present, away = cluster
    for node in cluster:
        node.program = new / "martlet"
    for node in present:
        node.launch()
    wait_for("the migration", lambda: all(n.feature_level() == LOWEST_LEVEL for n in present))
    wait_for("interrupted transfers to be finished", lambda: _total(present[0]) == 0)
    away.start()
    wait_until_healthy(cluster)
    expect("the total at the member that was away", _total(away), 0)
    expect_text("finalize", away.martletctl("upgrade", "finalize"), "Finalized")
    count = sum(teller.requests for teller in tellers)
    print(f"level {OLD_LEVEL} is migrated with a member away, after {count} transfers and kill -9")


def _refuse_beside_old_members(cluster: list[Node], program: Path) -> None:
    node, old = cluster[0], cluster[0].program
    node.stop()
    before = _digests(node.data)
    node.program = program
    output = node.launch().expect_exit(1)
    for way in ("upgrade every node to 0.4.0", "stop all nodes"):
        expect_text("the refusal", output, way)
    expect("the directory after a refusal", _digests(node.data), before)
    node.program = old
    node.start()
    wait_until_healthy(cluster)


def _digests(folder: Path) -> dict[Path, bytes]:
    files = (path for path in folder.rglob("*") if path.is_file())
    return {path: hashlib.sha256(path.read_bytes()).digest() for path in files}


def _total(node: Node) -> int:
    return sum(int(balance or 0) for balance in node.call("MGET", *ACCOUNTS))
