"""Directories, backups and dumps that a release has written, and checks that they still open.

Each fixture is a .tar.gz with the files and `tokens.json`, which has what a client kept: a causal
context and DUMP payloads. From 0.2.0 on it also has the cluster's feature level.
"""

import json
import tarfile
from pathlib import Path

from harness.checks import expect, expect_text
from harness.nodes import Node, Nodes, form_cluster, wait_until_healthy
from harness.programs import run
from harness.waiting import wait_for

from . import features

# The members dial the addresses in their directories, so these need a private network namespace.
CLUSTER_PORTS = [(7379, 7380, 7381), (7389, 7390, 7391), (7399, 7400, 7401)]
# A cluster below this level is migrated to it when its nodes start.
LOWEST_LEVEL = 5
# A cluster founded at this level or above has `atomicity=majority` by default.
MAJORITY_LEVEL = 6
EXPIRY_MS = 4_102_444_800_000
VALUES = {
    "empty": b"", "binary": bytes(range(256)), "large": b"martlet " * 2000, "counter": b"12",
    "float": b"1.5", "appended": b"onetwo", "overwritten": b"second", "expiring": b"until 2100",
    "cache:k": b"cached", "deleted": None, "expired": None, "late": b"only in the log",
} | {f"key:{index}": b"value %d" % index for index in range(40)}  # fmt: skip


def record(nodes: Nodes, target: Path) -> None:
    """Writes the fixtures that the nodes' release can produce to `target`."""
    binaries, single = nodes.binaries, nodes.add("single")
    cluster = [nodes.add(f"node-{i + 1}", ports) for i, ports in enumerate(CLUSTER_PORTS)]

    single.start()
    tokens = _fill([single])
    # A restart moves the data to SST files; the last write stays in the write-ahead log.
    single.stop()
    single.start()
    single.call("SET", "late", "only in the log")
    if (binaries / "martlet-dump").exists():
        dump = nodes.folder / "keys.dump"
        run(binaries / "martlet-dump", "export", "--node", single.address, dump)
        _pack(target / "dump.tar.gz", {"keys.dump": dump}, tokens)
    single.kill()
    _pack(target / "directory.tar.gz", {"single/data": single.data}, tokens)

    form_cluster(cluster)
    tokens = _fill(cluster)
    cluster[2].stop()
    cluster[0].call("SET", "late", "only in the log")
    wait_for("a hint", lambda: cluster[0].get("/v1/explain?key=late")["hints"])
    for node in cluster[:2]:
        node.stop()
    _pack(target / "cluster.tar.gz", {f"{node.name}/data": node.data for node in cluster}, tokens)

    for node in cluster:
        node.launch()
    wait_until_healthy(cluster)
    if "/v1/backup" in cluster[0].get("/v1")["paths"]:
        cluster[0].martletctl("backup", nodes.folder / "backup")
        _pack(target / "backup.tar.gz", {"backup": nodes.folder / "backup"}, tokens)


def check(fixture: Path, nodes: Nodes) -> None:
    with tarfile.open(fixture) as archive:
        archive.extractall(nodes.folder)
    tokens = json.loads((nodes.folder / "tokens.json").read_text())
    kind = fixture.name.removesuffix(".tar.gz")
    if kind == "cluster":
        return _check_cluster(nodes, tokens)
    node = nodes.add("single")
    node.start(**{"restore": nodes.folder / "backup"} if kind == "backup" else {})
    if kind == "dump":
        dump = nodes.folder / "keys.dump"
        run(nodes.binaries / "martlet-dump", "import", "--node", node.address, dump)
    else:
        expect_text("keyspaces", node.martletctl("keyspace", "list"), "cache:")
    _verify(node)
    _verify_features(tokens, node, kind)
    _use(tokens, node)
    info = node.info()
    if kind == "directory":
        wait_for("the migration", lambda: node.feature_level() == _served_level(tokens))
        _finalize([node], tokens)
    else:
        expect("level of a new cluster", info["feature_level"], info["feature_level_supported"])


def _check_cluster(nodes: Nodes, tokens: dict[str, str]) -> None:
    cluster = [nodes.add(f"node-{i + 1}", ports) for i, ports in enumerate(CLUSTER_PORTS)]
    for node in cluster:
        node.launch()
    wait_until_healthy(cluster)
    level = _served_level(tokens)
    wait_for("the migration", lambda: all(n.feature_level() == level for n in cluster))
    for node in cluster:
        _verify(node)
        _verify_features(tokens, node)
    _use(tokens, cluster[0])
    cluster[2].stop()
    expect_text("refusal", cluster[0].martletctl("upgrade", "finalize", status=1), "node 3")
    levels = [member["directory_level"] for member in cluster[0].get("/v1/upgrade")["members"]]
    expect("directories after a refusal", levels, [level] * 3)
    cluster[2].start()
    wait_until_healthy(cluster)
    _finalize(cluster, tokens)


def _finalize(cluster: list[Node], tokens: dict[str, str]) -> None:
    highest = cluster[0].info()["feature_level_supported"]
    expect_text("status", cluster[0].martletctl("upgrade", "status"), f"Ready for level {highest}")
    expect_text("finalize", cluster[0].martletctl("upgrade", "finalize"), "Finalized")
    wait_for("the level", lambda: all(n.info()["feature_level"] == highest for n in cluster))
    expect_text("repeat", cluster[-1].martletctl("upgrade", "finalize"), "Nothing to finalize")
    cluster[0].kill()
    cluster[0].start()
    metrics = cluster[0].fetch("GET", "/metrics")
    expect_text("level after a restart", metrics, f"martlet_feature_level {highest}\n")
    has_advice = "atomicity=majority" in cluster[0].martletctl("status")
    expect("advice on the default atomicity", has_advice, _level(tokens) < MAJORITY_LEVEL)
    _verify(cluster[0], has_siblings=False)
    _verify_features(tokens, cluster[0])


def _fill(cluster: list[Node]) -> dict[str, str]:
    first, last = cluster[0], cluster[-1]
    first.martletctl("keyspace", "set", "cache:", "w=ALL")
    computed = ("counter", "float", "appended", "late")
    for key, value in VALUES.items():
        if key not in computed:
            first.call("SET", key, "first")
            last.call("SET", key, "soon gone" if value is None else value)
    first.call("INCRBY", "counter", 5)
    last.call("INCRBY", "counter", 7)
    first.call("INCRBYFLOAT", "float", "1.5")
    first.call("APPEND", "appended", "one")
    last.call("APPEND", "appended", "two")
    first.call("PEXPIREAT", "expiring", EXPIRY_MS)
    first.call("PEXPIRE", "expired", 1)
    last.call("DEL", "deleted")
    first.call("DPUT", "cart", "", "milk")
    last.call("DPUT", "cart", "", "eggs")
    context = first.call("DGET", "cart")[0]
    tokens = {"context": context.hex(), "payload": first.call("DUMP", "binary").hex()}
    tokens["level"] = str(first.feature_level())
    return tokens | (features.fill(cluster) if _level(tokens) >= features.LEVEL else {})


def _level(tokens: dict[str, str]) -> int:
    return int(tokens.get("level", 1))


def _served_level(tokens: dict[str, str]) -> int:
    return max(LOWEST_LEVEL, _level(tokens))


def _verify_features(tokens: dict[str, str], node: Node, kind: str = "directory") -> None:
    if _level(tokens) < features.LEVEL:
        return
    features.verify_keys(node)
    if kind != "dump":
        features.verify_cluster(node)
    if kind == "directory":
        features.verify_code(node)
    features.use(tokens, node)


def _verify(node: Node, has_siblings: bool = True) -> None:
    # A copied directory serves a partition only after it has been verified.
    wait_for("all keys to be served", lambda: node.call("MGET", "cart", *VALUES))
    for key, value in VALUES.items():
        expect(f"GET {key}", node.call("GET", key), value)
    expect("expiry", node.call("PEXPIRETIME", "expiring"), EXPIRY_MS)
    siblings = [b"eggs", b"milk"] if has_siblings else [b"eggs,milk"]
    expect("siblings", sorted(node.call("DGET", "cart")[1]), siblings)


def _use(tokens: dict[str, str], node: Node) -> None:
    node.call("DPUT", "cart", bytes.fromhex(tokens["context"]), "eggs,milk")
    expect("siblings after using an old context", node.call("DGET", "cart")[1], [b"eggs,milk"])
    node.call("RESTORE", "copy", 0, bytes.fromhex(tokens["payload"]))
    expect("a restored DUMP payload", node.call("GET", "copy"), VALUES["binary"])
    expect("INCR of an old counter", node.call("INCR", "counter"), 13)
    node.call("DECR", "counter")


def _pack(target: Path, contents: dict[str, Path], tokens: dict[str, str]) -> None:
    def strip(entry: tarfile.TarInfo) -> tarfile.TarInfo | None:
        entry.uid, entry.gid, entry.uname, entry.gname = 0, 0, "", ""
        # RocksDB's text logs are large, and nothing reads them.
        return None if Path(entry.name).name.startswith("LOG") else entry

    listing = target.with_name("tokens.json")
    listing.write_text(json.dumps(tokens))
    with tarfile.open(target, "w:gz") as archive:
        for name, path in {**contents, "tokens.json": listing}.items():
            archive.add(path, name, filter=strip)
    listing.unlink()
