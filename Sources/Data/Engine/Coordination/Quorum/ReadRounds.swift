internal import MartletEssentials
internal import MartletInjection
internal import MartletRecords
internal import MartletReplication

/// The quorum reads in flight, with their timers and what they have learned about the replicas.
struct ReadRounds: Sendable {
    /// Past this many detached rounds, a round's outstanding responses are not waited for.
    private static let detachedMax = 1024

    var rounds = FlightTable<ReadRound>(.read)
    var latencies = PeerLatencies()
    var hedgeBudget = HedgeBudget()
    var hedgeTimes = DeadlineWheel(tickMs: 1)
    var deadlines = DeadlineWheel(tickMs: ShardContext.tickMs)
    private var detachedCount = 0
    /// The round that repairs each key after its reply. Looked up and never iterated.
    private var backgroundRepairs: [ObjectKey: UInt64] = [:]

    @inline(__always) var isAwaited: Bool { rounds.count > detachedCount }
    @inline(__always) var wakeNs: UInt64 { isAwaited ? hedgeTimes.nextNs : .max }

    /// The round that a queue in this state waits for, if any.
    @inline(__always)
    func round(of state: KeyQueue.State) -> ReadRound? {
        guard case .reading(let id) = state else { return nil }
        invariant(rounds.holds(id), "a queue waits for a read that has ended")
        return rounds[id]
    }

    /// Ends a round for its commands.
    ///
    /// - Parameter hasSucceeded: it then stays, detached, while responses are outstanding.
    @inline(__always)
    mutating func end(
        _ id: UInt64, hasSucceeded: Bool, nowNs: UInt64, _ counters: inout ShardCounters
    ) -> ReadRound.Result {
        var mayStay = hasSucceeded && detachedCount < Self.detachedMax
        if injected(.answersLateReads) { mayStay = false }
        var isQuiet = true
        let result = rounds.update(id) { round in
            invariant(!round.isDetached, "a read has ended twice")
            (round.isDetached, isQuiet) = (true, round.quorum.isQuiet)
            if mayStay, !isQuiet, let hedge = round.hedge, round.quorum.isCounted(hedge) {
                counters.hedgesWon += 1
            }
            return ReadRound.Result(
                id: id, queue: round.queue, handle: round.handle, replicas: round.replicas,
                shown: round.merged, showsCurrent: round.locks.followsTransaction,
                hasPrimary: round.hasPrimary, isStale: round.isStale,
                isLocking: round.locks.isLocking, lockedPlaces: round.locks.places,
                isOfMajority: round.locks.isOfMajority, locksAll: round.locks.locksAll,
                isProposing: round.locks.isProposing, ballot: round.locks.ballot,
                intent: round.locks.intent,
                isComplete: round.locks.isOfMajority
                    && (0..<round.replicas.primaries).allSatisfy(round.quorum.isCounted),
                sinceNs: round.sinceNs, isUnanimous: round.differing.isEmpty)
        }
        guard let result else { fatalError("a read has ended twice") }
        detachedCount += 1
        if isQuiet || !mayStay { discard(id, nowNs: nowNs) }
        return result
    }

    /// Removes a detached round. Replicas that have not responded count as slow.
    mutating func discard(_ id: UInt64, nowNs: UInt64) {
        guard let round = rounds.remove(id), round.isDetached else {
            fatalError("the read is not detached")
        }
        detachedCount -= 1
        if !backgroundRepairs.isEmpty, backgroundRepairs[round.key] == id {
            backgroundRepairs[round.key] = nil
        }
        guard !round.quorum.isQuiet else { return }
        for place in 0..<PlaceSet.placesMax where round.quorum.isPending(place) {
            latencies.noteNoResponse(
                round.replicas.nodes[place], askedNs: round.askedNs(place) ?? nowNs, nowNs: nowNs)
        }
    }

    /// Returns whether the round may repair replicas after its reply: one per key at a time.
    mutating func beginBackgroundRepair(of key: ObjectKey, by id: UInt64) -> Bool {
        guard backgroundRepairs[key] == nil, detachedCount < Self.detachedMax else { return false }
        backgroundRepairs[key] = id
        return true
    }

    mutating func endBackgroundRepair(of key: ObjectKey, nowNs: UInt64) {
        if let id = backgroundRepairs[key] { discard(id, nowNs: nowNs) }
    }
}
