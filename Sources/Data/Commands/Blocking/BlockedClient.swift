internal import MartletEssentials
public import MartletRESP

/// The course of one blocking command: when it tries which keys, and when it ends. Keys are indices
/// into `BlockingWait.keys`.
///
/// The command first joins the line of each key and only then tries them, so it misses no push.
/// After that it tries a key when that key's home gives it a turn. It never ends during an attempt,
/// whose element would be lost. A stream reader counts as joined from the start: see
/// `BlockingWait.isForStreams`.
///
/// An attempt that has failed without taking anything is repeated. Until one has found the keys
/// empty, the command outlasts its timeout, whose reply would claim that they are.
public struct BlockedClient: Sendable {
    public enum Action: Sendable, Equatable {
        /// Try these keys in order, and report the reply to `finishAttempt`.
        case attempt([Int], isRetry: Bool)
        /// End the turn on this key.
        case pass(Int)
        /// Leave all lines and send the reply.
        case finish(Reply)
    }

    private enum Phase: Equatable {
        case joining(missing: Int)
        case attempting([Int], turns: [Int])
        case waiting
        case finished
    }

    /// Errors that a later attempt may not get.
    private static let transientCodes = ["NOQUORUM", "OVERLOADED", "CLUSTERDOWN", "TRYAGAIN"]

    /// Whether a failure of the first attempt is the reply, for a client that tries another node.
    private let failsFast: Bool

    private var phase: Phase
    private var admitted: [Int] = []
    /// Turns that no attempt has used yet.
    private var turns: [Int] = []
    /// The keys of failed attempts.
    private var failed: [Int] = []
    /// The reply if the current attempt finds nothing.
    private var ending: Reply?
    /// Whether the command has found its keys empty, and so counts as blocked.
    public private(set) var hasWaited = false

    public init(keyCount: Int, failsFast: Bool = false) {
        (phase, self.failsFast) = (.joining(missing: keyCount), failsFast)
    }

    /// Whether no attempt is in flight, and none starts without a turn or a retry.
    public var isIdle: Bool { phase == .waiting }

    public mutating func noteJoined(_ key: Int, mayTry: Bool) -> [Action] {
        guard case .joining(let missing) = phase else { fatalError("a key was joined twice") }
        if mayTry { admitted.append(key) }
        phase = missing > 1 ? .joining(missing: missing - 1) : .waiting
        return goOn()
    }

    public mutating func noteTurn(_ key: Int) -> [Action] {
        if !turns.contains(key) { turns.append(key) }
        return goOn()
    }

    public mutating func finishAttempt(_ reply: Reply) -> [Action] {
        guard case .attempting(let tried, let used) = phase else {
            fatalError("no attempt was made")
        }
        let error = reply.errorLine
        let isTransient =
            error?.outcome == .notDone && Self.transientCodes.contains { $0 == error?.code }
        if reply == .null || reply == .nullArray {
            hasWaited = true
        } else if isTransient, hasWaited || !failsFast {
            failed = tried
        } else {
            phase = .finished
            return [.finish(reply)]
        }
        phase = .waiting
        // A turn that has come meanwhile is passed after its own attempt.
        let passes = used.filter { !turns.contains($0) }.map(Action.pass)
        return (ending == nil ? passes : []) + goOn()
    }

    /// Repeats a failed attempt, if there is one.
    public mutating func retry() -> [Action] {
        guard phase == .waiting, !failed.isEmpty else { return [] }
        admitted += failed
        return goOn()
    }

    /// Ends the wait with `reply`. The first attempt is still made, and one in flight may succeed.
    public mutating func stop(with reply: Reply) -> [Action] {
        if ending == nil || !hasWaited && reply.isError { ending = reply }
        return goOn()
    }

    private mutating func goOn() -> [Action] {
        guard phase == .waiting else { return [] }
        let due = exchange(&admitted, with: []) + turns
        if !due.isEmpty, ending == nil || !hasWaited {
            let keys = Set(due + exchange(&failed, with: [])).sorted()
            phase = .attempting(keys, turns: exchange(&turns, with: []))
            return [.attempt(keys, isRetry: hasWaited)]
        }
        if failed.isEmpty { hasWaited = true }
        guard let ending, hasWaited || ending.isError else { return [] }
        phase = .finished
        return [.finish(ending)]
    }
}
