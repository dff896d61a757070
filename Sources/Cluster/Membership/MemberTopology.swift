public import MartletEssentials
internal import MartletInjection

/// What one node knows of the topology, and its part in changing it.
///
/// A pure machine, confined to its node's control plane. It adopts newer topologies of its own
/// cluster, whoever sends them, notices by the epochs of messages that there is a newer one, and
/// holds client writes while the authority decides about a change that moves vnodes.
///
/// Invariant: the epoch never falls, and one epoch never stands for two topologies.
public struct MemberTopology: Sendable {
    public enum Event: Hashable, Sendable {
        /// A topology arrived, which was committed: by the log, by an authority's distribution or
        /// acceptance, or from a peer that was asked for it.
        case received(Topology)
        /// A message from this peer carried this epoch.
        case heard(epoch: UInt64, from: NodeNumber)
        /// A peer asked for the topology.
        case requested(by: NodeNumber)
        /// The authority asked this node to prepare.
        case prepareRequested(Preparation, by: NodeNumber)
        /// The effect `inspect` was carried out.
        case inspected(Preparation, isEmpty: Bool)
        /// The authority gave the attempt up.
        case released(Preparation)
        case ticked
    }

    public enum Effect: Hashable, Sendable {
        /// Store the topology durably, drop what its flush stamp covers, and serve by it. The
        /// effects that follow must not be carried out before that is done and durable.
        case adopt(Topology)
        /// Tell the authority, which may be this node, that this epoch is adopted.
        case acknowledge(epoch: UInt64)
        /// Take no client's write any more; let those wait until `resumeWrites`, within their own
        /// time-outs. Reads and other coordinators' writes go on.
        case holdWrites
        case resumeWrites
        /// See whether this node stores anything later than the flush stamp, and apply `inspected`.
        /// That it stores nothing holds only once no client's write is under way: wait for that.
        /// A transaction's locks count as data.
        case inspect(Preparation)
        /// Store durably, before the effects that follow, that this node holds writes until it
        /// knows what has come of the attempt; nil: that it does so no more.
        case promise(Preparation?)
        /// Tell whoever leads now, which may be this node, that it still does.
        case remind(Preparation)
        /// Answer the authority that asked, which may be this node.
        case answer(Preparation, isEmpty: Bool, to: NodeNumber)
        /// Ask this peer for its topology.
        case fetch(from: NodeNumber)
        case send(Topology, to: NodeNumber)
        /// Tell the operator: somebody sent a topology that cannot be.
        case report(Conflict)
    }

    public enum Conflict: Hashable, Sendable, CustomStringConvertible {
        case foreignCluster(UniqueID)
        /// Two topologies with one epoch: two nodes decide, or one was restored from a backup.
        case sameEpoch(UInt64)
        /// A later topology has a ring that the present one cannot have been split into.
        case otherRing(UInt64)

        public var description: String {
            switch self {
            case .foreignCluster(let id): "received the topology of another cluster: \(id)"
            case .sameEpoch(let epoch): "two different topologies have epoch \(epoch)"
            case .otherRing(let epoch): "epoch \(epoch) has an incompatible partition count"
            }
        }
    }

    private struct PendingPreparation {
        let preparation: Preparation
        /// Nil after a restart.
        let authority: NodeNumber?
        /// When it is given up, if it is not answered; else when the leader is reminded of it.
        var deadlineNs: UInt64
        /// Whether writes are held for it: not as long as it may turn out that there is data.
        var isHolding = false
        var isAnswered = false
    }

    private let id: UniqueID
    /// The newest topology adopted; nil on a node that is about to join.
    public private(set) var topology: Topology?
    private let timing: TopologyTiming
    private var hold: PendingPreparation?
    /// The latest attempt that has ended here. What arrives of it or of earlier ones is late.
    private var lastEndedAttempt: UInt64 = 0
    /// Until then, a fetch is under way and no other is started.
    private var fetchDeadlineNs: UInt64 = 0

    /// - Parameter id: this node's.
    /// - Parameter topology: the newest one stored, if any.
    /// - Parameter promise: the one that was stored last. Where `isHoldingWrites`, the node is to
    ///   begin with holding them.
    public init(
        id: UniqueID, topology: Topology?, promise: Preparation? = nil,
        timing: TopologyTiming = TopologyTiming()
    ) {
        self.id = id
        self.topology = topology
        self.timing = timing
        guard let promise, promise.isOpen(at: topology) else { return }
        hold = PendingPreparation(
            preparation: promise, authority: nil, deadlineNs: 0, isHolding: true, isAnswered: true)
    }

    public var isHoldingWrites: Bool { hold?.isHolding ?? false }
    public var epoch: UInt64 { topology?.epoch ?? 0 }
    /// This node as the topology knows it: nil before it has joined and after it has left.
    public var member: Member? { topology?.member(id: id) }
    /// Monotonic time at which the machine wants `.ticked` next; nil when it waits for nothing.
    public var deadlineNs: UInt64? { hold?.deadlineNs }

    /// Takes note of `event` and appends what to do, in the order in which to do it.
    public mutating func apply(_ event: Event, now: Now, into effects: inout [Effect]) {
        switch event {
        case .received(let topology): receive(topology, into: &effects)
        case .heard(let epoch, let node): hear(epoch, from: node, now: now, into: &effects)
        case .requested(let node):
            if let topology { effects.append(.send(topology, to: node)) }
        case .prepareRequested(let preparation, let node):
            prepare(preparation, by: node, now: now, into: &effects)
        case .inspected(let preparation, let isEmpty):
            answer(preparation, isEmpty: isEmpty, into: &effects)
        case .released(let preparation):
            // One about a later epoch says that the promised one has come about.
            guard preparation.epoch <= epoch + 1 else { return }
            endHold(upTo: preparation.attempt, into: &effects)
        case .ticked: followUpHold(now: now, into: &effects)
        }
    }

    // MARK: Newer topologies

    private mutating func receive(_ received: Topology, into effects: inout [Effect]) {
        guard let current = topology else {
            // A node that has not joined takes what makes it a member, and nothing else.
            if received.member(id: id) != nil { adopt(received, into: &effects) }
            return
        }
        if received.clusterID != current.clusterID {
            effects.append(.report(.foreignCluster(received.clusterID)))
        } else if received.epoch > current.epoch {
            guard received.continues(current) else {
                return effects.append(.report(.otherRing(received.epoch)))
            }
            adopt(received, into: &effects)
        } else if received == current {
            // The authority did not hear it the first time. It counts on members only.
            var isAwaited = member != nil
            if injected(.answersAnswers) { isAwaited = true }
            if isAwaited { effects.append(.acknowledge(epoch: current.epoch)) }
        } else if received.epoch == current.epoch {
            effects.append(.report(.sameEpoch(current.epoch)))
        }
    }

    private mutating func adopt(_ newer: Topology, into effects: inout [Effect]) {
        topology = newer
        fetchDeadlineNs = 0
        effects.append(.adopt(newer))
        effects.append(.acknowledge(epoch: newer.epoch))
        // The hold was for this epoch or for an earlier one: the decision is known.
        endHold(upTo: hold?.preparation.attempt ?? 0, into: &effects)
    }

    private mutating func hear(
        _ heard: UInt64, from node: NodeNumber, now: Now, into effects: inout [Effect]
    ) {
        guard heard > epoch, now.monotonicNs >= fetchDeadlineNs else { return }
        fetch(from: node, now: now, into: &effects)
    }

    private mutating func fetch(
        from node: NodeNumber, now: Now, into effects: inout [Effect]
    ) {
        fetchDeadlineNs = now.monotonicNs + timing.resendNs
        effects.append(.fetch(from: node))
    }

    // MARK: Holding writes

    private mutating func prepare(
        _ preparation: Preparation, by node: NodeNumber, now: Now, into effects: inout [Effect]
    ) {
        guard let topology, preparation.epoch > topology.epoch,
            preparation.attempt > lastEndedAttempt
        else { return }
        guard preparation.epoch == topology.epoch + 1 else {
            hear(preparation.epoch - 1, from: node, now: now, into: &effects)
            return
        }
        if let hold {
            if hold.preparation == preparation, hold.isAnswered {
                effects.append(.answer(preparation, isEmpty: true, to: node))
            }
            guard preparation.attempt > hold.preparation.attempt else { return }
        }
        hold = PendingPreparation(
            preparation: preparation, authority: node,
            deadlineNs: now.monotonicNs + timing.prepareNs, isHolding: isHoldingWrites)
        effects.append(.inspect(preparation))
    }

    private mutating func answer(
        _ preparation: Preparation, isEmpty: Bool, into effects: inout [Effect]
    ) {
        guard let authority = hold?.authority, hold?.preparation == preparation else { return }
        if isEmpty, !isHoldingWrites {
            hold?.isHolding = true
            effects.append(.holdWrites)
            return effects.append(.inspect(preparation))
        }
        if isEmpty, hold?.isAnswered == false {
            hold?.isAnswered = true
            effects.append(.promise(preparation))
        }
        effects.append(.answer(preparation, isEmpty: isEmpty, to: authority))
        if !isEmpty { endHold(upTo: preparation.attempt, into: &effects) }
    }

    private mutating func endHold(upTo attempt: UInt64, into effects: inout [Effect]) {
        lastEndedAttempt = max(lastEndedAttempt, attempt)
        guard let hold, hold.preparation.attempt <= attempt else { return }
        self.hold = nil
        if hold.isHolding, hold.preparation.isOpen(at: topology) { effects.append(.promise(nil)) }
        if hold.isHolding { effects.append(.resumeWrites) }
    }

    /// No decision came: the authority may be gone. It counts on nobody who has not answered.
    private mutating func followUpHold(now: Now, into effects: inout [Effect]) {
        guard let hold, now.monotonicNs >= hold.deadlineNs else { return }
        guard hold.isAnswered else {
            return endHold(upTo: hold.preparation.attempt, into: &effects)
        }
        self.hold?.deadlineNs = now.monotonicNs + timing.resendNs
        effects.append(.remind(hold.preparation))
    }
}
