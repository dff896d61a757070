internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials

/// What the other members want to know about changes. May be used from any thread.
final class FeedLeases: Sendable {
    /// A lease is renewed every second, and survives a few renewals that are late.
    private static let durationNs: UInt64 = 5_000_000_000

    private struct Lease {
        let interest: FeedInterest
        let endNs: UInt64
        /// Whether an invalidation may have been lost since the last renewal.
        var hasGap = false
    }

    private let leases: any Protected<[NodeNumber: Lease]>

    init(_ locks: any LockProvider) { leases = locks.protect([NodeNumber: Lease]()) }

    /// Returns whether the node has been sent every invalidation since its last renewal.
    func renew(_ interest: FeedInterest, of node: NodeNumber, nowNs: UInt64) -> Bool {
        let lease = interest.isOn ? Lease(interest: interest, endNs: nowNs + Self.durationNs) : nil
        let former = leases.withLock { exchange(&$0[node], with: lease) }
        return former.map { $0.interest.tracks && !$0.hasGap && $0.endNs > nowNs } ?? false
    }

    func noteGap(for node: NodeNumber) { leases.withLock { $0[node]?.hasGap = true } }

    /// The classes of the node's lease if that has ended without a renewal.
    func lapsedEvents(of node: NodeNumber, nowNs: UInt64) -> KeyEventClasses {
        leases.withLock { $0[node] }.flatMap { $0.endNs > nowNs ? nil : $0.interest.events } ?? []
    }

    /// The leases that have not ended.
    func current(nowNs: UInt64) -> [NodeNumber: FeedInterest] {
        leases.withLock { $0.filter { $0.value.endNs > nowNs }.mapValues(\.interest) }
    }
}
