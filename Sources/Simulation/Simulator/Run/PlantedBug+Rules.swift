internal import MartletConsensus
internal import MartletEngine
internal import MartletInjection

/// The rules that each injected bug breaks by its nature. A rule that fails only as a side effect,
/// such as a time limit in a cluster that the bug has confused, is not listed.
extension PlantedBug {
    static func rules(brokenBy bug: InjectedBug) -> [Rule] {
        switch bug {
        case .skipsTrustHorizon, .reusesDot, .standInGoesOn, .standInReusesActors: [.noDotTwice]
        // A reused dot hides a write, or leaves replicas with different values under one dot.
        case .continuesLife, .healsUnderOldActor, .evictsUnwritten:
            [.noDotTwice, .nothingLost, .removedStaysRemoved, .replicasEqual]
        case .lastWriterWins, .putCoversUnseen, .expiryDropsEntries: [.readsExplained, .laterWins]
        case .overwritesInsteadOfMerging, .tombstoneDropsContext:
            [.removedStaysRemoved, .nothingLost]
        case .putIgnoresContext, .setCoversNothing:
            [.laterWins, .removedStaysRemoved, .readsExplained]
        case .answersBeforeSync, .answersBeforeQuorum, .countsFallbacksForPw, .countsRefusals,
            .standInCountsEarly, .ignoresKeyspaceW, .ignoresPw, .hintsBeforeStoring,
            .countsOwnEarly, .acknowledgesAtDeadline, .forgetsLateBatches, .takesWrittenForDurable,
            .writesToFormerOnly, .countsStandInsForAll, .countsOverUnion, .lowersQuorumsEarly:
            [.acknowledgements]
        // A hint is one of the w copies of a write.
        case .dropsHintsEarly, .dropsChangedHints, .dropsRefusedHints, .handsOverBeforeStoring:
            [.hintsDelivered, .acknowledgements, .nothingLost]
        case .forgetsHintsAtStart, .keepsNothingAtDeadline, .keepsNothingAfterAnswer,
            .splitStrandsHints:
            [.hintsDelivered]
        case .readsBelowQuorum, .ignoresPr, .answersLateReads, .repairsAfterAnswer,
            .readsShowUnderWay, .repliesBeforeSync, .checksBeforeSync, .healsFromOne:
            [.monotonicReads, .plainCommands]
        case .getAsksNobody, .deleteAsksNobody, .conditionAsksNobody, .deadlineAsksNobody,
            .changeAsksNobody, .forwardsOutOfOrder, .overtakesWaiting, .readsOvertakeWrites,
            .overtakesInTurns, .loadsChangeOrder:
            [.plainCommands, .inTheirOrder]
        case .skipsReadRepair: [.replicasEqual]
        case .takesCorruptForAbsent: [.monotonicReads, .plainCommands, .nothingLost, .noDotTwice]
        case .forwardsTwice, .takesTwice, .beginsLate: [.begunOnceInTime, .countersExact]
        case .ignoresEpochFence, .keepsOldReplicas, .takesOldStage, .fencesByNode: [.fencesHold]
        // The pruned value is an acknowledged write that its replicas no longer hold.
        case .prunesLiveActors: [.acknowledgements, .nothingLost]
        case .flushKeepsMemory, .servesUnconfirmed: [.flushedStaysGone]
        case .standInGuesses: [.nobodyGuesses]
        case .fallbacksReplaceLivePrimaries, .globalKeysFallBack, .writesBesideLaggingReplica,
            .trustsLaggingArbiter:
            [.jobsDeliveredOnce]
        case .ignoresUncovered, .actsInContests, .coversAtOnce:
            [.plainCommands]
        // The key vanishes, for reads and for scans.
        case .coversSuccessors: [.plainCommands, .scansWhole]
        case .ignoresSeenStamps: [.stampsGrow]
        case .trustsOwnClock: [.clocksAgree]
        case .takesCutForForgotten: [.doubtsHaveReasons]
        case .looksWhereWritten: [.everybodyIsSeen, .everythingWorksAgain]
        case .sharesExclusiveLocks, .overwritesLockedKeys,
            .unlocksBeforeWriting, .releasesWatchedKeys:
            [.strictlySerializable]
        case .readsYoungValues, .reordersGroups, .readsPassTransactions, .transactionsAlwaysWait,
            .dropsLocksOfLostDrivers, .trustsUnreadableArbiter,
            .ignoresOtherArbiters, .reroutesSteps, .queuesStepsBehindWaiters:
            [.transactionsAtomic, .strictlySerializable, .locksInTime]
        case .appliesUncommitted, .readsWithoutConfirming, .adoptsOwnLog,
            .trustsOwnStore, .acknowledgesUnsynced, .expiresWithoutLogging, .forgetsIntents:
            [.strictlySerializable]
        case .wakesNewestWaiter, .leaverKeepsTurn, .waitsAtFormerHome: [.waitersServed]
        case .skipsRepeatedKeys, .skipsTransactionOnce, .splitsBlocks: [.strictlySerializable]
        case .hidesScriptWrites, .storesRefusedWrites: [.refusalsHold]
        case .publishesOwnExpiry, .purgesHeldKeys: [.renewedKeysStay]
        case .cutsDuringCommits: [.backupsWhole]
        case .evictsLocally: [.evictedKeysStayAway]
        case .evictsOtherKeys: [.onlyCachesEvict]
        case .journalsOnlyOwnWrites, .journalsAtOneReplica: [.changesReported]
        case .tearsAfterRestart, .dropsIntents, .forgetsDecisionEarly, .commitsWithoutDecision:
            [.transactionsAtomic]
        case .keepsNumbersAcrossRegions, .choosesScopeByNode, .countsRemoteHints,
            .changesScopeAtOnce, .answersEachLocally, .skipsRegionsIfUnchanged:
            [.acknowledgements, .regionsSeeWrites]
        case .decidesInOwnRegion: [.decisionsStay]
        case .leavesOutOfTurn: [.inTheirTurn]
        default: rules(brokenInBackgroundBy: bug)
        }
    }

    /// Those of Merkle trees, purges, anti-entropy and moves.
    private static func rules(brokenInBackgroundBy bug: InjectedBug) -> [Rule] {
        switch bug {
        case .treesMissMerges, .treesCountTwice, .finerTreesMissStores, .treesComeLate,
            .treesOutlivePurge, .treesOutliveFlush, .countsOverStores, .trustsTreesOfDamage,
            .treesTellExpiry, .seedsWithoutTree, .sharesMissStores, .splitMixesTrees:
            [.treesMatchData, .equalRoots]
        case .mergesThePast, .purgesBeforeHints, .purgesByMajority, .purgesWhileSeeding:
            [.purgedStaysGone]
        case .watermarkFollowsClock: [.watermarksCover, .purgedStaysGone]
        case .expiresUnseenIncrements: [.oldDeadlinesEnd]
        // The pages no longer match their outline.
        case .keepsRemovedCells: [.wellFormedProtocol]
        case .retiresActorsEarly: [.nothingLost]
        case .appliesPatchesOutOfOrder, .mergeDropsConcurrentAdds, .removalBeatsUnseenAdd,
            .purgesLiveCollections:
            [.hashesMerge, .setsMerge, .sortedSetsMerge, .listsMerge, .hyperLogLogsMerge]
        // A request in flight brings the value back, or shows it.
        case .purgesAtOnce: [.purgedStaysGone, .plainCommands]
        // The new write takes a dot that was purged.
        case .purgeReusesActors: [.noDotTwice, .purgedStaysGone]
        case .stopsAtDamage, .comparesNothing, .wantsNothingNew:
            [.replicasHealUnread, .replicasCompare]
        case .trustsGuesses: [.replicasHealUnread, .replicasCompare, .repairsBounded]
        case .repairsTheSame: [.repairsBounded]
        case .believesNewcomers, .skipsDrain, .verifiesWithOne: [.stagesWait]
        // The new replica lacks data, so it either is read too early or never passes verification.
        case .movesNoTombstones: [.stagesWait, .movesEnd]
        case .dropsWhileRead: [.acknowledgements, .monotonicReads, .plainCommands, .nothingLost]
        case .keepsWhatIsGiven, .shedsNothing: [.givenUpIsGone]
        case .retiresLiveActors: [.nothingLost, .countersExact, .laterWins]
        case .countsMissMerges: [.keysCounted]
        // A bug without rules is never found, and fails `PlantedBugTests`.
        default: []
        }
    }

    static func rules(brokenInRaftBy bug: InjectedBug) -> [Rule] {
        switch bug {
        case .forgetsVote: [.electionSafety]
        // Two majorities need not intersect, in elections or in commits.
        case .sendsBeforeStoring, .trustsRestoredLog, .trustsFewAnswers, .adoptsVotersLate:
            [.electionSafety, .logMatching, .leaderCompleteness, .stateMachineSafety]
        case .ignoresLogAge, .countsLearners, .commitsEarlierTerms, .truncatesTooMuch,
            .confirmsTooMuch, .staleLeaderCommits:
            [.leaderCompleteness, .stateMachineSafety]
        case .changesVotersEarly, .changesVotersAtOnce: [.votersChangeSafely]
        case .answersAnswers: [.wellFormedProtocol]
        default: []
        }
    }
}
