public import MartletEssentials
public import MartletPlacement

/// Who keeps which keys of one partition.
///
/// The keys that have the same number of replicas are like a partition of their own, whose replicas
/// are the first of `row`. Whatever way the partition is on, for them it is either none at all, or
/// one on which a single node comes, or goes, or both.
public struct Holding: Sendable {
    /// The replicas of some keys.
    public struct Replicas: Sendable {
        /// Those that are read.
        public let primaries: ArraySlice<NodeNumber>
        /// Of the kind `whole`, where others are written to as well.
        public let transfer: Transfer?

        /// Everybody who is written to.
        public var holders: [NodeNumber] { primaries + [transfer?.companion].compactMap(\.self) }
    }

    public let row: ArraySlice<NodeNumber>
    private let transfer: Transfer?
    private let tiers: Tiers

    public init(row: ArraySlice<NodeNumber>, _ transfer: Transfer?, _ tiers: Tiers) {
        self.row = row
        self.transfer = transfer
        self.tiers = tiers
    }

    /// Of all keys together.
    public var replicas: Replicas { replicas(ReplicaCounts.all, next: ReplicaCounts.all) }

    public func replicas(of key: [UInt8]) -> Replicas {
        let count = tiers.counts.count(of: key)
        return replicas(count, next: tiers.next?.count(of: key) ?? count)
    }

    /// Of keys that have `count` replicas, and are to have `next`.
    public func replicas(_ count: Int, next: Int) -> Replicas {
        guard let transfer, transfer.isJoint else {
            return Replicas(primaries: row.prefix(count), transfer: nil)
        }
        let front = transfer.counterpart.flatMap(index) ?? row.count
        let isConcerned =
            switch transfer.kind {
            case .whole: front < count
            case .exchange: front < count && count <= transfer.outsider.flatMap(index) ?? 0
            case .resize: count != next
            }
        return Replicas(
            primaries: row.prefix(transfer.stage == .serving ? next : count),
            transfer: isConcerned ? transfer.asWhole : nil)
    }

    private func index(of node: NodeNumber) -> Int? {
        row.firstIndex(of: node).map { $0 - row.startIndex }
    }

    /// The place by which the node keeps keys, or gets them: while it goes from one to another, the
    /// earlier of them. Nil where it has no part in the partition.
    public func place(of node: NodeNumber) -> Int? {
        guard let transfer, transfer.outsider == node, transfer.kind != .resize,
            transfer.stage != .dropping
        else { return index(of: node) }
        return transfer.counterpart.flatMap(index) ?? row.count
    }

    /// The keys that are read at one of `row`; nil for all.
    public func share(readAt node: NodeNumber) -> KeyShare? {
        let counts = transfer?.stage == .serving ? tiers.next ?? tiers.counts : tiers.counts
        return counts.share(at: index(of: node) ?? 0)
    }

    /// Whether one of `row` has all keys that somebody takes it to have, who may be a stage ahead
    /// or behind.
    ///
    /// - Parameter id: of their share; 0 for all keys.
    public func isShown(_ id: UInt64, by node: NodeNumber) -> Bool {
        let other = transfer?.counterpart == node ? transfer?.outsider.flatMap(index) : nil
        return [index(of: node), place(of: node), other].compactMap(\.self).contains { place in
            [tiers.counts, tiers.next ?? tiers.counts].contains {
                $0.share(at: place)?.id ?? 0 == id
            }
        }
    }
}

extension Topology {
    public func holding(of partition: PartitionID) -> Holding {
        Holding(row: placement.replicas(of: partition), transfer(of: partition), tiers)
    }

    /// Whether some keys may be kept by fewer nodes than their partition has.
    public var isTiered: Bool { tiers.divide(placement.replicaCount) }

    /// How many replicas the key is to have.
    public func n(of key: [UInt8]) -> Int { keyspaces.policy(of: key)?.n ?? n }

    /// The greatest n of any key: so many replicas partitions are to have.
    public var nMax: Int { keyspaces.all.reduce(n) { max($0, $1.n ?? 0) } }
}
