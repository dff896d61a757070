/// A bug that the engine can be made to have, to prove that the simulator's checkers find it.
///
/// The case names are the arguments of `martlet-sim --bug`.
public enum InjectedBug: CaseIterable, Sendable {
    /// A node reuses an actor whose dots it may have forgotten.
    case skipsTrustHorizon
    /// A write reuses the previous write's dot.
    case reusesDot
    /// A merge keeps only the value with the latest timestamp.
    case lastWriterWins
    /// A replica overwrites its object instead of merging.
    case overwritesInsteadOfMerging
    /// Replicas and the coordinator acknowledge before the fsync.
    case answersBeforeSync
    /// A write succeeds with w - 1 replicas.
    case answersBeforeQuorum
    /// A fallback counts for pw.
    case countsFallbacksForPw
    /// A coordinator that is catching up counts the other primaries as failed, and asks fallbacks.
    case fallbacksReplaceLivePrimaries
    /// A fallback completes the quorum of a global key.
    case globalKeysFallBack
    /// A pop is stored although its quorum needs a replica that is still copying the collection.
    case writesBesideLaggingReplica
    /// A locking round relies on the copy of an arbiter that has missed the last write.
    case trustsLaggingArbiter
    /// A hint is deleted when it is sent, not when it is acknowledged.
    case dropsHintsEarly
    /// Delivery deletes a hint that has changed since it was sent.
    case dropsChangedHints
    /// A node ignores its stored hints at startup.
    case forgetsHintsAtStart
    /// A refused write counts as an acknowledgement.
    case countsRefusals
    /// A read succeeds with r - 1 replicas and pr - 1 primaries.
    case readsBelowQuorum
    /// A tombstone loses the key's causal context.
    case tombstoneDropsContext
    /// DPUT supersedes nothing, whatever its context.
    case putIgnoresContext
    /// DPUT supersedes everything that the coordinator has, whatever its context.
    case putCoversUnseen
    /// Expiry drops entries with their dots, so nothing can restore them.
    case expiryDropsEntries
    /// Read repair is skipped.
    case skipsReadRepair
    /// A quorum read replies before a quorum holds its result.
    case repairsAfterAnswer
    /// A corrupt record is treated as absent.
    case takesCorruptForAbsent
    /// A non-idempotent command that may have run is forwarded to the next replica.
    case forwardsTwice
    /// Forwarding ignores a connection's order of commands on a key.
    case forwardsOutOfOrder
    /// A forwarded command starts after its timeout.
    case beginsLate
    /// A duplicated forwarded command runs twice.
    case takesTwice
    /// A replica accepts requests from outside its epoch fence.
    case ignoresEpochFence
    /// A coordinating fallback reuses the actor that it finds in hints.
    case standInGoesOn
    /// A fallback that coordinates counts its own hint before it is written.
    case standInCountsEarly
    /// A node reuses its actors after a clean stop, although its disk may have been restored.
    case continuesLife
    /// A keyspace's w is ignored.
    case ignoresKeyspaceW
    /// Writes ignore pw, or reads ignore pr.
    case ignoresPw
    case ignoresPr
    /// An arbiter grants an exclusive lock while another is held.
    case sharesExclusiveLocks
    /// While a partition moves, a coordinator locks only the arbiter of the replicas that it reads.
    case locksOneArbiter
    /// A replica grants a lock while its own SET of the key is in flight.
    case locksBesideOverwrites
    /// A SET ignores the locks on its key.
    case overwritesLockedKeys
    /// A lock's release overtakes the write that was made under it.
    case unlocksBeforeWriting
    /// A transaction releases a watched key's lock after checking its version.
    case releasesWatchedKeys
    /// A key's home gives the newest waiter the turn.
    case wakesNewestWaiter
    /// A waiter that leaves with its turn wakes nobody else.
    case leaverKeepsTurn
    /// A waiter learns of its key's new home only at its next renewal.
    case waitsAtFormerHome
    /// GET reads only the coordinator's copy.
    case getAsksNobody
    /// DEL and GETDEL read only the coordinator's copy.
    case deleteAsksNobody
    /// SET with NX, XX, GET or KEEPTTL, SETNX and GETSET read only the coordinator's copy.
    case conditionAsksNobody
    /// EXPIRE, PERSIST and GETEX read only the coordinator's copy.
    case deadlineAsksNobody
    /// APPEND, SETRANGE and the bit commands read only the coordinator's copy.
    case changeAsksNobody
    /// A read returns data that is not durable yet.
    case repliesBeforeSync
    /// A replica answers a read with data that is not durable yet.
    case checksBeforeSync
    /// A chunk of hints is acknowledged before it is written.
    case handsOverBeforeStoring
    /// A fallback acknowledges a hint before it is written.
    case hintsBeforeStoring
    /// A read returns a concurrent write that no other replica has yet.
    case readsShowUnderWay
    /// A coordinator counts its own copy before it is written.
    case countsOwnEarly
    /// A read that times out returns the responses that it has.
    case answersLateReads
    /// A write that times out is acknowledged.
    case acknowledgesAtDeadline
    /// Pruning a context may drop an actor with live values.
    case prunesLiveActors
    /// A local command overtakes commands of its connection that wait for replicas.
    case overtakesWaiting
    /// A read overtakes a write of its connection.
    case readsOvertakeWrites
    /// A flush does not empty the cache.
    case flushKeepsMemory
    /// No hint is stored for a replica that times out.
    case keepsNothingAtDeadline
    /// No hint is stored for a replica that fails after the client's reply.
    case keepsNothingAfterAnswer
    /// Hints that the target refused are deleted as if delivered.
    case dropsRefusedHints
    /// SET does not supersede the siblings that its coordinator has.
    case setCoversNothing
    /// A fallback without hints for a key reports it as absent.
    case standInGuesses
    /// The cache evicts entries that are not written yet.
    case evictsUnwritten
    /// A fallback reuses actors of earlier incarnations.
    case standInReusesActors
    /// An overwrite is acknowledged without superseding values that its coordinator lacked.
    case ignoresUncovered
    /// Concurrent overwrites supersede each other, and may leave no value.
    case coversSuccessors
    /// Commands build on values that an earlier overwrite may still supersede.
    case actsInContests
    /// An overwrite supersedes concurrent values that may be later.
    case coversAtOnce
    /// A write's timestamp may precede those of the values that it supersedes.
    case ignoresSeenStamps
    /// A node with a wrong clock keeps coordinating by that clock.
    case trustsOwnClock
    /// A corrupt record is repaired from the first response alone.
    case healsFromOne
    /// A node reuses its actor on a repaired record.
    case healsUnderOldActor
    /// A node that was away serves without confirming its topology.
    case servesUnconfirmed
    /// A pruned actor is mistaken for lost writes.
    case takesCutForForgotten
    /// A member is dialled only at its address in the topology.
    case looksWhereWritten
    /// A command overtakes postponed commands of its client on the same key.
    case overtakesInTurns
    /// Waiters that need a second load queue behind later ones.
    case loadsChangeOrder
    /// Effects are released while their batch is still being written.
    case forgetsLateBatches
    /// A written batch counts as durable.
    case takesWrittenForDurable
    /// Two effects that waited for a batch are released in reverse order.
    case leavesOutOfTurn
    /// A request keeps its replica set after its key has moved.
    case keepsOldReplicas
    /// A replica accepts requests from an earlier stage of its partition's move.
    case takesOldStage
    /// Merges do not update the Merkle tree.
    case treesMissMerges
    /// Merges update the Merkle tree twice.
    case treesCountTwice
    /// A refined tree misses writes made during the refinement.
    case finerTreesMissStores
    /// The tree log lags one batch behind the data.
    case treesComeLate
    /// A restored node serves values that others have purged.
    case mergesThePast
    /// A restored node whose topology names no other member takes itself for the whole cluster.
    case trustsBeingAlone
    /// A restored node verifies only the partitions that its old topology shares with others.
    case trustsOldPlacement
    /// A replica that has not reported its purge watermark within a second is never asked again.
    case stopsAskingForCuts
    /// A key that the lead replica cannot read counts as not purged.
    case takesUnreadableForKept
    /// Tombstones are deleted as soon as they are seen.
    case purgesAtOnce
    /// Tombstones are purged while older hints may exist.
    case purgesBeforeHints
    /// Tombstones are purged although one replica lacks them.
    case purgesByMajority
    /// A node reuses a key's actor after a purge.
    case purgeReusesActors
    /// A purge does not update the trees.
    case treesOutlivePurge
    /// The purge watermark follows the clock, although timestamps run ahead of it after a flush.
    case watermarkFollowsClock
    /// An expiry applies to later increments that had not seen it.
    case expiresUnseenIncrements
    /// A merge of concurrent collections keeps the elements of one side only.
    case mergeDropsConcurrentAdds
    /// Reads do not wait for a transaction on their key.
    case readsPassTransactions
    /// A transaction waits for its keys in any order.
    case transactionsAlwaysWait
    /// The locks of a transaction whose driver has failed are dropped without recovering it.
    case dropsLocksOfLostDrivers
    /// An intent whose lock has gone is dropped without asking for the decision.
    case dropsIntents
    /// The decision is removed before a quorum has applied the writes.
    case forgetsDecisionEarly
    /// Keys are committed without a decision although they have other replicas.
    case commitsWithoutDecision
    /// A read without locks accepts a value that was written after the read began.
    case readsYoungValues
    /// A transaction of a group uses a key after a later one has.
    case reordersGroups
    /// Two transactions hold a key if its arbiter has failed or returned between their requests.
    case ignoresOtherArbiters
    /// A locking round misses the previous holder's write if the arbiter cannot show its copy.
    case trustsUnreadableArbiter
    /// Numeric quorums of a global key are not raised, so that they need not overlap.
    case keepsNumbersAcrossRegions
    /// The nodes of all regions but the first take global keys for local ones.
    case choosesScopeByNode
    /// The hint for a remote replica counts towards the local quorum.
    case countsRemoteHints
    /// Keys change their scope without stages.
    case changesScopeAtOnce
    /// `w=EACH` waits only for the coordinator's region.
    case answersEachLocally
    /// A `w=EACH` command that changes nothing does not wait for other regions.
    case skipsRegionsIfUnchanged
    /// A transaction's decision is looked up in the region of the node that asks.
    case decidesInOwnRegion
    /// A read of a key that is about to expire relies on its home's invalidation.
    case trustsHomeClock
    /// A transaction's steps go to another primary than the one that has its branch.
    case reroutesSteps
    /// A transaction's commit is queued behind a command that waits for its lock.
    case queuesStepsBehindWaiters
    /// A leader applies an entry before a majority has it.
    case appliesUncommitted
    /// A leader answers reads without confirming its ballot.
    case readsWithoutConfirming
    /// A new leader serves before a majority has taken its log.
    case servesBeforeEmptyEntry
    /// A new leader ignores the logs in the promises.
    case adoptsOwnLog
    /// A new leader does not look for entries that have left the log.
    case trustsOwnStore
    /// A follower acknowledges entries before they are durable.
    case acknowledgesUnsynced
    /// A move ends before the new replicas have the partition's log.
    case movesWithoutLog
    /// A restored replica counts in the majorities of logs at once.
    case countsRestoredReplica
    /// A reply depends on an expiry that is not in the log.
    case expiresWithoutLogging
    /// A new leader does not lock the keys of prepared transactions.
    case forgetsIntents
    /// A new leader takes its write counter from its own clock alone.
    case restartsCounters
    /// A replica completes a patch although it lacks the writes before it.
    case appliesPatchesOutOfOrder
    /// The record of a removed cell stays on disk.
    case keepsRemovedCells
    /// A node retires its earlier actors without proof that it has all their writes.
    case retiresActorsEarly
    /// A collection's tombstone removes elements that it has not seen.
    case removalBeatsUnseenAdd
    /// A live collection is taken for a tombstone, and purged.
    case purgesLiveCollections
    /// A flush does not reset the trees.
    case treesOutliveFlush
    /// A recount misses concurrent writes.
    case countsOverStores
    /// Repairing a corrupt record does not invalidate its tree.
    case trustsTreesOfDamage
    /// A scan of the simulated disk stops at a corrupt block, so that range is never compared.
    case stopsAtDamage
    /// Anti-entropy treats differing replicas as equal.
    case comparesNothing
    /// Anti-entropy sends the keys that a replica has, not those that it lacks.
    case wantsNothingNew
    /// Dropping an expired payload changes the key's digest.
    case treesTellExpiry
    /// Anti-entropy never sends a key to the replica that is guessed to be behind.
    case trustsGuesses
    /// During a move, a write needs a quorum of the old replicas only.
    case writesToFormerOnly
    /// A fallback for a joining or leaving replica counts in both quorums.
    case countsStandInsForAll
    /// A joining replica reports a complete partition without verifying it.
    case believesNewcomers
    /// A leaving replica drops a partition that others may still read there.
    case dropsWhileRead
    /// A replica keeps a partition that has moved away.
    case keepsWhatIsGiven
    /// Anti-entropy sends keys that are already equal.
    case repairsTheSame
    /// Retiring a departed member's actor drops its live values.
    case retiresLiveActors
    /// Merges do not update the key count.
    case countsMissMerges
    /// A move advances while requests from an earlier stage are in flight.
    case skipsDrain
    /// A joining replica verifies against only one other.
    case verifiesWithOne
    /// A joining replica is sent no tombstones.
    case movesNoTombstones
    /// A write needs w of the union of the old and new replicas, not of each set.
    case countsOverUnion
    /// A replica refuses every older epoch, even for unchanged partitions.
    case fencesByNode
    /// After a split, only the first part is known to have hints.
    case splitStrandsHints
    /// The parts of a split partition get each other's leaves.
    case splitMixesTrees
    /// Tombstones are purged while the partition is being streamed.
    case purgesWhileSeeding
    /// Streamed records are missing from the receiver's tree.
    case seedsWithoutTree
    /// A replica keeps surplus keys after their keyspace's n is lowered.
    case shedsNothing
    /// Writes update only the trees of all keys, not the per-share trees.
    case sharesMissStores
    /// Quorums that are lowered with n apply before the replica set has shrunk.
    case lowersQuorumsEarly

    /// A command that stores onto its only source runs without a transaction.
    case skipsRepeatedKeys
    /// A command under `DCALL ONCE` runs without a transaction.
    case skipsTransactionOnce
    /// A command without keys ends the transaction of its `MULTI` block.
    case splitsBlocks
    /// A script's error after a write says that nothing was done.
    case hidesScriptWrites
    /// A coordinator stores a write although too many replicas are known to be full.
    case storesRefusedWrites
    /// A key's home publishes `expired` without asking the other replicas.
    case publishesOwnExpiry
    /// The home drops its own copy of an evicted key, and replicates no deletion.
    case evictsLocally
    /// A replica does not journal the writes that it receives from a coordinator.
    case journalsOnlyOwnWrites
    /// Only a key's first replica journals its changes.
    case journalsAtOneReplica
    /// A backup does not wait for transactions that are committing.
    case cutsDuringCommits
    /// Eviction takes keys that are outside its bound.
    case evictsOtherKeys
    /// A purge does not wait for a transaction that may extend an expired key's TTL.
    case purgesHeldKeys
    /// A node does not load its intents when it starts.
    case tearsAfterRestart

    // MARK: Raft

    /// Only the term of a vote is persisted, so a restarted node votes again.
    case forgetsVote
    /// Messages are sent before their state is persisted.
    case sendsBeforeStoring
    /// A vote is granted without comparing logs.
    case ignoresLogAge
    /// Learners count towards the commit quorum.
    case countsLearners
    /// Entries of earlier terms are committed by counting replicas (Raft paper, figure 8).
    case commitsEarlierTerms
    /// A late or duplicated append truncates the entries after its own.
    case truncatesTooMuch
    /// A follower acknowledges entries that the leader has not matched.
    case confirmsTooMuch
    /// A voter change takes effect when committed, not when appended.
    case adoptsVotersLate
    /// A leader changes the voters before committing in its term (the bug fixed in 2015).
    case changesVotersEarly
    /// Several voters change in one step.
    case changesVotersAtOnce
    /// A restored node trusts the votes and the log on its disk.
    case trustsRestoredLog
    /// A restored node verifies its log with the first response alone.
    case trustsFewAnswers
    /// Responses from a departed member are answered, endlessly.
    case answersAnswers
    /// A stale leader counts a response with a later term as an acknowledgement.
    case staleLeaderCommits
}
