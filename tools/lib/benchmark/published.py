"""The generated parts of docs/performance.md: what is run, and which results are shown."""

from collections.abc import Sequence
from typing import NamedTuple

from .excerpts import Columns, Figures, Rows

REGION_PREFIX = "bench-"


class Part(NamedTuple):
    # The arguments of each run of tools/bench.
    commands: Sequence[str]
    excerpts: Sequence[Rows | Columns | Figures]


def same(*headings: str) -> dict[str, str]:
    return {heading: heading for heading in headings}


THREE_NODES = {"Martlet ×3": "Martlet", "Redis ×3": "Redis", "Kvrocks ×3": "Kvrocks"}
SETS_AND_GETS = ["", "SET", "GET", "SET ×16", "GET ×16"]
SIZES = {"": "", "measured, small": "Small", "measured, large": "Large"}

PARTS = {
    "defaults": Part(
        ["--quick --rounds 5 --seconds 2 --chart docs/images/defaults.png --rows plain defaults"],
        [Rows(same(figure) | THREE_NODES) for figure in (
            "Thousand operations a second", "p99 latency in ms",
            "Server CPU per operation in µs")]),
    "synced": Part(
        ["--quick --rounds 5 --seconds 2 --rows waitaof defaults"],
        [Rows(same("Operations a second")
              | {"Martlet ×3": "Martlet", "Valkey ×3": "Valkey", "Kvrocks ×3": "Kvrocks"}),
         Rows({"": "Martlet's operations", "per second, to Valkey": "per second ÷ Valkey's",
               "Valkey's share of the CPU": "per CPU-second ÷ Valkey's",
               "per CPU-second, to Kvrocks": "per CPU-second ÷ Kvrocks'"})]),
    "throughput": Part(
        ["--quick --rounds 3 single cluster"],
        [Columns("to the first", SETS_AND_GETS, rows=r"^(Martlet|Valkey|Kvrocks) \|"),
         Columns("to the first", SETS_AND_GETS, rows=r"^(Martlet ×3, plain|Kvrocks ×3)")]),
    "layouts": Part(
        ["--quick --rounds 3 replicated layouts"],
        [Columns(r"Martlet ×\d", ["", "Three nodes", "Five nodes", "Three nodes of two shards"],
                 caption="Without|nodes with")]),
    "rounds": Part(
        ["--quick --rows trips,fsyncs,instructions,contention rounds"],
        [Rows({"": "", "round trips": "Round trips", "fsyncs": "Fsyncs in sequence",
               "instructions": "Thousand instructions"}),
         Rows({"": "Twelve clients on one key", "a second": "Operations a second"})]),
    "places": Part(
        ["--quick places"],
        [Rows({"": "", "round trips": "Round trips", "fsyncs": "Fsyncs in sequence",
               "messages": "Messages", "thread changes": "Thread changes",
               "thousand instructions": "Thousand instructions"})]),
    "pipelines": Part(
        ["--quick --rounds 3 --rows pipelines rounds",
         "--quick --rounds 3 --rows pipelines --martlet-option pipeline-order=key rounds"],
        [Columns("commands a second", ["", "Default", "`pipeline-order key`"])]),
    "programs": Part(
        ["--quick programs"],
        [Rows(same("Operations a second", "Redis")
              | {"Martlet ×1": "One node", "Martlet ×3": "Three nodes"}),
         Rows({"": "", "run": "Empty Sidekiq jobs a second, 10 threads"}),
         Rows({"": "", "SET": "ms for a `SET`", "wake-up": "ms from a push to a `BLPOP`'s reply"}),
         Rows({"": "Share of a core", "no clients": "Without clients",
               "blocked": "With 10,000 blocked clients"})]),
    "etcd": Part(
        ["--quick --rounds 3 etcd linearizable"],
        [Rows({"": "", "ratio": "A linearizable keyspace"}),
         Columns("to etcd", ["The default mode", "Writes", "Reads"], rows="^Martlet")]),
    "types": Part(
        ["--quick --rounds 3 --rows small types"],
        [Rows({"command": "", **same("Martlet", "Kvrocks"), "ratio": "Ratio"})]),
    "collections": Part(
        ["--quick --rows uncached,queues,disk types"], [Rows(same("", "Martlet", "Kvrocks"))]),
    "documents": Part(
        ["--quick documents"],
        [Rows({"": "Operations per CPU-second", **same("Martlet", "Kvrocks")}),
         Figures({
             "tag query: CPU at ten times the size": "CPU of a tag query at ten times the size",
             "range query: CPU at ten times the size": "the same for a range query",
             "Nearest vectors against a C loop": "CPU of a vector query ÷ a C loop in memory",
             "Memory with indexes of ten times its size":
                 "peak memory with `memory 64mb` and 640 MiB of vectors"})]),
    "cache": Part(
        ["--quick cache"],
        [Rows({"": "", "keys": "Keys", "hit rate in the second half": "Hit rate"}),
         Figures({"Cache: peak size": "Martlet's peak size ÷ the bound"})]),
    "shards": Part(
        ["--quick --rounds 3 shards"], [Rows(same("", "2 shards", "4 shards", "8 shards"))]),
    "tls": Part(
        ["--quick --rounds 3 tls"],
        [Columns("ratio per CPU-s", SETS_AND_GETS, caption=" 64 bytes")]),
    "memory": Part(["--quick memory"], [Rows({"": "", "resident": "Resident"})]),
    "client": Part(
        ["--quick --seconds 2 client coordination balancing"],
        [Rows({"": "", "client": "Client", "requests/s": "Requests a second",
               "µs of CPU each": "Client CPU per request, µs"}, label_count=2),
         Rows({"nodes": "Nodes", "": "Routing", "p50": "p50, ms", "p99": "p99, ms",
               "µs of CPU each": "Server CPU per request, µs"}, rows="-driven", label_count=2),
         Rows({"strategy": "Strategy", "calls/s": "Calls a second",
               "shares in %": "% sent to each node"})]),
    "outage": Part(
        ["--away 15 --write-rate 1000 --chart docs/images/outage.png outage"],
        [Rows({"": "", "seconds": "Seconds", "p50": "p50, ms", "p99": "p99, ms",
               "errors": "Errors"})]),
    "background": Part(
        ["--quick --rounds 3 --seconds 3 --keys 50000 latency"],
        [Rows({"": "Work", "seconds": "Seconds", "p99 to the control's": "p99 ÷ the control's",
               "errors": "Errors"}, rows=r"^(hint delivery|repair|a backup|a join) \|")]),
    "repair": Part(
        ["--quick repair"],
        [Figures({
            "Replicas become the same, though nobody reads": "time until all replicas are equal",
            "Bytes sent for it, to those that differed": "bytes sent ÷ the bytes that differed",
            "A node whose directory is gone is filled": "time to refill a wiped node"})]),
    "scale": Part(["--quick scale"], [Rows(SIZES)]),
    "proportion": Part(
        ["proportion"], [Rows(SIZES, rows=r"^(?!.*(: ms \||errors|exits|refused \| 0 \| 0))")]),
    "large-node": Part(
        ["large-node"],
        [Rows({"step": "Step", "seconds": "Seconds", "CPU seconds": "CPU seconds",
               "peak memory, MB": "Peak memory, MB", "disk, MB": "Disk, MB", "": ""},
              rows="^(?!read every key)")]),
    "snapshots": Part(
        ["snapshots"],
        [Rows({"snapshots": "Snapshots", **same("p99, ms", "p99.9, ms"),
               "slowest, ms": "Slowest, ms", "errors": "Errors", "MB written": "MB written",
               "their MB on a node": "MB of snapshots on a node"})]),
    "backups": Part(
        ["--quick backup"],
        [Rows({name: name[0].upper() + name[1:] for name in (
            "data", "rate", "memory added per node", "pause", "first backup", "second backup")}
              | same("p99 alone", "p99 beside backups"))]),
    "jobs": Part(
        ["--quick jobs"],
        [Rows({"keys": "Keys", "time": "Time", "server CPU": "Server CPU"}),
         Figures({
             "keys usage against redis-cli --memkeys": "speed ÷ that of `redis-cli --memkeys`",
             "Clients' p99 during keys usage": "clients' p99 ÷ that without jobs"})]),
    "regions": Part(["--quick regions"], [Rows({"": "", "measured": ""})]),
    "following": Part(
        ["--quick follow managed migration-load"],
        [Rows({"keys": "Keys", "copied a second": "Copied a second",
               "peak memory of the follower": "Peak memory of the follower"}),
         Rows({"SETs on keys": "Keys that the `SET`s write",
               "applied a second": "Applied a second"}),
         Rows({"keys": "Keys of a Redis that refuses replicas", "pause": "Pause"}),
         Figures({
             "Follow: pause at the cut-over": "pause at the cut-over, under 5,000 `SET`s a second",
             "Growth in follow": "growth of Redis' memory during `follow`",
             "Growth in verify": "during `verify`", "Growth in mirror": "during `mirror`"})]),
}
