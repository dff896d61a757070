internal import MartletEssentials
public import MartletRESP

/// The course of one blocking command: when it tries which keys, and when it ends. Keys are indices
/// into `BlockingWait.keys`.
///
/// The command first joins the line of each key and only then tries them, so it misses no push.
/// After that it tries a key when that key's home gives it a turn. It never ends during an attempt,
/// whose element would be lost. A stream reader counts as joined from the start: see
/// `BlockingWait.isForStreams`.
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
        case attempting(turns: [Int])
        case waiting
        case finished
    }

    /// Errors that a later attempt may not get.
    private static let transientCodes = ["NOQUORUM", "OVERLOADED", "CLUSTERDOWN", "TRYAGAIN"]

    private var phase: Phase
    private var admitted: [Int] = []
    /// Turns that no attempt has used yet.
    private var turns: [Int] = []
    /// The reply if the current attempt finds nothing.
    private var ending: Reply?
    /// Whether the command has found its keys empty, and so counts as blocked.
    public private(set) var hasWaited = false

    public init(keyCount: Int) { phase = .joining(missing: keyCount) }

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
        guard case .attempting(let used) = phase else { fatalError("no attempt was made") }
        let error = reply.errorLine
        let isTransient =
            error?.outcome == .notDone && Self.transientCodes.contains { $0 == error?.code }
        guard reply == .null || reply == .nullArray || hasWaited && isTransient else {
            phase = .finished
            return [.finish(reply)]
        }
        (phase, hasWaited) = (.waiting, true)
        // A turn that has come meanwhile is passed after its own attempt.
        let passes = used.filter { !turns.contains($0) }.map(Action.pass)
        return (ending == nil ? passes : []) + goOn()
    }

    /// Ends the wait with `reply`. The first attempt is still made, and one in flight may succeed.
    public mutating func stop(with reply: Reply) -> [Action] {
        ending = ending ?? reply
        return goOn()
    }

    private mutating func goOn() -> [Action] {
        guard phase == .waiting else { return [] }
        let keys = (exchange(&admitted, with: []) + turns).sorted()
        if !keys.isEmpty, ending == nil || !hasWaited {
            phase = .attempting(turns: exchange(&turns, with: []))
            let distinct = keys.indices.filter { $0 == 0 || keys[$0] != keys[$0 - 1] }
            return [.attempt(distinct.map { keys[$0] }, isRetry: hasWaited)]
        }
        hasWaited = true
        guard let ending else { return [] }
        phase = .finished
        return [.finish(ending)]
    }
}
