/// What a shard counts about its clients, beside what its data plane counts. Confined to its loop.
public final class ClientStatistics {
    /// Error replies by their code, such as `NOQUORUM`.
    public private(set) var errors: [String: UInt64] = [:]
    public private(set) var errorCount: UInt64 = 0
    /// Requests of clients and peers for another loop whose mailbox was full.
    public var mailboxRefusals: UInt64 = 0
    public var inputBytes: UInt64 = 0
    public var outputBytes: UInt64 = 0
    public var fallbacks: [AtomicityFallback: UInt64] = [:]
    /// Transactions that have begun to commit, and the groups that they were in.
    public var transactions: UInt64 = 0
    public var transactionGroups: UInt64 = 0
    /// Keys that `DCHANGES` has returned, and its `RESYNC` errors.
    public internal(set) var reportedChanges = 0
    public internal(set) var resyncs = 0
    /// Commands answered in the last whole second.
    public private(set) var commandsPerSecond: UInt64 = 0
    private var commandsBefore: UInt64 = 0

    /// As in Redis. Beyond it, only the server's own codes are added.
    private static let errorCodesMax = 128

    func noteError(_ text: String) {
        let code = ErrorCodes.code(of: text)
        let hasRoom =
            errors.count < Self.errorCodesMax || errors[code] != nil
            || ErrorCodes.labels.contains(code)
        errorCount += 1
        errors[hasRoom ? code : ErrorCodes.other, default: 0] += 1
    }

    /// To be called once a second with the commands answered so far.
    func secondPassed(commands: UInt64) {
        commandsPerSecond = commands &- commandsBefore
        commandsBefore = commands
    }
}
