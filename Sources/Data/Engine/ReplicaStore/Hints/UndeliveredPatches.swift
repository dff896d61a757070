internal import MartletEssentials
internal import MartletPlacement

/// The keys for which this node holds patches as hints.
///
/// It cannot answer a read from patches. So a returning primary that needs it for a quorum waits
/// for their delivery, or its clients would pop the same elements again.
struct UndeliveredPatches: Sendable {
    private static let keysMax = 65_536
    /// The hints of a patch without its base stay, and must not block the key for good.
    private static let waitNs: UInt64 = 3_000_000_000

    /// By target and key: until when reads wait, or .max before the first. Never iterated.
    private var keys: [NodeNumber: [Position: UInt64]] = [:]
    /// The targets with patches that `keys` lacks, after a restart or beyond its bound. All keys of
    /// a partition with patches then share one wait. By partition index. Never iterated.
    private var unlisted: [NodeNumber: [Int: UInt64]] = [:]

    mutating func note(_ position: Position, for target: NodeNumber) {
        guard keys[target]?.count ?? 0 < Self.keysMax || keys[target]?[position] != nil else {
            return noteUnlisted(for: target)
        }
        keys[target, default: [:]][position] = .max
    }

    mutating func noteUnlisted(for target: NodeNumber) { unlisted[target] = [:] }

    mutating func forget(_ target: NodeNumber) {
        keys[target] = nil
        unlisted[target] = nil
    }

    /// - Parameter partition: the key's. It must have patches for `target`.
    mutating func delaysRead(
        of position: Position, in partition: PartitionID, by target: NodeNumber, nowNs: UInt64
    ) -> Bool {
        if let untilNs = keys[target]?[position] {
            keys[target]?[position] = min(untilNs, nowNs + Self.waitNs)
            return nowNs < untilNs
        }
        guard let untilNs = unlisted[target]?[partition.index, default: .max] else { return false }
        unlisted[target]?[partition.index] = min(untilNs, nowNs + Self.waitNs)
        return nowNs < untilNs
    }
}
