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

    /// The same run without the mistake.
    var avoided: Mistake {
        guard case .ofShards(let bug) = self else { return .none }
        return .avoided(bug)
    }

    /// The bug that the run is made with.
    var injectedBug: InjectedBug? {
        switch self {
        case .ofShards(let bug), .ofLog(let bug): bug
        case .none, .avoided: nil
        }
    }

    private var ofShards: InjectedBug? {
        switch self {
        case .ofShards(let bug), .avoided(let bug): bug
        case .none, .ofLog: nil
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
        /// A cluster that grows from a single node.
        static let oneNode = Needs(rawValue: 1 << 20)
        /// Clients of collections.
        static let collections = Needs(rawValue: 1 << 21)

        /// Which of the quorums that a plan chooses from; nil for any.
        var kindOfQuorums: Int? {
            if contains(.fallbacks) { return 0 }
            return contains(.quorums) ? 4 : nil
        }
    }

    var needs: Needs {
        guard let bug = ofShards else { return [] }
        return switch bug {
        case .checksBeforeSync: [.quorums, .durability]
        case .repliesBeforeSync: [.oneReplica, .durability]
        case .takesWrittenForDurable: .durability
        case .takesCutForForgotten: .fullContexts
        case .finerTreesMissStores: .finerTrees
        case .dropsRefusedHints, .dropsChangedHints, .handsOverBeforeStoring, .hintsBeforeStoring,
            .skipsReadRepair:
            .noTrees
        case .mergesThePast, .purgesAtOnce, .purgesBeforeHints, .purgesByMajority,
            .purgeReusesActors, .treesOutlivePurge, .retiresLiveActors,
            .watermarkFollowsClock:
            .purges
        case .stopsAskingForCuts, .takesUnreadableForKept,
            .expiresUnseenIncrements:
            [.purges, .quorums]
        case .trustsBeingAlone, .trustsOldPlacement: [.purges, .oneNode]
        case .standInGoesOn: .fallbacks
        case .mergeDropsConcurrentAdds: [.collections, .quorums]
        case .removalBeatsUnseenAdd: [.collections, .fallbacks]
        case .purgesLiveCollections: [.collections, .purges]
        case .believesNewcomers, .verifiesWithOne, .movesNoTombstones: .noSeeds
        case .seedsWithoutTree: .seeds
        case .purgesWhileSeeding: [.seeds, .purges]
        case .shedsNothing, .sharesMissStores: .tiers
        case .lowersQuorumsEarly: [.quorums, .tiers, .tightQuorums]
        case .skipsDrain: [.quorums, .patience]
        case .overtakesInTurns, .loadsChangeOrder: .turns
        case .coversSuccessors, .coversAtOnce, .actsInContests, .readsShowUnderWay:
            [.quorums, .contests]
        case .coversWhatCameAfter, .ignoresUncovered, .repairsAfterAnswer, .getAsksNobody,
            .deleteAsksNobody, .conditionAsksNobody, .changeAsksNobody, .deadlineAsksNobody,
            .healsFromOne, .ignoresSeenStamps, .countsStandInsForAll:
            .quorums
        default: []
        }
    }

    /// What goes wrong more often where a mistake is looked for that shows only then.
    var triggers: [Fault] {
        switch ofShards {
        case .healsFromOne, .healsUnderOldActor, .countsOverStores, .trustsTreesOfDamage,
            .stopsAtDamage:
            [.corruption]
        case .ignoresSeenStamps: [.clockSkew]
        case .mergesThePast, .trustsBeingAlone, .trustsOldPlacement, .stopsAskingForCuts,
            .takesUnreadableForKept:
            [.diskPutBack]
        case .purgesBeforeHints, .purgesByMajority: [.isolation]
        case .repliesBeforeSync, .checksBeforeSync: [.blackoutAfterRead]
        case .readsShowUnderWay, .repairsAfterAnswer: [.isolationAfterRead]
        case .standInGoesOn, .removalBeatsUnseenAdd: [.isolation]
        case .skipsDrain: [.loss]
        case .purgesWhileSeeding: [.longAbsence]
        case .countsStandInsForAll: [.cut]
        default: []
        }
    }
}

extension Cluster.Options {
    /// Gives the cluster what the mistake needs.
    mutating func provide(_ needs: Mistake.Needs) {
        if needs.contains(.quorums) {
            nodes = max(3, nodes)
            n = max(3, n)
        }
        if needs.contains(.oneReplica) { n = 1 }
        if needs.contains(.oneNode) { (nodes, n) = (1, max(2, n)) }
        comparesTrees = !needs.contains(.noTrees)
        if needs.contains(.durability) { acknowledgesDurable = true }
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
