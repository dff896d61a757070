internal import MartletEssentials
internal import MartletHashing
internal import MartletPlacement
internal import MartletRESP

// A token's key and its values. On disk. Never reorder or reuse.
//
//     below feature level 4, for all users    martlet:once:UNTIL:TOKEN
//     from then on                            martlet:once:user:ID:{martlet:once:UNTIL:TOKEN}
//
//     a claim      empty
//     a receipt    version (1) = 1
//                  XXH3-64 of the command's arguments, each behind its size (8, little endian)
//                  the reply, as `ReplyEncoder.betweenNodes` writes it
//
// What cannot be read counts as a claim.

/// `DCALL ONCE token UNTIL time DO command`: carried out at most once, however often, and through
/// whichever nodes, it is sent until then. Who sends it again gets the first reply.
///
/// A receipt beside the write would not do: a coordinator may die with the only copy of both, and
/// bring them back after the command was made again elsewhere. So an attempt first puts a claim at
/// a majority of the token's primaries, as a sibling of whatever is there, and then reads from a
/// majority. Of two attempts one at least sees the other, as with the flags of Dekker's algorithm.
/// One that sees itself alone carries the command out, and replaces its claim by a receipt; others
/// take their claims back. One that ends in between leaves its claim: the outcome stays unknown.
struct IdempotentCall: MultiKeyCommand {
    private enum Stage: Sendable {
        case new
        /// So a repetition claims nothing, and neither does one that cannot reach a majority.
        case asking
        case claiming
        case looking
        case running
        /// The receipt is written, or the claim taken back. The reply stands if that fails.
        case ending(Reply)
    }

    private static let tokenSizeMax = 128
    private static let version: UInt8 = 1
    /// Receipts outlive their tokens by as much as the clocks of two nodes that serve may differ.
    private static let marginMs: Int64 = 120_000
    private static let underWay = Reply.error(
        "UNDERWAY", .unknown,
        "another attempt with this token has begun, and its outcome is not known")
    private static let expired = Reply.error(
        "EXPIRED", .unknown,
        "the token has expired by the cluster's clock: the command's outcome is not known")

    var plan: MultiKeyPlan
    private var key: [UInt8]
    /// The token's key at the other feature levels. It is read after the claim, so that attempts on
    /// both sides of a finalization see each other. The hash tag puts it on the same replicas.
    private var otherKey: [UInt8]?
    /// What a receipt of this command begins with.
    private var head = [version]
    /// When claims and receipts expire, in milliseconds since 1970.
    private let expiryMs: String
    private var consistency: ConsistencyOverride
    private var stage = Stage.new
    /// The context that covers this attempt's claim, and nothing else.
    private var claim: [UInt8]?

    init(
        _ plan: MultiKeyPlan, arguments: [[UInt8]], token: [UInt8], untilMs: Int64,
        _ wanted: ConsistencyOverride
    ) throws(CommandFailure) {
        guard 1...Self.tokenSizeMax ~= token.count else {
            throw CommandFailure("ERR a token must be 1 to \(Self.tokenSizeMax) bytes long")
        }
        guard 1...Int64.max / 2 ~= untilMs else { throw .invalidExpireTime("dcall") }
        self.plan = plan
        key = Array("martlet:once:\(untilMs):".utf8) + token
        expiryMs = String(untilMs + Self.marginMs)
        consistency = wanted
        for name in [Quorums.Name.r, .pr, .w, .pw] { consistency.quorums[name] = .quorum }
        var bytes: [UInt8] = []
        for argument in arguments { bytes.appendSized(argument) }
        head.appendLittleEndian(xxh3(bytes))
    }

    var runsAlone: Bool { false }
    var outlivesClient: Bool { plan.outlivesClient }
    /// The claim must be withdrawn after an error.
    var handlesErrors: Bool { true }
    var namedDatabase: Database? { plan.namedDatabase }
    var isSingleOperation: Bool { plan.isSingleOperation }
    var isTransaction: Bool { plan.isTransaction }

    mutating func scope(toUser id: UInt64) {
        let own = Array("martlet:once:user:\(id):{".utf8) + key + Array("}".utf8)
        (key, otherKey) = (own, key)
    }

    mutating func select(_ database: Database) { plan.select(database) }

    var mayRunInTransaction: Bool { false }

    func elementCount(given replies: [Reply]) -> Int {
        if case .running = stage { plan.elementCount(given: replies) } else { 0 }
    }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        switch stage {
        case .new: return ask([Operation("DGET")], next: .asking)
        case .asking:
            let siblings = Self.siblings(replies[0])
            if let reply = Self.refusal(replies) ?? kept(in: siblings) { return .finished(reply) }
            // Who has left a claim may not have set its TTL.
            guard siblings.isEmpty else {
                return ask([Operation("PEXPIREAT", expiryMs, "NX")], next: .ending(Self.underWay))
            }
            return putClaim()
        case .claiming:
            if case .bulk(let context) = replies[0] { claim = context }
            if let refusal = Self.refusal(replies) { return withdraw(refusal) }
            stage = .looking
            let reads = [(key, "DGET"), (key, "PTTL")] + (otherKey.map { [($0, "DGET")] } ?? [])
            return .requests(
                reads.map {
                    KeyRequest(key: $0, operation: Operation($1), consistency: consistency)
                })
        case .looking:
            if let reply = Self.refusal(replies) ?? judge(replies) { return withdraw(reply) }
            stage = .running
            return run([])
        case .running: return run(replies)
        case .ending(let reply): return .finished(reply)
        }
    }

    private mutating func putClaim() -> MultiKeyPlan.Step {
        stage = .claiming
        // The TTL waits for no read: it is to be wherever the claim is, also if that fails.
        var atOnce = consistency
        atOnce.quorums.r = .one
        atOnce.quorums.pr = .number(0)
        return .requests([
            KeyRequest(key: key, operation: Operation("DPUT", "", ""), consistency: consistency),
            KeyRequest(key: key, operation: Operation("PEXPIREAT", expiryMs), consistency: atOnce),
        ])
    }

    private static func refusal(_ replies: [Reply]) -> Reply? {
        guard let cause = replies.first(where: \.isError)?.errorLine else { return nil }
        // Too many claims at once are no fault of the command.
        let code = cause.code == "ERR" ? "TRYAGAIN" : cause.code
        return .error(code, .notDone, "the token could not be claimed: \(cause.message)")
    }

    private static func siblings(_ reply: Reply) -> [Reply] {
        if case .array(let parts) = reply, case .array(let all) = parts.last { all } else { [] }
    }

    /// What a receipt says; nil where there is none.
    private func kept(in siblings: [Reply]) -> Reply? {
        for case .bulk(let receipt) in siblings where receipt.first == Self.version {
            guard receipt.starts(with: head) else {
                return .error("ERR the token was used for another command")
            }
            var parser = ReplyParser.betweenNodes
            parser.append(Array(receipt.dropFirst(head.count)))
            if case .reply(let reply) = parser.next() { return reply.withOutcomes }
        }
        return nil
    }

    /// What is answered instead of carrying the command out; nil where this attempt is alone.
    private func judge(_ replies: [Reply]) -> Reply? {
        let siblings = Self.siblings(replies[0]) + replies.dropFirst(2).flatMap(Self.siblings)
        if let reply = kept(in: siblings) { return reply }
        // Another claim has just come, and its TTL not yet.
        guard case .integer(let leftMs) = replies[1], leftMs != -1 else { return Self.underWay }
        guard leftMs > Self.marginMs else { return Self.expired }
        return siblings == [.bulk([])] ? nil : Self.underWay
    }

    private mutating func run(_ replies: [Reply]) -> MultiKeyPlan.Step {
        let step = plan.advance(replies: replies)
        guard case .finished(let reply) = step else { return step }
        if reply.errorLine?.outcome == .notDone { return withdraw(reply) }
        var receipt = head
        ReplyEncoder.betweenNodes.encode(reply, into: &receipt)
        let arguments = [receipt, Array("PXAT".utf8), Array(expiryMs.utf8)]
        return ask([Operation("SET", arguments: arguments)], next: .ending(reply))
    }

    private mutating func withdraw(_ reply: Reply) -> MultiKeyPlan.Step {
        guard let claim else { return .finished(reply) }
        return ask([Operation("DDEL", arguments: [claim])], next: .ending(reply))
    }

    private mutating func ask(_ operations: [Operation], next: Stage) -> MultiKeyPlan.Step {
        stage = next
        return .requests(
            operations.map { KeyRequest(key: key, operation: $0, consistency: consistency) })
    }
}

extension KeyRequest {
    /// What the keys of the records of `DCALL ONCE` begin with.
    public static let tokenPrefix = Array("martlet:once:".utf8)
}

extension Glob {
    /// Whether this pattern of an ACL rule gives access to the key. The records of `DCALL ONCE`
    /// hold replies about any key, so a pattern must name them or match all keys.
    public func grants(_ key: [UInt8]) -> Bool {
        let prefix = KeyRequest.tokenPrefix
        return matchesAll
            || matches(key) && (!key.starts(with: prefix) || pattern.starts(with: prefix))
    }
}
