import MartletEssentials
import MartletPeerProtocol
import MartletPlacement
import MartletRecords

@testable import MartletEngine
@testable import MartletSimulator

/// Node 1's copy of a partition log with three replicas, under a ballot of its own.
struct LogFixture {
    var context: ShardContext
    var replica = LogReplica(Position(rawValue: 0)...Position(rawValue: .max))

    init() throws {
        let (node, topology) = (
            NodeNumber(rawValue: 1), try TopologyStore.shared.topology(Cluster.Options())
        )
        let settings = ShardSettings(
            node: node, acknowledgesDurable: false, cacheBytesMax: 1 << 20, contextActorsMax: 50,
            hintBytesMax: 1 << 20)
        context = ShardContext(settings, Routing(node: node, topology))
        for peer: UInt16 in [2, 3] {
            context.routing.setReachable(NodeNumber(rawValue: peer), true)
        }
        replica.restart(under: Self.ballot(1), &context)
    }

    static func ballot(_ round: UInt64) -> LogBallot {
        LogBallot(epoch: 1, round: round, node: NodeNumber(rawValue: 1))
    }

    static func key(_ position: UInt64) -> PeerKey {
        PeerKey(ObjectKey(position: Position(rawValue: position), bytes: [1]))
    }

    static func write(_ position: UInt64) -> LogEntry { .write(key(position), record: [0]) }

    /// Appends a write for each of these positions.
    mutating func append(_ positions: UInt64...) {
        for position in positions { replica.append(Self.write(position), sinceNs: 0, &context) }
    }

    /// Applies the due entries, and returns their indices.
    @discardableResult
    mutating func apply(failing: UInt64? = nil) -> [UInt64] {
        var indices: [UInt64] = []
        while let index = replica.takeDue()?.index {
            _ = replica.finish(index, of: replica.accepted, isApplied: index != failing)
            indices.append(index)
        }
        return indices
    }

    /// Replaces the replica by what a restart reads from its records.
    mutating func reopen() {
        var disk: [[UInt8]: [UInt8]] = [:]
        for case .write(let change) in context.effects {
            if case .put(_, let key, let value) = change { disk[key] = value }
            if case .delete(_, let key) = change { disk[key] = nil }
        }
        replica = LogReplica(replica.positions)
        guard let found = LogRecords(disk.map { Record(key: $0, value: $1) }) else { return }
        replica.restore(found.headers[0], found.entries.sorted { $0.index < $1.index }, &context)
    }
}
