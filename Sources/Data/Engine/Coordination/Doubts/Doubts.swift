internal import MartletCausality
internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Commands that may have taken effect, and the request that will tell.
struct Doubt: Sendable {
    enum Subject: Sendable {
        /// This node has proposed them, with this last dot.
        case proposal(Dot)
        /// This node has forwarded one command, and its coordinator has fallen silent. That may
        /// still start it until `endsNs`.
        case forward(Ticket, endsNs: UInt64)
    }

    /// What the request's reply says.
    enum Verdict: Equatable {
        /// They have the replies of their proposal.
        case chosen
        case reply(Reply)
        /// They have not taken effect, and never will.
        case lost
        /// It cannot be learned any more.
        case unknown
        /// The request has failed, and is repeated.
        case open
    }

    let subject: Subject
    let key: ObjectKey
    let operation: Operation
    let consistency: Consistency
    /// In their order, each with the reply that it has if the proposal was chosen.
    var members: [WriteRound.Attached]
    fileprivate var isAsked = false
    fileprivate var wasAsked = false
    /// Whether a flush may have removed its receipt.
    fileprivate var hasMetFlush = false

    /// Whether the client may be told that the outcome is unknown. No attempt may start after that.
    ///
    /// - Parameter isHopeless: whether no majority is expected.
    func mayGiveUp(_ command: PendingCommand, isHopeless: Bool, nowNs: UInt64) -> Bool {
        guard !command.waitsForOutcome else { return false }
        guard case .forward(_, let endsNs) = subject else {
            return isHopeless || nowNs >= command.deadlineNs
        }
        // A transaction may have waited for its locks beyond its deadline.
        guard wasAsked || isHopeless || !command.request.isHosted else { return false }
        return !isAsked && nowNs >= (isHopeless && !wasAsked ? endsNs : command.deadlineNs)
    }

    /// A recovery that has been chosen replies with an array of its result, or with a null for a
    /// command that it has ruled out.
    func verdict(of reply: Reply) -> Verdict {
        if reply == .null { return hasMetFlush ? .unknown : .lost }
        guard case .array(let results) = reply, let result = results.first else { return .open }
        guard case .proposal = subject else { return .reply(result) }
        guard case .integer(let code) = result else { return .unknown }
        return switch Settlement.Outcome(rawValue: code) {
        case .chosen: .chosen
        case .lost: .lost
        case .unknown, nil: .unknown
        }
    }
}

/// A shard's doubts. Their commands have left their queues, and the later commands of their
/// connections wait in `Line.doubt`.
struct Doubts: Sendable {
    /// By number. Looked up, or iterated in sorted order.
    private var all: [UInt64: Doubt] = [:]
    private var lastNumber: UInt64 = 0
    /// How many members each has. Looked up and never iterated, like the next.
    private var connections: [ConnectionKey: Int] = [:]
    /// How many proposals of each key are in doubt.
    private var proposed: [ObjectKey: Int] = [:]
    private(set) var commandCount = 0
    /// The doubts whose requests are in flight. Each of those takes the room of one member.
    private(set) var askedCount = 0

    @inline(__always) var isEmpty: Bool { all.isEmpty }
    /// Oldest first.
    var numbers: [UInt64] { all.keys.sorted() }

    subscript(number: UInt64) -> Doubt? { all[number] }

    /// Whether the command must wait for a doubt. One of its own connection may yet take effect;
    /// and a write would make this node continue the key under another actor.
    @inline(__always)
    func holdsBack(_ request: borrowing Request, _ context: inout ShardContext) -> Bool {
        guard !isEmpty, !request.isRecovery, !request.continuesBranch else { return false }
        return connections[ConnectionKey(request.origin, request.key)] != nil
            || request.operation.kind != .read && proposed[request.key] != nil
                && context.usesMajorities(context.routing.replicas(of: request.key))
    }
    func hasProposal(in positions: ClosedRange<Position>) -> Bool {
        if injected(.purgesDoubtfulKeys) { return false }
        return proposed.keys.contains { positions.contains($0.position) }
    }

    mutating func add(_ doubt: Doubt) {
        lastNumber += 1
        all[lastNumber] = doubt
        count(doubt, by: 1)
    }

    mutating func remove(_ number: UInt64) -> Doubt {
        guard let doubt = all.removeValue(forKey: number) else {
            fatalError("a doubt has ended twice")
        }
        count(doubt, by: -1)
        return doubt
    }

    /// Takes the members that wait no longer.
    mutating func removeMembers(of number: UInt64, where isRemoved: (PendingCommand) -> Bool)
        -> [PendingCommand]
    {
        guard all[number]?.members.contains(where: { isRemoved($0.command) }) == true else {
            return []
        }
        var doubt = remove(number)
        let removed = doubt.members.map(\.command).filter(isRemoved)
        doubt.members.removeAll { isRemoved($0.command) }
        all[number] = doubt
        count(doubt, by: 1)
        return removed
    }

    /// The request that resolves the doubt; nil while one is in flight.
    mutating func ask(_ number: UInt64, _ context: borrowing ShardContext) -> Request? {
        guard let doubt = all[number], !doubt.isAsked, let command = doubt.members.first?.command
        else { return nil }
        all[number]?.isAsked = true
        all[number]?.wasAsked = true
        askedCount += 1
        var request = Request(
            origin: .recovery(number), key: doubt.key, operation: doubt.operation,
            consistency: doubt.consistency)
        request.consistency.timeoutMs = max(
            request.consistency.timeoutMs, context.settings.requestTimeoutMs)
        guard case .forward(var ticket, _) = doubt.subject else { return request }
        ticket.isRetry = true
        request.ticket = ticket
        if !command.waitsForOutcome, !command.request.isHosted {
            request.consistency.setWait(
                ms: context.remainingMs(until: command.deadlineNs), like: doubt.consistency)
        }
        return request
    }

    /// Returns the numbers of the doubts that only a dot could have resolved.
    mutating func noteFlush() -> [UInt64] {
        for number in numbers { all[number]?.hasMetFlush = true }
        return numbers.filter { if case .proposal = all[$0]?.subject { true } else { false } }
    }

    mutating func noteUnanswered(_ number: UInt64) {
        if all[number]?.isAsked == true { askedCount -= 1 }
        all[number]?.isAsked = false
    }

    private mutating func count(_ doubt: Doubt, by step: Int) {
        func add<Key>(to counts: inout [Key: Int], _ key: Key) {
            let count = counts[key, default: 0] + step
            invariant(count >= 0, "a doubt was not counted")
            counts[key] = count == 0 ? nil : count
        }
        commandCount += step * doubt.members.count
        if doubt.isAsked { askedCount += step }
        for member in doubt.members {
            add(to: &connections, ConnectionKey(member.command.request.origin, doubt.key))
        }
        if case .proposal = doubt.subject { add(to: &proposed, doubt.key) }
    }
}

extension Doubt {
    init(_ subject: Subject, askedBy operation: Operation, _ members: [WriteRound.Attached]) {
        let (key, consistency) = (
            members[0].command.request.key, members[0].command.request.consistency
        )
        self.init(
            subject: subject, key: key, operation: operation,
            consistency: consistency, members: members)
    }
}

extension PendingCommand {
    /// Whether it outlasts its deadline once it is in doubt, since an error would lose an element.
    var waitsForOutcome: Bool { request.mayBeForwarded && request.operation.carriesElements }
}
