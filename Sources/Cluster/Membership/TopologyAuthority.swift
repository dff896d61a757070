public import MartletEssentials
public import MartletPlacement

/// Decides about changes of the topology, one after the other, on the node that leads the log of
/// the members, for as long as it leads.
///
/// Proposals wait in a bounded queue and are treated one at a time. One that moves vnodes is
/// made at once where the cluster is empty, and emptiness must last until the decision. So
/// every member is asked to prepare: it looks whether it stores anything, holds its clients'
/// writes if not, waits until those under way have ended, looks again, and answers. When all
/// are empty the change is committed, and members let writes go on when they adopt it. When one
/// has data, all are released, and the change is a plan of who is to hold what; that is carried
/// out step by step (`Topology.movingOn`), by what members tell of their progress. When one has
/// not answered in time the change is refused. A member that has said that it is empty holds writes
/// until it hears the decision, past a restart as well: what it took under the old placement would
/// stay where nobody reads it. So it says the same to whoever leads, again and again, and is
/// released by the first leader who knows that the change will never be made.
///
/// A flush is committed at once, or with several regions once each has responded. It is answered
/// when all members have adopted it, or after a time-out with the names of those that have not:
/// these adopt it when they are back, before they serve.
///
/// A change of users is answered when all members that are not absent have adopted it, or
/// after the same timeout, so that a client can use it on any node as soon as it has the answer.
///
/// Committing is the log's part: an entry is a step from one topology to the next. Whoever leads
/// next begins with what was committed, and proposers ask again.
///
/// A pure machine, confined to its node's control plane.
///
/// Invariant: at most one topology is on its way to be committed, with the epoch after the newest.
public struct TopologyAuthority: Sendable {
    /// Between two steps of a plan, unless a quarter of the partitions on their way can take one.
    private static let gatherNs: UInt64 = 700_000_000
    /// Proposals come from admins and starting nodes; a node joins with one. More than this many
    /// waiting means that somebody proposes in a loop.
    public static let proposalsMax = 64

    private struct Proposal {
        let id: ProposalID
        let change: TopologyChange
    }

    private enum Work {
        case idle
        /// Members of `waiting` have not answered yet.
        case preparing(
            Proposal, Preparation, outcome: Topology, waiting: [NodeNumber], deadlineNs: UInt64)
        /// Members of `waiting` have not told yet that they know how partitions are moved.
        case consulting(Proposal, outcome: Topology, waiting: [NodeNumber], deadlineNs: UInt64)
        /// The log has not committed it yet. Nobody has asked for the next step of a plan.
        case committing(Proposal?, outcome: Topology)
        case flushing(Proposal, deadlineNs: UInt64)
        /// Nothing else is decided meanwhile, so the members that are asked remain all members.
        case finalizing(Proposal, Finalization)
    }

    /// The newest committed topology.
    public private(set) var topology: Topology
    /// How far ahead stamps may be, in ms: a flush's, too.
    public var driftMsMax: UInt64 = 60_000
    /// How long a plan waits for more changes before it begins; nil: until an admin commits it.
    public var settleNs: UInt64? = 0
    /// Members that have not been heard of late. Plans are made without their word.
    public var absent: Set<NodeNumber> = [] {
        didSet { if absent != oldValue { mayMoveOn = true } }
    }
    /// The quorums of keys whose keyspace sets none. No change may take them away.
    public var quorums = Quorums()
    private var overdue = OverdueClock()
    /// The plan that waits, and since when this node knows of it.
    private var settling: (plan: UInt64, sinceNs: UInt64)?
    /// The retired indexes to drop next, and since when this node knows of them.
    private var retiring: (indexes: [IndexDefinition], sinceNs: UInt64) = ([], 0)
    private let node: NodeNumber
    private let timing: TopologyTiming
    private var work = Work.idle
    private var queue: [Proposal] = []
    /// The members that have not adopted the newest topology yet, ascending. Not this node: it
    /// adopts one before it does what follows from its being committed.
    private var behind: [NodeNumber]
    private var resendAtNs: UInt64 = 0
    private var lastAttempt: UInt64
    /// What members have told last of moving partitions. Looked up and never iterated.
    private var progress: [NodeNumber: MoveProgress] = [:]
    /// The members that have not answered the last inquiry. Never iterated.
    private var inquired: Set<NodeNumber> = []
    /// Whether anything has changed since the plan was looked at.
    private var mayMoveOn = true
    /// Until then a step that few partitions take waits for more.
    private var gatheringNs: UInt64 = 0
    /// Whether some member was found to store something, and nothing was flushed since.
    private var holdsData = false

    /// A term has room for so many attempts. The terms of a cluster that elects a leader a second
    /// for a century fit the rest.
    private static let attemptsPerTerm: UInt64 = 1 << 24

    /// - Parameter topology: the newest one committed.
    /// - Parameter node: this one.
    /// - Parameter term: the term that it leads; above 0, and never the same twice.
    public init(
        topology: Topology, node: NodeNumber, term: UInt64,
        timing: TopologyTiming = TopologyTiming()
    ) {
        self.topology = topology
        self.node = node
        self.timing = timing
        // Past all terms that a cluster comes to, numbers begin anew.
        lastAttempt = term &* Self.attemptsPerTerm
        behind = topology.activeMembers.map(\.number).filter { $0 != node }
    }

    /// Monotonic time at which the machine wants `.ticked` next; nil when it waits for nobody.
    public var deadlineNs: UInt64? {
        let resend = needsResend ? resendAtNs : nil
        switch work {
        case .idle, .committing: return resend
        case .finalizing(_, let finalization): return min(resend ?? .max, finalization.deadlineNs)
        case .preparing(_, _, _, _, let deadlineNs), .flushing(_, let deadlineNs),
            .consulting(_, _, _, let deadlineNs):
            return min(resend ?? .max, deadlineNs)
        }
    }

    /// Takes note of `event` and appends what to do, in the order in which to do it.
    public mutating func apply(
        _ event: AuthorityEvent, now: Now, into effects: inout [AuthorityEffect]
    ) {
        switch event {
        case .proposed(let id, let change):
            enqueue(Proposal(id: id, change: change), into: &effects)
        case .prepared(let node, let preparation, let isEmpty):
            if isEmpty, isGivenUp(preparation) { effects.append(.release(node, preparation)) }
            notePrepared(node, preparation, isEmpty: isEmpty, now: now, into: &effects)
        case .progressed(let node, let told):
            if progress.updateValue(told, forKey: node) != told { mayMoveOn = true }
            noteConsulted(node)
            if inquired.remove(node) != nil, inquired.isEmpty { moveOn(now: now, into: &effects) }
        case .announced(let node, let round, let build):
            guard case .finalizing(let proposal, var finalization) = work else { break }
            effects += finalization.note(build, of: node, round: round, now: now)
            work = .finalizing(proposal, finalization)
        case .adopted(let node, let epoch):
            guard epoch == topology.epoch, behind.contains(node) else { break }
            behind.removeAll { $0 == node }
            // Most stages end as soon as the members know them.
            if behind.isEmpty { inquire(into: &effects) }
        case .committed(let newest): noteCommitted(newest, now: now, into: &effects)
        case .declined(let reason): takeDecline(reason, into: &effects)
        case .deposed(let reason): depose(reason, into: &effects)
        case .ticked: break
        }
        finishIfDue(now: now, into: &effects)
        // No member of an older release can connect, so none has to be asked.
        if case .idle = work, topology.featureLevel < .lowest,
            let raised = try? planned(.finalize(.lowest))
        {
            append(raised, nil, into: &effects)
        }
        while case .idle = work, !queue.isEmpty {
            start(queue.removeFirst(), now: now, into: &effects)
        }
        if case .ticked = event {
            resendIfDue(now: now, into: &effects)
            commitIfSettled(now: now, into: &effects)
            advanceScopes(into: &effects)
            advanceModes(into: &effects)
            dropRetiredIndexes(now: now, into: &effects)
            inquire(into: &effects)
            moveOn(now: now, into: &effects)
        }
    }

    // MARK: Plans

    /// What holds the plan back at members that are up.
    public var obstacles: [MoveObstacle] {
        topology.isMoving ? topology.obstacles({ progress[$0] }, silence) : []
    }

    private var silence: Silence { Silence(absent: absent, overdueEpoch: overdue.overdueEpoch) }

    private mutating func inquire(into effects: inout [AuthorityEffect]) {
        guard topology.isMoving else { return }
        let members = topology.movingMembers
        inquired = Set(members)
        effects += members.map(AuthorityEffect.inquire)
    }

    /// Takes the next step of the plan, where members are far enough.
    private mutating func moveOn(now: Now, into effects: inout [AuthorityEffect]) {
        guard topology.isMoving else { return }
        let overdueEpoch = overdue.overdueEpoch
        overdue.note(epoch: topology.epoch, nowNs: now.monotonicNs)
        if overdue.overdueEpoch != overdueEpoch { mayMoveOn = true }
        guard case .idle = work, mayMoveOn else { return }
        let progress = progress
        guard let next = topology.movingOn(despite: silence, { progress[$0] }) else {
            return mayMoveOn = false
        }
        // Each step costs each member two fsyncs, and all that it has worked out about replicas.
        let busy = topology.transfers.filter { !$0.hasAddedReplica }
        let staying = busy.count { next.transfer(of: $0.partition) == $0 }
        guard 4 * staying <= 3 * busy.count || now.monotonicNs >= gatheringNs else { return }
        (mayMoveOn, gatheringNs) = (false, now.monotonicNs + Self.gatherNs)
        append(next, nil, into: &effects)
    }

    private mutating func advanceScopes(into effects: inout [AuthorityEffect]) {
        guard topology.regions.scopeChange != nil else { return }
        let awaited = topology.scopeChangeAwaits { progress[$0] }
        for node in awaited { effects.append(.inquire(node)) }
        if case .idle = work, awaited.isEmpty {
            append(topology.advancingScopes(), nil, into: &effects)
        }
    }

    /// A scope change slows the writes of its keys until it ends, which needs every member.
    private func checkScopeChange(in outcome: Topology) throws(TopologyRefusal) {
        guard outcome.regions.scopeChange.map({ $0 != topology.regions.scopeChange }) == true
        else { return }
        let down = topology.activeMembers.filter { !$0.isWitness && absent.contains($0.number) }
        guard !down.isEmpty else { return }
        throw .keyspaceInvalid(
            "a scope change needs every member, but \(Self.list(down.map(\.number))) cannot be "
                + "reached")
    }

    private mutating func advanceModes(into effects: inout [AuthorityEffect]) {
        guard topology.linearizable.change != nil else { return }
        let awaited = topology.modeChangeAwaits(absent: absent) { progress[$0] }
        for node in awaited { effects.append(.inquire(node)) }
        if case .idle = work, awaited.isEmpty {
            append(topology.advancingModes(), nil, into: &effects)
        }
    }

    private mutating func dropRetiredIndexes(now: Now, into effects: inout [AuthorityEffect]) {
        let retired = topology.indexes.retired
        retiring.indexes.removeAll { !retired.contains($0) }
        if retiring.indexes.isEmpty { retiring = (retired, now.monotonicNs) }
        guard case .idle = work, now.monotonicNs >= retiring.sinceNs + Indexes.retentionNs,
            let next = try? planned(.dropIndexes(retiring.indexes.map(\.id)))
        else { return }
        append(next, nil, into: &effects)
    }

    /// Nodes that are started together make one plan, so that nothing moves twice.
    private mutating func commitIfSettled(now: Now, into effects: inout [AuthorityEffect]) {
        guard case .idle = work, let settleNs, let plan = topology.plan, plan.state == .staged
        else { return }
        if settling?.plan != plan.number { settling = (plan.number, now.monotonicNs) }
        guard let settling, now.monotonicNs >= settling.sinceNs + settleNs,
            let next = try? planned(.steer(.commit, plan: plan.number))
        else { return }
        append(next, nil, into: &effects)
    }

    private func planned(_ change: TopologyChange) throws(TopologyRefusal) -> Topology {
        try topology.applying(change, clusterIsEmpty: false, isStaged: settleNs != 0)
    }

    /// The cluster may hold data: the change is planned, once all members that are there are known
    /// to understand plans. Those of earlier releases do not answer.
    private mutating func consult(
        _ proposal: Proposal, now: Now, into effects: inout [AuthorityEffect]
    ) {
        work = .idle
        do {
            let outcome = try planned(proposal.change)
            guard outcome != topology else { return effects.append(.accept(proposal.id, topology)) }
            askMembers(before: outcome, proposal, now: now, into: &effects)
        } catch {
            effects.append(.refuse(proposal.id, reason: error.description))
        }
    }

    private mutating func askMembers(
        before outcome: Topology, _ proposal: Proposal, now: Now,
        into effects: inout [AuthorityEffect]
    ) {
        let nodes = members(besides: proposal.change)
        work = .consulting(
            proposal, outcome: outcome, waiting: nodes,
            deadlineNs: now.monotonicNs + timing.prepareNs)
        resendAtNs = now.monotonicNs + timing.resendNs
        for node in nodes { effects.append(.inquire(node)) }
    }

    /// A region in which at least half of the members are silent.
    private func unreachableRegion(silent: [NodeNumber]) -> String? {
        topology.regions.all.map(\.name).first { name in
            let members = topology.activeMembers.filter { $0.region == name && !$0.isWitness }
            return !members.isEmpty
                && 2 * members.count { silent.contains($0.number) } >= members.count
        }
    }

    /// Commits a plan, unless it would cost a quorum while some members are absent.
    private mutating func appendPlan(
        _ outcome: Topology, _ proposal: Proposal, into effects: inout [AuthorityEffect]
    ) {
        guard let loss = topology.quorumLoss(by: outcome, down: absent, quorums: quorums) else {
            return append(outcome, proposal, into: &effects)
        }
        work = .idle
        effects.append(.refuse(proposal.id, reason: loss.description, isFinal: false))
    }

    /// Members must acknowledge every stage again. Otherwise the last report of one that has just
    /// died could finish a transfer that the abort can still take back.
    private mutating func forgetAcknowledgements() {
        for member in topology.members { progress[member.number]?.settledEpoch = 0 }
        overdue = OverdueClock()
    }

    private mutating func noteConsulted(_ node: NodeNumber) {
        guard case .consulting(let proposal, let outcome, let waiting, let deadlineNs) = work
        else { return }
        work = .consulting(
            proposal, outcome: outcome, waiting: waiting.filter { $0 != node },
            deadlineNs: deadlineNs)
    }

    /// Those that are given up cannot be asked; what they alone know is given up with them.
    private func members(besides change: TopologyChange) -> [NodeNumber] {
        let forgotten = change.forgotten
        return topology.activeMembers.filter { !forgotten.contains($0.id) }.map(\.number)
    }

    // MARK: Proposals

    private mutating func enqueue(_ proposal: Proposal, into effects: inout [AuthorityEffect]) {
        // Who hears no answer proposes again.
        guard !isKnown(proposal.id) else { return }
        // Nor is a node to wait that was let in and does not know: the others may wait for it.
        if case .join(let joiner) = proposal.change, topology.member(id: joiner.id) != nil {
            // It may have been downgraded since it was admitted.
            let levels = FeatureLevel.initial...proposal.id.joinerLevel
            if let reason = topology.featureLevel.refusal(ofNodeSupporting: levels) {
                return effects.append(.refuse(proposal.id, reason: reason))
            }
            effects.append(.accept(proposal.id, topology))
            return
        }
        guard queue.count < Self.proposalsMax else {
            let reason = "\(Self.proposalsMax) topology changes are pending: try again later"
            effects.append(.refuse(proposal.id, reason: reason, isFinal: false))
            return
        }
        queue.append(proposal)
    }

    private func isKnown(_ id: ProposalID) -> Bool {
        switch work {
        case .idle: break
        case .preparing(let proposal, _, _, _, _), .flushing(let proposal, _),
            .consulting(let proposal, _, _, _), .finalizing(let proposal, _):
            if proposal.id == id { return true }
        case .committing(let proposal, _): if proposal?.id == id { return true }
        }
        return queue.contains { $0.id == id }
    }

    private mutating func start(
        _ proposal: Proposal, now: Now, into effects: inout [AuthorityEffect]
    ) {
        if case .join = proposal.change,
            let reason = topology.featureLevel.refusal(
                ofNodeSupporting: .initial...proposal.id.joinerLevel)
        {
            return effects.append(.refuse(proposal.id, reason: reason))
        }
        let isPlanned = holdsData || topology.isMoving || proposal.change.isAlwaysPlanned
        if isPlanned, topology.movesVnodes(by: proposal.change) {
            return consult(proposal, now: now, into: &effects)
        }
        do {
            let change = try checked(proposal.change, now: now)
            let outcome = try topology.applying(change, clusterIsEmpty: true)
            try checkScopeChange(in: outcome)
            if outcome == topology {
                answerUnchanged(proposal, now: now, into: &effects)
            } else if topology.movesVnodes(by: proposal.change) {
                prepare(proposal, outcome: outcome, now: now, into: &effects)
            } else if case .flush = change, topology.regions.areSeveral {
                // A region that is cut off keeps serving, and would later lose those writes too.
                askMembers(before: outcome, proposal, now: now, into: &effects)
            } else if outcome.featureLevel > topology.featureLevel {
                lastAttempt &+= 1
                let rounds = Finalization(of: outcome, round: lastAttempt, timing: timing, now: now)
                work = .finalizing(proposal, rounds)
                effects += rounds.requests
            } else {
                append(outcome, proposal, into: &effects)
            }
        } catch {
            effects.append(.refuse(proposal.id, reason: error.description))
        }
    }

    /// A flush is later than all before it, and never by a clock that is wrong: its stamp would
    /// stand over all data to come.
    private func checked(
        _ change: TopologyChange, now: Now
    ) throws(TopologyRefusal) -> TopologyChange {
        guard case .flush(let stamp) = change else { return change }
        let last = topology.flushStamp
        guard
            FlushStamp.isPlausible(stamp, nowMs: now.wallMs, boundMs: driftMsMax, after: last)
        else { throw .clockWrong }
        return .flush(stamp: FlushStamp.advanced(stamp, past: last))
    }

    /// A flush that was made already may still be under way: whoever asks again waits as well.
    private mutating func answerUnchanged(
        _ proposal: Proposal, now: Now, into effects: inout [AuthorityEffect]
    ) {
        if proposal.change.awaitsAdoption, !behind.isEmpty {
            work = .flushing(proposal, deadlineNs: now.monotonicNs + timing.adoptNs)
        } else {
            effects.append(.accept(proposal.id, topology))
        }
    }

    // MARK: Preparing

    private mutating func prepare(
        _ proposal: Proposal, outcome: Topology, now: Now, into effects: inout [AuthorityEffect]
    ) {
        lastAttempt &+= 1
        let preparation = Preparation(epoch: outcome.epoch, attempt: lastAttempt)
        let nodes = members(besides: proposal.change)
        work = .preparing(
            proposal, preparation, outcome: outcome, waiting: nodes,
            deadlineNs: now.monotonicNs + timing.prepareNs)
        resendAtNs = now.monotonicNs + timing.resendNs
        for node in nodes { effects.append(.prepare(node, preparation)) }
    }

    /// Whether nothing will ever come of the attempt. All that earlier terms will ever commit is
    /// committed before an authority begins; of later ones it knows nothing.
    private func isGivenUp(_ preparation: Preparation) -> Bool {
        guard preparation.attempt <= lastAttempt, preparation.epoch > topology.epoch else {
            return false
        }
        switch work {
        case .idle, .consulting, .flushing, .finalizing: return true
        case .preparing(_, let current, _, _, _): return current != preparation
        case .committing: return false
        }
    }

    private mutating func notePrepared(
        _ node: NodeNumber, _ answered: Preparation, isEmpty: Bool, now: Now,
        into effects: inout [AuthorityEffect]
    ) {
        guard
            case .preparing(let proposal, let preparation, let outcome, var waiting, let deadline) =
                work,
            answered == preparation, let index = waiting.firstIndex(of: node),
            now.monotonicNs < deadline
        else { return }
        guard isEmpty else {
            holdsData = true
            release(preparation, into: &effects)
            return consult(proposal, now: now, into: &effects)
        }
        waiting.remove(at: index)
        work = .preparing(
            proposal, preparation, outcome: outcome, waiting: waiting, deadlineNs: deadline)
        if waiting.isEmpty { append(outcome, proposal, into: &effects) }
    }

    private mutating func refuse(
        _ proposal: Proposal, _ preparation: Preparation, reason: String, isFinal: Bool = true,
        into effects: inout [AuthorityEffect]
    ) {
        work = .idle
        release(preparation, into: &effects)
        effects.append(.refuse(proposal.id, reason: reason, isFinal: isFinal))
    }

    private func release(_ preparation: Preparation, into effects: inout [AuthorityEffect]) {
        for member in topology.members { effects.append(.release(member.number, preparation)) }
    }

    // MARK: Committing

    private mutating func append(
        _ outcome: Topology, _ proposal: Proposal?, into effects: inout [AuthorityEffect]
    ) {
        invariant(outcome.epoch == topology.epoch + 1, "epoch \(outcome.epoch) out of turn")
        // Nobody would follow it.
        if let defect = outcome.defect {
            work = .idle
            guard let proposal else { return }
            return effects.append(.refuse(proposal.id, reason: "invalid topology: \(defect)"))
        }
        work = .committing(proposal, outcome: outcome)
        effects.append(.append(outcome))
    }

    private mutating func noteCommitted(
        _ newest: Topology, now: Now, into effects: inout [AuthorityEffect]
    ) {
        guard case .committing(let proposal, let outcome) = work, outcome == newest else {
            invariant(false, "epoch \(newest.epoch) was committed behind the authority's back")
            return
        }
        topology = newest
        let wereAllThere = behind.isEmpty
        behind = topology.activeMembers.map(\.number).filter { $0 != node }
        mayMoveOn = true
        guard let proposal else {
            // The steps of a plan are many: the log brings them, and only who lags is sent one.
            if wereAllThere { resendAtNs = now.monotonicNs + timing.resendNs }
            return work = .idle
        }
        distribute(now: now, into: &effects)
        if case .steer(.abort, _) = proposal.change { forgetAcknowledgements() }
        if case .flush = proposal.change { holdsData = false }
        if proposal.change.awaitsAdoption {
            work = .flushing(proposal, deadlineNs: now.monotonicNs + timing.adoptNs)
        } else {
            work = .idle
            effects.append(.accept(proposal.id, topology))
        }
    }

    private mutating func distribute(now: Now, into effects: inout [AuthorityEffect]) {
        resendAtNs = now.monotonicNs + timing.resendNs
        for member in behind { effects.append(.distribute(topology, to: member)) }
    }

    /// It will never be made, so members that hold writes for it need not wait any longer.
    private mutating func takeDecline(_ reason: String, into effects: inout [AuthorityEffect]) {
        guard case .committing(let proposal, let outcome) = work else { return }
        let preparation = Preparation(epoch: outcome.epoch, attempt: lastAttempt)
        if let proposal, topology.movesVnodes(by: proposal.change) {
            refuse(proposal, preparation, reason: reason, isFinal: false, into: &effects)
        } else {
            endCommitting(reason: reason, into: &effects)
        }
    }

    private mutating func endCommitting(
        reason: String, into effects: inout [AuthorityEffect]
    ) {
        guard case .committing(let proposal, _) = work else { return }
        work = .idle
        mayMoveOn = true
        guard let proposal else { return }
        effects.append(.refuse(proposal.id, reason: reason, isFinal: false))
    }

    private mutating func depose(_ reason: String, into effects: inout [AuthorityEffect]) {
        switch work {
        case .idle: break
        case .preparing(let proposal, let preparation, _, _, _):
            refuse(proposal, preparation, reason: reason, isFinal: false, into: &effects)
        case .consulting(let proposal, _, _, _), .finalizing(let proposal, _):
            effects.append(.refuse(proposal.id, reason: reason, isFinal: false))
        case .committing:
            // Members go on holding writes: the next leader may commit it.
            endCommitting(
                reason: "\(reason); this change may still be made", into: &effects)
        case .flushing(let proposal, _) where proposal.change.awaitsReachableMembers:
            effects.append(.accept(proposal.id, topology))
        case .flushing(let proposal, _):
            effects.append(
                .refuse(proposal.id, reason: "flushed, but not confirmed by all: \(reason)"))
        }
        work = .idle
        for proposal in queue {
            effects.append(.refuse(proposal.id, reason: reason, isFinal: false))
        }
        queue = []
    }

    // MARK: Time

    private var needsResend: Bool {
        switch work {
        case .preparing, .consulting, .finalizing: return true
        case .idle, .committing, .flushing: return !behind.isEmpty
        }
    }

    private mutating func resendIfDue(now: Now, into effects: inout [AuthorityEffect]) {
        guard needsResend, now.monotonicNs >= resendAtNs else { return }
        distribute(now: now, into: &effects)
        if case .preparing(_, let preparation, _, let waiting, _) = work {
            for node in waiting { effects.append(.prepare(node, preparation)) }
        }
        if case .consulting(_, _, let waiting, _) = work {
            for node in waiting { effects.append(.inquire(node)) }
        }
        if case .finalizing(_, let finalization) = work { effects += finalization.requests }
    }

    private mutating func finishIfDue(now: Now, into effects: inout [AuthorityEffect]) {
        switch work {
        case .idle, .committing: break
        case .finalizing(let proposal, let finalization):
            if finalization.isComplete {
                append(finalization.outcome, proposal, into: &effects)
            } else if let reason = finalization.failure(now: now) {
                work = .idle
                effects.append(.refuse(proposal.id, reason: reason))
            }
        case .preparing(let proposal, let preparation, _, let waiting, let deadline):
            guard now.monotonicNs >= deadline else { break }
            let reason =
                "\(Self.list(waiting)) did not respond: a change that moves partitions needs "
                + "all members"
                + (proposal.change.forgotten.isEmpty ? "" : " except those being forgotten")
            // Of nodes that start together, the silent one may have joined a moment ago.
            let isJoin = if case .join = proposal.change { true } else { false }
            refuse(proposal, preparation, reason: reason, isFinal: !isJoin, into: &effects)
        case .consulting(let proposal, let outcome, let silent, let deadline)
        where outcome.flushStamp != topology.flushStamp:
            guard let region = unreachableRegion(silent: silent) else {
                return append(outcome, proposal, into: &effects)
            }
            guard now.monotonicNs >= deadline else { break }
            work = .idle
            let reason = "a flush needs every region, but \(region) cannot be reached"
            effects.append(.refuse(proposal.id, reason: reason))
        case .consulting(let proposal, let outcome, let asked, let deadline):
            let waiting = asked.filter { !absent.contains($0) }
            guard !waiting.isEmpty else { return appendPlan(outcome, proposal, into: &effects) }
            guard now.monotonicNs >= deadline else { break }
            work = .idle
            let reason =
                "\(Self.list(waiting)) did not confirm support for moving partitions: every "
                + "member must run a release that supports rebalancing"
            effects.append(.refuse(proposal.id, reason: reason))
        case .flushing(let proposal, let deadline):
            let hasWaited = now.monotonicNs >= deadline || behind.allSatisfy(absent.contains)
            if behind.isEmpty || proposal.change.awaitsReachableMembers && hasWaited {
                work = .idle
                effects.append(.accept(proposal.id, topology))
            } else if now.monotonicNs >= deadline {
                work = .idle
                let reason =
                    "flushed, but \(Self.list(behind)) did not confirm it in time: "
                    + "a node that missed the flush applies it before it serves again"
                effects.append(.refuse(proposal.id, reason: reason))
            }
        }
    }

    static func list(_ nodes: [NodeNumber]) -> String {
        let numbers = nodes.map(\.description).joined(separator: ", ")
        return (nodes.count == 1 ? "node " : "nodes ") + numbers
    }
}
