public import MartletEssentials
internal import MartletPlacement

/// Why a member that is up holds a plan back. Only that member or the leader can see it, so they
/// send it to the others, which report it and refuse changes that would depend on that member.
public struct MoveObstacle: Hashable, Sendable {
    /// On the wire. Never renumber or reuse.
    public enum Cause: UInt8, CaseIterable, Sendable {
        case diskFloor = 1
        case clock = 2
        /// A corrupt SST file hides keys of which the member has the only copy.
        case corruption = 3
        case unreadable = 4
        case unverified = 5
        /// It has not acknowledged the stage of a transfer in time.
        case unacknowledged = 6
        /// It has not yet found a partition equal to its other replicas.
        case comparing = 7
        /// It is to leave, and has only hints left to deliver.
        case hints = 8
        /// It has used up its reserve too. Sent beside `diskFloor`, from feature level 4 on.
        case diskExhausted = 9
        /// It may lack writes that its peers have. That holds no plan back: it is announced so that
        /// the others prefer fitter replicas.
        case catchingUp = 10
    }

    public let cause: Cause
    public let node: NodeNumber

    public init(_ cause: Cause, at node: NodeNumber) {
        self.cause = cause
        self.node = node
    }
}

// The format of a list of obstacles: count (varint), then for each its cause (1) and its node (2,
// big-endian). Causes of later releases are skipped.

extension [MoveObstacle] {
    public func encode(into bytes: inout [UInt8]) {
        bytes.appendVarint(UInt64(count))
        for obstacle in self {
            bytes.append(obstacle.cause.rawValue)
            bytes.appendBigEndian(obstacle.node.rawValue)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodingError) {
        self.init()
        for _ in 0..<(try reader.readCount(max: Int(UInt8.max) * Topology.membersMax)) {
            let cause = MoveObstacle.Cause(rawValue: try reader.readByte())
            let node = NodeNumber(rawValue: try reader.readBigEndian())
            if let cause { append(MoveObstacle(cause, at: node)) }
        }
    }
}

extension Topology {
    /// The members without which the plan cannot finish, ascending.
    public var awaitedMembers: [NodeNumber] {
        var awaited = Set(movingMembers)
        if let goal {
            let isResizing = tiers.counts != wantedCounts
            for partition in partitioning.all {
                let (row, wanted) = (
                    placement.replicas(of: partition), goal.replicas(of: partition)
                )
                if isResizing || !tiers.counts.agree(row, wanted) {
                    awaited.formUnion(row + wanted)
                }
            }
        }
        return activeMembers.map(\.number).filter(awaited.contains)
    }

    /// What the leader can tell from the progress that members report.
    func obstacles(
        _ progress: (NodeNumber) -> MoveProgress?, _ silence: Silence
    ) -> [MoveObstacle] {
        var found: Set<MoveObstacle> = []
        for transfer in transfers
        where transfer.since <= silence.overdueEpoch && !hasAbsentParty(transfer, silence) {
            let late = parties(to: transfer).filter { !hasSettled($0, transfer, progress) }
            found.formUnion(late.map { MoveObstacle(.unacknowledged, at: $0) })
            if late.isEmpty, transfer.stage == .filling, plan?.state != .paused,
                !isVerified(transfer, progress), let verifier = transfer.verifier
            {
                found.insert(MoveObstacle(.comparing, at: verifier))
            }
        }
        let holders = holders
        for member in activeMembers
        where member.isLeaving && !holders.contains(member.number)
            && !silence.absent.contains(member.number)
            && progress(member.number)?.keepsHints == true
        {
            found.insert(MoveObstacle(.hints, at: member.number))
        }
        return found.sorted { ($0.node, $0.cause.rawValue) < ($1.node, $1.cause.rawValue) }
    }
}
