internal import MartletInjection

extension InjectedBug {
    /// What a bug does, and how the simulator finds it.
    struct Row: Sendable {
        let summary: String
        /// The rules that it breaks by its nature. Side effects, such as a missed time limit in a
        /// confused cluster, do not count as finding it.
        var rules: [Rule] = []
        /// About ten times what a search usually needs.
        var seedsMax = 0
        /// Seeds of other kinds are skipped.
        var kinds: [RunKind] = []
        var spec = RunSpec()
        /// For a bug that random runs seldom reach: the suite that plays its sequence of events.
        var test: String?

        init(_ summary: String, test: String) { (self.summary, self.test) = (summary, test) }

        @inline(never)
        init(
            _ summary: String, _ rules: [Rule], seeds: Int,
            in kinds: [RunKind] = [.data, .pipelines, .flushes], needs: [Need] = [],
            faults: [Fault] = [], features: [Feature]? = nil
        ) {
            (self.summary, self.rules, seedsMax, self.kinds) = (summary, rules, seeds, kinds)
            (spec.needs, spec.faults, spec.features) = (needs, faults, features)
            spec.isBugSearch = true
        }
    }

    var row: Row {
        switch self {
        case .skipsTrustHorizon:
            Row(
                "a node reuses an actor whose dots it may have forgotten", [.uniqueDots], seeds: 300
            )
        case .reusesDot: Row("a write reuses the previous write's dot", [.uniqueDots], seeds: 30)
        case .lastWriterWins:
            Row(
                "a merge keeps only the value with the latest timestamp",
                [.readsExplained, .causalOrder], seeds: 30)
        case .overwritesInsteadOfMerging:
            Row(
                "a replica overwrites its object instead of merging",
                [.removedStaysRemoved, .nothingLost], seeds: 30)
        case .answersBeforeSync:
            Row(
                "replicas and the coordinator acknowledge before the fsync", [.acknowledgements],
                seeds: 100)
        case .answersBeforeQuorum:
            Row("a write succeeds with w - 1 replicas", [.acknowledgements], seeds: 30)
        case .countsFallbacksForPw: Row("a fallback counts for pw", [.acknowledgements], seeds: 100)
        case .globalKeysFallBack:
            Row(
                "a fallback completes the quorum of a global key", [.jobsDeliveredOnce], seeds: 50,
                needs: [.availableAtomicity, .focus, .sessions, .backlogs, .regions])
        case .writesBesideLaggingReplica:
            Row(
                "a pop is stored although it needs a replica that is still copying",
                [.jobsDeliveredOnce], seeds: 1000,
                needs: [.previousLevel, .focus, .sessions, .backlogs], faults: [.catchingUp])
        case .locksAvailableKeysAlone:
            Row(
                "a transaction on available keys locks only its coordinator",
                test: "WithoutMajorityTests")
        case .strictReadsFallBack:
            Row("a fallback node counts for a read of a strict key", test: "WithoutMajorityTests")
        case .runsWithoutMajority:
            Row(
                "a command that depends on the value runs in a minority",
                test: "WithoutMajorityTests")
        case .acceptsUnseenCopy:
            Row("a replica accepts a proposal that has not seen its copy", test: "ProposalTests")
        case .acceptsBesideLocks:
            Row(
                "a replica accepts a proposal while another round has its lock",
                test: "ProposalTests")
        case .acceptsBesideOwnProposal:
            Row(
                "a replica grants locks and accepts proposals beside its own proposal",
                test: "ProposalTests")
        case .choosesByOneAcceptance:
            Row("one acceptance chooses a proposal", test: "ProposalTests")
        case .proposesWithoutOwnLock:
            Row("a round proposes although its own lock has ended", test: "ProposalTests")
        case .proposesWithoutLocks:
            Row("a SET is proposed where one acceptance does not choose it", test: "ProposalTests")
        case .repeatsDoubtfulProposals:
            Row(
                "a command runs again after the connection of its proposal broke",
                test: "ProposalTests")
        case .reusesDoubtfulDots:
            Row(
                "a coordinator reuses the dots of a proposal that it has given up",
                test: "ProposalTests")
        case .unverifiedReplicaAccepts:
            Row("an unverified replica accepts proposals", test: "ProposalTests")
        case .fallsBackWhenSlow:
            Row("a stalled primary counts as a majority that is gone", test: "ProposalTests")
        case .hostIgnoresReceipts:
            Row(
                "a forwarded transaction commits after a retry has ruled it out",
                test: "ForwardedTransactionTests")
        case .hostsPastFlush:
            Row(
                "a forwarded transaction outlives a flush of its receipts",
                test: "ForwardedTransactionTests")
        case .confirmsHeldEpoch:
            Row(
                "a member that holds writes confirms its epoch to a restored one",
                test: "RollbackTests")
        case .keepsNoReceipts:
            Row("a proposal records no receipt of a forwarded command", test: "ProposalTests")
        case .ignoresReleases:
            Row("a late first attempt runs although its receipt was released", test: "BallotTests")
        case .mergesOnAcceptance:
            Row("a replica merges a proposal as it accepts it", test: "BallotTests")
        case .ignoresPromises:
            Row("a replica accepts a ballot below its promise", test: "BallotTests")
        case .forgetsPromises:
            Row("a restart forgets the promises", test: "BallotTests")
        case .forgetsAcceptances:
            Row("a restart forgets the intents", test: "BallotTests")
        case .skipsAdoption:
            Row("a round proposes beside an open intent", test: "BallotTests")
        case .readsPassIntents:
            Row("a read does not wait for an open intent", test: "BallotTests")
        case .directBesideIntent:
            Row("a direct proposal replaces an open intent", test: "BallotTests")
        case .retryRepliesAtOnce:
            Row("a retry that changes nothing replies without a proposal", test: "BallotTests")
        case .keepsStaleGrants:
            Row("a round keeps the grants of a ballot that was raised", test: "BallotTests")
        case .proposesAfterReads:
            Row("a write that depends on other keys needs no decision", test: "ProposalTests")
        case .storesIntentsWithoutLocks:
            Row("a replica stores an intent without its lock", test: "ProposalTests")
        case .skipsLockConfirmation:
            Row(
                "the locks of keys that a transaction has read are not confirmed",
                test: "ProposalTests")
        case .indexesMissMerges:
            Row("merges do not update the indexes", .indexes, seeds: 30, needs: [.searches])
        case .indexesOutliveStreams:
            Row(
                "an index stays complete although its partition is dropped or streamed", .indexes,
                seeds: 300, needs: [.searches])
        case .backfillsOverStores:
            Row(
                "a backfill overwrites the row of a key that was stored meanwhile", .indexes,
                seeds: 1000, needs: [.searches])
        case .indexesLate:
            Row(
                "indexes are updated after a write is acknowledged", [.queriesExact], seeds: 300,
                needs: [.searches])
        case .queriesOneReplica:
            Row(
                "a query asks one replica of each partition", [.queriesExact], seeds: 300,
                needs: [.searches])
        case .scansPassIntents:
            Row(
                "scans and queries read a store that lacks acknowledged intents", [.queriesExact],
                seeds: 300, needs: [.searches])
        case .hidesMissedMessages:
            Row(
                "a subscriber that has missed messages stays connected", [.messagesArrive],
                seeds: 300, needs: [.sessions], faults: [.cut, .isolation], features: [.channels])
        case .comparesOnlyMatches:
            Row(
                "replicas compare only the keys that match the whole query",
                test: "DivergedReplicaTests")
        case .keepsBestBeforeChecking:
            Row(
                "a lead keeps its best keys before they are checked", [.queriesExact], seeds: 1000,
                needs: [.searches])
        case .indexesIncrementsByValue:
            Row(
                "an incremented field is found only by each replica's own sum",
                test: "DivergedReplicaTests")
        case .replacesDocuments:
            Row(
                "a write to one member replaces the whole document", [.queriesExact], seeds: 300,
                needs: [.searches, .racingWrites])

        case .locksDifferingCopy:
            Row(
                "a replica takes a direct prepare although its copy differs",
                test: "DirectPrepareTests")
        case .preparesBelowPromise:
            Row("a replica takes a direct prepare below its promise", test: "AcceptorTests")
        case .preparesBesideIntent:
            Row("a direct prepare passes an open intent", test: "DirectPrepareTests")
        case .directReadsGetNoIntent:
            Row(
                "a direct attempt only checks the keys that it has read", test: "DirectPrepareTests"
            )
        case .directIgnoresOwnCopy:
            Row(
                "a direct branch is prepared although its own copy has changed",
                test: "AcceptorTests")
        case .directAfterDrop:
            Row(
                "a replica takes a direct write after it has dropped an intent",
                test: "AcceptorTests")
        case .forgetsDrops:
            Row(
                "a replica forgets a dropped intent before it has the write",
                test: "AcceptorTests")
        case .keepsRoundsAfterRestart:
            Row(
                "a round counts a replica that has restarted since its start",
                test: "AcceptorTests")
        case .readsPassWriteLocks:
            Row(
                "a replica serves a read beside a transaction's write lock",
                test: "AcceptorTests")
        case .adoptsLowest: Row("a round adopts the lowest open intent", test: "KeyRoundTests")
        case .coordinatorSkipsPromise:
            Row("a coordinator proposes below its own promise", test: "AcceptorTests")
        case .firstAttemptIgnoresReceipt:
            Row("a late first attempt runs although its retry has", test: "BallotTests")
        case .acceptsDuplicateProposals:
            Row(
                "a replica accepts a second copy of a proposal that it has refused",
                test: "AcceptorTests")
        case .acceptsWithoutBase:
            Row("a replica accepts a patch whose base it lacks", test: "AcceptorTests")
        case .locksAfterDrop:
            Row(
                "a replica grants the lock of a round that began before it dropped an intent",
                test: "AcceptorTests")
        case .earlyRoundEndsDrop:
            Row("a round from before a dropped intent counts as its repair", test: "AcceptorTests")
        case .adoptsWithoutBase:
            Row("a coordinator adopts a patch whose base it lacks", test: "AcceptorTests")
        case .purgeForgetsVersion:
            Row(
                "a purge does not raise the floor to the tombstone's version", test: "AcceptorTests"
            )
        case .learnsFromMinority:
            Row(
                "a round merges its own intent although no majority has shown it",
                test: "BallotTests")
        case .retryOvertakesWrite:
            Row("a retry runs after a later write of its connection", test: "BallotTests")
        case .takesEarlierAttemptsReply:
            Row(
                "a client gets the first attempt's reply although a retry was sent",
                test: "BallotTests")
        case .purgesDoubtfulKeys:
            Row("a purge does not wait for a proposal in doubt", test: "BallotTests")
        case .readsPassDoubts:
            Row(
                "a read shares a round although its connection's write is in doubt",
                test: "BallotTests")
        case .movesPastLastIntent:
            Row("a move does not wait for an intent whose majority is lost", test: "BallotTests")
        case .movesPastIntents:
            Row("a move does not wait for the intents of earlier stages", test: "BallotTests")
        case .commitsWithoutVersion:
            Row("a transaction's write closes no intent", test: "BallotTests")
        case .majorityOfOneSet:
            Row(
                "a majority of one set of a moving partition's replicas suffices",
                test: "VotesTests")
        case .commitsAfterAbort:
            Row("a commit record is stored beside an abort record", test: "DirectPrepareTests")
        case .preparesPastExpiry:
            Row(
                "a direct attempt commits after a key that it has seen has expired",
                test: "DirectPrepareTests")
        case .reordersPipelines:
            Row(
                "a connection's commands on different keys overtake each other",
                [.strictlySerializable], seeds: 300, needs: [.races])
        case .purgesReceipts:
            Row("a purge removes a receipt that a retry needs", test: "BallotTests")
        case .showsUnrecordedExpiry:
            Row("a read shows an expiry that no write has recorded", test: "ProposalTests")
        case .bypassesSlowDecisions:
            Row(
                "an intent is bypassed although its decision's majority is not gone",
                test: "ProposalTests")
        // A hint is one of the w copies of a write.
        case .dropsHintsEarly:
            Row(
                "a hint is deleted when it is sent, not when it is acknowledged", .hints,
                seeds: 200, in: [.data], needs: [.focus, .noTrees], faults: [.flapping, .loss])
        case .dropsChangedHints:
            Row(
                "delivery deletes a hint that has changed since it was sent", .hints, seeds: 5000,
                needs: [.noTrees])
        case .dropsSoleCopies:
            Row(
                "a bound drops hints whose writes no replica has", [.nothingLost], seeds: 2000,
                in: [.data], needs: [.fallbacks, .fewHints])
        case .forgetsHintsAtStart:
            Row("a node ignores its stored hints at startup", [.hintsDelivered], seeds: 100)
        case .countsRefusals:
            Row("a refused write counts as an acknowledgement", [.acknowledgements], seeds: 100)
        case .readsBelowQuorum:
            Row("a read succeeds with r - 1 replicas and pr - 1 primaries", .reads, seeds: 200)
        case .tombstoneDropsContext:
            Row(
                "a tombstone loses the key's causal context", [.removedStaysRemoved, .nothingLost],
                seeds: 30)
        case .putIgnoresContext:
            Row(
                "DPUT supersedes nothing, whatever its context",
                [.causalOrder, .removedStaysRemoved, .readsExplained], seeds: 30)
        case .putCoversUnseen:
            Row(
                "DPUT supersedes everything that the coordinator has, whatever its context",
                [.readsExplained, .causalOrder], seeds: 50)
        case .expiryDropsEntries:
            Row(
                "expiry drops entries with their dots, so nothing can restore them",
                [.readsExplained, .causalOrder], seeds: 100)
        case .skipsReadRepair:
            Row("read repair is skipped", [.replicasEqual], seeds: 400, needs: [.noTrees])
        case .repairsAfterAnswer:
            Row(
                "a quorum read replies before a quorum holds its result", .reads, seeds: 15_000,
                in: [.data], needs: [.focus, .noTrees, .quorums], faults: [.isolationAfterRead])
        case .takesCorruptForAbsent:
            Row(
                "a corrupt record is treated as absent",
                [.monotonicReads, .plainCommands, .nothingLost, .uniqueDots], seeds: 2000,
                in: [.data], needs: [.focus, .quorums, .smallCache, .noTrees],
                faults: [.corruption, .loss, .cut])
        case .forwardsTwice:
            Row(
                "a non-idempotent command that may have run is forwarded to the next replica",
                [.forwardedOnce, .countersExact], seeds: 300)
        case .forwardsOutOfOrder:
            Row("forwarding ignores a connection's order of commands on a key", .order, seeds: 1000)
        case .beginsLate:
            Row(
                "a forwarded command starts after its timeout", [.forwardedOnce, .countersExact],
                seeds: 1000)
        case .takesTwice:
            Row(
                "a duplicated forwarded command runs twice", [.forwardedOnce, .countersExact],
                seeds: 300, in: [.data], needs: [.focus, .spareNodes], faults: [.duplication])
        case .ignoresEpochFence:
            Row(
                "a replica accepts requests from outside its epoch fence", [.fencesHold],
                seeds: 300, needs: [.emptyCluster])
        case .standInGoesOn:
            Row(
                "a coordinating fallback reuses the actor that it finds in hints", [.uniqueDots],
                seeds: 4000, in: [.data], needs: [.focus, .fallbacks], faults: [.isolation])
        case .standInCountsEarly:
            Row(
                "a fallback that coordinates counts its own hint before it is written",
                [.acknowledgements], seeds: 100)
        // A reused dot hides a write, or leaves replicas with different values under one dot.
        case .continuesLife:
            Row(
                "a node reuses its actors on a restored disk", .dots, seeds: 5000, in: [.data],
                needs: [.focus], faults: [.diskPutBack, .isolation])
        case .ignoresKeyspaceW: Row("a keyspace's w is ignored", [.acknowledgements], seeds: 30)
        case .ignoresPw: Row("writes ignore pw", [.acknowledgements], seeds: 100)
        case .ignoresPr:
            Row(
                "reads ignore pr", .reads, seeds: 2000, in: [.data],
                needs: [.focus, .spareNodes, .primaryQuorums, .noTrees], faults: [.cut, .split])
        case .sharesExclusiveLocks:
            Row(
                "a replica grants a lock while another is held",
                [.strictlySerializable], seeds: 30, needs: [.previousLevel, .races],
                features: [.registers])
        case .locksBesideOverwrites:
            Row(
                "a replica grants a lock while its own SET of the key is in flight",
                test: "LockRaceTests")
        case .wakesNewestWaiter:
            Row(
                "the newest blocked client is woken first", [.waitersServed], seeds: 100,
                needs: [.races], features: [.waiters])
        case .leaverKeepsTurn:
            Row(
                "a waiter that leaves with its turn wakes no other", [.waitersServed], seeds: 100,
                needs: [.races], features: [.waiters])
        case .waitsAtFormerHome:
            Row(
                "a waiter learns of its key's new home only at its next renewal", [.waitersServed],
                seeds: 300, needs: [.races], features: [.waiters])
        case .getAsksNobody:
            Row("GET reads only the coordinator's copy", .order, seeds: 1000, needs: [.quorums])
        case .deleteAsksNobody:
            Row(
                "DEL and GETDEL read only the coordinator's copy", .order, seeds: 1000,
                needs: [.quorums])
        case .conditionAsksNobody:
            Row(
                "a conditional SET or GETSET reads only the coordinator's copy", .order,
                seeds: 1000, in: [.pipelines], needs: [.focus, .quorums], faults: [.loss, .cut])
        case .deadlineAsksNobody:
            Row(
                "EXPIRE, PERSIST and GETEX read only the coordinator's copy", .order, seeds: 2000,
                in: [.data], needs: [.focus, .quorums, .noTrees], faults: [.loss, .cut])
        case .changeAsksNobody:
            Row(
                "APPEND, SETRANGE and the bit commands read only the coordinator's copy", .order,
                seeds: 1000, needs: [.quorums])
        case .repliesBeforeSync:
            Row(
                "a read returns data that is not durable yet", .reads, seeds: 5000, in: [.flushes],
                needs: [.oneReplica, .durability], faults: [.blackoutAfterRead])
        case .checksBeforeSync:
            Row(
                "a replica answers a read with data that is not durable yet", .reads, seeds: 5000,
                in: [.flushes], needs: [.focus, .quorums, .durability],
                faults: [.blackoutAfterRead, .slowDisk])
        case .handsOverBeforeStoring:
            Row(
                "a chunk of hints is acknowledged before it is written", .hints, seeds: 2000,
                in: [.data], needs: [.focus, .noTrees, .spareNodes, .oneReplica, .durability],
                faults: [.isolation, .slowDisk, .powerLoss])
        case .hintsBeforeStoring:
            Row(
                "a fallback acknowledges a hint before it is written", [.acknowledgements],
                seeds: 300, needs: [.noTrees])
        case .readsShowUnderWay:
            Row(
                "a read returns a concurrent write that no other replica has yet", .reads,
                seeds: 5000, in: [.pipelines], needs: [.focus, .quorums, .contests],
                faults: [.isolationAfterRead])
        case .countsOwnEarly:
            Row(
                "a coordinator counts its own copy before it is written", [.acknowledgements],
                seeds: 100)
        case .answersLateReads:
            Row("a read that times out returns the responses that it has", .reads, seeds: 1000)
        case .acknowledgesAtDeadline:
            Row("a write that times out is acknowledged", [.acknowledgements], seeds: 100)
        // The pruned value is an acknowledged write that its replicas no longer hold.
        case .prunesLiveActors:
            Row(
                "pruning a context may drop an actor with live values",
                [.acknowledgements, .nothingLost], seeds: 1000)
        case .overtakesWaiting:
            Row(
                "a local command overtakes commands of its connection that wait for replicas",
                .order, seeds: 1000)
        case .readsOvertakeWrites:
            Row("a read overtakes a write of its connection", .order, seeds: 1000)
        case .flushKeepsMemory:
            Row("a flush does not empty the cache", [.flushedStaysGone], seeds: 300, in: [.flushes])
        case .keepsNothingAtDeadline:
            Row(
                "no hint is stored for a replica that times out", [.hintsDelivered], seeds: 300,
                in: [.data], needs: [.focus, .noTrees], faults: [.loss])
        case .keepsNothingAfterAnswer:
            Row(
                "no hint is stored for a replica that fails after the client's reply",
                [.hintsDelivered], seeds: 300)
        case .dropsRefusedHints:
            Row(
                "hints that the target refused are deleted as if delivered", .hints, seeds: 1000,
                in: [.data], needs: [.focus, .noTrees, .smallCache],
                faults: [.isolation, .slowDisk, .nearlyFull])
        case .setCoversNothing:
            Row(
                "SET does not supersede the siblings that its coordinator has",
                [.causalOrder, .removedStaysRemoved, .readsExplained], seeds: 30)
        case .standInGuesses:
            Row(
                "a fallback without hints for a key reports it as absent", [.fallbackReads],
                seeds: 300, in: [.data], needs: [.focus, .spareNodes, .oneReplica], faults: [.crash]
            )
        case .evictsUnwritten:
            Row("the cache evicts entries that are not written yet", .dots, seeds: 300)
        case .standInReusesActors:
            Row(
                "a fallback reuses actors of earlier incarnations", [.uniqueDots], seeds: 300,
                in: [.data], needs: [.focus, .fallbacks], faults: [.isolation, .split, .crash])
        case .ignoresUncovered:
            Row(
                "an overwrite does not supersede values that its coordinator lacked",
                test: "ContestTests")
        // The key vanishes, for reads and for scans.
        case .coversSuccessors:
            Row(
                "concurrent overwrites supersede each other, and may leave no value",
                [.plainCommands, .scansWhole], seeds: 5000, in: [.pipelines],
                needs: [.focus, .quorums, .contests], faults: [.delay])
        case .actsInContests:
            Row(
                "commands build on values that an earlier overwrite may still supersede",
                [.plainCommands], seeds: 5000, in: [.pipelines],
                needs: [.focus, .quorums, .contests], faults: [.delay])
        case .coversAtOnce:
            Row(
                "an overwrite supersedes concurrent values that may be later", test: "ContestTests")
        case .ignoresSeenStamps:
            Row(
                "a write's timestamp may precede those of the values that it supersedes",
                [.stampsGrow], seeds: 5000, in: [.data], needs: [.focus],
                faults: [.clockSkew, .clockJump, .crash])
        case .trustsOwnClock:
            Row(
                "a node with a wrong clock keeps coordinating by that clock", [.clocksAgree],
                seeds: 100, needs: [.focus], faults: [.clockJump])
        case .healsFromOne:
            Row(
                "a corrupt record is repaired from the first response alone", .reads, seeds: 5000,
                in: [.data], needs: [.focus, .quorums, .smallCache, .noTrees],
                faults: [.corruption, .loss, .cut])
        case .healsUnderOldActor:
            Row(
                "a node reuses its actor on a repaired record", .dots, seeds: 5000,
                faults: [.corruption])
        case .servesUnconfirmed:
            Row(
                "a node that was away serves without confirming its topology", [.flushedStaysGone],
                seeds: 1000, in: [.data], needs: [.focus, .emptyCluster])
        case .takesCutForForgotten:
            Row(
                "a pruned actor is mistaken for lost writes", [.actorChanges], seeds: 5000,
                in: [.data], needs: [.focus, .fullContexts, .fallbacks],
                faults: [.isolation, .stop])
        case .looksWhereWritten:
            Row(
                "a member is dialled only at its address in the topology",
                [.allReachable, .availability], seeds: 300)
        case .overtakesInTurns:
            Row(
                "a command overtakes postponed commands of its client on the same key", .order,
                seeds: 1000, in: [.pipelines], needs: [.shortPasses])
        case .loadsChangeOrder:
            Row(
                "waiters that need a second load queue behind later ones", .order, seeds: 5000,
                in: [.pipelines], needs: [.shortPasses])
        case .forgetsLateBatches:
            Row(
                "effects are released while their batch is still being written",
                [.acknowledgements], seeds: 1000)
        case .takesWrittenForDurable:
            Row(
                "a written batch counts as durable", [.acknowledgements], seeds: 1000,
                needs: [.durability])
        case .leavesOutOfTurn:
            Row(
                "two effects that waited for a batch are released in reverse order", [.effectOrder],
                seeds: 100)
        case .keepsOldReplicas:
            Row(
                "a request keeps its replica set after its key has moved", [.fencesHold],
                seeds: 500, needs: [.focus, .emptyCluster], faults: [.delay])
        case .takesOldStage:
            Row(
                "a replica accepts requests from an earlier stage of its partition's move",
                [.fencesHold], seeds: 300, needs: [.focus, .emptyCluster], faults: [.delay])
        case .treesMissMerges: Row("merges do not update the Merkle tree", .trees, seeds: 100)
        case .treesCountTwice: Row("merges update the Merkle tree twice", .trees, seeds: 100)
        case .finerTreesMissStores:
            Row(
                "a refined tree misses writes made during the refinement", .trees, seeds: 3000,
                in: [.data], needs: [.focus, .finerTrees], faults: [.slowDisk])
        case .treesComeLate: Row("the tree log lags one batch behind the data", .trees, seeds: 300)
        case .mergesThePast:
            Row(
                "a restored node serves values that others have purged", [.purgedStaysGone],
                seeds: 5000, in: [.data], needs: [.focus, .quickPurges, .lull],
                faults: [.diskPutBack])
        case .restsBeforeComparing:
            Row("a purge round rests while a replica still has the value", test: "PurgeRoundTests")
        case .trustsBeingAlone:
            Row(
                "a restored node whose topology has no other member serves at once",
                test: "RollbackTests")
        case .trustsOldPlacement:
            Row(
                "a restored node verifies only the partitions of its old topology",
                test: "RollbackTests")
        case .stopsAskingForCuts:
            Row(
                "a replica that is late with its purge watermark is never asked again",
                test: "RollbackTests")
        case .keepsUnreadable:
            Row(
                "a key that the lead replica cannot read counts as not purged",
                test: "RollbackTests")
        // A request in flight brings the value back, or shows it.
        case .purgesAtOnce:
            Row(
                "tombstones are deleted as soon as they are seen",
                [.purgedStaysGone, .plainCommands], seeds: 5000, in: [.data],
                needs: [.focus, .purges], faults: [.stragglers])
        case .purgesBeforeHints:
            Row(
                "tombstones are purged while older hints may exist", [.purgedStaysGone],
                seeds: 5000, in: [.data], needs: [.focus, .spareNodes, .quickPurges],
                faults: [.isolation, .oneWayCut])
        case .purgesByMajority:
            Row(
                "tombstones are purged although one replica lacks them", [.purgedStaysGone],
                seeds: 2000, in: [.data], needs: [.focus, .quickPurges, .lateSyncs],
                faults: [.oneWayCut, .loss, .crash, .powerLoss])
        // The new write takes a dot that was purged.
        case .purgeReusesActors:
            Row(
                "a node reuses a key's actor after a purge", [.uniqueDots, .purgedStaysGone],
                seeds: 1000, in: [.data], needs: [.focus, .quickPurges, .renewals, .lull])
        case .treesOutlivePurge:
            Row("a purge does not update the trees", .trees, seeds: 300, needs: [.purges])
        case .watermarkFollowsClock:
            Row(
                "the purge watermark ignores a flush's timestamps",
                [.watermarksCover, .purgedStaysGone], seeds: 100, in: [.flushes], needs: [.purges])
        case .expiresUnseenIncrements:
            Row(
                "an expiry applies to later increments that had not seen it", [.oldDeadlinesEnd],
                seeds: 300, in: [.data], needs: [.purges, .quorums, .renewals])
        case .mergeDropsConcurrentAdds:
            Row(
                "a merge of concurrent collections keeps the elements of one side only", .merges,
                seeds: 30, in: [.data], needs: [.collections, .quorums])
        // A second replica would refuse the read for its intent.
        case .readsPassTransactions:
            Row(
                "reads do not wait for a transaction on their key", .isolation, seeds: 300,
                needs: [.races, .spareNodes, .oneReplica], features: [.transfers])
        case .transactionsAlwaysWait:
            Row(
                "a transaction waits for its keys in any order", .isolation, seeds: 2000,
                needs: [.races], features: [.transfers])
        case .dropsLocksOfLostDrivers:
            Row(
                "a failed coordinator's locks are dropped without recovering its transaction",
                .isolation, seeds: 300, needs: [.races], features: [.transfers])
        case .dropsIntents:
            Row(
                "an intent whose lock has gone is dropped without asking for the decision",
                [.transactionsAtomic], seeds: 1000, needs: [.atomicity, .spareNodes],
                faults: [.blackout], features: [.transfers])
        case .forgetsDecisionEarly:
            Row(
                "the decision is removed before a quorum has applied the writes",
                [.transactionsAtomic], seeds: 1000, needs: [.atomicity, .spareNodes],
                faults: [.blackout], features: [.transfers])
        case .commitsWithoutDecision:
            Row(
                "keys are committed without a decision although they have other replicas",
                [.transactionsAtomic], seeds: 1000, needs: [.atomicity, .spareNodes],
                faults: [.blackout], features: [.transfers])
        case .readsYoungValues:
            Row(
                "a read without locks accepts a value that was written after the read began",
                .isolation, seeds: 300, needs: [.races], features: [.strings])
        case .reordersGroups:
            Row(
                "a transaction of a group uses a key after a later one has", .isolation, seeds: 300,
                needs: [.races], features: [.transfers])
        case .keepsNumbersAcrossRegions:
            Row(
                "numeric quorums of a global key are not raised, so that they need not overlap",
                .regions, seeds: 30, in: [.data], needs: [.focus, .regions])
        case .choosesScopeByNode:
            Row(
                "the nodes of all regions but the first take global keys for local ones", .regions,
                seeds: 30, in: [.data], needs: [.focus, .regions])
        case .countsRemoteHints:
            Row(
                "the hint for a remote replica counts towards the local quorum", .regions,
                seeds: 100, in: [.data], needs: [.focus, .regions])
        case .changesScopeAtOnce:
            Row(
                "keys change their scope without stages", .regions, seeds: 300, in: [.data],
                needs: [.focus, .regions])
        case .answersEachLocally:
            Row(
                "w=EACH waits only for the coordinator's region", .regions, seeds: 100, in: [.data],
                needs: [.focus, .regions])
        case .skipsRegionsIfUnchanged:
            Row(
                "a w=EACH command that changes nothing does not wait for other regions", .regions,
                seeds: 100, in: [.data], needs: [.focus, .regions])
        case .decidesInOwnRegion:
            Row(
                "a transaction's decision is looked up in the region of the node that asks",
                [.decisionsStay], seeds: 100, in: [.data],
                needs: [.focus, .regions, .regionRemoval])
        case .trustsHomeClock:
            Row(
                "a read of a key that is about to expire relies on its home's invalidation",
                test: "TrackedExpiryTests")
        case .reroutesSteps:
            Row(
                "a transaction's steps go to another primary than the one that has its branch",
                .isolation, seeds: 100, needs: [.races], features: [.transfers])
        case .queuesStepsBehindWaiters:
            Row(
                "a transaction's commit is queued behind a command that waits for its lock",
                .isolation, seeds: 300, needs: [.races], features: [.transfers])
        case .appliesUncommitted:
            Row(
                "a leader applies an entry before a majority has it", test: "LogFailoverTests")
        case .readsWithoutConfirming:
            Row(
                "a leader answers reads without confirming its ballot", [.strictlySerializable],
                seeds: 3000, needs: [.logs], faults: [.oneWayCut, .cut, .isolation, .crash],
                features: [.registers])
        case .servesBeforeEmptyEntry:
            Row("a new leader serves before a majority has taken its log", test: "LogFailoverTests")
        case .adoptsOwnLog:
            Row(
                "a new leader ignores the logs in the promises", [.strictlySerializable],
                seeds: 3000, needs: [.logs])
        case .trustsOwnStore:
            Row(
                "a new leader does not look for entries that have left the log",
                [.strictlySerializable], seeds: 3000, needs: [.logs])
        case .acknowledgesUnsynced:
            Row(
                "a follower acknowledges entries before they are durable", [.strictlySerializable],
                seeds: 3000, needs: [.logs], faults: [.blackout], features: [.registers])
        case .movesWithoutLog:
            Row(
                "a move ends before the new replicas have the partition's log",
                test: "LogFailoverTests")
        case .countsRestoredReplica:
            Row(
                "a restored replica counts in the majorities of logs at once",
                test: "LogFailoverTests")
        case .expiresWithoutLogging:
            Row(
                "a reply depends on an expiry that is not in the log", [.strictlySerializable],
                seeds: 3000, needs: [.logs], faults: [.clockJump], features: [.locks])
        case .forgetsIntents:
            Row(
                "a new leader does not lock the keys of prepared transactions",
                [.strictlySerializable], seeds: 3000, needs: [.logs], features: [.transfers])
        case .restartsCounters:
            Row(
                "a new leader takes its write counter from its own clock alone",
                test: "LogFailoverTests")
        case .appliesPatchesOutOfOrder:
            Row(
                "a replica completes a patch although it lacks the writes before it", .merges,
                seeds: 100, in: [.data], needs: [.collections, .quorums])
        // The pages no longer match their outline.
        case .keepsRemovedCells:
            Row(
                "the record of a removed cell stays on disk", [.wellFormedProtocol], seeds: 1000,
                in: [.data], needs: [.collections, .quorums])
        case .retiresActorsEarly:
            Row(
                "a node retires its earlier actors without proof that it has all their writes",
                [.nothingLost], seeds: 3000, in: [.data],
                needs: [.focus, .collections, .quorums, .lateSyncs, .longRun], faults: [.blackout])
        case .removalBeatsUnseenAdd:
            Row(
                "a collection's tombstone removes elements that it has not seen", .merges,
                seeds: 300, in: [.data], needs: [.collections, .fallbacks], faults: [.isolation])
        case .purgesLiveCollections:
            Row(
                "a live collection is taken for a tombstone, and purged", .merges, seeds: 100,
                in: [.data], needs: [.collections, .purges])
        case .treesOutliveFlush:
            Row("a flush does not reset the trees", .trees, seeds: 300, in: [.flushes])
        case .countsOverStores:
            Row("a recount misses concurrent writes", .trees, seeds: 5000, faults: [.corruption])
        case .trustsTreesOfDamage:
            Row(
                "repairing a corrupt record does not invalidate its tree", .trees, seeds: 1000,
                in: [.data], needs: [.focus, .smallCache], faults: [.corruption])
        case .stopsAtDamage:
            Row(
                "a scan stops at a corrupt block, so its range is never compared", .repair,
                seeds: 1000, faults: [.corruption])
        case .comparesNothing:
            Row("anti-entropy treats differing replicas as equal", .repair, seeds: 300)
        case .wantsNothingNew:
            Row(
                "anti-entropy sends the keys that a replica has, not those that it lacks", .repair,
                seeds: 300)
        case .treesTellExpiry:
            Row("dropping an expired payload changes the key's digest", .trees, seeds: 300)
        case .trustsGuesses:
            Row(
                "anti-entropy never sends a key to the replica that is guessed to be behind",
                [.repairConverges, .repairFinishes, .repairsBounded], seeds: 1000)
        case .writesToFormerOnly:
            Row(
                "during a move, a write needs a quorum of the old replicas only",
                [.acknowledgements], seeds: 3000, in: [.moves])
        case .countsStandInsForAll:
            Row(
                "a fallback for a joining or leaving replica counts in both quorums",
                [.acknowledgements], seeds: 3000, in: [.moves],
                needs: [.focus, .spareNodes, .writesToAll, .durability, .longRun],
                faults: [.isolation, .slowDisk])
        case .believesNewcomers:
            Row(
                "a joining replica reports a complete partition without verifying it",
                [.moveStages], seeds: 300, in: [.moves], needs: [.noStreaming])
        case .dropsWhileRead:
            Row(
                "a leaving replica drops a partition that others may still read there",
                [.acknowledgements, .monotonicReads, .plainCommands, .nothingLost], seeds: 1000,
                in: [.moves], needs: [.focus, .spareNodes, .quorums], faults: [.delay])
        case .keepsWhatIsGiven:
            Row(
                "a replica keeps a partition that has moved away", [.cleanup], seeds: 100,
                in: [.moves])
        case .repairsTheSame:
            Row("anti-entropy sends keys that are already equal", [.repairsBounded], seeds: 100)
        case .retiresLiveActors:
            Row(
                "retiring a departed member's actor drops its live values",
                [.nothingLost, .countersExact, .causalOrder], seeds: 1000, in: [.moves],
                needs: [.spareNodes, .quickPurges, .lull])
        case .countsMissMerges:
            Row("merges do not update the key count", [.keysCounted, .expiryIndexed], seeds: 100)
        case .skipsDrain:
            Row(
                "a move advances while requests from an earlier stage are in flight", [.moveStages],
                seeds: 1000, in: [.moves], needs: [.quorums, .longTimeouts], faults: [.loss])
        case .verifiesWithOne:
            Row(
                "a joining replica verifies against only one other", [.moveStages], seeds: 3000,
                in: [.moves], needs: [.noStreaming])
        // The new replica lacks data, so it either is read too early or never passes verification.
        case .movesNoTombstones:
            Row(
                "a joining replica is sent no tombstones", [.moveStages, .movesEnd], seeds: 300,
                in: [.moves], needs: [.noStreaming])
        case .countsOverUnion:
            Row(
                "a write needs w of the union of the old and new replicas, not of each set",
                [.acknowledgements], seeds: 3000, in: [.moves])
        case .fencesByNode:
            Row(
                "a replica refuses every older epoch, even for unchanged partitions", [.fencesHold],
                seeds: 300, in: [.moves])
        case .splitStrandsHints:
            Row(
                "after a split, only the first part is known to have hints", [.hintsDelivered],
                seeds: 1000, in: [.moves])
        case .splitMixesTrees:
            Row(
                "the parts of a split partition get each other's leaves", .trees, seeds: 100,
                in: [.moves])
        case .purgesWhileSeeding:
            Row(
                "tombstones are purged while the partition is being streamed", [.purgedStaysGone],
                seeds: 3000, in: [.moves], needs: [.focus, .streaming, .quickPurges, .pauses],
                faults: [.slowDisk])
        case .seedsWithoutTree:
            Row(
                "streamed records are missing from the receiver's tree", .trees, seeds: 100,
                in: [.moves], needs: [.streaming])
        case .expiryIndexMissesMerges:
            Row("a merged TTL is missing from the expiry index", [.expiryIndexed], seeds: 50)
        case .streamsSkipExpiryIndex:
            Row(
                "streamed keys are missing from the expiry index", [.expiryIndexed], seeds: 500,
                in: [.moves], needs: [.streaming])
        case .refillReplacesLocalKeys:
            Row(
                "a refill replaces records that the replica has", .trees, seeds: 2000,
                needs: [.refills, .smallCache], faults: [.wipedNode])
        case .refillIgnoresCache:
            Row(
                "a refill brings a key that is cached as absent", .trees, seeds: 2000,
                needs: [.refills], faults: [.wipedNode])
        case .refillAdmitsLoads:
            Row(
                "a key is loaded while a file with it is ingested", .trees, seeds: 2000,
                needs: [.refills], faults: [.wipedNode, .slowDisk])
        case .shedsNothing:
            Row(
                "a replica keeps surplus keys after their keyspace's n is lowered", [.cleanup],
                seeds: 100, in: [.moves], needs: [.tiers])
        case .sharesMissStores:
            Row(
                "writes update only the trees of all keys, not the per-share trees", .trees,
                seeds: 100, in: [.moves], needs: [.tiers])
        case .lowersQuorumsEarly:
            Row(
                "quorums that are lowered with n apply before the replica set has shrunk",
                [.acknowledgements], seeds: 1000, in: [.moves],
                needs: [.quorums, .tiers, .tightQuorums])
        case .skipsRepeatedKeys:
            Row(
                "a command that stores onto its only source runs without a transaction",
                [.strictlySerializable], seeds: 300, needs: [.focus, .sessions])
        case .skipsTransactionOnce:
            Row(
                "a command under DCALL ONCE runs without a transaction", [.strictlySerializable],
                seeds: 300, needs: [.focus, .sessions], features: [.strings, .sets])
        case .splitsBlocks:
            Row(
                "a command without keys ends the transaction of its MULTI block",
                [.strictlySerializable], seeds: 300, needs: [.focus, .sessions])
        case .hidesScriptWrites:
            Row(
                "a script's error after a write says that nothing was done", [.refusalsHold],
                seeds: 100, needs: [.focus, .sessions])
        case .storesRefusedWrites:
            Row(
                "a coordinator stores a write although too many replicas are known to be full",
                [.refusalsHold], seeds: 300, needs: [.focus, .sessions], faults: [.nearlyFull])
        case .publishesOwnExpiry:
            Row(
                "a key's home publishes expired without asking the other replicas",
                [.renewedKeysStay], seeds: 1000, needs: [.focus, .sessions],
                faults: [.stop, .isolation], features: [.leases])
        case .evictsLocally:
            Row(
                "the home drops its own copy of an evicted key, and replicates no deletion",
                [.evictedKeysStayAway], seeds: 100, needs: [.focus, .sessions], features: [.caches])
        // A fallback node journals nothing, so a write that it coordinates is never reported.
        case .journalsOnlyOwnWrites:
            Row(
                "a replica does not journal the writes that it receives from a coordinator",
                [.changesReported], seeds: 1000,
                needs: [.focus, .sessions, .changes, .spareNodes, .oneReplica],
                faults: [.isolation, .crash], features: [.registers, .sets])
        case .journalsAtOneReplica:
            Row("only a key's first replica journals its changes", test: "JournalReadingTests")
        case .cutsDuringCommits:
            Row(
                "a backup does not wait for transactions that are committing", [.backupsWhole],
                seeds: 300, needs: [.atomicity, .spareNodes], features: [.transfers, .pairs])
        case .evictsOtherKeys:
            Row(
                "eviction takes keys that are outside its bound", [.onlyCachesEvict], seeds: 100,
                needs: [.focus, .sessions], features: [.caches])
        case .purgesHeldKeys:
            Row(
                "a purge does not wait for a transaction that may extend an expired key's TTL",
                [.renewedKeysStay], seeds: 1000, needs: [.focus, .sessions, .quickPurges],
                features: [.leases])
        case .tearsAfterRestart:
            Row(
                "a node does not load its intents when it starts", [.transactionsAtomic],
                seeds: 1000, needs: [.atomicity, .spareNodes], faults: [.blackout],
                features: [.transfers])
        case .forgetsVote:
            Row(
                "only the term of a vote is persisted, so a restarted node votes again",
                [.electionSafety], seeds: 3000, in: [.agreement, .restores])
        // Two majorities need not intersect, in elections or in commits.
        case .sendsBeforeStoring:
            Row(
                "messages are sent before their state is persisted", .raftSafety, seeds: 1500,
                in: [.agreement, .restores])
        case .ignoresLogAge:
            Row(
                "a vote is granted without comparing logs", .raftCommits, seeds: 300,
                in: [.agreement, .restores])
        case .countsLearners:
            Row(
                "learners count towards the commit quorum", .raftCommits, seeds: 1000,
                in: [.agreement, .restores])
        case .commitsEarlierTerms:
            Row(
                "entries of earlier terms are committed by counting (Raft paper, figure 8)",
                .raftCommits, seeds: 2000, in: [.agreement, .restores])
        case .truncatesTooMuch:
            Row(
                "a late or duplicated append truncates the entries after its own", .raftCommits,
                seeds: 300, in: [.agreement, .restores])
        case .confirmsTooMuch:
            Row(
                "a follower acknowledges entries that the leader has not matched", .raftCommits,
                seeds: 300, in: [.agreement, .restores])
        case .adoptsVotersLate:
            Row(
                "a voter change takes effect when committed, not when appended", .raftSafety,
                seeds: 500, in: [.agreement, .restores])
        case .changesVotersEarly:
            Row(
                "a leader changes the voters before committing in its term", [.votersChangeSafely],
                seeds: 5000, in: [.agreement, .restores])
        case .changesVotersAtOnce:
            Row(
                "several voters change in one step", [.votersChangeSafely], seeds: 500,
                in: [.agreement, .restores])
        case .trustsRestoredLog:
            Row(
                "a restored node trusts the votes and the log on its disk", .raftSafety,
                seeds: 5000, in: [.restores])
        case .trustsFewAnswers:
            Row(
                "a restored node verifies its log with the first response alone", .raftSafety,
                seeds: 5000, in: [.restores])
        case .answersAnswers:
            Row(
                "responses from a departed member are answered, endlessly", [.wellFormedProtocol],
                seeds: 5000, in: [.agreement, .restores])
        case .buriesByRumour:
            Row(
                "a rumour of a suspected member's death is believed", [.contactOutweighsRumours],
                seeds: 200, needs: [.focus, .longRun], faults: [.burstAfterCut])
        case .staleLeaderCommits:
            Row(
                "a stale leader counts a response with a later term as an acknowledgement",
                .raftCommits, seeds: 1000, in: [.agreement, .restores])
        }
    }
}

/// Rules of which one bug can break any.
extension [Rule] {
    fileprivate static let raftSafety: Self = [
        .electionSafety, .logMatching, .leaderCompleteness, .stateMachineSafety,
    ]
    fileprivate static let raftCommits: Self = [.leaderCompleteness, .stateMachineSafety]
    fileprivate static let isolation: Self = [
        .transactionsAtomic, .strictlySerializable, .locksInTime,
    ]
    fileprivate static let merges: Self = [
        .hashesMerge, .setsMerge, .sortedSetsMerge, .listsMerge, .hyperLogLogsMerge, .pagesMerge,
        .writesMerge,
    ]
    fileprivate static let trees: Self = [.treesMatchData, .equalRoots]
    fileprivate static let indexes: Self = [.indexesMatchData, .queriesExact]
    fileprivate static let reads: Self = [.monotonicReads, .plainCommands]
    fileprivate static let order: Self = [.plainCommands, .connectionOrder]
    fileprivate static let dots: Self = [
        .uniqueDots, .nothingLost, .removedStaysRemoved, .replicasEqual,
    ]
    fileprivate static let hints: Self = [.hintsDelivered, .acknowledgements, .nothingLost]
    fileprivate static let regions: Self = [.acknowledgements, .regionsSeeWrites]
    fileprivate static let repair: Self = [.repairConverges, .repairFinishes]
}
