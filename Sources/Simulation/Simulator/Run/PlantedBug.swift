internal import MartletConsensus
internal import MartletEngine
internal import MartletInjection

/// A mistake that the engine can make on purpose, and how far the simulator may have to search for
/// it: what shows that the checkers would find it if somebody made it by accident.
public struct PlantedBug: Sendable {
    public let name: String
    /// What goes wrong, in one line.
    public let summary: String
    /// Seeds in which it must be found. About ten times what a search usually needs.
    public let seedsMax: Int
    /// The checkers that may find it, by name. A finding of any other checker does not count.
    public let checkers: [String]
    /// The runs that are likely to find it: those of others do not count.
    private let kinds: [RunKind]
    private let mistake: Mistake

    /// How a bug was found.
    public struct Catch: Sendable {
        public var seed: UInt64
        /// Seeds that were run, this one included: those of the kinds that may find it.
        public var seeds: Int
        public var finding: Finding
    }

    /// These take a sequence of events that runs seldom or never draw. `RollbackTests`,
    /// `LogFailoverTests`, `LockRaceTests`, `TrackedExpiryTests` and `FitnessTests` inject them.
    private static let foundByUnitTests: [InjectedBug] = [
        .trustsBeingAlone, .trustsOldPlacement, .stopsAskingForCuts, .takesUnreadableForKept,
        .movesWithoutLog, .restartsCounters, .servesBeforeEmptyEntry, .locksOneArbiter,
        .locksBesideOverwrites, .trustsHomeClock, .countsRestoredReplica, .trustsLaggingArbiter,
    ]

    public static let all = InjectedBug.allCases.filter { !foundByUnitTests.contains($0) }.map {
        bug in
        raftDescription(of: bug).map { PlantedBug(inRaft: bug, $0) } ?? PlantedBug(bug)
    }

    private init(_ bug: InjectedBug) {
        mistake = .ofShards(bug)
        kinds = Self.kinds(for: bug)
        name = "\(bug)"
        checkers = Self.rules(brokenBy: bug).map(\.rawValue)
        (summary, seedsMax) = Self.description(of: bug)
    }

    private init(inRaft bug: InjectedBug, _ description: (String, Int)) {
        mistake = .ofLog(bug)
        kinds = bug == .trustsFewAnswers ? [.restores] : [.agreement, .restores]
        name = "\(bug)"
        checkers = Self.rules(brokenInRaftBy: bug).map(\.rawValue)
        (summary, seedsMax) = description
    }

    /// Runs seeds until one of `checkers` reports a finding; nil if none does in `seedsMax` seeds.
    ///
    /// - Parameters:
    ///   - firstSeed: where the search begins.
    ///   - kind: the only one to look in; nil for those that are likely to show it.
    ///   - knownSeed: one that found the bug earlier. There is no search if it still does.
    public func hunt(
        firstSeed: UInt64, in kind: RunKind? = nil, tryingFirst knownSeed: UInt64? = nil
    ) throws -> Catch? {
        if let knownSeed, let finding = try finding(with: knownSeed) {
            return Catch(seed: knownSeed, seeds: 1, finding: finding)
        }
        let kinds = kind.map { [$0] } ?? kinds
        var seeds = 0
        var seed = firstSeed
        while seeds < seedsMax {
            defer { seed &+= 1 }
            guard kinds.contains(RunKind(of: seed)) else { continue }
            seeds += 1
            guard let finding = try finding(with: seed) else { continue }
            return Catch(seed: seed, seeds: seeds, finding: finding)
        }
        return nil
    }

    private func finding(with seed: UInt64) throws -> Finding? {
        guard let finding = firstCounted(among: try run(seed: seed).findings) else { return nil }
        // A run that breaks without the mistake, too, shows nothing of it.
        let control = try SimulationResult(running: seed, with: mistake.avoided)
        return control.findings.isEmpty ? finding : nil
    }

    /// The first finding that counts as having found this bug.
    func firstCounted(among findings: [Finding]) -> Finding? {
        findings.first { checkers.contains($0.checker) }
    }

    /// Runs one seed on engines that make the mistake.
    public func run(seed: UInt64, eventsMax: Int = 0) throws -> SimulationResult {
        try SimulationResult(running: seed, with: mistake, eventsMax: eventsMax)
    }

    /// What takes clients who send much at once, or flushes, is looked for where there are some.
    private static func kinds(for bug: InjectedBug) -> [RunKind] {
        switch bug {
        case .coversSuccessors, .coversAtOnce,
            .actsInContests, .ignoresUncovered, .readsShowUnderWay, .overtakesInTurns,
            .loadsChangeOrder:
            [.pipelines]
        case .flushKeepsMemory, .repliesBeforeSync, .checksBeforeSync, .treesOutliveFlush,
            .watermarkFollowsClock, .servesUnconfirmed:
            [.flushes]
        case .standInGoesOn, .standInReusesActors, .expiresUnseenIncrements, .takesTwice,
            .takesCorruptForAbsent, .continuesLife, .ignoresPr, .deadlineAsksNobody,
            .handsOverBeforeStoring, .keepsNothingAtDeadline, .ignoresSeenStamps, .healsFromOne,
            .takesCutForForgotten, .finerTreesMissStores, .trustsTreesOfDamage,
            .mergesThePast, .purgesAtOnce, .purgesBeforeHints, .purgesByMajority,
            .purgeReusesActors:
            [.data]
        case .mergeDropsConcurrentAdds, .removalBeatsUnseenAdd, .purgesLiveCollections,
            .appliesPatchesOutOfOrder, .keepsRemovedCells, .retiresActorsEarly:
            [.data]
        case .writesToFormerOnly, .countsStandInsForAll, .believesNewcomers, .dropsWhileRead,
            .keepsWhatIsGiven, .retiresLiveActors, .skipsDrain, .verifiesWithOne,
            .movesNoTombstones, .countsOverUnion, .fencesByNode, .splitStrandsHints,
            .splitMixesTrees, .purgesWhileSeeding, .seedsWithoutTree, .shedsNothing,
            .sharesMissStores, .lowersQuorumsEarly:
            [.moves]
        case .keepsNumbersAcrossRegions, .choosesScopeByNode, .countsRemoteHints,
            .changesScopeAtOnce, .answersEachLocally, .skipsRegionsIfUnchanged, .decidesInOwnRegion:
            [.data]
        default: [.data, .pipelines, .flushes]
        }
    }

    private static func description(of bug: InjectedBug) -> (String, Int) {
        switch bug {
        case .skipsTrustHorizon:
            ("a node counts on under its actor after it may have forgotten dots", 300)
        case .reusesDot: ("a write takes the dot of the write before it", 30)
        case .lastWriterWins: ("merging keeps only the value with the latest stamp", 30)
        case .overwritesInsteadOfMerging: ("a replica takes what it is sent as it is", 30)
        case .answersBeforeSync: ("replicas acknowledge what no fsync covers yet", 100)
        case .answersBeforeQuorum: ("w - 1 replicas are enough for a write", 30)
        case .countsFallbacksForPw: ("a fallback counts for pw", 100)
        case .fallbacksReplaceLivePrimaries:
            ("a coordinator that lags counts fallbacks in place of live primaries", 200)
        case .globalKeysFallBack: ("a fallback completes the quorum of a global key", 50)
        case .writesBesideLaggingReplica:
            ("a pop is stored although it needs a replica that is still copying", 200)
        case .trustsLaggingArbiter: ("an arbiter that has missed a write shows its copy", 1)
        case .dropsHintsEarly: ("a hint goes when it is sent", 200)
        case .dropsChangedHints: ("a hint goes though it has changed since it was sent", 5000)
        case .forgetsHintsAtStart: ("a node that starts forgets the hints it has kept", 100)
        case .countsRefusals: ("a replica that refuses counts as one that has stored", 100)
        case .readsBelowQuorum: ("r - 1 replicas are enough for a read", 200)
        case .tombstoneDropsContext: ("a deletion forgets what the key had seen", 30)
        case .putIgnoresContext: ("DPUT replaces nothing", 30)
        case .putCoversUnseen: ("DPUT replaces what its client never saw", 50)
        case .expiryDropsEntries: ("expiry takes away dots, not only their values", 100)
        case .skipsReadRepair: ("stale replicas are left stale by reads", 400)
        case .repairsAfterAnswer: ("quorum reads answer before they have repaired", 15_000)
        case .takesCorruptForAbsent: ("a corrupt record counts as one never written", 2000)
        case .forwardsTwice: ("a command that may have run is sent to another node", 300)
        case .forwardsOutOfOrder: ("a pipeline's commands are forwarded side by side", 1000)
        case .beginsLate: ("a forwarded command is begun after it was given up", 1000)
        case .takesTwice: ("a forwarded command that comes twice runs twice", 300)
        case .ignoresEpochFence: ("a replica serves a coordinator of another topology", 300)
        case .standInGoesOn: ("a fallback that coordinates goes on under an actor of hints", 4000)
        case .standInCountsEarly: ("a fallback's own hint counts before it is written", 100)
        case .continuesLife: ("a node on a disk that was put back goes on under its actors", 5000)
        case .ignoresKeyspaceW: ("writes go by the node's w, whatever their keyspace says", 30)
        case .ignoresPw: ("writes go without the primaries that they were to reach", 100)
        case .ignoresPr: ("reads go without the primaries that they were to ask", 2000)
        case .getAsksNobody: ("GET looks at its coordinator's own copy only", 1000)
        case .deleteAsksNobody: ("DEL looks at its coordinator's own copy only", 1000)
        case .conditionAsksNobody: ("SET NX, XX, GET and KEEPTTL look at one copy only", 1000)
        case .deadlineAsksNobody: ("EXPIRE and PERSIST look at one copy only", 2000)
        case .changeAsksNobody: ("APPEND and SETRANGE look at one copy only", 1000)
        case .repliesBeforeSync: ("a read shows what no fsync covers yet", 5000)
        case .checksBeforeSync: ("a replica answers a read with what no fsync covers yet", 5000)
        case .handsOverBeforeStoring: ("hints are confirmed before they are written", 2000)
        case .hintsBeforeStoring: ("a fallback confirms a hint before it is written", 300)
        case .readsShowUnderWay: ("reads show writes that no other replica has yet", 5000)
        case .countsOwnEarly: ("a coordinator counts its copy before it is written", 100)
        case .answersLateReads: ("late reads are answered by fewer than r", 1000)
        case .acknowledgesAtDeadline: ("a write whose time is over is acknowledged", 100)
        case .prunesLiveActors: ("a full context forgets actors whose values live", 1000)
        case .overtakesWaiting: ("a command goes before those of its connection that wait", 1000)
        case .readsOvertakeWrites: ("a read goes before a write of its connection", 1000)
        case .flushKeepsMemory: ("what a flush drops stays in memory", 300)
        case .keepsNothingAtDeadline: ("no hint is kept for who lets a write time out", 300)
        case .keepsNothingAfterAnswer: ("no hint is kept for who fails after the answer", 300)
        case .dropsRefusedHints: ("hints that were refused go as if they were taken", 1000)
        case .setCoversNothing: ("SET leaves siblings beside its value", 30)
        case .standInGuesses: ("a fallback that knows nothing says that there is nothing", 2000)
        case .evictsUnwritten: ("what is not written yet is dropped from memory", 300)
        case .standInReusesActors: ("a fallback counts on under an actor of earlier lives", 300)
        case .ignoresUncovered: ("an overwrite leaves what its coordinator had not known", 5000)
        case .coversSuccessors: ("of two overwrites at once each removes what wins over it", 5000)
        case .actsInContests: ("commands build on what an overwrite may yet remove", 5000)
        case .coversAtOnce: ("what an overwrite leaves goes, though it may be later", 5000)
        default: furtherDescription(of: bug)
        }
    }

    /// Of those that are about clocks and stamps, damage and flushes, and what came later.
    private static func furtherDescription(of bug: InjectedBug) -> (String, Int) {
        switch bug {
        case .ignoresSeenStamps: ("a write's stamp may be before what it replaces", 5000)
        case .trustsOwnClock: ("a node goes by its own clock, whatever the others' say", 100)
        case .healsFromOne: ("a damaged record is healed from whoever answers first", 5000)
        case .healsUnderOldActor: ("a healed record goes on under its old actor", 5000)
        case .servesUnconfirmed: ("a node that was away serves what was flushed", 5000)
        case .takesCutForForgotten: ("what was cut from a context is taken for forgotten", 5000)
        case .looksWhereWritten: ("a member is looked for only where the topology has it", 300)
        case .overtakesInTurns: ("a command passes those that wait for a turn", 1000)
        case .loadsChangeOrder: ("a load changes the order of what waits for a turn", 5000)
        case .forgetsLateBatches: ("what tells of a write leaves before a late batch", 1000)
        case .takesWrittenForDurable: ("a batch that is written counts as durable", 1000)
        case .leavesOutOfTurn: ("what has waited for a batch leaves in another order", 100)
        case .treesMissMerges: ("what is merged changes no tree", 100)
        case .treesCountTwice: ("what is merged changes its tree twice", 100)
        case .finerTreesMissStores:
            ("what is stored while a tree becomes finer is missing in it", 3000)
        case .treesComeLate: ("a batch brings what the one before has made of the trees", 300)
        case .treesOutliveFlush: ("a flush leaves the trees as they are", 300)
        case .countsOverStores: ("counting looks away from what is stored meanwhile", 5000)
        case .trustsTreesOfDamage: ("a record that is given back leaves its tree as it was", 1000)
        case .stopsAtDamage: ("going through what is stored ends at a damaged block", 1000)
        case .comparesNothing: ("replicas that differ take each other for the same", 300)
        case .wantsNothingNew: ("replicas are sent what they have, not what they missed", 300)
        case .trustsGuesses: ("a guess at who has missed something stands for ever", 1000)
        case .treesTellExpiry: ("trees tell that a payload was dropped at its deadline", 300)
        case .mergesThePast: ("a disk that was put back brings what was purged", 5000)
        case .purgesAtOnce: ("tombstones go while requests are under way", 5000)
        case .purgesBeforeHints: ("tombstones go while older hints are kept", 5000)
        case .purgesByMajority: ("tombstones go where one replica does not hold them", 2000)
        case .purgeReusesActors: ("a node goes on under actors that were purged", 1000)
        case .treesOutlivePurge: ("a purge leaves the trees as they are", 300)
        case .writesToFormerOnly:
            ("a write needs no number among the replicas to come", 3000)
        case .countsStandInsForAll:
            ("who stands in for a replica to come counts for the others", 3000)
        case .believesNewcomers: ("a node that gets a partition is read before it has it", 300)
        case .dropsWhileRead: ("a partition is dropped while others read it there", 1000)
        case .keepsWhatIsGiven: ("who gives a partition up keeps it", 100)
        case .keepsOldReplicas: ("a request goes on with replicas that hold its key no more", 500)
        case .takesOldStage: ("a replica takes what was sent before its partition's fence", 300)
        case .repairsTheSame: ("replicas are sent what does not differ", 100)
        case .retiresLiveActors: ("members that are gone take their values with them", 300)
        case .countsMissMerges: ("what is merged changes no count of keys", 100)
        case .skipsDrain: ("a move goes on while requests from before are under way", 1000)
        case .verifiesWithOne: ("a newcomer is compared with one replica only", 3000)
        case .movesNoTombstones: ("who gets a partition is sent no tombstones", 300)
        case .countsOverUnion: ("w is counted over former and next replicas together", 3000)
        case .fencesByNode: ("who is behind is refused for partitions that have not changed", 300)
        case .splitStrandsHints: ("only one part of a split partition has its hints", 1000)
        case .splitMixesTrees: ("the parts of a split partition get each other's leaves", 100)
        default: latestDescription(of: bug)
        }
    }

    /// Of those that are about copying in bulk, and keyspaces with an n of their own.
    private static func latestDescription(of bug: InjectedBug) -> (String, Int) {
        switch bug {
        case .watermarkFollowsClock: ("the purge watermark ignores a flush's timestamps", 100)
        case .expiresUnseenIncrements: ("a purged deadline expires a new counter", 300)
        case .appliesPatchesOutOfOrder: ("a patch is applied without the writes before it", 100)
        case .retiresActorsEarly: ("actors are retired without a proof", 3000)
        case .keepsRemovedCells: ("the record of a removed cell stays", 1000)
        case .mergeDropsConcurrentAdds: ("a merge drops one side's concurrent elements", 30)
        case .removalBeatsUnseenAdd: ("a deletion removes elements that it has not seen", 300)
        case .purgesLiveCollections: ("a live collection is purged as a tombstone", 100)
        case .purgesWhileSeeding: ("tombstones go while a newcomer has what they delete", 3000)
        case .seedsWithoutTree: ("what is copied in bulk is in no tree", 100)
        case .shedsNothing: ("a replica keeps keys that have fewer replicas by now", 100)
        case .sharesMissStores: ("stores miss the trees of keys with more replicas", 100)
        case .lowersQuorumsEarly: ("r and w drop before the n that they are meant for has", 1000)
        case .readsPassTransactions: ("a read does not wait for a transaction", 300)
        case .transactionsAlwaysWait: ("a transaction waits for keys in any order", 30)
        case .dropsLocksOfLostDrivers: ("a lost driver's transaction is not recovered", 300)
        case .trustsUnreadableArbiter: ("a lock's holder misses the previous one's write", 300)
        case .ignoresOtherArbiters: ("a new arbiter grants a transaction's key again", 300)
        case .reroutesSteps: ("a transaction's steps miss its branch", 100)
        case .queuesStepsBehindWaiters: ("a commit waits behind a waiter for its lock", 300)
        case .appliesUncommitted: ("an uncommitted entry reaches a store", 3000)
        case .readsWithoutConfirming: ("a deposed leader answers reads", 3000)
        case .adoptsOwnLog: ("a new leader drops committed entries", 3000)
        case .trustsOwnStore: ("a new leader misses applied entries", 3000)
        case .acknowledgesUnsynced: ("an entry is lost with the power", 3000)
        case .expiresWithoutLogging: ("an expired lock revives", 3000)
        case .forgetsIntents: ("a failover unlocks a prepared key", 3000)
        case .sharesExclusiveLocks: ("two coordinators hold a key's lock at once", 30)
        case .overwritesLockedKeys: ("a SET ignores the locks on its key", 100)
        case .unlocksBeforeWriting: ("a lock's release overtakes its write", 100)
        case .releasesWatchedKeys: ("a write comes between WATCH's check and the commands", 300)
        case .wakesNewestWaiter: ("the newest blocked client gets the element", 100)
        case .leaverKeepsTurn: ("a served client does not pass its turn on", 100)
        case .waitsAtFormerHome: ("a blocked client stays with its key's former home", 300)
        case .skipsRepeatedKeys: ("a store onto its own source is no transaction", 300)
        case .skipsTransactionOnce: ("a command under DCALL ONCE is no transaction", 300)
        case .splitsBlocks: ("a command without keys splits its MULTI block", 300)
        case .hidesScriptWrites: ("a script's error after a write says not-done", 100)
        case .storesRefusedWrites: ("a write is stored although its quorum is full", 300)
        case .publishesOwnExpiry: ("a stale replica publishes an expiry", 1000)
        case .cutsDuringCommits: ("a backup does not wait for commits", 300)
        case .evictsLocally: ("an eviction is not replicated", 100)
        case .evictsOtherKeys: ("keys of a nested keyspace are evicted", 100)
        case .journalsOnlyOwnWrites: ("only the coordinator journals a write", 1000)
        case .journalsAtOneReplica: ("only the first replica journals a change", 1000)
        case .purgesHeldKeys: ("a key is purged while a script holds it", 1000)
        case .tearsAfterRestart: ("intents are not loaded after a crash", 1000)
        case .dropsIntents: ("an intent is dropped without its decision", 1000)
        case .forgetsDecisionEarly: ("a decision is removed before its writes", 1000)
        case .commitsWithoutDecision: ("replicated keys commit without a decision", 1000)
        case .readsYoungValues: ("a read without locks mixes two states", 300)
        case .reordersGroups: ("transactions of a group interleave", 300)
        case .keepsNumbersAcrossRegions: ("two of six replicas are a quorum of a global key", 30)
        case .choosesScopeByNode: ("one region takes global keys for local ones", 30)
        case .countsRemoteHints: ("a hint for another region counts for the local quorum", 100)
        case .changesScopeAtOnce: ("keys change their scope without stages", 300)
        case .answersEachLocally: ("w=EACH waits only for its own region", 100)
        case .skipsRegionsIfUnchanged: ("a retried w=EACH removal skips other regions", 100)
        case .decidesInOwnRegion: ("a decision moves while its region is removed", 100)
        // Found in no seed: `--bugs` fails.
        default: ("not described", 0)
        }
    }

    private static func raftDescription(of bug: InjectedBug) -> (String, Int)? {
        switch bug {
        case .forgetsVote: ("a vote is not written down, only its term", 3000)
        case .sendsBeforeStoring: ("messages leave before what they speak of is stored", 1500)
        case .ignoresLogAge: ("a vote is given whatever the candidate's log lacks", 300)
        case .countsLearners: ("what a learner has counts as what a voter has", 1000)
        case .commitsEarlierTerms:
            ("entries of earlier terms are committed by counting who has them", 2000)
        case .truncatesTooMuch: ("a late message takes away the entries after its own", 300)
        case .confirmsTooMuch: ("a follower confirms what its leader has not seen", 300)
        case .adoptsVotersLate: ("other voters are in force only when committed", 500)
        case .changesVotersEarly:
            ("a leader changes voters before it has committed anything", 5000)
        case .changesVotersAtOnce: ("several voters come and go in one step", 500)
        case .trustsRestoredLog:
            ("a node on a restored disk goes on with its old votes and log", 5000)
        case .trustsFewAnswers:
            ("such a node asks one of those that may know what it forgot", 5000)
        case .answersAnswers: ("what a member that has left answers is answered", 5000)
        case .staleLeaderCommits: ("a leader of the past goes on committing", 1000)
        default: nil
        }
    }
}
