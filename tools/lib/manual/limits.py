"""The tables of docs/limits.md.

In a cell, a placeholder stands for a value from the source:

    {count File.name}    a constant, as a plain number
    {size File.name}     a constant, in bytes
    {seconds File.name}  a constant whose name says its unit: Ns, Ms, or else seconds
    {setting name}       the setting and its default

A number that has no name in the source, or is derived from others, is in `derived`, and its
placeholder has that key instead of File.name.
"""

import math
import re
from pathlib import Path
from typing import NamedTuple

from manual.constants import Constants
from manual.reference import table


class Limit(NamedTuple):
    what: str
    value: str
    notes: str = ""


NOT_ATOMIC = (
    "Beyond the limit, a script fails and any other transaction "
    "[cannot be atomic](transactions.md#when-a-transaction-cannot-be-atomic)."
)

# fmt: off
TABLES = {
    "limits-keys": [
        Limit("A key", "{size KeyRequest.keySizeMax}"),
        Limit("A string, an element of a collection, or a published message",
              "{setting value-max}"),
        Limit("A string that grows by `SETBIT`, `BITFIELD`, `SETRANGE` or `APPEND`",
              "{size SparseString.sizeMax}",
              "If `value-max` is below {size SparseString.denseSizeMax}, that setting is the "
              "limit. Use `GETRANGE` to read a string that is larger than a reply."),
        Limit("A hash, set, sorted set, list or stream", "{setting collection-max}",
              "Each element counts about {size CellTable.entryOverhead} more than its length. "
              "Writes that do not grow the collection still work at the limit."),
        Limit("What one command or transaction changes in one key",
              "{size ShardSettings.recordSizeMax}", "This includes the names of removed elements."),
        Limit("The siblings of a key after a `DPUT`", "{count ShardSettings.siblingsMax}",
              "Together they may have {size sibling_bytes}, or `value-max` if that is more."),
        Limit("Databases", "{count Placement/Database.count}"),
    ],
    "limits-replies": [
        Limit("A reply of `HGETALL`, `HKEYS`, `HVALS`, `SMEMBERS`, `LRANGE`, `XRANGE`, "
              "`XREVRANGE`, or `ZRANGE` and its variants", "none",
              "These replies are [streamed](data-types.md#large-replies), except in `MULTI` and "
              "scripts, and while a shard is already streaming {count ReplySources.countMax} "
              "replies or uses {size ReplySources.residentSizeMax} for them."),
        Limit("The elements of one collection in a reply that is not streamed, as from `LPOP` "
              "with a count, or from `HGETALL` in a script", "{size collection_reply}",
              "A larger `value-max` raises it. Each element counts somewhat more than its "
              "length. Read in pages, with `HSCAN`, `SSCAN`, `ZSCAN`, ranges or `COUNT`."),
        Limit("Any reply that is not streamed, as a whole, such as that of `MGET`, `SUNION` or "
              "`FT.SEARCH`", "{size RequestLimits.replySizeMaxFloor}",
              "A larger `client-output-limit` raises it. Replies with many small items, such as "
              "stream entries, may have one item for every {size ReplyBudget.bytesPerValue} of "
              "the limit."),
        Limit("The replies of a `MULTI` block together", "{size TransactionStep.repliesBytesMax}",
              "The block still takes effect. Replies beyond the limit are replaced by an error "
              "with the outcome `done`."),
        Limit("Replies and messages that a client has not read yet",
              "{setting client-output-limit}",
              "Its commands wait, and it is disconnected if it reads nothing for a minute. A "
              "subscriber is disconnected at once. This is also the limit on the reply of `KEYS`."),
        Limit("The buffers of all clients of a node", "{setting client-memory}",
              "The clients with the largest buffers are disconnected. Those that are reading "
              "their replies are spared up to four times as much."),
    ],
    "limits-commands": [
        Limit("A command", "{setting command-max}",
              "It may have {count RequestLimits.argumentCountMax} arguments, counting its name."),
        Limit("A command that names no keys, such as `CONFIG`, `ACL` or `SCAN`",
              "{size ClientSession+Commands.argumentBytesMax}",
              "It may have {count ClientSession+Commands.argumentsMax} arguments, counting its "
              "name. Scripts and pub/sub have their own limits."),
        Limit("A command before `AUTH`",
              "{count RequestLimits.restrictedArgumentCountMax} arguments",
              "Each may have {size RequestLimits.restrictedArgumentSizeMax}."),
        Limit("What a multi-key command reads at once", "{size multi_key_read}",
              "This is three quarters of `client-memory`, or `client-output-limit` if that is "
              "more."),
        Limit("A value that `RENAME`, `COPY` or `MOVE` copies, or the result of `ZUNION` or "
              "`BITOP`", "{size Object+Bounds.payloadSizeMax}",
              "[`martlet-dump`](operations.md#export-and-import) copies collections of any size."),
        Limit("The sources of a union, intersection or difference", "{size SourceBudget.bytesMax}",
              "A key that is named twice counts twice."),
        Limit("What `LREM` or a `ZREMRANGEBY` command removes at once", "{size removal}",
              "It grows with a larger `client-output-limit`."),
        Limit("Elements that `SRANDMEMBER`, `HRANDFIELD` or `ZRANDMEMBER` returns, or `SPOP` "
              "removes", "{count distinct_picks}",
              "With a negative count the limit is {count RandomPicks.repeatedCountMax} elements "
              "and {size RandomPicks.repeatedBytesMax}."),
        Limit("The weights of a `SORT`, and its result",
              "{count PatternLookup.valueCountMax} values",
              "Each may have {size PatternLookup.bytesMax}. Values that `BY` looks up may have "
              "{size sort_weights}, and those that `GET` looks up as much as a reply."),
        Limit("The result of `SORT … STORE`", "{count SortPlan.storedCountMax} values",
              "A larger source may be stored with one value for each element."),
        Limit("A `MATCH` pattern of `HSCAN`, `SSCAN` or `ZSCAN`",
              "{size ScanRequest.patternSizeMax}"),
        Limit("A key or channel pattern that contains `*`", "{count Glob.partsMax} characters"),
        Limit("The inputs of `LCS`", "two strings of {size lcs_input}",
              "One may be longer if the other is shorter."),
        Limit("What one `BITFIELD` changes", "{size SparseString.denseSizeMax}",
              "Each page of {size SparseString.pageSize} that it touches counts in full. A "
              "larger `value-max` raises it."),
        Limit("Unset ranges in the source of `BITOP NOT`",
              "{size BitwiseCombination.invertedZerosMax}"),
        Limit("A collection in a `RESTORE`, once unpacked", "{size restore_bytes}",
              "It may have {count restore_elements} elements, or up to twice as many if it is "
              "not compressed. Both grow with a `value-max` above the default."),
        Limit("Pending entries that `XGROUP DELCONSUMER` removes", "{count consumer_entries}",
              "It grows with a larger `client-output-limit`. There is no limit if no other "
              "consumer of the group has any."),
        Limit("Entries that a command removes with `DELREF` or `ACKED`",
              "{count StreamRemoval.lookupsMax}",
              "Divide this by the number of the stream's groups."),
        Limit("Keys of a blocking command", "{count BlockingWait.keysMax}"),
        Limit("Subscriptions of a connection", "{count Subscription.countMax}"),
        Limit("`CLIENT TRACKING` prefixes of a connection", "{count TrackingOptions.prefixesMax}"),
        Limit("A client's name", "{size ClientName.sizeMax}"),
        Limit("A `TIMEOUT` of `CONSISTENCY`, `DCALL` and similar commands",
              "{seconds Commands/Consistency.timeoutMsMax}"),
        Limit("Arguments of `DCALL`, counting its name", "{count CallCommand.argumentsMax}",
              "A `ONCE` token may have {size IdempotentCall.tokenSizeMax}."),
        Limit("Keys in one reply of `DCHANGES`", "{count ChangesRequest.countMax}",
              "A larger `COUNT` is lowered to this."),
    ],
    "limits-transactions": [
        Limit("Commands in a `MULTI` block", "{count QueuedTransaction.countMax}",
              "Together they must fit `command-max`."),
        Limit("Keys that a connection watches", "{count TransactionCommands.watchesMax}"),
        Limit("Keys of a transaction or script", "{count Transactions/Transaction.keysMax}",
              NOT_ATOMIC),
        Limit("What a transaction stores", "{size Transactions/Driver.writtenSizeMax}", NOT_ATOMIC),
        Limit("The values that a transaction locks on one shard", "{size transaction_values}",
              "The limit is the shard's object cache, or four times `value-max`, if that is "
              "more. A large collection counts as {size BranchBudget.collectionSizeMax}. "
              + NOT_ATOMIC),
        Limit("Existing strings that a transaction rewrites on one shard, as `EXPIRE` does",
              "{size transaction_values}", "The limit is four times `value-max` if that is more."),
        Limit("What a transaction writes to several linearizable keys",
              "{size TransactionStep.recordsSizeMax}"),
        Limit("Keyspace notifications of a transaction, for one key", "{count Branch.eventsMax}",
              "Later ones are dropped."),
        Limit("The run time of a script", "{setting script-time-limit-ms}",
              "The script is aborted. Waiting for locks does not count, and the scripts of one "
              "`MULTI` block share the time."),
        Limit("The memory of a script", "{setting script-memory-max}",
              "The script is aborted. The messages that it publishes may take as much again."),
        Limit("The reply of a script", "{setting client-output-limit}",
              "Tables that are nested more than {count script_depth} deep are replaced by an "
              "error."),
        Limit("The source of a script or library", "{size ScriptTable.bodySizeMax}",
              "A script must compile in about {count compile_ms} ms, and a library must load in "
              "about {count load_ms} ms."),
        Limit("Scripts that run at once on a shard", "{count ScriptDesk.runningMax}",
              "Further ones wait, and get `OVERLOADED` at their time limit."),
        Limit("Scripts that a node remembers",
              "{count ScriptTable.countMax}, of {size ScriptTable.sizeMax} together",
              "`SCRIPT LOAD` and `EVAL` each have this much. The least recently used are dropped."),
        Limit("Function libraries",
              "{count FunctionCatalog.librariesMax}, of {size FunctionCatalog.sizeMax} together"),
    ],
    "limits-documents": [
        Limit("A JSON document", "{setting value-max}",
              "Each top-level member counts {size CellTable.entryOverhead} more than its length."),
        Limit("Nested arrays and objects", "{count JSONText.depthMax} levels"),
        Limit("A path", "{size JSONPath+Parsing.sizeMax}",
              "Its filters may be nested {count JSONPath+Parsing.depthMax} deep, and it may "
              "select {count PathEvaluator.matchesMax} values."),
        Limit("A regular expression in a path", "{count RegexSyntax.depthMax} levels of groups",
              "It may compile to {count RegexProgram.statesMax} states, which large repetition "
              "counts can exceed. Matching it counts as work of the path."),
        Limit("The work of evaluating a path", "grows with the document",
              "A path with `..` or filters can read the same values many times. It is rejected "
              "as too expensive once it has read about {size small_path_work} in a document of 1 "
              "KiB, or {size large_path_work} in a document of 1 MiB. Name the members that you "
              "need instead."),
        Limit("Values that one `JSON.MSET` sets", "{count MultiDocumentCommands.countMax}",
              "Each path with a wildcard, slice or filter reads the document again, and the "
              "command fails once that adds up to about {size DocumentDraft.workMax}."),
        Limit("Indexes", "{count Membership/Indexes.countMax}",
              "Their definitions may have {size Membership/Indexes.sizeMax} together."),
        Limit("An index", "{count IndexSchema.fieldsMax} fields",
              "It may have {count IndexSchema.prefixesMax} prefixes."),
        Limit("A vector", "{count VectorFormat.dimensionsMax} dimensions"),
        Limit("A text or tag value in an index", "{size RowBuilder.sizeMax}",
              "A larger value is still found, but every query on its field has to read it."),
        Limit("Terms of one key in an index", "{count RowBuilder.termsMax} in a field",
              "A key with more, or with more than {size RowBuilder.postingsSizeMax} of index "
              "entries, is still found, but every query on the field has to check it."),
        Limit("The values that `SORTBY` orders", "{size Ranking.sortKeysSizeMax}",
              "Only those of the results up to the end of the `LIMIT` count."),
        Limit("An `FT.SEARCH` or `FT.AGGREGATE` command, with its parameters",
              "{size ClientSession+Commands.argumentBytesMax}",
              "It may have {count ClientSession+Commands.argumentsMax} arguments, counting its "
              "name."),
        Limit("A query", "{count QueryParser.leavesMax} terms and ranges",
              "It may be nested {count QueryParser.depthMax} deep. Its parameters may have "
              "{size QueryParser.substitutedSizeMax}, each counted as often as it is used."),
        Limit("A wildcard pattern or fuzzy term", "{size QueryParser+Text.patternSizeMax}",
              "A phrase may have {count QueryParser+Text.patternSizeMax} words."),
        Limit("The work of matching one key against a query",
              "{size Matcher.workMax} of compared text",
              "Each term or pattern is compared with the key's values, so a query with many of "
              "them can be rejected as too expensive on a large key."),
        Limit("The offset plus the count of `LIMIT`", "{count SearchRequest.resultsMax}"),
        Limit("Nearest vectors that `KNN` returns", "{count SearchRequest.passCountMax}"),
        Limit("The rows and groups that an aggregation holds",
              "{size RequestLimits.replySizeMaxFloor}",
              "A larger `client-output-limit` raises it."),
        Limit("Nesting in an expression of an aggregation",
              "{count ExpressionParser.depthMax} levels"),
        Limit("The work of an aggregation's expressions", "grows with the rows",
              "Expressions that process a large value many times over are rejected."),
        Limit("A row of an aggregation", "{count Columns.countMax} properties",
              "It may belong to {count Grouping.combinationsMax} groups."),
        Limit("Open cursors of aggregations on a node", "{count Cursors.countMax} for each index",
              "Those of all indexes may hold {size Cursors.sizeMax} together. A cursor is closed "
              "after {seconds AggregateRequest.idleMsMax} without use."),
    ],
    "limits-cluster": [
        Limit("Members", "{count Topology.membersMax}"),
        Limit("Partitions", "{count HashSlots/Slot.slotCount}"),
        Limit("The replication factor, n", "{count Topology.replicasRange}",
              "With several regions, n times their number may be "
              "{count PlacementTable.replicasMax}."),
        Limit("Members that one `martletctl forget` removes",
              "{count TopologyChange.forgottenMax}"),
        Limit("Keyspaces", "{count Membership/Keyspaces.countMax}",
              "A prefix may have {size Membership/Keyspace.prefixSizeMax}."),
        Limit("[Size bounds](caches.md)", "{count SizeBound.countMax}"),
        Limit("Policies of the [change stream](changes.md)", "{count ChangeStream.policiesMax}",
              "Changes can be kept for {seconds ChangeStream.retentionRange}."),
        Limit("ACL users", "{count UserRecords.countMax}",
              "A name may have {size UserRecords.nameSizeMax}, one user's rules "
              "{size UserRecords.definitionSizeMax}, and all rules {size UserRecords.sizeMax}."),
        Limit("Client connections of a node", "{setting maxclients}"),
        Limit("Requests in flight on a shard", "{count ShardSettings.inFlightMax}",
              "Further ones get [`OVERLOADED`](operations.md#overload), also while the writes in "
              "flight have {size writes_in_flight}."),
        Limit("Requests that wait for the disk on a shard", "{count ShardSettings.parkedMax}",
              "Further ones get `OVERLOADED`, also while the waiting values have "
              "{size waiting_bytes}."),
        Limit("Data that is queued for another node", "{setting peer-queue-max}",
              "Beyond it, that node counts as unreachable."),
        Limit("A TLS handshake", "{seconds TLSAcceptor.timeoutMs}",
              "It may have {size TLSSession.handshakeBytesMax}. Each shard runs "
              "{count TLSAcceptor.handshakesMax} at once on a port."),
        Limit("Connections to the admin port", "{count HTTPConnections.countMax}",
              "The body of a request may have {size HTTPServer.bodyBytesMax}."),
        Limit("The part of a command that `MONITOR` shows", "{size MonitorEvent.shownSizeMax}"),
        Limit("A collection that `martletctl restore --replace` replaces atomically",
              "{size KeyRestore.atomicSizeMax}", "A larger one is [written in parts](backups.md)."),
        Limit("[Jobs](jobs.md) that a node runs at once", "{count JobBoard.runningMax}"),
        Limit("The result of a job", "{count JobSpec.topMax} `TOP` keys",
              "Prefixes are shortened until there are at most {count Jobs/Groups.countMax} "
              "groups."),
        Limit("One Lua call of a job", "{seconds LuaRun.limitNs}",
              "Its value may have {size LuaRun.valueBytesMax} and {count job_depth} levels of "
              "tables."),
        Limit("A key that is tracked as a hot key", "{size HotKeySketch.keySizeMax}"),
    ],
}
# fmt: on


def derived(source: Constants) -> dict[str, int]:
    named, inline = source.named, source.inline
    reply = named("RequestLimits.replySizeMaxFloor")
    removal = inline("EvaluationInput", "removalSizeMax: Int { {} * min(") * reply
    pending_entry = 2 * (
        named("CellTable.entryOverhead")
        + inline("StreamGroupCommands", "pendingEntrySize = 2 * (Value.elementOverhead + {})")
    )
    restore = inline("RDB/DumpPayload", "expandedSizeMax = max({}, 4 * valueSizeMax)")

    def path_work(size: int) -> int:
        cap = inline("PathEvaluator", "shared = min({},")
        base = inline("PathEvaluator", ", ({}) + ")
        reads = inline("PathEvaluator", " << 10) + {} * text.bytes.count)")
        extra = inline("PathEvaluator", "max(sharers, 1) + {} * text.bytes.count")
        return (min(cap, base + reads * size) + extra * size) >> 20 << 20

    return {
        "sibling_bytes": inline("ShardSettings", "siblingBytesMax: Int { max({}, valueSizeMax)"),
        "collection_reply": inline("EvaluationInput", "sizeMax = max(valueSizeMax, {})"),
        "multi_key_read": source.default("client-memory")
        // inline("ClientSession+Memory", "clientMemoryBytesMax / {} * 3,") * 3,
        "removal": removal,
        "distinct_picks": inline("RandomPicks", "most = {} * Self.repeatedCountMax")
        * named("RandomPicks.repeatedCountMax"),
        "sort_weights": inline("SortPlan", "? {} * options.replySizeMax") * reply,
        # The table has one bit for each pair of bytes.
        "lcs_input": math.isqrt(8 * named("SubsequenceRequest.tableSizeMax")),
        "restore_bytes": restore,
        "restore_elements": restore // named("ValueBudget.bytesPerElement"),
        "consumer_entries": removal // pending_entry,
        "transaction_values": inline("BranchBudget", "Int { max({}, 4 * valueSizeMax)"),
        "script_depth": inline("CLua/output", "#define REPLY_DEPTH_MAX {}"),
        # A slice is half a millisecond.
        "compile_ms": named("ScriptEngine.compileSlicesMax") // 2,
        "load_ms": named("ScriptEngine.registerSlicesMax") // 2,
        "small_path_work": path_work(1 << 10),
        "large_path_work": path_work(1 << 20),
        "writes_in_flight": inline("ShardSettings", "static let writeBytesMax = {}"),
        "waiting_bytes": inline("ShardSettings", "static let parkedBytesMax = {}"),
        "job_depth": inline("LuaRun", "if depth > {} then"),
    }


def regions(root: Path, configuration: str) -> dict[str, str]:
    """`configuration` is the output of `martlet --print-config`."""
    source = Constants(root, configuration)
    values = derived(source)

    def fill(match: re.Match[str]) -> str:
        kind, name = match.groups()
        if kind == "setting":
            show = duration if name.endswith("-ms") else count if name == "maxclients" else size
            return f"`{name}`, by default {show(source.default(name))}"
        value = values[name] if name in values else source.named(name)
        if kind == "seconds":
            ms = value // 10**6 if "Ns" in name else value if "Ms" in name else value * 1000
            return duration(ms)
        return size(value) if kind == "size" else count(value)

    placeholder = re.compile(r"\{(count|size|seconds|setting) (\S+?)\}")
    return {
        region: table(
            ["What", "Limit", "Notes"],
            [[placeholder.sub(fill, cell) for cell in row] for row in rows],
        )
        for region, rows in TABLES.items()
    }


def count(value: int) -> str:
    return f"{value:,}"


def size(value: int) -> str:
    for unit, factor in (("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10)):
        if value % factor == 0:
            return f"{value // factor:,} {unit}"
    return f"{value:,} bytes"


def duration(ms: int) -> str:
    units = (("day", 86_400_000), ("hour", 3_600_000), ("minute", 60_000), ("second", 1000))
    for unit, factor in units:
        if ms % factor == 0:
            return f"{ms // factor:,} {unit}{'' if ms == factor else 's'}"
    return f"{ms:,} ms"
