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

    mutating func note(_ position: Position, for target: NodeNumber) {
        if keys[target]?.count ?? 0 < Self.keysMax { keys[target, default: [:]][position] = .max }
    }

    mutating func forget(_ target: NodeNumber) { keys[target] = nil }

    mutating func delaysRead(of position: Position, by target: NodeNumber, nowNs: UInt64) -> Bool {
        guard let untilNs = keys[target]?[position] else { return false }
        keys[target]?[position] = min(untilNs, nowNs + Self.waitNs)
        return nowNs < untilNs
    }
}
