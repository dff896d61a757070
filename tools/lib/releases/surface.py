"""The names that users depend on: settings, flags, commands, routes, JSON fields and metrics.

A surface is a set of lines such as `setting wal-sync`. The same probe lists it for a release and
for the current build, which must have every line.
"""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from harness.nodes import Node, Nodes
from harness.programs import run
from harness.waiting import wait_for

PROGRAMS = ("martlet", "martletctl", "martlet-bench", "martlet-dump", "martlet-sim")
QUERIES = {
    "/v1/explain": "?key=cache:k", "/v1/repair": "?partitions", "/v1/forget": "?nodes=3",
    "/v1/remove": "?nodes=3", "/v1/recover": "?nodes=3",
}  # fmt: skip
# It needs a second region, and has the fields of /v1/forget.
UNSAMPLED = "/v1/regions/forget"
# Their names depend on the commands that have run.
TRANSIENT_INFO = re.compile(r"cmdstat_|errorstat_|latency_percentiles_")


def record(nodes: Nodes) -> set[str]:
    """The surface of a release. What only some samples show is left out."""
    node = _prepare(nodes)
    return _programs(nodes.binaries) | set.intersection(*(_sample(node) for _ in range(3)))


def check(nodes: Nodes, released: set[str]) -> None:
    missing = released - _programs(nodes.binaries)
    node = _prepare(nodes)

    def has_all() -> bool:
        missing.difference_update(_sample(node))
        return not missing

    wait_for("the released names", has_all, details=lambda: "\n".join(sorted(missing)))


def _programs(binaries: Path) -> set[str]:
    lines = set()
    for name in PROGRAMS:
        if not (binaries / name).exists():
            continue
        text = run(binaries / name, "--help")
        if name == "martletctl":
            listing = text.partition("Commands:")[2].partition("Options:")[0]
            for command in re.findall(r"^  ([a-z]+)", listing, re.MULTILINE):
                lines.add(f"martletctl {command}")
                text += run(binaries / name, "help", command)
        # Options are listed in indented lines; paragraphs also name those of other programs.
        for line in re.findall(r"^(?:  |Usage).*", text, re.MULTILINE):
            lines |= {f"flag {name} {flag}" for flag in re.findall(r"--[a-z][a-z0-9-]*", line)}
    return lines


def _prepare(nodes: Nodes) -> Node:
    """A node whose reports have entries: a keyspace, a plan, a backup and hints."""
    cluster = nodes.cluster(3, rebalance="manual")
    node = cluster[0]
    node.martletctl("keyspace", "set", "cache:", "r=1")
    node.call("SET", "cache:k", "v", "EX", 100_000)
    if "/v1/backup" in node.get("/v1")["paths"]:
        node.martletctl("backup", nodes.folder / "backup")
        node.martletctl("replicas", 2)
    cluster[2].kill()

    def has_hint() -> bool:
        node.call("SET", "cache:k", "w", "EX", 100_000)
        return bool(node.get("/v1/explain?key=cache:k")["hints"])

    wait_for("a hint", has_hint)
    return node


def _sample(node: Node) -> set[str]:
    # Hot keys are sampled, and forgotten when their traffic ends.
    for _ in range(50):
        node.call("SET", "hot", "v")
    lines = {f"setting {name.decode()}" for name in node.call("CONFIG", "GET", "*")[::2]}
    lines |= {f"command {name.decode()}" for name in node.call("COMMAND", "LIST")}
    lines |= {f"info {name}" for name in node.info() if not TRANSIENT_INFO.match(name)}
    for path in node.get("/v1")["paths"]:
        # No route takes PATCH, so the response lists the methods that it does take.
        methods = node.request("PATCH", path).allowed_methods
        lines |= {f"route {method} {path}" for method in methods}
        if path.startswith("/v1") and "GET" in methods and path != UNSAMPLED:
            body = node.get(path + QUERIES.get(path, ""))
            lines |= {f"json {path} {field}" for field in _fields(body, "")}
    text = node.fetch("GET", "/metrics")
    for name, kind in re.findall(r"^# TYPE (\S+) (\S+)", text, re.MULTILINE):
        lines.add(f"metric {name} {kind}")
    for name, labels in re.findall(r"^(\w+)\{(.*)\}", text, re.MULTILINE):
        lines |= {f"label {name} {label}" for label in re.findall(r'(\w+)="', labels)}
    return lines


def _fields(value: Any, path: str) -> Iterator[str]:
    if isinstance(value, dict):
        for name, inner in value.items():
            yield f"{path}.{name}"
            yield from _fields(inner, f"{path}.{name}")
    elif isinstance(value, list):
        for inner in value:
            yield from _fields(inner, f"{path}[]")
