internal import MartletConsensus
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlatform
internal import MartletStorage

/// What the data directory tells of this node's past, and what follows for its dots.
struct DirectoryHistory {
    private(set) var nodeID: UniqueID
    let topology: Topology?
    /// What the node has agreed to with the others; nil in a new directory, and in one of the first
    /// release.
    let consensus: RaftStored?
    let directoryLevel: FeatureLevel
    let wasUnclean: Bool
    /// Whether the directory may be an earlier state of this node: a copy, or one that was put
    /// back.
    let isDoubtful: Bool
    /// Whether some partitions are unverified, since this start or an earlier one.
    private(set) var isUnverified: Bool
    /// The latest connection to each other member. Looked up, never iterated.
    let meetings: [UniqueID: PeerLives.Meeting]
    /// The latest runs that the directory accounts for, `previousLife` included.
    let pastLives: [UInt64]
    /// Where those runs have ended, and how far the other members are known to have come.
    let runEnds: RunSequences
    let peerSequences: [UniqueID: RunSequences]
    /// The number of this run, and its trust horizon: see `Life`.
    let life: UInt64
    /// The number of the run before, as far as the directory knows.
    let previousLife: UInt64
    /// Why this node must not serve the cluster that it has founded.
    let foreignCluster: UniqueID?
    let ceiling: EpochCeiling
    /// No actor epoch that was given out before is greater.
    let epochsUsedMs: UInt64
    let uncleanStarts: UInt64

    init(_ facts: NodeFacts, _ storage: any StorageEngine, now: Now) throws(StorageError) {
        var random = SeededRandom.fromSystem()
        nodeID = try facts.nodeID(using: &random)
        topology = try facts.topology()
        try facts.raiseDirectory(to: .lowest)
        directoryLevel = try facts.directoryLevel()
        foreignCluster = try facts.foreignCluster()
        var consensus = try facts.consensus()
        let lastRun: ShutdownMarker.LastRun
        if let rocks = storage as? RocksDBStorage {
            lastRun = try ShutdownMarker.begin(rocks)
        } else {
            lastRun = .unclean
        }
        wasUnclean = lastRun == .unclean
        let before = try facts.uncleanStarts()
        uncleanStarts = before + (wasUnclean ? 1 : 0)
        if wasUnclean { try facts.store(uncleanStarts: uncleanStarts) }
        let ceilingMs = try facts.epochCeilingMs()
        let rocks = storage as? RocksDBStorage
        isDoubtful = lastRun != .none && rocks?.isWitnessed == false
        if isDoubtful {
            if let topology { try facts.noteGaps(topology) }
            if var doubted = consensus {
                try facts.store(Rollback.doubt(&doubted))
                consensus = doubted
            }
        }
        self.consensus = consensus
        isUnverified = try !facts.gaps().isEmpty
        meetings = try facts.meetings(with: topology?.members ?? [])
        previousLife = try facts.life()
        let usedMs = max(ceilingMs, previousLife, try facts.trustHorizonMs())
        life = Incarnation.begin(wallMs: now.wallMs, usedMs: usedMs, using: &random)
        epochsUsedMs = ceilingMs
        ceiling = EpochCeiling(reachedMs: max(ceilingMs, life))
        try ceiling.renew(facts, wallMs: now.wallMs)
        pastLives = try (facts.pastLives() + [previousLife]).suffix(PeerLives.pastLivesMax)
        try facts.store(pastLives: pastLives)
        var ends = try facts.runEnds()
        if let rocks, ends[previousLife] == nil {
            ends.raise(previousLife, to: rocks.openedSequence, countMax: PeerLives.pastLivesMax)
            try facts.store(runEnds: ends)
        }
        (runEnds, peerSequences) = (ends, try facts.sequences(of: topology?.members ?? []))
        try facts.store(life: life)
        try rocks?.renewWitness()
    }

    /// The directory was empty, and has turned out to be this member's.
    mutating func resume(as member: Member) { (nodeID, isUnverified) = (member.id, true) }
}
