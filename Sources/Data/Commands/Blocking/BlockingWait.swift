public import MartletObjects

/// What a blocking command waits for.
public struct BlockingWait: Sendable {
    /// What a key must hold for the command to proceed.
    public enum Want: Sendable, Equatable {
        case list
        case sortedSet
        /// A stream entry with a greater ID. Nil stands for `$` until the first attempt.
        case entry(after: StreamID?)
        /// A stream entry that this consumer group has not been delivered.
        case group([UInt8])
    }

    /// Each key is registered at its home and renewed there.
    private static let keysMax = 1024

    /// Without repetitions, in the order in which they are tried.
    public let keys: [[UInt8]]
    /// One for each key.
    public let wants: [Want]
    /// Nil for no limit.
    public let timeoutMs: UInt64?
    /// The interval of further attempts, for a command that time alone can let proceed.
    public internal(set) var pollMs: UInt64?

    /// Whether the first attempt precedes the registration, and the plan is kept as that attempt
    /// leaves it. A home can tell from a stream reader's `Want` whether it has missed an entry.
    public var isForStreams: Bool { wants.first != .list && wants.first != .sortedSet }

    /// - Parameter timeoutMs: 0 for no limit.
    init(keys: [[UInt8]], wants: [Want], timeoutMs: UInt64) {
        self.keys = keys
        self.wants = wants
        self.timeoutMs = timeoutMs == 0 ? nil : timeoutMs
    }

    /// - Parameter timeout: in seconds; 0 for no limit.
    init(keys: [[UInt8]], wantsSortedSet: Bool, timeout: [UInt8]) throws(CommandFailure) {
        guard let seconds = Double(argument: timeout) else {
            throw CommandFailure("ERR timeout is not a float or out of range")
        }
        guard seconds >= 0 else { throw CommandFailure("ERR timeout is negative") }
        guard let ms = Int64(exactly: (seconds * 1000).rounded(.up)) else {
            throw CommandFailure("ERR timeout is out of range")
        }
        try Self.check(keyCount: keys.count)
        var seen: Set<[UInt8]> = []
        let keys = keys.filter { seen.insert($0).inserted }
        let wants = keys.map { _ -> Want in wantsSortedSet ? .sortedSet : .list }
        self.init(keys: keys, wants: wants, timeoutMs: UInt64(ms))
    }

    static func check(keyCount: Int) throws(CommandFailure) {
        guard keyCount <= keysMax else {
            throw CommandFailure("ERR a blocking command takes at most \(keysMax) keys")
        }
    }
}

/// A command that a session repeats until it finds an element. Run as an ordinary plan, as in a
/// transaction, it tries all its keys once. It replies with a null if it has found nothing.
protocol BlockingCommand: MultiKeyCommand {
    /// Limits the attempt to these of `wait.keys`.
    ///
    /// - Parameter isRetry: whether the client has waited. Then a key of another type counts as
    ///   empty.
    mutating func restrict(to keys: [[UInt8]], isRetry: Bool)

    /// The client has gone, so it must not take an element.
    mutating func abandon()
}
