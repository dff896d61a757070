internal import MartletConsensus
internal import MartletEngine
internal import MartletInjection

/// Which of the machines makes a mistake on purpose.
enum Mistake: Sendable {
    case none
    case ofShards(InjectedBug)
    case ofLog(InjectedBug)
    /// None, in a run that has all that this one needs: whatever breaks there is not its fault.
    case avoided(InjectedBug)
    /// None, in a run that has these.
    case emphasis(Needs)

    /// The same run without the mistake.
    var avoided: Mistake {
        guard case .ofShards(let bug) = self else { return .none }
        return .avoided(bug)
    }

    /// The bug that the run is made with.
    var injectedBug: InjectedBug? {
        switch self {
        case .ofShards(let bug), .ofLog(let bug): bug
        case .none, .avoided, .emphasis: nil
        }
    }

    private var ofShards: InjectedBug? {
        switch self {
        case .ofShards(let bug), .avoided(let bug): bug
        case .none, .ofLog, .emphasis: nil
        }
    }

    /// What a run must have for a mistake to show at all. Where one is looked for, each run has it.
    struct Needs: OptionSet {
        let rawValue: Int

        /// Three replicas at least, of which a majority reads and writes.
        static let quorums = Needs(rawValue: 1)
        /// Acknowledgements that tell of an fsync.
        static let durability = Needs(rawValue: 2)
        /// Contexts that are full, and are cut.
        static let fullContexts = Needs(rawValue: 4)
        /// Nodes that hold no copy of a key, and may write it alone.
        static let fallbacks = Needs(rawValue: 8)
        /// Clients who write to one key at the same moment, and nobody else: who does something
        /// else costs time, and gives an excuse for what they see.
        static let contests = Needs(rawValue: 16)
        /// Nobody who compares what replicas hold, and sends what was missed after all.
        static let noTrees = Needs(rawValue: 64)
        /// Tombstones that go soon.
        static let purges = Needs(rawValue: 128)
        /// Passes that do little before the rest waits for a turn.
        static let turns = Needs(rawValue: 32)
        /// Trees whose leaves become finer.
        static let finerTrees = Needs(rawValue: 256)
        /// Requests that may last longer than a stage of a move.
        static let patience = Needs(rawValue: 512)
        /// Partitions that are copied in bulk, slowly; and such as come key by key.
        static let seeds = Needs(rawValue: 1024)
        static let noSeeds = Needs(rawValue: 2048)
        /// Keyspaces with an n of their own.
        static let tiers = Needs(rawValue: 4096)
        /// Admins who give them an r and a w that are just enough for that n.
        static let tightQuorums = Needs(rawValue: 8192)
        /// No other replica that has synced what one has shown too early.
        static let oneReplica = Needs(rawValue: 16_384)
        /// Clients of collections.
        static let collections = Needs(rawValue: 1 << 21)
        /// A small cluster, busy clients on few keys, and hardly any faults but the triggers. Such
        /// runs are short, and give the checkers few excuses.
        static let focus = Needs(rawValue: 1 << 22)
        /// More nodes than replicas, so that commands are forwarded and fallback nodes keep hints.
        static let spareNodes = Needs(rawValue: 1 << 23)
        /// Quorums in which only primaries count.
        static let primaryQuorums = Needs(rawValue: 1 << 24)
        /// A cache so small that most commands read the disk.
        static let smallCache = Needs(rawValue: 1 << 25)
        /// Purges that take less time than a stage of a move, or a short partition.
        static let quickPurges = Needs(rawValue: 1 << 26)
        /// Writes that wait for all replicas.
        static let writesToAll = Needs(rawValue: 1 << 27)
        /// A long run with few faults, so that moves and flushes get through.
        static let longRun = Needs(rawValue: 1 << 28)
        /// Plans that are often paused, beside many keys of which some stay deleted.
        static let pauses = Needs(rawValue: 1 << 29)
        /// A flush while a node is down.
        static let missedFlushes = Needs(rawValue: 1 << 30)
        /// Only sessions, which race on ordered keys while at most one node is down.
        static let races = Needs(rawValue: 1 << 31)
        /// Only sessions on linearizable keys.
        static let logs = Needs(rawValue: 1 << 32)

        /// The workloads of sessions.
        static let sessions = Needs(rawValue: 1 << 33)
        /// Only cluster-wide jobs and their writers; and jobs that read one replica.
        static let jobs = Needs(rawValue: 1 << 34)
        static let fastJobs = Needs(rawValue: 1 << 35)
        /// A few seconds without new faults, in which tombstones are purged.
        static let lull = Needs(rawValue: 1 << 37)
        /// Writes that are replicated long before they are synced.
        static let lateSyncs = Needs(rawValue: 1 << 38)
        /// Transactions on strict keys under faults.
        static let atomicity = Needs(rawValue: 1 << 50)
        /// A consumer of the change stream.
        static let changes = Needs(rawValue: 1 << 55)
        /// Several regions, with changing scopes; and the removal of one.
        static let regions = Needs(rawValue: 1 << 56)
        static let regionRemoval = Needs(rawValue: 1 << 57)

        /// Only the workload `Backlog`, and only the triggers as faults.
        static let backlogs = Needs(rawValue: 1 << 60)

        static let emphases: Needs = [.races, .logs, .jobs, .atomicity]

        /// Which of the quorums that a plan chooses from; nil for any.
        var kindOfQuorums: Int? {
            if contains(.fallbacks) { return 0 }
            if contains(.writesToAll) { return 1 }
            if contains(.primaryQuorums) { return 2 }
            return contains(.quorums) ? 4 : nil
        }
    }

    /// The workloads that show the bug soonest; nil for any.
    var features: [Feature]? {
        switch ofShards {
        case .sharesExclusiveLocks, .overwritesLockedKeys,
            .unlocksBeforeWriting, .releasesWatchedKeys,
            .readsWithoutConfirming, .acknowledgesUnsynced:
            [.registers]
        // A late write to a register can pass for one with an unknown outcome.
        case .appliesUncommitted: [.queues, .streams, .bank]
        case .readsPassTransactions, .transactionsAlwaysWait, .dropsLocksOfLostDrivers,
            .ignoresOtherArbiters, .reroutesSteps, .queuesStepsBehindWaiters, .forgetsIntents,
            .tearsAfterRestart, .dropsIntents, .forgetsDecisionEarly, .commitsWithoutDecision,
            .reordersGroups:
            [.transfers]
        case .trustsUnreadableArbiter: [.registers, .queues]
        case .readsYoungValues: [.strings]
        case .cutsDuringCommits: [.transfers, .pairs]
        case .wakesNewestWaiter, .leaverKeepsTurn, .waitsAtFormerHome: [.waiters]
        case .expiresWithoutLogging: [.locks]
        case .publishesOwnExpiry, .purgesHeldKeys: [.leases]
        case .evictsLocally, .evictsOtherKeys: [.caches]
        case .skipsTransactionOnce: [.strings, .sets]
        case .journalsOnlyOwnWrites, .journalsAtOneReplica: [.registers, .sets]
        default: nil
        }
    }

    var needs: Needs {
        if case .emphasis(let needs) = self { return needs }
        guard let bug = ofShards else { return [] }
        return switch bug {
        // A second replica would refuse the read for its intent.
        case .readsPassTransactions: [.races, .spareNodes, .oneReplica]
        case .sharesExclusiveLocks, .overwritesLockedKeys,
            .transactionsAlwaysWait, .dropsLocksOfLostDrivers,
            .ignoresOtherArbiters, .reroutesSteps, .queuesStepsBehindWaiters,
            .unlocksBeforeWriting, .releasesWatchedKeys, .wakesNewestWaiter, .leaverKeepsTurn,
            .waitsAtFormerHome, .readsYoungValues, .reordersGroups, .trustsUnreadableArbiter:
            .races
        case .appliesUncommitted, .readsWithoutConfirming, .adoptsOwnLog,
            .trustsOwnStore, .acknowledgesUnsynced, .expiresWithoutLogging, .forgetsIntents:
            .logs
        case .tearsAfterRestart, .dropsIntents, .forgetsDecisionEarly, .commitsWithoutDecision,
            .cutsDuringCommits:
            [.atomicity, .spareNodes]
        case .skipsRepeatedKeys, .skipsTransactionOnce, .splitsBlocks, .hidesScriptWrites,
            .storesRefusedWrites, .publishesOwnExpiry, .evictsLocally, .evictsOtherKeys:
            [.focus, .sessions]
        case .purgesHeldKeys: [.focus, .sessions, .quickPurges]
        case .fallbacksReplaceLivePrimaries: [.focus, .sessions, .backlogs, .spareNodes]
        case .writesBesideLaggingReplica: [.focus, .sessions, .backlogs]
        case .globalKeysFallBack: [.focus, .sessions, .backlogs, .regions]
        // A fallback node journals nothing, so a write that it coordinates is never reported.
        case .journalsOnlyOwnWrites: [.focus, .sessions, .changes, .spareNodes, .oneReplica]
        case .journalsAtOneReplica: [.focus, .sessions, .changes, .lateSyncs]
        case .checksBeforeSync: [.focus, .quorums, .durability]
        case .repliesBeforeSync: [.oneReplica, .durability]
        case .takesWrittenForDurable: .durability
        case .takesCutForForgotten: [.focus, .fullContexts, .fallbacks]
        case .finerTreesMissStores: [.focus, .finerTrees]
        case .dropsRefusedHints, .dropsChangedHints, .hintsBeforeStoring, .skipsReadRepair: .noTrees
        case .keepsNothingAtDeadline: [.focus, .noTrees]
        case .handsOverBeforeStoring: [.focus, .noTrees, .spareNodes, .oneReplica, .durability]
        case .mergesThePast: [.focus, .quickPurges, .lull]
        case .treesOutlivePurge, .retiresLiveActors, .watermarkFollowsClock: .purges
        case .purgesAtOnce, .purgesByMajority, .purgeReusesActors: [.focus, .purges]
        case .purgesBeforeHints: [.focus, .spareNodes, .quickPurges]
        case .expiresUnseenIncrements: [.purges, .quorums]
        case .standInGoesOn, .standInReusesActors: [.focus, .fallbacks]
        case .takesTwice: [.focus, .spareNodes]
        case .ignoresPr: [.focus, .spareNodes, .primaryQuorums, .noTrees]
        case .takesCorruptForAbsent, .healsFromOne: [.focus, .quorums, .smallCache, .noTrees]
        case .trustsTreesOfDamage: [.focus, .smallCache]
        case .continuesLife, .ignoresSeenStamps: .focus
        case .servesUnconfirmed: [.focus, .fallbacks, .longRun, .missedFlushes]
        case .mergeDropsConcurrentAdds, .appliesPatchesOutOfOrder, .keepsRemovedCells:
            [.collections, .quorums]
        case .retiresActorsEarly: [.focus, .collections, .quorums, .lateSyncs, .longRun]
        case .removalBeatsUnseenAdd: [.collections, .fallbacks]
        case .purgesLiveCollections: [.collections, .purges]
        case .believesNewcomers, .verifiesWithOne, .movesNoTombstones: .noSeeds
        case .seedsWithoutTree: .seeds
        case .purgesWhileSeeding: [.focus, .seeds, .quickPurges, .pauses]
        case .countsStandInsForAll: [.focus, .spareNodes, .writesToAll, .durability, .longRun]
        case .dropsWhileRead: [.focus, .spareNodes, .quorums]
        case .shedsNothing, .sharesMissStores: .tiers
        case .lowersQuorumsEarly: [.quorums, .tiers, .tightQuorums]
        case .keepsNumbersAcrossRegions, .choosesScopeByNode, .countsRemoteHints,
            .changesScopeAtOnce, .answersEachLocally, .skipsRegionsIfUnchanged:
            [.focus, .regions]
        case .decidesInOwnRegion: [.focus, .regions, .regionRemoval]
        case .skipsDrain: [.quorums, .patience]
        case .overtakesInTurns, .loadsChangeOrder: .turns
        case .coversSuccessors, .coversAtOnce, .actsInContests, .readsShowUnderWay:
            [.focus, .quorums, .contests]
        case .ignoresUncovered, .deadlineAsksNobody: [.focus, .quorums, .noTrees]
        case .repairsAfterAnswer, .getAsksNobody, .deleteAsksNobody, .conditionAsksNobody,
            .changeAsksNobody:
            .quorums
        default: []
        }
    }

    /// What goes wrong more often where a mistake is looked for that shows only then.
    var triggers: [Fault] {
        switch ofShards {
        case .healsUnderOldActor, .countsOverStores, .trustsTreesOfDamage, .stopsAtDamage:
            [.corruption]
        case .healsFromOne, .takesCorruptForAbsent: [.corruption, .loss, .cut]
        case .ignoresSeenStamps: [.clockSkew, .clockJump, .crash]
        case .mergesThePast: [.diskPutBack]
        case .continuesLife: [.diskPutBack, .isolation]
        case .purgesBeforeHints, .purgesByMajority: [.isolation, .oneWayCut]
        case .purgesAtOnce: [.stragglers]
        case .repliesBeforeSync: [.blackoutAfterRead]
        case .checksBeforeSync: [.blackoutAfterRead, .slowDisk]
        case .readsShowUnderWay, .repairsAfterAnswer: [.isolationAfterRead]
        case .standInGoesOn, .removalBeatsUnseenAdd: [.isolation]
        case .standInReusesActors: [.isolation, .split, .crash]
        case .takesTwice: [.duplication]
        case .journalsOnlyOwnWrites: [.isolation, .crash]
        case .journalsAtOneReplica: [.delay, .loss]
        case .acknowledgesUnsynced, .tearsAfterRestart, .dropsIntents, .forgetsDecisionEarly,
            .commitsWithoutDecision, .retiresActorsEarly:
            [.blackout]
        case .appliesUncommitted, .readsWithoutConfirming:
            [.oneWayCut, .cut, .isolation, .crash]
        case .expiresWithoutLogging: [.clockJump]
        case .storesRefusedWrites: [.nearlyFull]
        case .fallbacksReplaceLivePrimaries: [.catchingUp, .catchingUp, .nearlyFull]
        case .writesBesideLaggingReplica: [.catchingUp]
        case .publishesOwnExpiry: [.stop, .isolation]
        case .takesCutForForgotten: [.isolation, .stop]
        case .handsOverBeforeStoring: [.isolation, .slowDisk, .powerLoss]
        case .servesUnconfirmed: [.crash]
        case .ignoresPr: [.cut, .split]
        case .skipsDrain, .keepsNothingAtDeadline: [.loss]
        case .ignoresUncovered, .deadlineAsksNobody: [.loss, .cut]
        case .purgesWhileSeeding: [.slowDisk]
        case .countsStandInsForAll: [.isolation, .slowDisk]
        case .dropsWhileRead, .coversSuccessors, .coversAtOnce, .actsInContests,
            .purgeReusesActors:
            [.delay]
        case .finerTreesMissStores: [.slowDisk]
        default: []
        }
    }
}

extension Cluster.Options {
    /// Gives the cluster what the mistake needs.
    mutating func provide(_ needs: Mistake.Needs) {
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
        if needs.contains(.turns) { bounds.heavyWork = bounds.heavyWork ?? 400 }
        if needs.contains(.fallbacks) {
            nodes = max(5, nodes)
            n = 2
        }
    }
}
