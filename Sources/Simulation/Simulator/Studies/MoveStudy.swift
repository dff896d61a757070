public import MartletEssentials
internal import MartletMembership
internal import MartletPlacement

/// What plans cost in a large cluster: the planner, the stages and the entries of the log are the
/// production's. No data is copied: a node takes a fixed time for each vnode it gets, one after
/// the other, and nothing fails.
public struct MoveStudy {
    /// What one change of the members has come to.
    public struct Figures: Sendable {
        public let change: String
        /// The longest that one call of the planner took.
        public var planningMs: UInt64 = 0
        public var moves = 0
        public var movesMin = 0
        /// Of all vnodes, from 0 to 1.
        public var movedShare = 0.0
        /// How far a node is from its fair share afterwards, at worst, in vnodes.
        public var deviation = 0.0
        public var logBytes = 0
        public var virtualMs: UInt64 = 0
    }

    private static let vnodeMs: UInt64 = 1000
    /// A tick to ask members how far they are, and one to go on.
    private static let stepMs: UInt64 = 200
    private static let zones = 3
    /// Members that are replaced one after the other: each takes as long.
    private static let rolledCount = 5

    private var topology: Topology
    private let clockNs: () -> UInt64

    /// - Parameter nodes: how many there are at most, 12 or more.
    /// - Parameter clockNs: the real one.
    public init(nodes: Int, partitions: Int, clockNs: @escaping () -> UInt64) throws {
        self.clockNs = clockNs
        topology = try Topology.founded(
            by: Self.node(1), clusterID: UniqueID(high: 1, low: 1), n: 3, partitions: partitions
        ).joined(by: (2...nodes - 4).map { Self.node($0) })
    }

    private static func node(_ number: Int, zone: Int? = nil) -> MemberDescription {
        MemberDescription(
            id: UniqueID(high: 0, low: UInt64(number)),
            addresses: MemberAddresses(
                peer: "n\(number):7380", client: "n\(number):7379", admin: "n\(number):7381"),
            zone: "z\((zone ?? number) % zones)", weight: MemberDescription.weightDefault)
    }

    public mutating func run() throws -> [Figures] {
        let next = topology.members.count + 1
        let heir = Self.node(next + 3, zone: 2)
        return [
            try carryOut("three join", (next..<next + 3).map { .join(Self.node($0)) }),
            try carryOut("one replaced", [.join(heir), .replace(Self.node(2).id, by: heir.id)]),
            try carryOut("one leaves", [.leave(Self.node(3).id)]),
            try carryOut("double weight", [.weigh(Self.node(4).id, weight: 200)]),
            try replaceInTurn(),
        ]
    }

    /// A rolling replacement, in which no partition ever lacks a replica: a node joins and another
    /// one leaves, in one plan, and the next two when that is over.
    private mutating func replaceInTurn() throws -> Figures {
        var sum = Figures(change: "\(Self.rolledCount) in turn")
        for old in 5..<5 + Self.rolledCount {
            let new = Self.node(Int(topology.nextNumber.rawValue), zone: old)
            let one = try carryOut(sum.change, [.join(new), .leave(Self.node(old).id)])
            sum.planningMs = max(sum.planningMs, one.planningMs)
            sum.deviation = max(sum.deviation, one.deviation)
            (sum.moves, sum.movesMin) = (sum.moves + one.moves, sum.movesMin + one.movesMin)
            sum.movedShare += one.movedShare
            sum.logBytes += one.logBytes
            sum.virtualMs += one.virtualMs
        }
        return sum
    }

    private mutating func carryOut(_ name: String, _ changes: [TopologyChange]) throws -> Figures {
        var figures = Figures(change: name)
        let before = topology.placement
        for change in changes {
            let startNs = clockNs()
            let next = try topology.applying(change, clusterIsEmpty: false)
            figures.planningMs = max(figures.planningMs, (clockNs() - startNs) / 1_000_000)
            figures.logBytes += commit(next)
        }
        move(&figures)
        let result = PlacementFigures(
            table: topology.placement, members: topology.capacities, previous: before)
        figures.movesMin = result.movesMin ?? 0
        figures.movedShare = Double(figures.moves) / Double(result.partitions * result.replicas)
        figures.deviation = result.vnodeDeviationMax
        return figures
    }

    private mutating func move(_ figures: inout Figures) {
        // Both looked up and never iterated.
        var busyUntilMs: [NodeNumber?: UInt64] = [:]
        var filledAtMs: [Transfer: UInt64] = [:]
        while topology.isMoving {
            figures.virtualMs += Self.stepMs
            let nowMs = figures.virtualMs
            let seeding = topology.transfers.filter { $0.stage == .seeding }
            for transfer in seeding where filledAtMs[transfer] == nil {
                let endMs = max(nowMs, busyUntilMs[transfer.newcomer] ?? 0) + Self.vnodeMs
                (busyUntilMs[transfer.newcomer], filledAtMs[transfer]) = (endMs, endMs)
                figures.moves += 1
            }
            let done = topology.transfers.filter { filledAtMs[$0] ?? 0 <= nowMs }
            let progress = MoveProgress(
                settledEpoch: topology.epoch, verified: done.map(\.partition))
            if let next = topology.movingOn({ _ in progress }) { figures.logBytes += commit(next) }
        }
    }

    /// Returns the size of its entry.
    private mutating func commit(_ next: Topology) -> Int {
        var bytes: [UInt8] = []
        TopologyStep(from: topology, to: next).encode(into: &bytes)
        topology = next
        return bytes.count
    }
}

extension MoveStudy.Figures {
    public var json: JSON {
        [
            "change": .string(change), "planning_ms": .exact(planningMs), "moves": .integer(moves),
            "moves_least": .integer(movesMin), "moved_share": .number(movedShare),
            "deviation": .number(deviation), "log_bytes": .integer(logBytes),
            "virtual_ms": .exact(virtualMs),
        ]
    }

    public static func table(_ all: [Self]) -> String {
        let titles = ["", "planning", "moves", "least", "of all", "off fair", "log a move", "time"]
        let rows: [[String]] = all.map { one in
            [
                one.change, "\(one.planningMs) ms", "\(one.moves)", "\(one.movesMin)",
                StudyTable.decimal(one.movedShare * 100) + " %", StudyTable.decimal(one.deviation),
                "\(one.logBytes / max(1, one.moves)) B", StudyTable.seconds(one.virtualMs),
            ]
        }
        return StudyTable.text([titles] + rows)
    }
}
