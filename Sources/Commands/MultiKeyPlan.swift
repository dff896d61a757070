public import MartletRESP

/// A command on several keys, as a sequence of operations on one key each.
///
/// Keys may live on different nodes, so nothing is atomic across them: another client can see some
/// keys written and others not yet, and a plan that fails half way leaves what it has done. Each
/// stage is one batch of requests that may run in parallel; the plan goes on once all have been
/// answered. An error in any reply ends the plan with that error, which says so where some of the
/// command was carried out.
public struct MultiKeyPlan: Sendable {
    public enum Step: Sendable, Equatable {
        /// To be carried out side by side, those on one key in their order; `advance` gets the
        /// replies in the order of the requests.
        case requests([KeyRequest])
        case finished(Reply)
        /// Nothing is missing, but it takes long: to be asked again, with no replies, once others
        /// have had their turn. One after the other, since what it has begun takes memory.
        case later
    }

    enum Work: Sendable {
        /// `MGET`.
        case collect
        /// `DEL`, `UNLINK`, `EXISTS` and `TOUCH`.
        case sum(Operation)
        /// `MSET`.
        case assign
        /// `MSETNX`.
        case assignAllOrNone
        case combine(BitwiseCombination)
        case compare(SubsequenceRequest)
        /// One of the above, while it is changed: it would be copied otherwise.
        case taken
        /// `RENAME`, `RENAMENX` and `COPY`.
        case transfer(Transfer)
        /// `DCALL`, and a command on one key within it.
        indirect case once(IdempotentCall)
        case readAfter(CausalRead)
        case single(KeyRequest)
    }

    /// Whether later commands of the same client must wait for the end: where it writes after a
    /// stage that reads, they would overtake the write; and where what has been read takes long to
    /// work through, many of them would come to that at once.
    public var runsAlone: Bool {
        switch work {
        case .assignAllOrNone, .combine, .transfer, .compare: true
        // Who uses `DCALL` shares a connection among callers that do not wait for each other.
        case .collect, .sum, .assign, .taken, .once, .readAfter, .single: false
        }
    }

    /// Requests of one stage. All at once would be a second's work for a million keys.
    private static let requestsMax = 8192

    /// Whether what is still to be asked for depends on no reply, and changes something: it is
    /// carried out to its end also when nobody waits for that any more.
    public var writesBlindly: Bool {
        switch work {
        case .assign, .sum(.delete): true
        case .assignAllOrNone: isFree
        case .collect, .sum, .combine, .compare, .taken, .transfer, .once, .readAfter, .single:
            false
        }
    }

    /// What `DCALL` asks for all of its requests.
    var consistency: ConsistencyOverride?
    private var work: Work
    private var stage = 0
    /// The keys, or keys and values, that the requests are made of; those before `next` are done.
    private let words: WordList
    private var next = 0
    private var total: Int64 = 0
    private var collected: [Reply] = []
    /// Whether `MSETNX` has found that no key exists.
    private var isFree = false
    /// Whether the last requests write, or may, and whether any before them has written.
    private var isWriting = false
    private var hasWritten = false

    init(_ work: Work, on words: WordList = WordList(ArgumentList([[UInt8]]()), from: 0)) {
        self.work = work
        self.words = words
    }

    /// Takes the replies to the requests of the step before (none at first), and says what is next.
    /// Must not be called again once it has finished.
    public mutating func advance(replies: [Reply]) -> Step {
        // It has something to do after an error, too.
        if case .once = work { return goOn(replies) }
        hasWritten = hasWritten || isWriting && replies.contains(where: \.tellsOfChange)
        if let error = failure(among: replies) { return .finished(error) }
        let step = goOn(replies)
        stage += 1
        guard case .requests(var requests) = step else { return step }
        isWriting = requests.contains { $0.operation.kind != .read }
        guard let consistency else { return step }
        for index in requests.indices { requests[index].consistency = consistency }
        return .requests(requests)
    }

    /// The error that ends the plan, with the outcome of the whole command; nil if there is none.
    private func failure(among replies: [Reply]) -> Reply? {
        let errors = replies.filter(\.isError)
        if let open = errors.first(where: { $0.errorLine?.outcome != .notDone }) { return open }
        guard hasWritten, let cause = errors.first?.errorLine else { return errors.first }
        // MartletClient of release fe9185f looks for these words.
        let notice = "the command was carried out in part: "
        // Clients that go by the code alone would retry after most other codes.
        return cause.code == "NOQUORUM"
            ? .error(cause.code, .partlyDone, notice + cause.message)
            : .error("ERR", .partlyDone, notice + "\(cause.code) \(cause.message)")
    }

    private mutating func goOn(_ replies: [Reply]) -> Step {
        switch work {
        case .collect:
            collected += replies
            if let requests = nextKeys(.get) { return .requests(requests) }
            defer { collected = [] }
            return .finished(.array(collected))
        case .sum(let operation):
            total += Self.sum(replies)
            return nextKeys(operation).map { .requests($0) } ?? .finished(.integer(total))
        case .assign: return nextPairs().map { .requests($0) } ?? .finished(.ok)
        case .assignAllOrNone:
            if !isFree {
                total += Self.sum(replies)
                if total > 0 { return .finished(.integer(0)) }
                if let requests = nextKeys(.exists, every: 2) { return .requests(requests) }
                isFree = true
                next = 0
            }
            return nextPairs().map { .requests($0) } ?? .finished(.integer(1))
        case .combine(var combination):
            work = .taken
            defer { work = .combine(combination) }
            return combination.advance(replies)
        case .compare(var request):
            if stage == 0 { return .requests(Self.requests([request.left, request.right], .get)) }
            work = .taken
            defer { work = .compare(request) }
            return request.compare(replies)
        case .transfer(var transfer):
            let step = transfer.advance(stage, replies)
            work = .transfer(transfer)
            return step
        case .once(var call):
            work = .taken
            defer { work = .once(call) }
            return call.advance(replies)
        case .readAfter(var read):
            defer { work = .readAfter(read) }
            return read.advance(replies)
        case .single(let request): return stage == 0 ? .requests([request]) : .finished(replies[0])
        case .taken: return .finished(.error("ERR the command was asked for more than it does"))
        }
    }

    static func requests(_ keys: [[UInt8]], _ operation: Operation) -> [KeyRequest] {
        keys.map { KeyRequest(key: $0, operation: operation) }
    }

    /// The same operation on the next keys; nil behind the last. One that deletes has each once,
    /// since its requests run side by side.
    ///
    /// - Parameter stride: 2 where a value stands behind each key.
    private mutating func nextKeys(_ operation: Operation, every stride: Int = 1) -> [KeyRequest]? {
        guard next < words.count else { return nil }
        let end = min(words.count, next + stride * Self.requestsMax)
        defer { next = end }
        let words = words
        let keys = Swift.stride(from: next, to: end, by: stride).map { words[$0] }
        guard operation == .delete else { return Self.requests(keys, operation) }
        var seen: Set<[UInt8]> = []
        return Self.requests(keys.filter { seen.insert($0).inserted }, operation)
    }

    /// Writes of the next pairs; nil behind the last. Of several values for one key the last one
    /// counts.
    private mutating func nextPairs() -> [KeyRequest]? {
        guard next < words.count else { return nil }
        let end = min(words.count, next + 2 * Self.requestsMax)
        defer { next = end }
        var seen: Set<[UInt8]> = []
        return stride(from: end - 2, through: next, by: -2).compactMap { index in
            let key = words[index]
            guard seen.insert(key).inserted else { return nil }
            return KeyRequest(key: key, operation: .set(words[index + 1], .plain))
        }
    }

    private static func sum(_ replies: [Reply]) -> Int64 {
        replies.reduce(0) { sum, reply in
            if case .integer(let value) = reply { sum + value } else { sum }
        }
    }
}

extension Reply {
    /// Whether a request that writes has changed something.
    fileprivate var tellsOfChange: Bool {
        switch self {
        case .simple: true
        case .integer(let count): count > 0
        case .error, .bulk, .null, .nullArray, .array, .map, .set, .push, .double, .boolean,
            .bigNumber, .verbatim:
            false
        }
    }
}
