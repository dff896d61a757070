/// What a blocking command waits for.
public struct BlockingWait: Sendable {
    /// Each key is registered at its home and renewed there.
    private static let keysMax = 1024

    /// Without repetitions, in the order in which they are tried.
    public let keys: [[UInt8]]
    public let wantsSortedSet: Bool
    /// Nil for no limit.
    public let timeoutMs: UInt64?

    /// - Parameter timeout: in seconds; 0 for no limit.
    init(keys: [[UInt8]], wantsSortedSet: Bool, timeout: [UInt8]) throws(CommandFailure) {
        guard let seconds = Double(argument: timeout) else {
            throw CommandFailure("ERR timeout is not a float or out of range")
        }
        guard seconds >= 0 else { throw CommandFailure("ERR timeout is negative") }
        guard let ms = Int64(exactly: (seconds * 1000).rounded(.up)) else {
            throw CommandFailure("ERR timeout is out of range")
        }
        guard keys.count <= Self.keysMax else {
            throw CommandFailure("ERR a blocking command takes at most \(Self.keysMax) keys")
        }
        var seen: Set<[UInt8]> = []
        self.keys = keys.filter { seen.insert($0).inserted }
        self.wantsSortedSet = wantsSortedSet
        timeoutMs = ms == 0 ? nil : UInt64(ms)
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
