internal import MartletEssentials
public import MartletPlacement

/// How far admins have let the way to `Topology.goal` go, and where it began.
///
/// There is one at a time: a change that comes meanwhile becomes part of it, under a new number.
public struct MovePlan: Hashable, Sendable {
    public enum State: UInt8, CaseIterable, Sendable {
        /// No partition sets out before a commit. Those that were on their way go on.
        case staged = 1
        case running = 2
        /// Nothing is copied.
        case paused = 3
    }

    /// What an admin tells a plan.
    public enum Order: UInt8, CaseIterable, Sendable {
        case commit = 1
        case pause = 2
        case resume = 3
        /// Members are to be what they were before it. The lost stay lost, and partitions split.
        case abort = 4
    }

    /// The epoch of its latest change. Orders name it, so that nobody commits what they have not
    /// seen, and an order that comes late does nothing to another plan.
    public let number: UInt64
    public internal(set) var state: State
    /// Vnodes that were to be copied when it was made.
    public internal(set) var moves: Int
    /// Who was to hold data before it, ascending; empty once it is aborted, and leads back there.
    public internal(set) var origin: [Capacity]

    /// What n was before it; nil where it is the same.
    public internal(set) var formerN: Int?
    /// The keyspaces before the n of one was changed; nil where none was.
    public internal(set) var formerKeyspaces: Keyspaces?

    public var isAborted: Bool { origin.isEmpty }
}

// The format of a plan. On disk and on the wire, in a topology and in a step to the next one. Never
// reorder or reuse.
//
//     number (varint), state (1; 0x80 more where n changes, 0x40 where a keyspace's does: earlier
//         releases refuse both)
//     where n changes: the former one (1)
//     where a keyspace's does: the former keyspaces (see Keyspaces+Coding.swift)
//     moves (varint)
//     origin: count (varint), then for each its number (2, big-endian), weight (varint), zone
//         (varint size and UTF-8)

extension MovePlan {
    private static let changesN: UInt8 = 0x80
    private static let changesKeyspaces: UInt8 = 0x40

    func encode(into bytes: inout [UInt8]) {
        bytes.appendVarint(number)
        let marks = state.rawValue | (formerKeyspaces == nil ? 0 : Self.changesKeyspaces)
        bytes += formerN.map { [marks | Self.changesN, UInt8($0)] } ?? [marks]
        formerKeyspaces?.encode(into: &bytes)
        bytes.appendVarint(UInt64(moves))
        bytes.appendVarint(UInt64(origin.count))
        for member in origin {
            bytes.appendBigEndian(member.node.rawValue)
            bytes.appendVarint(UInt64(member.weight))
            bytes.appendSized(member.zone)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        let number = try reader.readVarint()
        let marks = try reader.readByte()
        let formerN = marks & Self.changesN == 0 ? nil : Int(try reader.readByte())
        let keyspaces = marks & Self.changesKeyspaces == 0 ? nil : try Keyspaces(from: &reader)
        guard let state = State(rawValue: marks & ~(Self.changesN | Self.changesKeyspaces)),
            (1...PlacementTable.replicasMax).contains(formerN ?? 1)
        else { throw .invalid("plan") }
        let moves = try reader.readVarint()
        guard moves <= 2 * Partitioning.countMax * PlacementTable.replicasMax else {
            throw .invalid("moves")
        }
        self.init(
            number: number, state: state, moves: Int(moves), origin: [], formerN: formerN,
            formerKeyspaces: keyspaces)
        for _ in 0..<(try reader.readCount(max: Topology.membersMax)) {
            let node = NodeNumber(rawValue: try reader.readBigEndian())
            let weight = Int(clamping: try reader.readVarint())
            guard MemberDescription.weightRange.contains(weight) else { throw .invalid("weight") }
            let zone = try reader.readSizedString(max: MemberDescription.zoneSizeMax)
            origin.append(Capacity(node: node, weight: weight, zone: zone))
        }
    }
}
