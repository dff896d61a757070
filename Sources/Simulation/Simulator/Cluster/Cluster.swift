internal import MartletConsensus
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletHashing
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// A cluster of whole engines in one process: a message queue, virtual clocks, disks in memory.
///
/// Everything happens on the caller's thread, at a virtual time that only `run` and `wait` move,
/// and chance comes from one seed: the same calls give the same run.
///
/// Nodes are numbered from 1, as the topology does, and named A, B, C in traces.
final class Cluster {
    typealias Options = ClusterOptions

    /// What is planned.
    enum Happening {
        indirect case arrival(Network.Envelope)
        case pass(LoopID)
        /// A shard's timer.
        case wake(LoopID, atNs: UInt64)
        /// A loop that stood still goes on; so does a process.
        case stallEnd(LoopID)
        case resume(node: Int)
        indirect case read(LoopID, NodeLoop.Reading)
        indirect case scanned(LoopID, ReadToken, ScanOutcome)
        /// A worker has done something for a loop, or a timer of its has run down.
        case due(LoopID, () -> Void)
        /// A worker has written batches that the loop did not wait for.
        case writtenLate(LoopID)
        case synced(node: Int, life: Int, batches: Int)
        case topologyStored(node: Int, life: Int)
        case persisted(node: Int, life: Int)
        /// The process is started again, unless it has been already.
        case restart(node: Int)

        /// To whom it happens.
        var node: Int {
            switch self {
            case .arrival(let envelope): envelope.to
            case .pass(let place), .wake(let place, _), .read(let place, _),
                .scanned(let place, _, _), .stallEnd(let place), .due(let place, _),
                .writtenLate(let place):
                place.node
            case .synced(let node, _, _), .topologyStored(let node, _),
                .persisted(let node, _), .restart(let node), .resume(let node):
                node
            }
        }
    }

    /// A shard's loop in one life of its node.
    struct LoopID: Equatable {
        var node: Int
        var life: Int
        var shard: Int
    }

    static let clusterID = UniqueID(high: 0xC1, low: 0x05)
    /// Wall clocks begin here, so that actor epochs are short to read.
    static let wallStartMs: UInt64 = 1_000_000

    var options: Options
    /// Who should hold what.
    var placement: PlacementTable
    private(set) var counts = ReplicaCounts.uniform
    /// All that some node has served by, ascending.
    var epochs = TopologyHistory()
    var profile: FaultProfile
    var random: SeededRandom
    /// Since the beginning of the run.
    private(set) var timeNs: UInt64 = 1_000_000_000
    private var nextTickNs: UInt64 = 1_000_000_000
    private var ticks: UInt64 = 0
    private var schedule = Schedule<Happening>()
    var nodes: [Machine] = []
    var network = Network()
    /// Nil in a cluster of one region.
    var wideArea: WideArea?
    var trace = Trace()
    var clients = Clients()
    var connectionCount = 0
    var ledger = DotLedger()
    var agreement = Agreement()
    var talk = Talk()
    var absences = Absences()
    var outages = Outages()
    /// Who waits for a reply besides its client. Looked up and never iterated.
    var listeners: [UInt64: (Reply) -> Void] = [:]
    /// What admins were told, by their tokens.
    var descriptions: [UInt64: KeyDescription] = [:]
    /// The feed of changes of all nodes, if a test has turned it on.
    var changes: [KeyChange] = []
    /// Broken rules, in words.
    var violations: [String] = []
    /// By cut and member. Looked up and never iterated.
    var pinnedDisks: [UInt64: [NodeNumber: Disk]] = [:]
    /// What tombstones had seen that were purged, by key. Looked up and never iterated.
    var graves: [ObjectKey: Object] = [:]
    /// Whether `Renewals` has made a replica miss a purge.
    var hasDroppedPurges = false
    /// Told of everything, as it happens.
    var observer: ((Observation) -> Void)?
    /// Whether the observer gets `Observation.sending`.
    var showsFrames = false
    /// Called after each tick of the nodes, also while a caller waits.
    var onTick: (() -> Void)?
    /// A hash of everything that has happened, and when.
    private(set) var fingerprint: UInt64 = 0
    /// What was counted in lives that have ended.
    var pastCounters: [ShardCounters] = []
    var pastElections = 0
    private var lastProposal: UInt64 = 0
    /// No two members ever listen on one port.
    private var lastPort = 20_000
    /// How far what nodes took for the members' common time has been from the true one.
    private(set) var clockErrors = ClockErrors()
    /// How long a message has taken at most.
    var slowestMessageNs: UInt64 = 0
    /// When the last of the messages that a fault has made very late arrives.
    var lastStragglerNs: UInt64 = 0
    /// When the network has last duplicated a frame.
    var duplicatedNs: UInt64 = 0

    init(_ options: Options = Options()) throws {
        self.options = options
        profile = options.profile
        wideArea = options.regions.map(WideArea.init)
        random = SeededRandom(seed: options.seed)
        let topology = try TopologyStore.shared.topology(options)
        placement = topology.placement
        for index in 1...options.nodes {
            addNode()
            self[index].highestLevel = options.builds?[index - 1] ?? .highest
            self[index].disk.facts.topology = topology
            self[index].disk.facts.directoryLevel = topology.featureLevel
            self[index].disk.facts.consensus = RaftStored(
                agreedOn: topology,
                voters: (1...options.voters).map { NodeNumber(rawValue: UInt16($0)) })
        }
        for index in 1...options.nodes { start(index) }
        if options.startsFormed { governance.formElectorate() }
    }

    /// The node with this number. Inlined, it loads only what is asked for.
    subscript(index: Int) -> Machine {
        @inline(__always) get { nodes[index - 1] }
        _modify { yield &nodes[index - 1] }
    }

    /// Those that were not removed.
    var members: [Machine] { nodes.filter { !$0.isRetired } }

    /// The nodes that run and are not paused.
    var activeNodes: [Int] { nodes.filter { $0.isRunning && !$0.isPaused }.map(\.index) }

    /// Those of the running members.
    var shards: [Process.Shard] { nodes.flatMap { $0.process?.shards ?? [] } }

    /// Those of all shards, in all incarnations.
    var allCounters: [ShardCounters] { pastCounters + shards.map(\.plane.counters) }

    /// Who should hold what is what this topology says.
    func follow(_ topology: Topology) {
        (placement, counts) = (topology.placement, topology.tiers.counts)
    }

    /// A node that has a disk and is part of no cluster.
    func addNode() {
        let index = nodes.count + 1
        let description = Self.description(index, options)
        nodes.append(Machine(description, index: index, shards: options.shards))
    }

    /// What a frame of the node says of its sender now.
    func header(_ index: Int, epoch: UInt64) -> PeerFrameHeader {
        let isShared = self[index].process?.clock.isShared ?? false
        let machine = machineNow(index)
        let clocks = PeerClocks(
            monotonicNs: machine.monotonicNs, wallMs: machine.wallMs,
            commonMs: isShared ? now(index).wallMs : 0)
        return PeerFrameHeader(epoch: epoch, clocks: clocks)
    }

    /// A node's clocks: its monotonic one, and what it takes for the members' common one.
    func now(_ index: Int) -> Now {
        let machine = machineNow(index)
        guard let process = self[index].process else { return machine }
        let (commonMs, isSound) = process.clock.read(atNs: machine.monotonicNs)
        var wallMs = commonMs
        if injected(.trustsOwnClock) { wallMs = machine.wallMs }
        if isSound { clockErrors.note(Int64(wallMs) - Int64(trueMs)) }
        let skewedMs = UInt64(clamping: Int64(wallMs) + self[index].hiddenSkewMs)
        return Now(monotonicNs: machine.monotonicNs, wallMs: skewedMs)
    }

    /// What a node takes for the members' common time less the true one, in ms; nil where it knows
    /// that its clock is wrong, or not yet what the others' say.
    func clockErrorMs(_ index: Int) -> Int64? {
        guard let clock = self[index].process?.clock, clock.isShared, clock.judgement == .sound
        else { return nil }
        return Int64(now(index).wallMs) - Int64(trueMs)
    }

    /// Whether clients are let in: nobody is before it is known what time the members have.
    func isServing(_ index: Int) -> Bool {
        // Waiting for the time would also bring the current topology.
        if injected(.servesUnconfirmed) { return self[index].isRunning }
        return self[index].process?.clock.isSettled(nowNs: machineNow(index).monotonicNs) ?? false
    }

    /// The clocks of its machine.
    func machineNow(_ index: Int) -> Now {
        let wallMs = Int64(Self.wallStartMs + timeNs / 1_000_000) + self[index].skewMs
        return Now(
            monotonicNs: timeNs + UInt64(index) * 3_600_000_000_000,
            wallMs: UInt64(max(0, wallMs)))
    }

    /// The time of a clock that is right, in ms.
    var trueMs: UInt64 { Self.wallStartMs + timeNs / 1_000_000 }

    var partitioning: Partitioning { placement.partitioning }

    /// How a node deals keys out to its loops, by the topology that it has stored.
    func sharding(of index: Int) -> Sharding {
        Sharding(
            shards: shardCount(index),
            partitioning: self[index].disk.facts.topology?.partitioning ?? partitioning)
    }

    /// The loops that a node has, or will have when it starts.
    func shardCount(_ index: Int) -> Int { self[index].process?.shards.count ?? self[index].shards }

    func drawProposalID() -> ProposalID {
        lastProposal += 1
        return ProposalID(rawValue: lastProposal)
    }

    /// The first of three ports in a row that nobody has had.
    func drawPort() -> Int {
        lastPort += 3
        return lastPort
    }

    /// Lets `value` count for the fingerprint, as of now.
    func mix(_ value: UInt64) {
        fingerprint = (fingerprint ^ value ^ timeNs &* 0x9E37_79B9_7F4A_7C15) &* 0x100_0000_01B3
        fingerprint ^= fingerprint >> 29
    }

    func mix(_ bytes: [UInt8]) { mix(xxh3(bytes)) }

    /// Whether a rule is broken that no run survives.
    var isBroken: Bool { !violations.isEmpty || agreement.isBroken }

    var governance: Governance { Governance(cluster: self) }
    var mail: Mail { Mail(cluster: self) }
    var scans: Scans { Scans(cluster: self) }

    // MARK: Time

    func plan(_ happening: Happening, inNs delayNs: UInt64 = 0) {
        schedule.plan(happening, atNs: timeNs + delayNs)
    }

    /// Lets everything happen that is due now.
    func settle() { run(untilNs: timeNs) }

    func wait(ms: UInt64) { run(untilNs: timeNs + ms * 1_000_000) }

    /// Waits until the condition holds, and returns whether it has in time.
    @discardableResult
    func wait(msMax: UInt64, stepMs: UInt64 = 20, until condition: () -> Bool) -> Bool {
        let endNs = timeNs + msMax * 1_000_000
        while !condition() {
            guard timeNs < endNs, !isBroken else { return false }
            wait(ms: stepMs)
        }
        return true
    }

    private func run(untilNs endNs: UInt64) {
        var eventsAtOnce = 0
        // A protocol that has broken its promises may do anything.
        while !isBroken {
            let nextNs = min(schedule.nextNs ?? .max, nextTickNs)
            guard nextNs <= endNs else { break }
            eventsAtOnce = nextNs > timeNs ? 0 : eventsAtOnce + 1
            if eventsAtOnce == 2_000_000 {
                violations.append("nodes keep exchanging messages while no time passes")
            }
            timeNs = max(timeNs, nextNs)
            trace.timeNs = timeNs
            if nextTickNs <= timeNs {
                tick()
            } else if let happening = schedule.popFirst() {
                carryOut(happening)
            }
        }
        timeNs = endNs
        trace.timeNs = timeNs
    }

    private func tick() {
        nextTickNs += DataPlane.tickMs * 1_000_000
        ticks += 1
        let ticksControl = ticks % (options.controlTickMs / DataPlane.tickMs) == 0
        let ticksIdle = !options.skipsIdleTicks || ticks.isMultiple(of: 5)
        let ticksClock = ticks % (CommonClock.tickMs / DataPlane.tickMs) == 0
        let ticksDetector = ticks % (FailureDetector.tickMs / DataPlane.tickMs) == 0
        for machine in nodes where machine.isRunning && !machine.isPaused {
            let index = machine.index
            for (shard, state) in (machine.process?.shards ?? []).enumerated() {
                if exchange(&state.wasActive, with: false) || ticksIdle {
                    post(.ticked, to: index, shard: shard)
                }
            }
            if ticksControl {
                governance.control(.ticked, at: index)
                mail.tickAddresses(index)
            }
            if ticksDetector { governance.tickDetector(index) }
            if ticksClock { governance.tickClock(index) }
        }
        if options.hasDetectors { noteOutages() }
        onTick?()
        if ticks.isMultiple(of: 10) { observer?(.sampled) }
        if !options.acknowledgesDurable, ticks % 100 == 0 {
            for index in nodes.indices.map({ $0 + 1 }) { sync(index) }
        }
    }

    private func carryOut(_ happening: Happening) {
        if case .resume(let index) = happening { return resume(index) }
        let machine = self[happening.node]
        if machine.isPaused { return machine.waiting.append(happening) }
        switch happening {
        case .arrival(let envelope): mail.arrive(envelope)
        case .pass(let place): runPass(place)
        case .wake(let place, let timeNs): wake(place, timeNs)
        case .stallEnd(let place): endStall(place)
        case .resume: break
        case .read(let place, let reading):
            guard isAlive(place) else { return }
            let outcome = reading.outcome ?? self[place.node].disk.read(reading)
            post(.read(reading.token, outcome), to: place.node, shard: place.shard)
        case .scanned(let place, let token, let outcome):
            if isAlive(place) {
                post(.scanned(token, outcome), to: place.node, shard: place.shard)
            }
        case .due(let place, let work):
            if isAlive(place) { post(.call(work), to: place.node, shard: place.shard) }
        case .writtenLate(let place): writeLate(place)
        case .synced(let index, let life, let batches):
            if self[index].life == life, self[index].isRunning { synced(index, batches) }
        case .topologyStored(let index, let life):
            if self[index].life == life, self[index].isRunning { governance.topologyStored(index) }
        case .persisted(let index, let life):
            if self[index].life == life, self[index].isRunning { governance.persisted(index) }
        case .restart(let index): start(index)
        }
    }

    func isAlive(_ place: LoopID) -> Bool {
        self[place.node].isRunning && self[place.node].life == place.life
    }

    // MARK: Members

    static func description(_ index: Int, _ options: Options) -> MemberDescription {
        var description = description(index, zones: options.zones)
        if let layout = options.regions { description.site = layout.site(of: index) }
        return description
    }

    static func description(_ index: Int, zones: Int = 0) -> MemberDescription {
        MemberDescription(
            id: UniqueID(high: 0xA, low: UInt64(index)),
            addresses: MemberAddresses(
                peer: "127.0.0.1:\(7000 + 10 * index)", client: "127.0.0.1:\(7001 + 10 * index)",
                admin: "127.0.0.1:\(7002 + 10 * index)"),
            zone: zones == 0 ? "" : "zone-\(index % zones)", weight: MemberDescription.weightDefault
        )
    }
}

extension CommonClock {
    /// Mutating, so that the compiler reads the clock in place instead of copying it.
    fileprivate mutating func read(atNs nowNs: UInt64) -> (commonMs: UInt64, isSound: Bool) {
        (commonMs(atNs: nowNs), isSettled(nowNs: nowNs) && judgement == .sound)
    }
}
