/// A bug that the engine can be made to have, to prove that the simulator's checkers find it.
///
/// The names are the arguments of `martlet-sim --bug`. `BugTable.swift` describes each.
public enum InjectedBug: CaseIterable, Sendable {
    case skipsTrustHorizon, reusesDot, lastWriterWins, overwritesInsteadOfMerging
    case answersBeforeSync, answersBeforeQuorum, countsFallbacksForPw
    case globalKeysFallBack, writesBesideLaggingReplica
    case locksAvailableKeysAlone, strictReadsFallBack, runsWithoutMajority
    case dropsHintsEarly, dropsChangedHints, dropsSoleCopies, forgetsHintsAtStart
    case countsRefusals, readsBelowQuorum, tombstoneDropsContext, putIgnoresContext
    case putCoversUnseen, expiryDropsEntries, skipsReadRepair, repairsAfterAnswer
    case takesCorruptForAbsent, forwardsTwice, forwardsOutOfOrder, beginsLate, takesTwice
    case ignoresEpochFence, standInGoesOn, standInCountsEarly, continuesLife, ignoresKeyspaceW
    case ignoresPw, ignoresPr, sharesExclusiveLocks, locksBesideOverwrites
    case wakesNewestWaiter
    case leaverKeepsTurn, waitsAtFormerHome, getAsksNobody, deleteAsksNobody, conditionAsksNobody
    case deadlineAsksNobody, changeAsksNobody, repliesBeforeSync, checksBeforeSync
    case handsOverBeforeStoring, hintsBeforeStoring, readsShowUnderWay, countsOwnEarly
    case answersLateReads, acknowledgesAtDeadline, prunesLiveActors, overtakesWaiting
    case readsOvertakeWrites, flushKeepsMemory, keepsNothingAtDeadline, keepsNothingAfterAnswer
    case dropsRefusedHints, setCoversNothing, standInGuesses, evictsUnwritten, standInReusesActors
    case ignoresUncovered, coversSuccessors, actsInContests, coversAtOnce, ignoresSeenStamps
    case trustsOwnClock, healsFromOne, healsUnderOldActor, servesUnconfirmed, takesCutForForgotten
    case looksWhereWritten, overtakesInTurns, loadsChangeOrder, forgetsLateBatches
    case takesWrittenForDurable, leavesOutOfTurn, keepsOldReplicas, takesOldStage, treesMissMerges
    case treesCountTwice, finerTreesMissStores, treesComeLate, mergesThePast, trustsBeingAlone
    case trustsOldPlacement, stopsAskingForCuts, keepsUnreadable, purgesAtOnce
    case purgesBeforeHints, purgesByMajority, purgeReusesActors, treesOutlivePurge
    case watermarkFollowsClock, expiresUnseenIncrements, mergeDropsConcurrentAdds
    case readsPassTransactions, transactionsAlwaysWait, dropsLocksOfLostDrivers, dropsIntents
    case forgetsDecisionEarly, commitsWithoutDecision, readsYoungValues, reordersGroups
    case keepsNumbersAcrossRegions
    case choosesScopeByNode, countsRemoteHints, changesScopeAtOnce, answersEachLocally
    case skipsRegionsIfUnchanged, decidesInOwnRegion, trustsHomeClock, reroutesSteps
    case queuesStepsBehindWaiters, appliesUncommitted, readsWithoutConfirming
    case servesBeforeEmptyEntry, adoptsOwnLog, trustsOwnStore, acknowledgesUnsynced
    case movesWithoutLog, countsRestoredReplica, expiresWithoutLogging, forgetsIntents
    case restartsCounters, appliesPatchesOutOfOrder, keepsRemovedCells, retiresActorsEarly
    case removalBeatsUnseenAdd, purgesLiveCollections, treesOutliveFlush, countsOverStores
    case trustsTreesOfDamage, stopsAtDamage, comparesNothing, wantsNothingNew, treesTellExpiry
    case expiryIndexMissesMerges, streamsSkipExpiryIndex
    case refillReplacesLocalKeys, refillIgnoresCache, refillAdmitsLoads
    case trustsGuesses, writesToFormerOnly, countsStandInsForAll, believesNewcomers
    case dropsWhileRead, keepsWhatIsGiven, repairsTheSame, retiresLiveActors, countsMissMerges
    case skipsDrain, verifiesWithOne, movesNoTombstones, countsOverUnion, fencesByNode
    case splitStrandsHints, splitMixesTrees, purgesWhileSeeding, seedsWithoutTree, shedsNothing
    case sharesMissStores, lowersQuorumsEarly, skipsRepeatedKeys, skipsTransactionOnce
    case splitsBlocks, hidesScriptWrites, storesRefusedWrites, publishesOwnExpiry, evictsLocally
    case journalsOnlyOwnWrites, journalsAtOneReplica, cutsDuringCommits, evictsOtherKeys
    case purgesHeldKeys, tearsAfterRestart, forgetsVote, sendsBeforeStoring, ignoresLogAge
    case countsLearners, commitsEarlierTerms, truncatesTooMuch, confirmsTooMuch, adoptsVotersLate
    case changesVotersEarly, changesVotersAtOnce, trustsRestoredLog, trustsFewAnswers
    case answersAnswers, staleLeaderCommits, restsBeforeComparing
    case acceptsUnseenCopy, acceptsBesideLocks, acceptsBesideOwnProposal
    case choosesByOneAcceptance, proposesWithoutOwnLock, proposesWithoutLocks
    case repeatsDoubtfulProposals, reusesDoubtfulDots, unverifiedReplicaAccepts
    case fallsBackWhenSlow, keepsNoReceipts, ignoresReleases
    case hostIgnoresReceipts, hostsPastFlush, confirmsHeldEpoch
    case readsPassDoubts, movesPastLastIntent
    case proposesAfterReads
    case mergesOnAcceptance, ignoresPromises, forgetsPromises, skipsAdoption, readsPassIntents
    case directBesideIntent, retryRepliesAtOnce, forgetsAcceptances, keepsStaleGrants
    case storesIntentsWithoutLocks, skipsLockConfirmation
    case bypassesSlowDecisions, locksDifferingCopy, showsUnrecordedExpiry
    case adoptsLowest, coordinatorSkipsPromise, firstAttemptIgnoresReceipt,
        acceptsDuplicateProposals
    case acceptsWithoutBase, purgesReceipts, directAfterDrop, forgetsDrops, keepsRoundsAfterRestart
    case preparesBelowPromise, preparesBesideIntent, directReadsGetNoIntent, directIgnoresOwnCopy
    case readsPassWriteLocks, locksAfterDrop, earlyRoundEndsDrop, adoptsWithoutBase,
        learnsFromMinority
    case retryOvertakesWrite, takesEarlierAttemptsReply, purgesDoubtfulKeys, purgeForgetsVersion
    case majorityOfOneSet, movesPastIntents, commitsWithoutVersion, commitsAfterAbort,
        preparesPastExpiry
    case indexesMissMerges, indexesOutliveStreams, backfillsOverStores, queriesOneReplica
    case scansPassIntents, hidesMissedMessages
    case comparesOnlyMatches, keepsBestBeforeChecking, indexesIncrementsByValue, indexesLate
    case replacesDocuments, buriesByRumour, reordersPipelines
}
