/// Every reason for which a checker does not judge a result.
enum Excuse: String, CaseIterable {
    case availableMode = "available mode"
    case orderedUnderFaults = "ordered mode during faults"
    case majorityGone = "majority of the primaries gone"
    case flushed = "concurrent flush"
    case repeatedAfterFlush = "write repeated after a flush"
    case copiesLost = "acknowledged copies lost"
    case logMajorityLost = "majority of a log lost"
    case nearDeadline = "close to the deadline"
    case tornByFaults = "transaction interrupted by several faults"
    case tornBeforeIntents = "transaction torn below feature level 4"
    case bulk = "bulk command above the key limit"
    case searchTooLong = "too many orders to search"
    case contextPruned = "causal context pruned"
    case corruptCopy = "corrupt copy"
    case corruptCount = "count with corrupt blocks"
    case unverifiedReplica = "unverified replica"
    case onlyReplicaRestored = "only replica restored"
    case hintTargetLost = "hint for a lost member"
    case weakQuorum = "quorums need not overlap"
    case minorityRead = "read below a majority"
    case replicationFactorChanged = "replication factor changed"
    case failedWriteDuringMove = "failed write during a move"
    case siblingRevealed = "deletion revealed a sibling"
    case subscriberUnreachable = "subscriber possibly unreachable"
    case unknownOutcome = "unknown outcome"
    case otherRegion = "local key in another region"
    case regionLost = "region lost"
    case homeChanged = "home region changed"

    // Limits of the checkers.
    case copyLost = "a copy lost"
    case restoredWrite = "write from a restored disk"
    case dotPruned = "dot possibly pruned"
    case tokenTruncated = "context token truncated"
    case ambiguousWrite = "write not identified by its value"
    case stagedWrite = "write possibly staged"
    case removedWithoutWrite = "expired or purged"
    case tooManyWrites = "too many writes to compare"
    case notModeled = "command not modeled"
    case orderUndecided = "order of plain commands undecided"
    case presenceUnknown = "presence during a scan unknown"
    case partitionMoved = "partition moved"
    case partitionReceived = "partition received"
    case hintNotStored = "exit before hints were stored"
    case replicaAdded = "replica added after a write"
    case notRepaired = "neither read nor compared"
    case staleTree = "Merkle tree of a corrupt record"
    case wrongClocks = "no majority of correct clocks"
    case futureTimestamp = "timestamp from the future"
    case nodeStalled = "node or disk stalled"
    case frameDuplicated = "frame duplicated"
    case possiblyRemoved = "element possibly removed"
    case typeOrTTLConflict = "concurrent type or TTL"
    case cachePinned = "cache entries pinned"

    private static let limits = "internals/excuses.md"

    /// The page and the words of the manual that allow it.
    var source: (page: String, quote: String) {
        switch self {
        case .availableMode:
            ("consistency.md", "Commands through different nodes race, and their writes merge.")
        case .orderedUnderFaults:
            ("consistency.md", "Stays writable. Commands may race, and their writes merge.")
        case .majorityGone:
            ("consistency.md", "Once a majority of a key's primaries is gone, fallback nodes count")
        case .flushed:
            ("internals/testing.md", "A write that overlaps a flush may survive it or not.")
        case .repeatedAfterFlush:
            (
                "consistency.md",
                "A write that is ordered after it may also have been visible before it."
            )
        case .copiesLost: ("consistency.md", "each affected node can lose one interval of writes")
        case .logMajorityLost:
            ("linearizable.md", "forgetting a majority of a partition's replicas")
        case .nearDeadline:
            ("consistency.md", "Each node decides on expiry by its own copy of the cluster clock")
        case .tornByFaults:
            ("transactions.md", "With `available`, clients can then see a part of a transaction")
        case .tornBeforeIntents:
            ("upgrading.md", "a crash of several nodes can leave a part of a transaction")
        case .bulk: ("transactions.md", "It exceeds a limit")
        case .searchTooLong: ("internals/testing.md", "The search gives up after 500,000 states.")
        case .contextPruned:
            (
                "internals/replication.md",
                "Pruning can revive a superseded sibling but never loses a value."
            )
        case .corruptCopy:
            (
                "consistency.md",
                "A copy that cannot be read, or fails its checksum, counts as a replica that did "
                    + "not answer."
            )
        case .corruptCount:
            ("consistency.md", "A member with corrupt blocks can miscount until it is repaired.")
        case .unverifiedReplica:
            (
                "consistency.md",
                "Until then it answers no reads, coordinates nothing and takes no part in "
                    + "tombstone GC."
            )
        case .onlyReplicaRestored:
            (
                "consistency.md",
                "Restoring the only replica of a key undoes its later writes and deletions."
            )
        case .hintTargetLost:
            ("consistency.md", "It then has fewer than w copies until the partition is rebuilt.")
        case .weakQuorum:
            (
                "consistency.md",
                "So while primaries are down, reads see every write only if `pr` + `pw` > n."
            )
        case .minorityRead:
            (
                "consistency.md",
                "At r ≤ n/2, one read can see an unacknowledged write and the next miss it."
            )
        case .replicationFactorChanged:
            ("consistency.md", "Numbers do not follow n, so raise them first")
        case .failedWriteDuringMove:
            (
                "consistency.md",
                "A read can then show it and the next miss it, until hinted handoff or anti-"
                    + "entropy has spread it."
            )
        case .siblingRevealed:
            (
                "consistency.md",
                "A `DEL` that races with both may see and remove only the one that `GET` shows, "
                    + "and the other then appears."
            )
        case .subscriberUnreachable:
            ("messaging.md", "A subscriber misses those published at a node that cannot reach")
        case .otherRegion:
            ("internals/regions.md", "A read of a local key can miss another region's writes.")
        case .regionLost:
            ("internals/regions.md", "A lost region takes along the writes that only it had")
        case .homeChanged:
            (
                "internals/regions.md",
                "While its clients switch to another region, their reads can miss recent writes"
            )
        case .unknownOutcome: ("commands.md", "may have taken effect, or may still")
        case .copyLost:
            (
                Self.limits,
                "A check that relies on every copy does not apply once a disk has lost one."
            )
        case .restoredWrite:
            (Self.limits, "A restored disk can bring back a write that no other replica knows.")
        case .dotPruned:
            (Self.limits, "A pruned context does not show whether a write was superseded or lost.")
        case .tokenTruncated:
            (
                Self.limits,
                "A truncated token can name a write without the values that it superseded."
            )
        case .ambiguousWrite:
            (
                Self.limits,
                "The checkers identify a write by its value, which must exist and be unique."
            )
        case .stagedWrite:
            (Self.limits, "The ledger sees a staged write when it is merged, not when it is made.")
        case .removedWithoutWrite:
            (
                Self.limits,
                "Expiry and tombstone GC remove a value without a write that supersedes it."
            )
        case .tooManyWrites:
            (Self.limits, "Exact checks stop at 16 siblings, 16 unknown increments and 32 writes.")
        case .notModeled:
            (
                Self.limits,
                "The string model omits some commands, and ranges and bits at weak quorums."
            )
        case .orderUndecided:
            (Self.limits, "The search for an order of plain commands has a bounded width.")
        case .presenceUnknown:
            (Self.limits, "A scan may return or omit a key whose presence the history leaves open.")
        case .partitionMoved:
            (
                Self.limits,
                "The checker does not know which replica set a refusal counted during a move."
            )
        case .partitionReceived:
            (
                Self.limits,
                "A node that receives a partition can meet its own dots from an earlier time."
            )
        case .hintNotStored:
            (Self.limits, "A coordinator that exits can forget which replicas missed a write.")
        case .replicaAdded:
            (Self.limits, "A write has hints only for the replicas that its key had then.")
        case .notRepaired:
            (Self.limits, "Without anti-entropy, only keys that are read at `ALL` must converge.")
        case .staleTree:
            (Self.limits, "A Merkle tree includes a corrupt record until the node reads it.")
        case .wrongClocks:
            (
                Self.limits,
                "Without a majority of correct clocks, no bound on disagreement is checked."
            )
        case .futureTimestamp:
            (Self.limits, "A timestamp beyond the drift bound is replaced, so it orders nothing.")
        case .nodeStalled:
            (Self.limits, "Time limits do not apply to a node that is paused or has a slow disk.")
        case .frameDuplicated:
            (Self.limits, "The simulated network duplicates frames, which TCP does not.")
        case .possiblyRemoved:
            (Self.limits, "The final state says nothing about an add that a removal may have seen.")
        case .typeOrTTLConflict:
            (Self.limits, "The collection checker models neither expiry nor conflicts of types.")
        case .cachePinned:
            (Self.limits, "Entries that are in use or not yet written cannot be evicted.")
        }
    }
}
