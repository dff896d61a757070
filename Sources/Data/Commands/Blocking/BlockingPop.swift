internal import MartletEssentials
internal import MartletRESP

/// One attempt of `BLPOP`, `BRPOP`, `BLMPOP` or their counterparts on sorted sets. What it pops for
/// a client that has gone, it puts back.
struct BlockingPop: BlockingCommand {
    private static let restoresMax = 3

    private enum Stage: Sendable {
        case idle, popping
        case restoring([KeyRequest], attempt: Int)
    }

    let wait: BlockingWait?
    private var pop: MultiPop
    /// Whether the reply has the key and one element side by side.
    private let isFlat: Bool
    private var stage = Stage.idle
    private var isRetry = false
    private var isAbandoned = false

    private var receipt: [UInt8]?

    init(_ pop: MultiPop, isFlat: Bool, timeout: [UInt8]) throws(CommandFailure) {
        wait = try BlockingWait(
            keys: Array(pop.untried), wantsSortedSet: pop.end.isOfSortedSet, timeout: timeout)
        self.pop = pop
        self.isFlat = isFlat
    }

    var handlesErrors: Bool { true }
    var outlivesClient: Bool { if case .idle = stage { false } else { true } }
    var wrongTypeReply: Reply? { if case .popping = stage, isRetry { .null } else { nil } }

    mutating func restrict(to keys: [[UInt8]], isRetry: Bool) {
        pop.untried = keys[...]
        self.isRetry = isRetry
    }

    mutating func askForReceipts() { pop.askForReceipts() }

    mutating func abandon() {
        isAbandoned = true
        pop.untried = []
    }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        let last = exchange(&stage, with: .idle)
        if case .restoring(let requests, let attempt) = last {
            return restored(requests, replies, attempt: attempt)
        }
        if let error = replies.first, error.isError { return .finished(error) }
        let step = pop.advance(replies.map { takeReceipt(from: $0) })
        guard case .finished(let reply) = step else {
            stage = .popping
            return step
        }
        guard case .array(let parts) = reply, case .bulk(let key) = parts.first,
            case .array(let elements) = parts.last, let first = elements.first
        else { return step }
        if isAbandoned, let receipt {
            let words = elements.flatMap { element -> [Reply] in
                if case .array(let scored) = element { scored } else { [element] }
            }
            let operation = Reinsertion.operation(
                end: pop.end.rawValue, receipt: receipt, words.map(\.bytes))
            return restore([KeyRequest(key: key, operation: operation)], attempt: 1)
        }
        // In reverse, so that a list gets its order back.
        if isAbandoned { return restore(elements.reversed().map { undo($0, on: key) }, attempt: 1) }
        guard isFlat else { return step }
        if case .array(let scored) = first { return .finished(.array([.bulk(key)] + scored)) }
        return .finished(.array([.bulk(key), first]))
    }

    private mutating func takeReceipt(from reply: Reply) -> Reply {
        guard case .array(let parts) = reply, parts.count == 2, case .bulk(let bytes) = parts[1]
        else { return reply }
        // Two elements of a list, without a receipt.
        if case .bulk = parts[0] { return reply }
        receipt = bytes
        return parts[0]
    }

    private func undo(_ element: Reply, on key: [UInt8]) -> KeyRequest {
        guard case .array(let scored) = element, let member = scored.first, let score = scored.last
        else {
            let arguments = [Array(pop.end.rawValue.utf8), element.bytes]
            return KeyRequest(
                key: key, operation: Operation("martlet.return", arguments: arguments))
        }
        // A score that was written since is the newer one.
        let arguments = [Array("NX".utf8), score.bytes, member.bytes]
        return KeyRequest(key: key, operation: Operation("ZADD", arguments: arguments))
    }

    private mutating func restore(_ requests: [KeyRequest], attempt: Int) -> MultiKeyPlan.Step {
        stage = .restoring(requests, attempt: attempt)
        return .requests(requests)
    }

    private mutating func restored(_ requests: [KeyRequest], _ replies: [Reply], attempt: Int)
        -> MultiKeyPlan.Step
    {
        let undone = zip(requests, replies).filter { $1.errorLine?.outcome == .notDone }.map(\.0)
        if !undone.isEmpty, attempt < Self.restoresMax {
            return restore(undone, attempt: attempt + 1)
        }
        guard let cause = replies.lazy.compactMap(\.errorLine).first else {
            return .finished(.nullArray)
        }
        let message = "popped elements could not be reinserted: \(cause.code) \(cause.message)"
        return .finished(.error("ERR", .partlyDone, message))
    }
}

extension Reply {
    /// An element or a score as a command takes it.
    fileprivate var bytes: [UInt8] {
        if case .double(let score) = self { return Array(String(score).utf8) }
        if case .decimal(let score) = self { return Array(score.utf8) }
        guard case .bulk(let bytes) = self else { fatalError("a pop has replied \(self)") }
        return bytes
    }
}
