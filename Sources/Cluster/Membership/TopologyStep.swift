public import MartletEssentials
internal import MartletPlacement

/// What one change makes of a topology: an entry of the log of the members. It says what is
/// different and not what was asked for, so that nodes of different releases never disagree about
/// what a solver makes of that.
public struct TopologyStep: Hashable, Sendable {
    fileprivate enum Placement: Hashable {
        case same
        case whole(PlacementTable)
        /// Ascending by partition.
        case rows([Row])
    }

    fileprivate struct Row: Hashable {
        let partition: PartitionID
        let replicas: [NodeNumber]
    }

    /// The epoch of the topology that it goes on from.
    public fileprivate(set) var base: UInt64
    fileprivate var epoch: UInt64
    fileprivate var nextNumber: NodeNumber
    fileprivate var flushStamp: UInt64
    /// New members, and those about whom something is different; ascending.
    fileprivate var changed: [Member]
    /// Who is a member no more; ascending.
    fileprivate var removed: [NodeNumber]
    /// Nil when they are the same.
    fileprivate var keyspaces: Keyspaces?
    fileprivate var placement: Placement
    fileprivate var moves: Moves
    /// Nil when it is the same.
    fileprivate var n: Int?
    /// Likewise.
    fileprivate var tiers: Tiers?
    /// The sections that differ.
    fileprivate var sections: [TopologySection] = []

    /// What is different about partitions on their way.
    fileprivate struct Moves: Hashable {
        enum Goal: Hashable {
            case same
            case none
            case table(PlacementTable)
            /// How it differs from the placement after this step.
            case near(Placement)
        }

        /// Those that are at another stage, or begin.
        var changed: [Transfer] = []
        /// Those that are over. Ascending.
        var ended: [PartitionID] = []
        var goal = Goal.same
        /// Nil where it is the same, or goes with the goal.
        var plan: MovePlan?
    }

    fileprivate init(
        base: UInt64, epoch: UInt64, nextNumber: NodeNumber, flushStamp: UInt64, changed: [Member],
        removed: [NodeNumber], keyspaces: Keyspaces?, placement: Placement, moves: Moves
    ) {
        self.base = base
        self.epoch = epoch
        self.nextNumber = nextNumber
        self.flushStamp = flushStamp
        self.changed = changed
        self.removed = removed
        self.keyspaces = keyspaces
        self.placement = placement
        self.moves = moves
    }

    /// - Precondition: both are of one cluster.
    public init(from earlier: Topology, to later: Topology) {
        invariant(earlier.clusterID == later.clusterID, "a step into another cluster")
        self.init(
            base: earlier.epoch, epoch: later.epoch, nextNumber: later.nextNumber,
            flushStamp: later.flushStamp,
            changed: later.members.filter { earlier.member($0.number) != $0 },
            removed: earlier.members.map(\.number).filter { later.member($0) == nil },
            keyspaces: later.keyspaces == earlier.keyspaces ? nil : later.keyspaces,
            placement: Self.placement(from: earlier.placement, to: later.placement),
            moves: Self.moves(from: earlier, to: later))
        n = later.n == earlier.n ? nil : later.n
        tiers = later.tiers == earlier.tiers ? nil : later.tiers
        let unchanged = earlier.sections
        sections = later.sections.filter { !unchanged.contains($0) }
    }

    /// The level that a build must support to read this step.
    public var requiredLevel: FeatureLevel {
        for case .featureLevel(let level) in sections { return level }
        for case .atomicity in sections { return .sixth }
        return sections.isEmpty ? .initial : .topologySections
    }

    private static func moves(from earlier: Topology, to later: Topology) -> Moves {
        Moves(
            changed: later.transfers.filter { earlier.transfer(of: $0.partition) != $0 },
            ended: earlier.transfers.map(\.partition).filter { later.transfer(of: $0) == nil },
            goal: goal(from: earlier, to: later),
            plan: later.plan == earlier.plan ? nil : later.plan)
    }

    private static func goal(from earlier: Topology, to later: Topology) -> Moves.Goal {
        guard later.goal != earlier.goal else { return .same }
        guard let goal = later.goal else { return .none }
        return later.plan == nil ? .table(goal) : .near(placement(from: later.placement, to: goal))
    }

    private static func placement(
        from earlier: PlacementTable, to later: PlacementTable
    ) -> Placement {
        guard
            earlier.partitioning == later.partitioning,
            earlier.replicaCount == later.replicaCount
        else { return .whole(later) }
        let rows = later.partitioning.all.lazy
            .filter { earlier.replicas(of: $0) != later.replicas(of: $0) }
            .map { Row(partition: $0, replicas: Array(later.replicas(of: $0))) }
        // Past a quarter, the whole table is smaller.
        guard rows.count <= later.partitioning.count / 4 else { return .whole(later) }
        return rows.isEmpty ? .same : .rows(Array(rows))
    }
}

extension Topology {
    /// The topology after a step; nil when that goes on from another one, or leads to one that
    /// cannot be.
    public func taking(_ step: TopologyStep) -> Topology? {
        guard step.base == epoch, step.epoch > epoch else { return nil }
        var next = self
        next.epoch = step.epoch
        next.nextNumber = step.nextNumber
        next.flushStamp = step.flushStamp
        next.n = step.n ?? n
        next.tiers = step.tiers ?? tiers
        next.members.removeAll { step.removed.contains($0.number) }
        for member in step.changed {
            if let index = next.index(of: member.number) {
                // A site changes only with the section of regions.
                let site = next.members[index].description.site
                next.members[index] = member
                next.members[index].description.site = site
            } else {
                let index = next.members.firstIndex { $0.number > member.number }
                next.members.insert(member, at: index ?? next.members.endIndex)
            }
        }
        next.set(step.sections)
        if let keyspaces = step.keyspaces { next.keyspaces = keyspaces }
        guard let table = step.placement.applied(to: placement) else { return nil }
        next.placement = table
        guard next.continues(self) else { return nil }
        next.applyMoves(step.moves)
        next.noteFences(since: self)
        return next.defect == nil ? next : nil
    }

    private mutating func applyMoves(_ moves: TopologyStep.Moves) {
        let partitions = Set(moves.ended + moves.changed.map(\.partition))
        transfers.removeAll { partitions.contains($0.partition) }
        transfers = (transfers + moves.changed).sorted { $0.partition < $1.partition }
        switch moves.goal {
        case .same: break
        case .none: (goal, plan) = (nil, nil)
        case .table(let table): goal = table
        // A plan without a goal is a defect.
        case .near(let difference): goal = difference.applied(to: placement)
        }
        if let next = moves.plan { plan = next }
    }
}

extension TopologyStep.Placement {
    /// Nil where it does not fit.
    fileprivate func applied(to table: PlacementTable) -> PlacementTable? {
        switch self {
        case .same: return table
        case .whole(let whole): return whole
        case .rows(let rows):
            let isValid = rows.allSatisfy {
                table.partitioning.contains($0.partition) && $0.replicas.count <= table.replicaCount
            }
            return isValid ? table.replacing(rows.map { ($0.partition, $0.replicas) }) : nil
        }
    }
}

// The format of a step. On disk and on the wire, as a command of the log. Never reorder or reuse.
//
//     version (1) = 0x84, or 0x83 where n is the same, or 0x82 where the plan is, too, or 0x81
//         where nothing about moves is different, and no member leaves: a topology that stands
//         there whole begins below 0x80. 0x10 more where tiers are different, and 0x20 more where
//         sections are
//     epoch that it goes on from, its own, next number, flush stamp (4 varints)
//     members that are new or different: count (varint), then each, and (1) 1 where it is lost, and
//         2 more where it leaves
//     members that are gone: count (varint), their numbers (2 each, big-endian)
//     keyspaces: 0 (1) when they are the same; else 1 (1) and all of them
//     placement: 0 (1) when it is the same
//         1 (1), then the whole table
//         2 (1), replicas of a partition (1), count of partitions (varint), for each of these: its
//             number (varint), its replicas (2 each, big-endian; 0 for one that is still to come)
//     version 0x82: partitions on their way that are new or at another stage: count (varint), then
//             each (see Transfer+Coding.swift)
//         partitions that have come to the end of their way: count (varint), their numbers (varint)
//         goal: 0 (1) when it is the same, 1 (1) when there is none, or 2 (1), then the whole table
//             or, under a plan, 3 (1), then how it differs from the placement, written as that is
//     version 0x83: the plan (see MovePlan.swift)
//     version 0x84: n (1). It changes with the plan only
//     where they are different: tiers (see ReplicaCounts.swift)
//     where any are different: those sections (see TopologySection.swift)

extension TopologyStep {
    private static let version: UInt8 = 0x84
    private static let versionWithoutN: UInt8 = 0x83
    private static let versionWithoutPlan: UInt8 = 0x82
    private static let versionWithoutMoves: UInt8 = 0x81
    private static let changesTiers: UInt8 = 0x10
    private static let changesSections: UInt8 = 0x20

    /// Whether a command of the log is a step, and not a whole topology.
    public static func isStep(_ bytes: [UInt8]) -> Bool { (bytes.first ?? 0) >= 0x80 }

    public func encode(into bytes: inout [UInt8]) {
        let isAboutMoves = moves != Moves() || changed.contains(where: \.isLeaving)
        let oldest = isAboutMoves ? Self.versionWithoutPlan : Self.versionWithoutMoves
        let version = moves.plan == nil ? oldest : n == nil ? Self.versionWithoutN : Self.version
        let tiersFlag = tiers == nil ? 0 : Self.changesTiers
        bytes.append(version | tiersFlag | (sections.isEmpty ? 0 : Self.changesSections))
        for number in [base, epoch, UInt64(nextNumber.rawValue), flushStamp] {
            bytes.appendVarint(number)
        }
        bytes.appendVarint(UInt64(changed.count))
        for member in changed {
            member.encode(into: &bytes)
            bytes.append((member.isLost ? 1 : 0) + (member.isLeaving ? 2 : 0))
        }
        bytes.appendVarint(UInt64(removed.count))
        for number in removed { bytes.appendBigEndian(number.rawValue) }
        bytes.append(keyspaces == nil ? 0 : 1)
        keyspaces?.encode(into: &bytes)
        placement.encode(into: &bytes)
        if isAboutMoves { moves.encode(into: &bytes) }
        moves.plan?.encode(into: &bytes)
        if let n, moves.plan != nil { bytes.append(UInt8(n)) }
        tiers?.encode(into: &bytes)
        if !sections.isEmpty { TopologySection.encode(sections, into: &bytes) }
    }

    public init(from reader: inout ByteReader) throws(DecodingError) {
        let marks = try reader.readByte()
        let version = marks & ~(Self.changesTiers | Self.changesSections)
        guard Self.versionWithoutMoves...Self.version ~= version else {
            throw .unknownVersion(marks)
        }
        let base = try reader.readVarint()
        let epoch = try reader.readVarint()
        let nextNumber = try reader.readVarint()
        guard nextNumber <= UInt64(UInt16.max) else { throw .invalid("next number") }
        let flushStamp = try reader.readVarint()
        var changed: [Member] = []
        for _ in 0..<(try reader.readCount(max: Topology.membersMax)) {
            var member = try Member(from: &reader)
            let marks = try reader.readByte()
            member.isLost = marks & 1 != 0
            member.isLeaving = marks & 2 != 0
            changed.append(member)
        }
        var removed: [NodeNumber] = []
        for _ in 0..<(try reader.readCount(max: Topology.membersMax)) {
            removed.append(NodeNumber(rawValue: try reader.readBigEndian()))
        }
        self.init(
            base: base, epoch: epoch, nextNumber: NodeNumber(rawValue: UInt16(nextNumber)),
            flushStamp: flushStamp, changed: changed, removed: removed,
            keyspaces: try reader.readByte() == 0 ? nil : try Keyspaces(from: &reader),
            placement: try Self.readPlacement(from: &reader),
            moves: version >= Self.versionWithoutPlan ? try Moves(from: &reader) : Moves())
        if version >= Self.versionWithoutN { moves.plan = try MovePlan(from: &reader) }
        if version >= Self.version { n = Int(try reader.readByte()) }
        if marks & Self.changesTiers != 0 { tiers = try Tiers(from: &reader) }
        if marks & Self.changesSections != 0 { sections = try TopologySection.list(from: &reader) }
    }

    fileprivate static func readPlacement(
        from reader: inout ByteReader
    ) throws(DecodingError) -> Placement {
        switch try reader.readByte() {
        case 0: return .same
        case 1: return .whole(try PlacementTable(from: &reader))
        case 2:
            let replicas = Int(try reader.readByte())
            guard (1...PlacementTable.replicasMax).contains(replicas) else {
                throw .invalid("replicas")
            }
            var rows: [Row] = []
            for _ in 0..<(try reader.readCount(max: Partitioning.countMax)) {
                rows.append(try readRow(from: &reader, replicas: replicas))
            }
            return .rows(rows)
        case let kind: throw .invalid("placement \(kind)")
        }
    }

    private static func readRow(
        from reader: inout ByteReader, replicas: Int
    ) throws(DecodingError) -> Row {
        let partition = try reader.readVarint()
        guard partition < UInt64(Partitioning.countMax) else { throw .invalid("partition") }
        var nodes: [NodeNumber] = []
        for place in 0..<replicas {
            let number = try reader.readBigEndian(UInt16.self)
            if number == 0, place > 0 { continue }
            let node = NodeNumber(rawValue: number)
            guard number > 0, nodes.count == place, !nodes.contains(node) else {
                throw .invalid("nodes of one partition")
            }
            nodes.append(node)
        }
        return Row(partition: PartitionID(rawValue: UInt16(partition)), replicas: nodes)
    }
}

extension TopologyStep.Placement {
    fileprivate func encode(into bytes: inout [UInt8]) {
        switch self {
        case .same: bytes.append(0)
        case .whole(let table):
            bytes.append(1)
            table.encode(into: &bytes)
        case .rows(let rows):
            bytes.append(2)
            let width = rows.reduce(0) { max($0, $1.replicas.count) }
            bytes.append(UInt8(width))
            bytes.appendVarint(UInt64(rows.count))
            for row in rows {
                bytes.appendVarint(UInt64(row.partition.rawValue))
                for node in row.replicas { bytes.appendBigEndian(node.rawValue) }
                for _ in row.replicas.count..<width { bytes.appendBigEndian(UInt16(0)) }
            }
        }
    }
}

extension TopologyStep.Moves {
    fileprivate func encode(into bytes: inout [UInt8]) {
        bytes.appendVarint(UInt64(changed.count))
        for transfer in changed { transfer.encode(into: &bytes) }
        bytes.appendVarint(UInt64(ended.count))
        for partition in ended { bytes.appendVarint(UInt64(partition.rawValue)) }
        switch goal {
        case .same: bytes.append(0)
        case .none: bytes.append(1)
        case .near(let difference):
            bytes.append(3)
            difference.encode(into: &bytes)
        case .table(let table):
            bytes.append(2)
            table.encode(into: &bytes)
        }
    }

    fileprivate init(from reader: inout ByteReader) throws(DecodingError) {
        for _ in 0..<(try reader.readCount(max: Partitioning.countMax)) {
            changed.append(try Transfer(from: &reader))
        }
        for _ in 0..<(try reader.readCount(max: Partitioning.countMax)) {
            let partition = try reader.readVarint()
            guard partition < UInt64(Partitioning.countMax) else { throw .invalid("partition") }
            ended.append(PartitionID(rawValue: UInt16(partition)))
        }
        switch try reader.readByte() {
        case 0: goal = .same
        case 1: goal = .none
        case 2: goal = .table(try PlacementTable(from: &reader))
        case 3: goal = .near(try TopologyStep.readPlacement(from: &reader))
        case let kind: throw .invalid("goal \(kind)")
        }
    }
}
