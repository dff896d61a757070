/// How much control planes say to each other. Nodes that answer answers, or that say what they have
/// said whenever they are told the same, go on for ever, and look as if they worked.
struct Talk {
    /// One node to one other, in one second of the run. A leader with a follower that is far behind
    /// says the most.
    static let messagesMax = 2000

    private var second: UInt64 = 0
    private var counts = WayTable(initial: 0)

    /// - Returns: what is wrong with it, in words.
    mutating func note(from: Int, to: Int, atNs timeNs: UInt64) -> String? {
        if second != timeNs / 1_000_000_000 {
            second = timeNs / 1_000_000_000
            counts.reset()
        }
        let way = Network.Way(from: from, to: to)
        let count = counts[way] + 1
        counts[way] = count
        guard count == Self.messagesMax else { return nil }
        return "node \(from) has sent \(count) control messages to node \(to) within a second"
    }
}
