internal import MartletEssentials
internal import MartletRESP

/// A call, for as long as the client lives.
struct CallID: Hashable, Sendable { let rawValue: UInt64 }

/// One attempt to be connected to a node: what comes late from an old one is known by it.
struct ConnectionID: Hashable, Sendable { let rawValue: UInt64 }

/// A connection to one node, over and over: dialled, greeted, used, lost and dialled again.
///
/// Many calls are under way at once. A node answers in the order of its commands, so the next reply
/// is for whoever has waited longest.
struct Link: Sendable {
    enum State: Sendable, Equatable {
        /// Dialled when that time has come. To `opening`.
        case resting(untilNs: UInt64)
        /// Dialled, or greeted, and given up when that time has come. To `ready`, `resting`.
        case opening(untilNs: UInt64)
        /// Takes calls. To `resting`.
        case ready
    }

    /// Whom a reply is for.
    enum Recipient: Sendable, Equatable {
        case greeting
        case zone
        case slotTable
        /// Whether the node is still there.
        case check
        /// Nobody has asked: the node says that the slot table may be another one.
        case ringChange
        case call(CallID)
    }

    private struct Expectation: Sendable {
        let recipient: Recipient
        let size: Int
        /// See `Command.pipelined`.
        let pipelined: Int?
        let sentNs: UInt64
        /// How long the answer may take.
        let patienceNs: UInt64
    }

    /// So many calls under way keep any node busy; the rest can still go elsewhere.
    static let callsMax = 1024
    /// A node stops reading while more than this is under way, see docs/operations.md.
    static let sizeMax = 4 << 20
    /// Of one reply, with all that is in it: two of the largest values and what belongs to them.
    static let replySizeMax = 1 << 30
    /// A connection that has been silent for so long, though answers are awaited, is used only when
    /// there is no other.
    static let silenceNs: UInt64 = 500_000_000
    /// And one that has been for so long is given up, however short its callers' time-outs are.
    /// Nodes say after a second that they cannot answer, see `request-timeout-ms`.
    private static let patienceMinNs: UInt64 = 5_000_000_000

    /// Of published messages that the program has not taken.
    private static let messagesSizeMax = 32 << 20
    private static let messageKinds = ["message", "pmessage", "smessage"].map {
        MartletRESP.Reply.bulk($0)
    }
    /// Pushes that stand for a reply.
    private static let confirmations = ["subscribe", "psubscribe", "ssubscribe"].map {
        MartletRESP.Reply.bulk($0)
    }

    private static let drainMessage = "the node is shutting down"

    let endpoint: Endpoint
    let lane: Lane
    /// Who uses an exclusive connection; nil while it is free.
    var lease: Lease.ID?
    /// See `Lease.isLongLived`.
    var isLongLived = false
    /// See `Lease.consistency`.
    var consistency: [[UInt8]] = []
    /// The node executes nothing more on this connection: it is shutting down, or has rejected a
    /// request as malformed or too large.
    private(set) var hasStoppedReading = false
    /// Its node's place in the slot table; nil when that does not have it.
    var node: Int?
    var health = Health()
    private(set) var state: State
    private(set) var connection = ConnectionID(rawValue: 0)
    /// Attempts to be ready since the last time it was.
    private(set) var failures = 0
    private var expectations = FIFO<Expectation>()
    private var unansweredSize = 0
    private var parser = ReplyParser()
    /// Bytes of the reply that is still coming.
    private(set) var partSize = 0
    /// The replies so far of the pipeline whose turn it is.
    private var gathered: [MartletRESP.Reply] = []
    /// Published messages, until `takeMessages`.
    private var messages: [MartletRESP.Reply] = []
    private var messagesSize = 0
    private var heardNs: UInt64 = 0
    private var latency = Latency()
    private var zone: String?

    init(to endpoint: Endpoint, in lane: Lane, nowNs: UInt64) {
        self.endpoint = endpoint
        self.lane = lane
        state = .resting(untilNs: nowNs)
    }

    // MARK: What others ask

    var isReady: Bool { state == .ready }
    var isOpening: Bool { if case .opening = state { true } else { false } }
    var isIdle: Bool { expectations.isEmpty }
    var outstanding: Int { expectations.count }

    /// Whether it can take another call now, of any size.
    var hasRoom: Bool {
        isReady && expectations.count < Self.callsMax
            && (expectations.isEmpty || unansweredSize < Self.sizeMax)
    }

    func load(nowNs: UInt64) -> Balancer.Load {
        Balancer.Load(
            outstanding: expectations.count, latencyNs: latency.estimateNs(nowNs: nowNs), zone: zone
        )
    }

    /// Since when it is ready and has had nothing to do; nil where that is not so.
    var idleSinceNs: UInt64? { isReady && isIdle ? heardNs : nil }

    func isSilent(forNs: UInt64 = silenceNs, nowNs: UInt64) -> Bool {
        guard !isLongLived, let next = expectations.first else { return false }
        return nowNs > max(next.sentNs, heardNs) + forNs
    }

    func isUnhealthy(nowNs: UInt64) -> Bool {
        isSilent(nowNs: nowNs) || health.isEjected(nowNs: nowNs)
    }

    /// When it is to be dialled, or given up; nil when it waits for nothing.
    var wakeNs: UInt64? {
        switch state {
        case .resting(let untilNs), .opening(let untilNs): untilNs
        case .ready: expectations.first.map { max($0.sentNs, heardNs) + $0.patienceNs }
        }
    }

    // MARK: Its life

    mutating func dial(as connection: ConnectionID, untilNs: UInt64) {
        self.connection = connection
        state = .opening(untilNs: untilNs)
    }

    /// Takes note of what is sent.
    ///
    /// - Parameter patienceNs: how long the answer may take, if that is longer than usual.
    mutating func expect(
        _ recipient: Recipient, size: Int, pipelined: Int? = nil, nowNs: UInt64,
        patienceNs: UInt64 = 0
    ) {
        expectations.append(
            Expectation(
                recipient: recipient, size: size, pipelined: pipelined, sentNs: nowNs,
                patienceNs: max(patienceNs, Self.patienceMinNs)))
        unansweredSize += size
    }

    /// Takes what has arrived, and appends each reply that is whole, with whom it is for.
    ///
    /// Throws when the connection cannot be used any more.
    mutating func receive(
        _ bytes: [UInt8], nowNs: UInt64, into replies: inout [(Recipient, MartletRESP.Reply)]
    ) throws(ClientError) {
        heardNs = nowNs
        partSize += bytes.count
        parser.append(bytes)
        while true {
            switch parser.next() {
            case .needMore:
                guard partSize <= Self.replySizeMax else { throw Self.failure("reply too large") }
                return
            case .failed(let reason): throw Self.failure(reason)
            case .reply(.push(let words)) where words.first == .bulk("draining"):
                noteDrain(into: &replies)
                throw ClientError(.disconnected, Self.drainMessage, .notDone)
            case .reply(.push(let words)) where !Self.confirmations.contains(words.first ?? .null):
                partSize = 0
                if words.first == .bulk("ring") { replies.append((.ringChange, .null)) }
                if Self.messageKinds.contains(words.first ?? .null) { try keep(.push(words)) }
            case .reply(.error(let text)) where isReady && text.hasPrefix("ERR Protocol error:"):
                reject(text, into: &replies)
                throw ClientError(.disconnected, "the node rejected a request", .unknown)
            case .reply(var reply):
                if let count = expectations.first?.pipelined {
                    if gathered.isEmpty { gathered.reserveCapacity(count) }
                    gathered.append(reply)
                    guard gathered.count == count else { continue }
                    reply = .array(exchange(&gathered, with: []))
                }
                partSize = 0
                guard let next = expectations.popFirst() else {
                    throw Self.failure("reply without a request")
                }
                unansweredSize -= next.size
                latency.measure(nowNs - min(nowNs, next.sentNs), nowNs: nowNs)
                if next.recipient == .greeting { try greeted(reply, nowNs: nowNs) }
                if next.recipient == .zone, case .map(let pair) = reply,
                    case .bulk(let name) = pair.last
                {
                    zone = String(decoding: name, as: UTF8.self)
                }
                replies.append((next.recipient, reply))
            }
        }
    }

    private mutating func keep(_ message: MartletRESP.Reply) throws(ClientError) {
        guard messagesSize <= Self.messagesSizeMax else {
            throw ClientError(.disconnected, "too many unread pub/sub messages", .unknown)
        }
        messages.append(message)
        messagesSize += message.memorySize
    }

    mutating func takeMessages() -> [MartletRESP.Reply] {
        messagesSize = 0
        return exchange(&messages, with: [])
    }

    /// The node has answered all that it has executed. A pipeline may end in the middle.
    private mutating func noteDrain(into replies: inout [(Recipient, MartletRESP.Reply)]) {
        hasStoppedReading = true
        guard !gathered.isEmpty, let next = expectations.popFirst(), let count = next.pipelined
        else { return }
        let refusal = MartletRESP.Reply.error("CLUSTERDOWN", .notDone, Self.drainMessage)
        let rest = repeatElement(refusal, count: count - gathered.count)
        replies.append((next.recipient, .array(gathered + rest)))
    }

    /// Answers the call that has exceeded a limit of the node's parser. The node closes the
    /// connection next, so nothing more may be sent on it.
    private mutating func reject(
        _ text: String, into replies: inout [(Recipient, MartletRESP.Reply)]
    ) {
        guard let next = expectations.popFirst() else { return }
        hasStoppedReading = true
        var reply = MartletRESP.Reply.error(
            "\(text): the command exceeds the node's 'value-max', 'command-max' or argument limit")
        if let count = next.pipelined {
            let skipped = MartletRESP.Reply.error(
                "ERR not executed: an earlier command was too large")
            reply = .array(
                gathered + [reply] + repeatElement(skipped, count: count - gathered.count - 1))
        }
        replies.append((next.recipient, reply))
    }

    /// The connection is over: returns the calls that were under way, and rests.
    mutating func lose(restingUntilNs: UInt64) -> [CallID] {
        var calls: [CallID] = []
        while let next = expectations.popFirst() {
            if case .call(let id) = next.recipient { calls.append(id) }
        }
        reset(restingUntilNs: restingUntilNs)
        lease = nil
        failures += 1
        return calls
    }

    /// Forgets the connection, without counting that as a failure.
    mutating func reset(restingUntilNs: UInt64) {
        expectations = FIFO()
        unansweredSize = 0
        partSize = 0
        hasStoppedReading = false
        gathered = []
        (messages, messagesSize) = ([], 0)
        parser = ReplyParser()
        latency = Latency()
        state = .resting(untilNs: restingUntilNs)
    }

    private mutating func greeted(_ reply: MartletRESP.Reply, nowNs: UInt64) throws(ClientError) {
        if case .error(let text) = reply { throw ClientError(node: text, isRead: true) }
        guard expectations.isEmpty else { return }
        state = .ready
        if failures > 0 { health.noteReturn(nowNs: nowNs) }
        failures = 0
    }

    private static func failure(_ reason: String) -> ClientError {
        ClientError(.disconnected, "protocol error in the node's reply: \(reason)", .unknown)
    }
}
