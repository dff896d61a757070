"""What requests cost besides instructions: system calls, wake-ups, frames and batches."""

import collections
import contextlib
import pathlib
from typing import Any

from . import servers

# The older parts of tools/bench have no type annotations.
Untyped = Any
serving: Untyped = servers

Counts = collections.Counter[str]

METRICS = {
    "passes": "martlet_loop_passes_total", "frames": "martlet_peer_frames_sent_total",
    "batches": "martlet_write_batches_total", "hand-overs": "martlet_shard_messages_total"}
HEADER = [
    "per request", "read and write calls", "wake-ups", "polls", "frames", "shard hand-overs",
    "commands per batch"]


def fields(path: pathlib.Path) -> dict[str, str]:
    return {
        name: value for name, _, value in
        (line.partition(":") for line in path.read_text().splitlines())}


def read(system: Untyped) -> Counts:
    """Totals of all the system's processes. The metrics are missing where it has none."""
    counts: Counts = collections.Counter()
    for pid in system.pids:
        calls = fields(pathlib.Path(f"/proc/{pid}/io"))
        counts["calls"] += int(calls["syscr"]) + int(calls["syscw"])
        for path in pathlib.Path(f"/proc/{pid}/task").glob("*/status"):
            # The thread may have ended.
            with contextlib.suppress(OSError):
                counts["wake-ups"] += int(fields(path)["voluntary_ctxt_switches"])
    for admin in system.admins:
        for name, metric in METRICS.items():
            # An earlier build lacks them.
            with contextlib.suppress(serving.StartError):
                counts[name] += int(serving.metric(admin, metric))
    return counts


def row(name: str, results: list[Untyped], replicas: int) -> list[str]:
    """`replicas` is how many nodes store each write."""
    counts: Counts = sum((each.counts for each in results), collections.Counter())
    requests = max(1, sum(each.figures["operations"] for each in results))
    cells = [
        f"{counts[what] / requests:.3f}" if counts[what] else ""
        for what in ("calls", "wake-ups", "passes", "frames", "hand-overs")]
    # Reads cause a few batches too, of housekeeping.
    is_writing = 10_000 * counts["batches"] > requests
    return [name, *cells, f"{replicas * requests / counts['batches']:.0f}" if is_writing else ""]
