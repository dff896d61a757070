public import MartletConsensus
public import MartletEssentials
public import MartletMembership
public import MartletPeerProtocol
public import MartletPlacement

/// A node's part in what the cluster as a whole agrees on: the topology, who decides about it, who
/// joins.
///
/// Composes three machines: `Raft` for the log of the members, `MemberTopology` for what this node
/// serves by, and, as long as this node leads, a `TopologyAuthority` that decides what is appended.
/// Messages between them on one node take the short way.
///
/// Ordering contract: effects are carried out in order, and those after a `persist` or a
/// `raiseDirectory` only once it is durable. Those that wait for the topology (`waitsForTopology`)
/// wait for each other besides: after a `rollBack`, `store` or `promise` until it is durable, after
/// an `adopt` until every shard serves by it. The others pass them, so that a leader is heard while
/// its shards drop what was flushed.
///
/// Confined to the node's control loop.
public struct ControlPlane: Sendable {
    /// How often `ticked` is due, in ms.
    public static let tickMs: UInt64 = 100
    /// More than go while a proposal lives.
    private static let departedMax = 256

    public enum Event: Sendable {
        /// From a member, on the link it opened.
        case received(ControlMessage, from: NodeNumber)
        /// From a node that is no member yet, or does not know which one it is: that one fetches.
        case joinRequested(ControlMessage, link: LinkID)
        /// This node has connected to a member, whose handshake named these feature levels.
        case connected(to: NodeNumber, levels: ClosedRange<FeatureLevel>)
        /// A frame from this peer carried this epoch.
        case heard(epoch: UInt64, from: NodeNumber)
        /// An admin, or this node itself, wants a change.
        case proposed(ProposalID, TopologyChange)
        /// An admin answers for it that these nodes are lost for good, and a majority with them.
        case recoveryWanted(ProposalID, lost: [NodeNumber])
        /// The effect `inspect` was carried out.
        case inspected(Preparation, isEmpty: Bool)
        /// The effect `gather` was carried out.
        case gathered(MoveProgress, for: NodeNumber)
        /// This node's disk turns out to be an earlier state of it.
        case doubted
        /// This node is about to stop.
        case leaving
        case ticked
    }

    public enum Effect: Sendable, Equatable {
        case send(NodeNumber, ControlMessage)
        /// To a node that is no member yet, on the link it opened.
        case answer(LinkID, ControlMessage)
        /// What the node has agreed to with the others: durably, before the effects that follow.
        case persist(RaftWrite)
        /// Make builds below this level refuse the directory, durably, before the next effects.
        case raiseDirectory(FeatureLevel)
        /// The directory is an earlier state of this node: store `Rollback.gaps` durably and tell
        /// every shard, before the effects that follow.
        case rollBack
        /// The topology to serve by after a restart: durably, before the effects that follow.
        case store(Topology)
        /// Every shard is to serve by it, and links to be opened and closed accordingly.
        case adopt(Topology)
        case holdWrites(Bool)
        /// What writes are held for, also after a restart: durably, before the effects that follow.
        case promise(Preparation?)
        /// Wait until no client's write is under way, see whether this node stores anything, and
        /// tell by `inspected`.
        case inspect(Preparation)
        /// Ask all shards how far they are with moving partitions, and tell by `gathered`.
        case gather(for: NodeNumber)
        case accepted(ProposalID)
        case refused(ProposalID, reason: String)
        case report(String)
        /// This node's topology cannot be reconciled with its cluster's: it must exit.
        case diverged(String)
        /// For logs, and for whoever checks what the log promises.
        case observed(Observation)

        /// Whether it has to wait for a topology that is being stored or adopted.
        public var waitsForTopology: Bool {
            switch self {
            case .persist, .raiseDirectory, .send(_, .consensus), .observed, .gather: false
            case .send, .answer, .rollBack, .store, .adopt, .holdWrites, .promise, .inspect,
                .accepted, .refused, .report, .diverged:
                true
            }
        }
    }

    /// What a checker of Raft's safety needs to know.
    public enum Observation: Sendable, Hashable {
        /// This node leads. Nobody else ever led or leads that term.
        case led(term: UInt64)
        case followed(term: UInt64)
        /// The entry is committed; the digest is of its bytes, the same on all nodes.
        case applied(index: UInt64, term: UInt64, digest: UInt64)
    }

    var member: MemberTopology
    var raft: Raft
    /// The newest topology that this node knows to be committed in the log; nil before it has heard
    /// of one. What it serves by may be newer, learnt from another member.
    var agreed: Topology?
    /// Here while this node leads.
    var authority: TopologyAuthority?
    /// The term that this node leads, while its log catches up with the topology that it serves.
    var deferredTerm: UInt64?
    /// How far ahead stamps may be, in ms: a flush's, too.
    public var driftMsMax: UInt64 = 60_000 {
        didSet { authority?.driftMsMax = driftMsMax }
    }
    /// See `TopologyAuthority.settleNs`.
    public var settleNs: UInt64? = 0 {
        didSet { authority?.settleNs = settleNs }
    }
    /// What this node announces. To be set before the first event.
    public var build = NodeBuild()
    /// What the other members run, as last heard. Looked up and never iterated.
    var builds: [NodeNumber: NodeBuild] = [:]
    /// Whether the log has turned out to be unreadable. No further event is handled then.
    var isHalted = false
    /// Why the stored snapshot cannot be read; reported at the first event.
    private var snapshotError: DecodingError?
    /// See `TopologyAuthority.quorums`.
    public var quorums = Quorums() {
        didSet { authority?.quorums = quorums }
    }
    /// See `TopologyAuthority.obstacles`; none unless this node leads.
    public var obstacles: [MoveObstacle] { authority?.obstacles ?? [] }
    /// Changes that somebody wants and that are not decided.
    var proposals: [Proposal] = []
    package var hasProposals: Bool { !proposals.isEmpty }
    /// What waits to be appended until voters that it removes vote no more.
    var pending: Topology?
    /// Here while this node asks other survivors.
    var recovery: Recovery?
    /// The last ones that this node has seen go. What one of them has asked for while it was a
    /// member may come to be decided only now, and must not make it one again.
    private(set) var departed: [UniqueID] = []

    enum Proposer { case own, member(NodeNumber), joiner(LinkID) }

    struct Proposal {
        let id: ProposalID
        let change: TopologyChange
        let proposer: Proposer
        let firstNs: UInt64
        /// The node that it was given to for a decision.
        var target: NodeNumber?
        /// Since when it has waited for that node, or for there to be one.
        var sinceNs: UInt64
        /// How often it is given to somebody again whose refusal holds for now only, as that of a
        /// leader who has just lost the others. Only what does no more when it is done twice.
        var triesLeft = 0
        /// Whether another node was sent it, and may decide about it whenever it comes to that.
        var wasPassedOn = false
    }

    /// - Parameter topology: the newest one stored, of which this node is a member.
    /// - Parameter consensus: what this node has agreed to with the others.
    /// - Parameter promise: the one stored last. While it is open, shards begin with writes held.
    /// - Parameter seed: decides when it starts elections; nodes should have different ones.
    public init(
        id: UniqueID, topology: Topology, consensus: RaftStored, promise: Preparation?, seed: UInt64
    ) {
        self.init(
            id: id, topology: topology, consensus: consensus, promise: promise, seed: seed,
            settings: Settings())
    }

    /// What only the simulator chooses.
    package struct Settings: Sendable {
        package var timing = RaftTiming()
        package var limits = RaftLimits()
        package var settleNs: UInt64? = 0

        package init() {}
    }

    package init(
        id: UniqueID, topology: Topology, consensus: RaftStored, promise: Preparation?,
        seed: UInt64,
        settings: Settings
    ) {
        invariant(topology.member(id: id) != nil, "a control plane of a node that is no member")
        let number = topology.member(id: id)?.number ?? NodeNumber(rawValue: 0)
        member = MemberTopology(id: id, topology: topology, promise: promise)
        raft = Raft(
            node: number, stored: consensus, seed: seed, timing: settings.timing,
            limits: settings.limits)
        settleNs = settings.settleNs
        do {
            agreed = try Topology.agreed(consensus.snapshot.state)
        } catch {
            snapshotError = error
        }
    }

    public var topology: Topology? { member.topology }

    public mutating func apply(_ event: Event, now: Now, into effects: inout [Effect]) {
        guard !isHalted else { return }
        if let snapshotError { return halt(snapshotError, into: &effects) }
        switch event {
        case .connected(let node, let levels):
            noteConnection(to: node, levels: levels, into: &effects)
        case .received(let message, let node):
            receive(message, from: node, now: now, into: &effects)
        case .joinRequested(.fetch, let link):
            guard let topology = member.topology else { return }
            effects.append(.answer(link, .topology(topology)))
        case .joinRequested(let message, let link):
            guard case .joinRequest(let id, let description) = message else { return }
            propose(id, .join(description), for: .joiner(link), now: now, into: &effects)
        case .heard(let epoch, let node):
            tell(.heard(epoch: epoch, from: node), now: now, into: &effects)
        case .proposed(let id, let change):
            propose(id, change, for: .own, now: now, into: &effects)
        case .recoveryWanted(let id, let lost):
            recover(id, without: lost, now: now, into: &effects)
        case .gathered(let progress, let node) where node == raft.node:
            decide(.progressed(by: node, progress), now: now, into: &effects)
        case .gathered(let progress, let node): effects.append(.send(node, .progress(progress)))
        case .doubted: agree(.doubted, now: now, into: &effects)
        case .leaving: agree(.leaving, now: now, into: &effects)
        case .inspected(let preparation, let isEmpty):
            tell(.inspected(preparation, isEmpty: isEmpty), now: now, into: &effects)
        case .ticked:
            tell(.ticked, now: now, into: &effects)
            recallAdmission(now: now, into: &effects)
            chooseWitnesses(now: now)
            agree(.ticked, now: now, into: &effects)
            noteAbsent(now: now)
            decide(.ticked, now: now, into: &effects)
            route(now: now, into: &effects)
            appendPending(now: now, into: &effects)
            adjustElectorate(now: now, into: &effects)
            expireRecovery(now: now, into: &effects)
            // What was agreed on is stored before what is served by.
            if let agreed, agreed.epoch > member.epoch {
                tell(.received(agreed), now: now, into: &effects)
            }
        }
    }

    private mutating func receive(
        _ message: ControlMessage, from node: NodeNumber, now: Now, into effects: inout [Effect]
    ) {
        guard !refuses(message, from: node, into: &effects),
            admitsWhileAlone(message, from: node, now: now, into: &effects)
        else { return }
        switch message {
        case .survey(let id, let lost):
            answer(survey: id, without: lost, to: node, now: now, into: &effects)
        case .surveyed(let id, let survey):
            noteSurvey(survey, id, from: node, now: now, into: &effects)
        case .joinRequest, .detector, .addresses, .clock, .statistics, .obstacles: break
        case .consensus(let message):
            agree(.received(message, from: node), now: now, into: &effects)
        case .propose(let id, let change):
            propose(id, change, for: .member(node), now: now, into: &effects)
        case .accepted(let id, let topology):
            tell(.received(topology), now: now, into: &effects)
            answer(id, message, into: &effects)
        case .refused(let id, _, _): answer(id, message, into: &effects)
        case .prepare(let preparation):
            tell(.prepareRequested(preparation, by: node), now: now, into: &effects)
        case .prepared(let preparation, let isEmpty):
            decide(
                .prepared(by: node, preparation, isEmpty: isEmpty), now: now, into: &effects)
        case .release(let preparation): tell(.released(preparation), now: now, into: &effects)
        case .topology(let topology): tell(.received(topology), now: now, into: &effects)
        case .adopted(let epoch):
            decide(.adopted(by: node, epoch: epoch), now: now, into: &effects)
        case .fetch: tell(.requested(by: node), now: now, into: &effects)
        case .levelRequest(let request): answer(request, of: node, now: now, into: &effects)
        case .announcement(let round, let build):
            // A late one from the peer's previous process must not replace its last handshake.
            if builds[node]?.levels ?? build.levels == build.levels { builds[node] = build }
            decide(.announced(by: node, round: round, build), now: now, into: &effects)
        case .inquiry: effects.append(.gather(for: node))
        case .progress(let progress):
            decide(.progressed(by: node, progress), now: now, into: &effects)
        }
    }

    /// Gives an event to this node's member machine and carries its effects on.
    mutating func tell(
        _ event: MemberTopology.Event, now: Now, into effects: inout [Effect]
    ) {
        var produced: [MemberTopology.Effect] = []
        let members = member.topology?.members ?? []
        member.apply(event, now: now, into: &produced)
        let own = member.member?.number
        for effect in produced {
            switch effect {
            case .adopt(let topology):
                departed += members.filter { topology.member($0.number) == nil }.map(\.id)
                departed = departed.suffix(Self.departedMax)
                raiseDirectory(to: topology.featureLevel, into: &effects)
                effects.append(.store(topology))
                effects.append(.adopt(topology))
            case .acknowledge(let epoch): acknowledge(epoch, into: &effects)
            case .holdWrites: effects.append(.holdWrites(true))
            case .resumeWrites: effects.append(.holdWrites(false))
            case .promise(let preparation): effects.append(.promise(preparation))
            case .remind(let preparation) where raft.leader == raft.node:
                decide(
                    .prepared(by: raft.node, preparation, isEmpty: true), now: now, into: &effects)
            case .remind(let preparation):
                guard let leader = raft.leader else { break }
                effects.append(.send(leader, .prepared(preparation, isEmpty: true)))
            case .inspect(let preparation): effects.append(.inspect(preparation))
            case .answer(let preparation, let isEmpty, let node) where node == own:
                decide(
                    .prepared(by: node, preparation, isEmpty: isEmpty), now: now, into: &effects)
            case .answer(let preparation, let isEmpty, let node):
                effects.append(.send(node, .prepared(preparation, isEmpty: isEmpty)))
            case .fetch(let node): effects.append(.send(node, .fetch))
            case .send(let topology, let node):
                effects.append(.send(node, .topology(topology)))
            case .report(let conflict): effects.append(.report(conflict.description))
            }
        }
    }

    /// Without a leader nobody waits for it; the next one asks. This node's own authority knows.
    private func acknowledge(_ epoch: UInt64, into effects: inout [Effect]) {
        guard let leader = raft.leader, leader != raft.node else { return }
        effects.append(.send(leader, .adopted(epoch: epoch)))
    }

    /// Gives an event to the authority, if it is here, and carries its effects on.
    mutating func decide(
        _ event: AuthorityEvent, now: Now, into effects: inout [Effect]
    ) {
        guard authority != nil else { return }
        var produced: [AuthorityEffect] = []
        authority?.apply(event, now: now, into: &produced)
        let own = member.member?.number
        for effect in produced {
            switch effect {
            case .prepare(let node, let preparation) where node == own:
                tell(.prepareRequested(preparation, by: node), now: now, into: &effects)
            case .prepare(let node, let preparation):
                effects.append(.send(node, .prepare(preparation)))
            case .release(let node, let preparation) where node == own:
                tell(.released(preparation), now: now, into: &effects)
            case .release(let node, let preparation):
                effects.append(.send(node, .release(preparation)))
            case .inquire(let node) where node == own: effects.append(.gather(for: node))
            case .inquire(let node): effects.append(.send(node, .inquiry))
            case .requestLevel(let node, let request) where node == own:
                answer(request, of: node, now: now, into: &effects)
            case .requestLevel(let node, let request):
                effects.append(.send(node, .levelRequest(request)))
            case .append(let topology): append(topology, now: now, into: &effects)
            case .distribute(let topology, let node):
                effects.append(.send(node, .topology(topology)))
            case .accept(let id, let topology): answer(id, .accepted(id, topology), into: &effects)
            case .refuse(let id, let reason, let isFinal):
                answer(id, .refused(id, reason: reason, isFinal: isFinal), into: &effects)
            }
        }
    }

    mutating func answer(
        _ id: ProposalID, _ message: ControlMessage, into effects: inout [Effect]
    ) {
        guard let index = proposals.firstIndex(where: { $0.id == id }) else { return }
        if case .refused(_, _, isFinal: false) = message, proposals[index].triesLeft > 0 {
            proposals[index].triesLeft -= 1
            proposals[index].target = nil
            return
        }
        answer(proposals.remove(at: index).proposer, message, into: &effects)
    }

    func answer(
        _ proposer: Proposer, _ message: ControlMessage, into effects: inout [Effect]
    ) {
        switch proposer {
        case .member(let node): effects.append(.send(node, message))
        case .joiner(let link): effects.append(.answer(link, message))
        case .own:
            switch message {
            case .accepted(let id, _): effects.append(.accepted(id))
            case .refused(let id, let reason, _): effects.append(.refused(id, reason: reason))
            case .joinRequest, .propose, .prepare, .prepared, .release, .topology, .adopted,
                .fetch, .detector, .consensus, .addresses, .survey, .surveyed, .clock, .inquiry,
                .progress, .statistics, .levelRequest, .announcement, .obstacles:
                break
            }
        }
    }
}
