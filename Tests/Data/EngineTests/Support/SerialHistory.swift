import MartletRESP

@testable import MartletSimulator

/// Commands and blocks on keys with integers, and whether one order explains their replies.
struct SerialHistory {
    enum Call {
        case get(String)
        case incr(String)
        case set(String, Int)
        case getset(String, Int)

        fileprivate var text: String {
            switch self {
            case .get(let key): "GET \(key)"
            case .incr(let key): "INCR \(key)"
            case .set(let key, let value): "SET \(key) \(value)"
            case .getset(let key, let value): "GETSET \(key) \(value)"
            }
        }

        /// Returns its reply. A missing key counts as 0, and so does OK.
        fileprivate func apply(to state: inout [String: Int]) -> Int {
            switch self {
            case .get(let key): return state[key] ?? 0
            case .incr(let key):
                state[key, default: 0] += 1
                return state[key] ?? 0
            case .set(let key, let value):
                state[key] = value
                return 0
            case .getset(let key, let value): return state.updateValue(value, forKey: key) ?? 0
            }
        }
    }

    struct Entry {
        let calls: [Call]
        /// The acknowledged entries that had ended when it began, one bit each.
        fileprivate let predecessors: Int
        fileprivate var replies: [Int]?
        fileprivate var isNotDone = false

        var isAcknowledged: Bool { replies != nil }
    }

    private struct Point: Hashable {
        var done = 0
        var state: [String: Int] = [:]
    }

    private(set) var entries: [Entry] = []
    private var acknowledged = 0

    static func text(of calls: [Call]) -> String {
        calls.count == 1
            ? calls[0].text : (["MULTI"] + calls.map(\.text) + ["EXEC"]).joined(separator: "; ")
    }

    mutating func begin(_ calls: [Call]) -> Int {
        entries.append(Entry(calls: calls, predecessors: acknowledged))
        return entries.count - 1
    }

    /// - Parameter reply: nil if the connection broke.
    mutating func end(_ index: Int, _ reply: Reply?) {
        guard let reply else { return }
        var parts = [reply]
        if case .array(let elements) = reply { parts = elements }
        entries[index].isNotDone = reply.errorLine?.outcome == .notDone
        guard !parts.contains(where: \.isError) else { return }
        entries[index].replies = parts.map { Int($0.summary) ?? 0 }
        acknowledged |= 1 << index
    }

    /// An entry with an unknown outcome takes effect at any time after its start, or never.
    var isSerializable: Bool {
        var (stack, seen) = ([Point()], Set<Point>())
        while let point = stack.popLast() {
            if acknowledged & ~point.done == 0 { return true }
            for (index, entry) in entries.enumerated()
            where point.done & 1 << index == 0 && !entry.isNotDone
                && entry.predecessors & ~point.done == 0
            {
                var next = Point(done: point.done | 1 << index, state: point.state)
                let replies = entry.calls.map { $0.apply(to: &next.state) }
                if replies == entry.replies ?? replies, seen.insert(next).inserted {
                    stack.append(next)
                }
            }
        }
        return false
    }
}
