@testable import MartletSimulator

extension Excuse {
    /// The page and the words of the manual that allow it.
    var source: (page: String, quote: String) {
        switch self {
        case .availableMode:
            ("consistency.md", "Commands through different nodes race, and their writes merge.")
        case .sloppyQuorum:
            ("consistency.md", "Once a majority of a key's primaries is gone, fallback nodes count")
        case .flushed:
            ("internals/testing.md", "A write that overlaps a flush may survive it or not.")
        case .repeatedAfterFlush:
            (
                "consistency.md",
                "A client may so see its value both before and after the flush"
            )
        case .copiesLost: ("consistency.md", "each affected node can lose one interval of writes")
        case .logMajorityLost:
            ("linearizable.md", "forgetting a majority of a partition's replicas")
        case .nearDeadline:
            ("consistency.md", "Each node decides on expiry by its own copy of the cluster clock")
        case .tornByFaults:
            ("transactions.md", "Clients can then see a part of a transaction")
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
        // A limit of the checkers has a row of its own.
        default: ("internals/excuses.md", "| \(rawValue) |")
        }
    }
}
