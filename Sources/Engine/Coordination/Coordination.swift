internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP

/// Everything that is done for clients: admitting commands, quorum reads and writes, forwarding,
/// transactions, and the replica's side of other coordinators' quorums.
///
/// `DataPlane` calls only this type. Confined to its shard.
struct Coordination: Sendable {
    var intake: Intake
    var shared = CoordinationContext()
    var hintRequests = FlightTable<HintRequest>()
    /// While the waiters of one load resume: whether one has run, and those that wait for another pass.
    var turn: (hasServed: Bool, rest: [Arrival]) = (false, [])

    init(_ context: ShardContext) {
        intake = Intake(context.settings, isConfirming: context.confirmation.isRequired)
    }

    // MARK: Commands

    @inline(__always)
    mutating func admit(
        _ request: consuming Request, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) { intake.admit(request, &shared, &store, &context) }

    /// A peer responds to a request that was sent for a command.
    @inline(__always)
    mutating func noteResponse(
        _ message: PeerMessage, from node: NodeNumber, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) { intake.noteAnswer(message, from: node, &shared, &store, &context) }

    /// More batches are written, or durable.
    mutating func noteStored(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        intake.coordinator.settleOwnStores(&shared, &store, &context)
    }

    // MARK: Conditions

    mutating func holdWrites(_ areHeld: Bool, _ context: inout ShardContext) {
        intake.holdWrites(areHeld, &shared, &context)
    }

    mutating func noteDisk(storingMax bytes: Int, _ context: inout ShardContext) {
        intake.noteDisk(storingMax: bytes, &context)
    }

    mutating func judgeClock(_ judgement: ClockJudgement, _ context: inout ShardContext) {
        intake.judge(judgement, &context)
    }

    mutating func noteLeaving() { intake.isLeaving = true }

    /// The topology or `TopologyConfirmation` has changed: commands that wait for it may go on.
    mutating func reviewConfirmation(_ context: inout ShardContext) {
        intake.settleStanding(&shared, &context)
    }

    // MARK: Peers

    mutating func noteLinkOpened(to node: NodeNumber, _ context: inout ShardContext) {
        intake.open(node, &context)
    }

    mutating func noteLinkClosed(to node: NodeNumber) { intake.close(node) }

    mutating func noteLost(
        _ node: NodeNumber, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) { intake.giveUp(on: node, &shared, &store, &context) }

    mutating func noteClock(of node: NodeNumber, remoteNs: UInt64, atNs: UInt64) {
        intake.noteClock(node, remoteNs: remoteNs, atNs: atNs)
    }

    // MARK: Time

    mutating func notePass(ns: UInt64, now: Now) { intake.notePass(ns: ns, now: now) }

    /// Times out what waits for admission or for the disk.
    mutating func tick(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        intake.tick(&shared, &context)
        for item in shared.parked.takeLate(context.now, &store) { giveUp(item, &context) }
    }

    /// Hedges and times out requests in flight.
    mutating func tickRequests(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        intake.endDue(&shared, &store, &context)
    }

    mutating func resumeHeavyWork(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        intake.goOnWithHeavyWork(&shared, &store, &context)
    }

    // MARK: Topology changes

    mutating func followMove(
        _ change: Routing.Change, former: Routing, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) { intake.followMove(change, former: former, &shared, &store, &context) }

    /// The first step of an interruption: stops the transactions that the change concerns.
    mutating func beginInterrupt(_ change: Routing.Change) { intake.abandon(change) }

    /// Ends the quorum rounds that it concerns, and returns the commands that have done nothing.
    mutating func interruptRounds(
        _ change: Routing.Change, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> [Arrival] {
        if injected(.keepsOldReplicas), !change.isFlush { return [] }
        return intake.interrupt(change, &shared, &store, &context)
    }

    /// The last step. Returns the postponed commands that the change concerns.
    mutating func finishInterrupt(
        _ change: Routing.Change, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> [Arrival] {
        let postponed = intake.takeHeavy(change)
        intake.finishInterrupting(&shared, &store, &context)
        return postponed
    }

    mutating func restart(
        _ interrupted: [Arrival], _ store: inout ReplicaStore, _ context: inout ShardContext
    ) { intake.resume(interrupted, &shared, &store, &context) }

    /// From now on commands are refused with this reason.
    mutating func suspend(_ reason: String) {
        intake.suspend(.error("CLUSTERDOWN", .notDone, reason))
    }

    mutating func refuseSuspended(_ interrupted: [Arrival], _ context: inout ShardContext) {
        guard let reply = intake.suspension else { fatalError("the shard is not suspended") }
        for arrival in interrupted { shared.refuse(arrival.request, reply, .epoch, &context) }
    }

    // MARK: Deferred work

    /// Takes the next step of a transaction; false if none is due.
    mutating func advanceTransactions(_ store: inout ReplicaStore, _ context: inout ShardContext)
        -> Bool
    { intake.goOnWithTransactions(&shared, &store, &context) }

    mutating func deliverNotice(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        switch shared.notices.take(&context) {
        case .begin(let request): intake.begin(request, &shared, &store, &context)
        case .admit(let request): intake.admit(request, &shared, &store, &context)
        case .putBack(let arrivals): intake.putBack(arrivals, &context)
        case .partAnswered(let slot, let number, let reply, let hold):
            intake.notePart(slot, number, reply, after: hold)
        case .keepHint(let key, let record, let target, let write):
            let receipt = write.map {
                HintTask.Receipt(
                    token: token(for: .ownHint(write: $0.id)), wantsDurability: $0.wantsDurability,
                    isLocalWrite: true)
            }
            store.hints.carryOut(.keep(record: record, target: target, for: receipt), key, &context)
        case .ownHintStored(let id, let isDurable):
            intake.coordinator.noteWritten(
                id, by: context.routing.node, isDurable: isDurable, &shared, &store, &context)
        case .ownHintRefused(let id):
            intake.coordinator.failWrite(id, context.routing.node, &shared, &store, &context)
        case .loadHints(let key, let load):
            store.hints.carryOut(.read(token(for: .fallback(key, load: load))), key, &context)
        case .hintsLoaded(let load, let key): resumeAsFallback(load, key, &store, &context)
        case .hintsRefused(let load):
            for waiter in store.loads.take(load)?.waiters ?? [] {
                context.counters.overloads += 1
                fail(waiter.token, .refused, &context)
            }
        case nil: fatalError("no notice is pending")
        }
    }
}

/// What `DataPlane` reads. Inlined, since a call would copy this large value.
extension Coordination {
    @inline(__always) var nextNoticeSequence: UInt64 { shared.notices.nextSequence }
    @inline(__always) var isTransactionDue: Bool { intake.transactions.isDue }
    @inline(__always) var wakeNs: UInt64 { intake.wakeNs }
    @inline(__always) var heavyWorkWakeNs: UInt64 { intake.heavy.wakeNs }
    @inline(__always) var inFlightCount: Int { intake.waitingCount }
    @inline(__always) var isBusy: Bool { intake.waitingCount > 0 || !intake.transactions.isEmpty }
    @inline(__always) var writesCount: Int { intake.writesCount }
    @inline(__always) var writeBytes: Int { intake.coordinator.writes.bytes }
    @inline(__always) var confirmedUntilNs: UInt64 { intake.standing.sureUntilNs }
    @inline(__always) var latestBeginNs: UInt64 { intake.latestBeginNs }
    @inline(__always) var clockJudgement: ClockJudgement { intake.clockJudgement }
    @inline(__always) var areWritesHeld: Bool { intake.areWritesHeld }

    var admission: Admission {
        @inline(__always) get { intake.admission }
        @inline(__always) _modify { yield &intake.admission }
    }
}

extension Coordination: InFlightRequests {
    var oldestEpoch: UInt64 { shared.parked.coveringCount > 0 ? 0 : intake.coordinator.oldestEpoch }

    var replicaSets: [ReplicaSet] { intake.coordinator.replicaSets }

    func isWriting(in positions: ClosedRange<Position>, startedNs: UInt64) -> Bool {
        intake.coordinator.writes.isWriting(in: positions, startedNs: startedNs)
    }
}
