internal import MartletRESP

/// Commands that are carried out together. Names, arities, flags and texts are Redis'.
enum TransactionSpecs {
    static let all: [CommandSpec] = [
        CommandSpec(
            "multi", arity: 1, group: .transactions, since: "1.2.0",
            flags: [.noscript, .loading, .stale, .fast, .allowBusy],
            categories: [.fast, .transaction],
            complexity: "O(1)",
            summary: "Mark the start of a transaction block"),
        CommandSpec(
            "exec", arity: 1, group: .transactions, since: "1.2.0",
            flags: [.noscript, .loading, .stale, .skipSlowlog],
            categories: [.slow, .transaction],
            complexity: "Depends on commands in the transaction",
            summary: "Execute all commands issued after MULTI",
            run: .sessionAlone),
        CommandSpec(
            "discard", arity: 1, group: .transactions, since: "2.0.0",
            flags: [.noscript, .loading, .stale, .fast, .allowBusy],
            categories: [.fast, .transaction],
            complexity: "O(N), when N is the number of queued commands",
            summary: "Discard all commands issued after MULTI"),
        CommandSpec(
            "watch", arity: -2, group: .transactions, since: "2.2.0",
            flags: [.noscript, .loading, .stale, .fast, .allowBusy],
            categories: [.fast, .transaction],
            keys: [KeySpec(from: 1, last: -1, step: 1, [.readOnly])],
            complexity: "O(1) for every key.",
            summary: "Watch the given keys to determine execution of the MULTI/EXEC block",
            run: .sessionAlone),
        CommandSpec(
            "unwatch", arity: 1, group: .transactions, since: "2.2.0",
            flags: [.noscript, .loading, .stale, .fast, .allowBusy],
            categories: [.fast, .transaction],
            complexity: "O(1)",
            summary: "Forget about all watched keys"),
        CommandSpec(
            "martlet.version", arity: 2, group: .martlet, since: "0.1.0",
            flags: [.readonly, .fast], categories: [.read],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            summary: "Get a key's version, which changes with every write",
            isInternal: true,
            run: .key(version)),
        CommandSpec(
            "martlet.exec", arity: -3, group: .martlet, since: "0.1.0",
            flags: [.write], categories: [.write],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .update])],
            summary: "Run a block that a node of release 0.4.0 has forwarded",
            isInternal: true,
            run: .sessionAlone),
        TransactionStep.spec, OptimisticRead.spec,
        StreamedRead.spec,
        TransactionDecision.spec, Settlement.spec, ForwardedTransaction.spec,
    ]

    private static func version(_: ArgumentList) -> KeyOperation {
        KeyOperation(
            engine: .version, .read, workload: .constant, traits: [.noAccess, .showsContext])
    }
}

extension Operation {
    /// For `WATCH`: replies with a number that changes with every write to the key.
    public static var version: Operation { Operation("martlet.version") }
}

extension CommandID {
    public static let multi = CommandID(named: "multi")
    public static let exec = CommandID(named: "exec")
    public static let forwardedBlock = CommandID(named: "martlet.exec")
    public static let discard = CommandID(named: "discard")
    public static let watch = CommandID(named: "watch")
    public static let unwatch = CommandID(named: "unwatch")
}
