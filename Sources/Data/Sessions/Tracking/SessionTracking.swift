internal import MartletEssentials

/// The state of a connection that has `CLIENT TRACKING` on. Confined to its session's loop.
final class SessionTracking {
    /// A client of any loop of any node.
    struct Target: Sendable {
        let id: Int64
        let loop: Int
        let index: Int
    }

    /// An invalidation that waits for the replies to the commands before `sequence`.
    struct Held {
        let invalidation: Invalidation
        let sequence: UInt32
        let isOwnWrite: Bool
    }

    /// Above this, all that is held becomes one invalidation of everything.
    private static let heldSizeMax = 4 << 20

    var options: TrackingOptions
    /// Nil if the connection gets its invalidations itself.
    var target: Target?
    var isTargetGone = false
    /// Whether an invalidation may not have reached a target on another node.
    var hasGap = false
    /// `CLIENT CACHING` was given for the next command, or for the current one.
    var isNextMarked = false
    var isMarked = false
    /// Earlier requests from this session's slot may be those of another client.
    let firstSequence: UInt32
    /// Until then, the writes of transactions with its number are an earlier session's.
    var hasTransacted = false
    private var held = FIFO<Held>()
    private var heldSize = 0

    init(_ options: TrackingOptions, firstSequence: UInt32) {
        self.options = options
        self.firstSequence = firstSequence
    }

    /// Whether the keys that the current command reads are registered.
    var tracksReads: Bool {
        !options.isBroadcast && (options.isOptIn ? isMarked : !(options.isOptOut && isMarked))
    }

    func hold(_ item: Held) {
        var item = item
        if heldSize > Self.heldSizeMax {
            (held, heldSize) = (FIFO(), 0)
            item = Held(invalidation: .everything, sequence: item.sequence, isOwnWrite: false)
        }
        heldSize += item.invalidation.size
        held.append(item)
    }

    /// Removes the oldest invalidations, as long as they may leave.
    func release(while mayLeave: (Held) -> Bool) -> [Invalidation] {
        var released: [Invalidation] = []
        while let first = held.first, mayLeave(first) {
            _ = held.popFirst()
            heldSize -= first.invalidation.size
            released.append(first.invalidation)
        }
        return released
    }
}
