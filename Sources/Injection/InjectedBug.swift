/// A bug that the engine can be made to have, to prove that the simulator's checkers find it.
///
/// The case names are the arguments of `martlet-sim --bug`.
public enum InjectedBug: CaseIterable, Sendable {
    /// A node goes on under its actor though it may have forgotten some of its dots.
    case skipsTrustHorizon
    /// A write takes the dot of the write before it.
    case reusesDot
    /// Merging keeps the latest value, by the clock, and drops all others.
    case lastWriterWins
    /// A replica takes what is sent to it instead of merging it with what it has.
    case overwritesInsteadOfMerging
    /// Replicas, and the coordinator itself, acknowledge what no fsync has covered.
    case answersBeforeSync
    /// One replica less than w is enough.
    case answersBeforeQuorum
    /// A fallback counts for pw.
    case countsFallbacksForPw
    /// A hint goes when it is sent, not when its target has it.
    case dropsHintsEarly
    /// A hint that has changed since it was sent goes with what was sent.
    case dropsChangedHints
    /// A node that starts does not look for hints that it has kept.
    case forgetsHintsAtStart
    /// A replica that refuses a write counts as one that has stored it.
    case countsRefusals
    /// One replica less than r, and than pr, is enough.
    case readsBelowQuorum
    /// A deletion forgets what the key had seen.
    case tombstoneDropsContext
    /// DPUT replaces nothing, whatever its context covers.
    case putIgnoresContext
    /// DPUT replaces all that the coordinator knows, whatever its context covers.
    case putCoversUnseen
    /// At a deadline values go with their dots, so that nothing can bring them back.
    case expiryDropsEntries
    /// What a read has found to be stale is left so.
    case skipsReadRepair
    /// A quorum read answers before what it shows is held by a quorum.
    case repairsAfterAnswer
    /// A record that cannot be read is taken for one that was never written.
    case takesCorruptForAbsent
    /// A command that may have run already, and may not run twice, is sent to the next replica.
    case forwardsTwice
    /// Each command is handed over as it comes, whatever its connection's others on its key do.
    case forwardsOutOfOrder
    /// A command that was handed over is begun however late.
    case beginsLate
    /// A command that comes twice is carried out twice.
    case takesTwice
    /// A replica takes requests of a coordinator that is behind it, or ahead of it.
    case ignoresEpochFence
    /// A fallback that coordinates goes on under the actor that it finds in hints.
    case standInGoesOn
    /// A fallback that coordinates counts its own hint before it is written.
    case standInCountsEarly
    /// After an orderly stop a node goes on under its actors, though its disk may have been put
    /// back.
    case continuesLife
    /// What a keyspace says of w is passed over.
    case ignoresKeyspaceW
    /// Writes, or reads, pass over how many primaries they were asked to reach.
    case ignoresPw
    case ignoresPr
    /// GET looks at its coordinator's own copy only.
    case getAsksNobody
    /// DEL and GETDEL do.
    case deleteAsksNobody
    /// SET with NX, XX, GET or KEEPTTL, SETNX and GETSET do.
    case conditionAsksNobody
    /// EXPIRE, PERSIST and GETEX do.
    case deadlineAsksNobody
    /// APPEND, SETRANGE and the commands on bits do.
    case changeAsksNobody
    /// A read's reply shows what a power failure may yet take away.
    case repliesBeforeSync
    /// So does a replica's answer to the coordinator of a read.
    case checksBeforeSync
    /// A chunk of hints is confirmed before it is written.
    case handsOverBeforeStoring
    /// A fallback says that it keeps a hint before it does.
    case hintsBeforeStoring
    /// A read shows what came while it asked, and is on no other replica yet.
    case readsShowUnderWay
    /// A coordinator counts its own copy before it is written.
    case countsOwnEarly
    /// A read whose replicas are late is answered by those that were not.
    case answersLateReads
    /// A write whose time is over is acknowledged.
    case acknowledgesAtDeadline
    /// What a full context forgets may be an actor whose values live.
    case prunesLiveActors
    /// A command that needs no other replica goes before those of its connection that wait for one.
    case overtakesWaiting
    /// A command that only reads goes before a write of its connection.
    case readsOvertakeWrites
    /// What a flush drops stays in memory.
    case flushKeepsMemory
    /// Nobody keeps what a replica has missed that has let a write time out.
    case keepsNothingAtDeadline
    /// Nor what one has missed that was lost after the client had its answer.
    case keepsNothingAfterAnswer
    /// What a receiver of hints has refused goes as what it has taken.
    case dropsRefusedHints
    /// SET leaves siblings that its coordinator knows beside its value.
    case setCoversNothing
    /// A fallback that knows nothing of a key says that there is none.
    case standInGuesses
    /// Memory is made room in by dropping what is not written yet.
    case evictsUnwritten
    /// A node that starts may stand in under actors of its earlier lives.
    case standInReusesActors
    /// An overwrite is answered whatever its coordinator has not known of the key.
    case ignoresUncovered
    /// Commands that read remove what came after they had.
    case coversWhatCameAfter
    /// Of several overwrites at once each removes what would win over it, and none may be left.
    case coversSuccessors
    /// Commands build on what an overwrite before them may yet remove.
    case actsInContests
    /// What an overwrite has left beside it goes, though it may be later.
    case coversAtOnce
    /// A write's stamp may be before those of what it replaces.
    case ignoresSeenStamps
    /// A node whose clock is wrong goes on coordinating, by that clock.
    case trustsOwnClock
    /// A damaged record is healed from whoever answers first.
    case healsFromOne
    /// And its node goes on with it under the actor that it had.
    case healsUnderOldActor
    /// A node that was away serves by what it knows, and asks nobody.
    case servesUnconfirmed
    /// What was cut from a context is taken for forgotten.
    case takesCutForForgotten
    /// A member is looked for where the topology has it, and nowhere else.
    case looksWhereWritten
    /// A command passes those of its client that wait for a turn on the same key.
    case overtakesInTurns
    /// What waited for one load, and has to wait again, comes after what waits there already.
    case loadsChangeOrder
    /// What a write is to be told with leaves though its batch is still on its way to the disk.
    case forgetsLateBatches
    /// A batch that is written counts as one that is past an fsync.
    case takesWrittenForDurable
    /// Of two effects that have waited for a batch the second leaves first.
    case leavesOutOfTurn
    /// A request goes on with the replicas that it began with, though others hold its key now.
    case keepsOldReplicas
    /// A replica takes what was sent before its partition came to the stage that it is at.
    case takesOldStage
    /// What is merged changes no tree.
    case treesMissMerges
    /// What is merged changes its tree twice.
    case treesCountTwice
    /// What is stored while a tree becomes finer is missing in its new leaves.
    case finerTreesMissStores
    /// A batch brings what the trees have become by the one before it.
    case treesComeLate
    /// A node on a disk that was put back serves what others have purged since.
    case mergesThePast
    /// A restored node whose topology names no other member takes itself for the whole cluster.
    case trustsBeingAlone
    /// A restored node doubts only the partitions that its old topology shares with others.
    case trustsOldPlacement
    /// A replica that has not reported its purge watermark within a second is never asked again.
    case stopsAskingForCuts
    /// A key that the lead cannot read counts as not purged.
    case takesUnreadableForKept
    /// Tombstones are deleted as soon as they are seen.
    case purgesAtOnce
    /// While somebody may keep hints that are older.
    case purgesBeforeHints
    /// Where all but one replica hold them.
    case purgesByMajority
    /// After a purge a node goes on with the key under an actor that it had.
    case purgeReusesActors
    /// A purge leaves the trees as they are.
    case treesOutlivePurge
    /// The purge watermark follows the clock, although timestamps run ahead of it after a flush.
    case watermarkFollowsClock
    /// A deadline that has passed applies to increments that were made later and had not seen it.
    case expiresUnseenIncrements
    /// A flush leaves the trees as they are.
    case treesOutliveFlush
    /// Counting what is stored looks away from what is stored meanwhile.
    case countsOverStores
    /// A damaged record that is given back leaves its tree as it was.
    case trustsTreesOfDamage
    /// Going through what is stored ends at a damaged block, so that what is there is never
    /// compared. The simulator's disk does that.
    case stopsAtDamage
    /// What differs is taken for the same.
    case comparesNothing
    /// Replicas are sent what they have, and not what they have missed.
    case wantsNothingNew
    /// Trees tell that a payload was dropped at its deadline.
    case treesTellExpiry
    /// Who seems to know less of a key is never sent it by who seems to know more.
    case trustsGuesses
    /// While a key is on its way to other replicas, a write needs its numbers among the former.
    case writesToFormerOnly
    /// Whoever stands in for one that comes, or goes, counts among all replicas.
    case countsStandInsForAll
    /// A node that gets a partition says that it has all of it before it has looked.
    case believesNewcomers
    /// Who gives a partition up drops it while others may read it there.
    case dropsWhileRead
    /// It keeps what it has given up.
    case keepsWhatIsGiven
    /// Whatever a replica holds is taken for something that differs, and is sent again.
    case repairsTheSame
    /// Members that are gone leave contexts with their values.
    case retiresLiveActors
    /// What is merged changes no count of keys.
    case countsMissMerges
    /// A move goes on to its next stage while requests from before the present one are under way.
    case skipsDrain
    /// A newcomer is content to hold what one of the others does.
    case verifiesWithOne
    /// Who gets a partition is sent no tombstones.
    case movesNoTombstones
    /// A write needs w among the former and the next replicas together, and not among each.
    case countsOverUnion
    /// A replica refuses whoever is behind, though nothing has changed for the partition.
    case fencesByNode
    /// Of a partition that is split, only the first part is known to have hints.
    case splitStrandsHints
    /// The parts of a partition that is split get each other's leaves.
    case splitMixesTrees
    /// Tombstones are purged while a newcomer copies what they have deleted.
    case purgesWhileSeeding
    /// What a newcomer has copied in bulk is not in its tree.
    case seedsWithoutTree
    /// A replica keeps keys whose keyspace has fewer replicas by now.
    case shedsNothing
    /// Stores change only the trees of all keys, and not those of keyspaces with more replicas.
    case sharesMissStores
    /// Quorums that are lowered along with n hold at once, among replicas that are still many.
    case lowersQuorumsEarly

    // MARK: Raft

    /// A vote is not written down, only its term: after a restart the node votes again.
    case forgetsVote
    /// Messages leave before what they speak of is stored.
    case sendsBeforeStoring
    /// Whoever asks first gets the vote, whatever its log lacks.
    case ignoresLogAge
    /// What a learner has counts as what a voter has.
    case countsLearners
    /// Entries of earlier terms are committed by counting who has them (Raft paper, figure 8).
    case commitsEarlierTerms
    /// A message that comes late, or twice, takes away the entries after its own.
    case truncatesTooMuch
    /// A follower confirms its whole log, also what the leader has not seen of it.
    case confirmsTooMuch
    /// Other voters are in force when they are committed, not when they are written.
    case adoptsVotersLate
    /// A leader changes the voters before it has committed anything: what was corrected in 2015.
    case changesVotersEarly
    /// Several voters come and go in one step.
    case changesVotersAtOnce
    /// A node on a disk that was put back goes on with the votes and the log that it finds there.
    case trustsRestoredLog
    /// Such a node is content with the first answer of those that it has to ask.
    case trustsFewAnswers
    /// What a member that has left says in answer is answered, and so on.
    case answersAnswers
    /// A leader of the past takes it for a confirmation when it is told of a later term.
    case staleLeaderCommits
}
