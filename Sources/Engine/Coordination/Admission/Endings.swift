internal import MartletEssentials

/// What has ended in one moment and is still to be carried out, a part in each pass.
///
/// A deadline, a lost node or another topology may end as many requests at once as a shard has
/// under way. Each of them has a client to be answered, hints to be kept, or others that waited for
/// it; a loop that did all of it in one pass would let everybody wait for that. So it does so many,
/// lets others come to their turn, and goes on.
struct Endings: Sendable {
    enum Ending: Sendable {
        /// Whoever was asked for the request may be late.
        case late(UInt64)
        /// A time has come that was planned for the request.
        case due(UInt64)
        /// The node will not answer the request any more.
        case lost(UInt64, by: NodeNumber)
        /// Replicas may not have the write, whose partition others hold from now on.
        indirect case unsettled(WriteFlight)
    }

    /// From one part to the next.
    static let pauseNs: UInt64 = 1_000_000

    private var waiting: [Ending] = []
    private var head = 0
    /// When the next part is due; .max for never.
    private(set) var wakeNs = UInt64.max

    var count: Int { waiting.count - head }

    mutating func append(_ ending: Ending) { waiting.append(ending) }

    mutating func popFirst() -> Ending? {
        guard head < waiting.count else { return nil }
        let ending = waiting[head]
        head += 1
        // What has been carried out is dropped when it is as much as what is left.
        if 2 * head >= waiting.count {
            waiting.removeSubrange(..<head)
            head = 0
        }
        return ending
    }

    /// Plans the next part, if there is one.
    mutating func plan(nowNs: UInt64) { wakeNs = count == 0 ? .max : nowNs + Self.pauseNs }

    /// Everything that was written is dropped: nobody needs to be told of it.
    mutating func forgetWrites() {
        waiting.removeSubrange(..<head)
        head = 0
        waiting.removeAll { if case .unsettled = $0 { true } else { false } }
    }
}
