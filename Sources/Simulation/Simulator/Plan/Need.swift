/// Something that a run must have for an injected bug to show, or that a flag asks for.
enum Need: Sendable {
    // MARK: Cluster

    /// Three nodes, busy clients on few keys, and hardly any faults but those of the `RunSpec`.
    case focus
    /// More nodes than replicas, so that commands are forwarded and fallback nodes keep hints.
    case spareNodes
    /// The same with r = w = 1, so that a fallback node may write alone.
    case fallbacks
    /// Hints that are dropped after a second.
    case fewHints
    case oneReplica
    /// Majorities of at least three replicas; majorities of primaries; w = n.
    case quorums, primaryQuorums, writesToAll
    /// `wal-sync always`, and its opposite.
    case durability, lateSyncs
    /// Causal contexts that reach their limit and are pruned.
    case fullContexts
    /// No anti-entropy, which would repair what the bug does; Merkle trees that are refined.
    case noTrees, finerTrees
    /// A replica that lacks a single key asks for a stream.
    case refills
    /// Tombstones are purged soon; sooner than a stage of a move ends.
    case purges, quickPurges
    /// Passes of the event loop that postpone most of their work.
    case shortPasses
    /// Requests that may last longer than a stage of a move.
    case longTimeouts
    /// Partitions are streamed slowly; they are copied key by key.
    case streaming, noStreaming
    /// Keyspaces with their own n; with an r and a w that only just overlap.
    case tiers, tightQuorums
    /// A cache so small that most commands read the disk.
    case smallCache
    /// Commands that depend on the value go on without a majority.
    case availableAtomicity
    /// The feature level of the last release, where safety depends on locks.
    case previousLevel
    /// Several regions with changing scopes; the removal of one.
    case regions, regionRemoval

    // MARK: Schedule

    /// A long run with few faults, so that moves and flushes complete.
    case longRun
    /// A few seconds without new faults, in which tombstones are purged.
    case lull
    /// Moves that are often paused, beside many keys of which some stay deleted.
    case pauses

    /// Members that join and leave an empty cluster.
    case emptyCluster

    // MARK: Clients

    case collections, renewals
    /// A consumer of the change stream.
    case changes
    /// Only `RacingWriters`.
    case contests
    /// Only sessions; only their `Backlog`, with the faults of the `RunSpec`.
    case sessions, backlogs
    /// Only sessions, which race on ordered keys while at most one node is down.
    case races
    /// Only sessions that contend for one ordered key, while nodes stall past the wait for a lock.
    case stalls
    /// Only sessions on ordered keys, under `RoundFaults`.
    case rounds
    /// Only sessions on linearizable keys.
    case logs
    /// Only transactions on strict keys.
    case atomicity
    /// Only cluster-wide jobs and their writers; jobs that read one replica.
    case jobs, fastJobs
    /// Only queries of indexes and their writers; all of them on `available` keys.
    case searches, racingWrites
}

extension Cluster.Options {
    mutating func provide(_ needs: [Need]) {
        if needs.contains(.focus) { (nodes, n, shards, partitions) = (3, 3, 1, 64) }
        if needs.contains(.spareNodes) { nodes = max(n + 2, nodes) }
        if needs.contains(.smallCache) { cacheBytesMax = 800 }
        if needs.contains(.quorums) {
            nodes = max(3, nodes)
            n = max(3, n)
        }
        if needs.contains(.oneReplica) { n = 1 }
        comparesTrees = !needs.contains(.noTrees)
        if needs.contains(.durability) { acknowledgesDurable = true }
        if needs.contains(.lateSyncs) { acknowledgesDurable = false }
        if needs.contains(.fullContexts) { contextActorsMax = 5 }
        if needs.contains(.purges) { purgeRestMs = 300 }
        if needs.contains(.finerTrees) { bounds.refinesTrees = true }
        if needs.contains(.refills) { bounds.streamsRefills = true }
        if needs.contains(.shortPasses) { bounds.heavyWork = bounds.heavyWork ?? 400 }
        if needs.contains(.fewHints) { hintAgeMsMax = 1000 }
        if needs.contains(.fallbacks) {
            nodes = max(5, nodes)
            n = 2
        }
    }
}
