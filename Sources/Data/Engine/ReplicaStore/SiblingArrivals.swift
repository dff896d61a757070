internal import MartletCausality
internal import MartletObjects
internal import MartletPlacement

/// The order in which concurrent values of a key reached this replica, for the most recent ones.
///
/// An overwrite is ranked above a concurrent value if that may have been acknowledged before the
/// overwrite began (`Overwrite`). A read can bring the overwrite here ahead of its coordinator's
/// request, and show it to a client. A value that arrives in between is no evidence of an earlier
/// acknowledgement: reporting it would make the overwrite win a second time.
///
/// Confined to its shard.
struct SiblingArrivals: Sendable {
    private struct Pair: Sendable, Equatable {
        let position: Position
        let first: Dot
        let second: Dot
    }

    /// A pair matters only until the first value's own request arrives.
    private static let countMax = 256

    private var pairs: [Pair] = []
    /// The oldest pair, once there are `countMax`.
    private var oldest = 0

    /// `incoming` is about to be merged into `own`.
    mutating func note(_ incoming: Object, into own: Object, at position: Position) {
        // Nearly every replicated write supersedes all that was here.
        if incoming.entries.count > 1 || !incoming.context.includes(own.context) {
            noteConcurrent(incoming, into: own, at: position)
        }
    }

    @inline(never)
    private mutating func noteConcurrent(
        _ incoming: Object, into own: Object, at position: Position
    ) {
        for kept in own.entries where kept.isRegister {
            let stays =
                !incoming.context.contains(kept.dot)
                || incoming.entries.contains { $0.dot == kept.dot }
            guard stays else { continue }
            for new in incoming.entries where new.isRegister && !own.context.contains(new.dot) {
                append(Pair(position: position, first: kept.dot, second: new.dot))
            }
        }
    }

    /// Whether all of `dots` are known to have arrived after `first`.
    func areAll(_ dots: [Dot], after first: Dot, at position: Position) -> Bool {
        dots.allSatisfy { pairs.contains(Pair(position: position, first: first, second: $0)) }
    }

    private mutating func append(_ pair: Pair) {
        guard pairs.count == Self.countMax else { return pairs.append(pair) }
        pairs[oldest] = pair
        oldest = (oldest + 1) % Self.countMax
    }
}
