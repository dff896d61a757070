internal import MartletEngine
internal import MartletRESP

/// The requests that clients have made, and what they were answered.
struct Clients {
    typealias Terms = (consistency: Consistency, isUnderKeyspace: Bool, epoch: UInt64)

    struct Request {
        var node: Int
        var words: [[UInt8]]
        /// What it has to run under.
        var consistency: Consistency
        var isUnderKeyspace: Bool
        /// By which its node went then.
        var epoch: UInt64
        /// When its node started it.
        var atNs: UInt64
        /// The earliest time that the node may use for it: never before the client sent it.
        var clockNs: UInt64
        /// The `ClientConnection` that it came on, if it came on one.
        var connection: Int?
        var reply: Reply?
        /// The node has ended without an answer: nobody knows whether it took effect.
        var isLost = false

        /// Behind the subcommand for the one container of commands with keys.
        var key: [UInt8] {
            let place = words[0] == Array("OBJECT".utf8) ? 2 : 1
            return words.count > place ? words[place] : []
        }
    }

    private(set) var requests: [Request] = []

    /// Every request that comes on no `ClientConnection` has a connection of its own, which the
    /// upper half of a number names. No session's `RequestNumber` has the top bit.
    static func origin(of number: UInt64) -> UInt64 { 1 << 63 | number << 32 }

    /// Nil for a request of a session.
    static func number(of origin: UInt64) -> UInt64? {
        origin >> 63 == 1 ? (origin << 1) >> 33 : nil
    }

    /// Numbers begin at 1.
    subscript(number: UInt64) -> Request { requests[Int(number) - 1] }

    mutating func add(
        _ words: [[UInt8]], at node: Int,
        _ terms: Terms, atNs: UInt64,
        clockNs: UInt64? = nil, connection: Int? = nil
    ) -> UInt64 {
        requests.append(
            Request(
                node: node, words: words, consistency: terms.consistency,
                isUnderKeyspace: terms.isUnderKeyspace, epoch: terms.epoch, atNs: atNs,
                clockNs: clockNs ?? atNs, connection: connection))
        let number = UInt64(requests.count)
        open.append(number)
        return number
    }

    /// Returns false for an answer that nobody waits for: a second one, or to a lost request.
    mutating func answer(_ number: UInt64, _ reply: Reply) -> Bool {
        let index = Int(number) - 1
        guard requests[index].reply == nil, !requests[index].isLost else { return false }
        requests[index].reply = reply
        if let place = openPlace(of: number) { open.remove(at: place) }
        return true
    }

    /// What waits for an answer. In the order of the numbers.
    private(set) var open: [UInt64] = []

    /// Numbers are sorted.
    private func openPlace(of number: UInt64) -> Int? {
        var (low, high) = (0, open.count)
        while low < high {
            let middle = (low + high) / 2
            if open[middle] < number { low = middle + 1 } else { high = middle }
        }
        return low < open.count && open[low] == number ? low : nil
    }

    /// Returns what nobody answers any more.
    @discardableResult
    mutating func lose(at node: Int, connection: Int? = nil) -> [UInt64] {
        let lost = open.filter {
            self[$0].node == node && (connection == nil || self[$0].connection == connection)
        }
        open.removeAll(where: Set(lost).contains)
        for number in lost { requests[Int(number) - 1].isLost = true }
        return lost
    }

    /// Whether its client still waits. It gives up after 1.5 s, and the request may run all the
    /// same.
    func isAwaited(_ number: UInt64, nowNs: UInt64) -> Bool {
        openPlace(of: number) != nil && nowNs <= self[number].atNs + 1_500_000_000
    }

    /// Requests without an answer on a node that has not ended.
    var openCount: Int { open.count }
}
