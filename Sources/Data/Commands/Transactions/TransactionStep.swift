public import MartletEssentials
public import MartletRESP

/// What a `Transaction` asks of the coordinator of one of its keys.
///
/// The coordinator keeps a *branch* for the key: its locks, and a private copy with the
/// transaction's writes. docs/internals/transactions.md has the protocol.
public struct TransactionStep: Sendable, Equatable {
    public enum Kind: Sendable, Equatable {
        /// Lock and read the key. Replies OK.
        ///
        /// - Parameter mayWait: whether to wait for another transaction, or to reply `busy`.
        case begin(leaseMs: UInt32, mayWrite: Bool, mayWait: Bool)
        /// Run this on the branch. Replies with its reply, and 1 if the branch has writes.
        ///
        /// - Parameter command: the name of the client's command that it is a part of.
        case run(Operation, command: String)
        /// Replies with the record of the branch's writes: null for none, and 0 if it is too large.
        case prepare
        /// Store and replicate the branch, or without one the record. Replies 1 if that has ended a
        /// branch, and 0 otherwise.
        case commit(record: [UInt8]?)
        /// Drop the branch. Replies 1 if there was one.
        ///
        /// - Parameter mayCommit: whether its record may still be stored through another node.
        case release(mayCommit: Bool)
    }

    /// Another transaction has the key.
    public static let busy = Reply.error("TXBUSY", .notDone, "another transaction has the key")
    /// The coordinator has no branch: its lease has ended, or another node had it.
    public static let lost = Reply.error("TXLOST", .notDone, "the transaction has lost a lock")
    /// Too few primaries of the key are reachable for a lock to mean anything.
    public static let unavailable = Reply.error(
        "TXUNAVAILABLE", .notDone, "too few primaries of a key can be reached")

    /// The key is linearizable, and the transaction's ID is not.
    public static let needsLog = Reply.error("TXLOG", .notDone, "the key is linearizable")

    public static let diskFull = Reply.error(
        "DISKFULL", .notDone, "the disk is nearly full: only reads and deletes are accepted")
    /// The most bytes of records that a decision holds.
    public static let recordsSizeMax = 16 << 20

    public let id: TransactionID
    public let kind: Kind
    /// Whether a `run` may add data below the disk floor, and reports to `SpaceBalance`. Earlier
    /// releases ignore it.
    public private(set) var usesReserve = false

    // On the wire: `martlet.step`, the key, the ID followed by the kind's number and its numbers,
    // and then its other arguments.
    static let spec = CommandSpec(
        "martlet.step", arity: -3, group: .martlet, since: "0.2.0", flags: [.write],
        categories: [.write], keys: [KeySpec(at: 1, [.readWrite, .access, .update])],
        summary: "Take a step of a transaction on one of its keys", isInternal: true,
        needsCollections: true,
        run: .key { arguments throws(CommandFailure) in try TransactionStep(arguments).body })

    public init(_ id: TransactionID, _ kind: Kind, usesReserve: Bool = false) {
        self.usesReserve = usesReserve
        self.id = id
        self.kind = kind
    }

    private init(_ arguments: ArgumentList) throws(CommandFailure) {
        var reader = ByteReader(arguments.argument(2))
        guard let id = try? TransactionID(from: &reader), let number = try? reader.readByte(),
            let flags = try? reader.readByte(),
            let leaseMs = try? reader.readLittleEndian(UInt32.self)
        else { throw .syntax }
        let rest = arguments.arguments(from: 3)
        self.id = id
        switch number {
        case 1: kind = .begin(leaseMs: leaseMs, mayWrite: flags & 1 != 0, mayWait: flags & 2 != 0)
        case 2:
            guard case .key(let inner) = Invocation.interpret(arguments: Array(rest.dropFirst())),
                inner.operation.mayRunInTransaction
            else { throw .syntax }
            usesReserve = flags & 1 != 0
            kind = .run(inner.operation, command: String(decoding: rest[0], as: UTF8.self))
        case 3: kind = .prepare
        case 4: kind = .commit(record: rest.first)
        case 5: kind = .release(mayCommit: flags & 1 != 0)
        default: throw .syntax
        }
    }

    private var body: KeyOperation {
        let (access, size): (Operation.Kind, Int) =
            switch kind {
            case .begin: (.readModifyWrite, 0)
            case .run(let operation, _): (.blindWrite, operation.payloadSize)
            case .commit(let record): (.blindWrite, record?.count ?? 0)
            case .prepare, .release: (.blindWrite, 0)
            }
        return KeyOperation(
            engine: .step(self), access, payloadSize: size, workload: .stores(size),
            traits: .isTransactionStep)
    }

    public var operation: Operation {
        var (number, flags, leaseMs, rest): (UInt8, UInt8, UInt32, [[UInt8]]) = (0, 0, 0, [])
        switch kind {
        case .begin(let ms, let mayWrite, let mayWait):
            (number, flags, leaseMs) = (1, (mayWrite ? 1 : 0) | (mayWait ? 2 : 0), ms)
        case .run(let inner, let command):
            (number, flags) = (2, usesReserve ? 1 : 0)
            rest = [Array(command.utf8)] + inner.nestedArguments
        case .prepare: number = 3
        case .commit(let record): (number, rest) = (4, record.map { [$0] } ?? [])
        case .release(let mayCommit): (number, flags) = (5, mayCommit ? 1 : 0)
        }
        var head: [UInt8] = []
        head.reserveCapacity(32)
        id.encode(into: &head)
        head += [number, flags]
        head.appendLittleEndian(leaseMs)
        let name = "martlet.step"
        return .command(
            ParsedCommand(name, [Array(name.utf8), [], head] + rest, keyIndex: 1, body))
    }
}

/// A read that takes no lock, and replies `TransactionStep.busy` if a transaction may have written
/// its key since `sinceMs`. If no read of a command does, none has seen a part of a transaction.
public enum OptimisticRead {
    static let spec = CommandSpec(
        "martlet.peek", arity: -5, group: .martlet, since: "0.2.0", flags: [.readonly],
        categories: [.read], keys: [KeySpec(at: 1, [.readOnly, .access])],
        summary: "Read a key unless a transaction has written it lately", isInternal: true,
        needsCollections: true,
        run: .key { arguments throws(CommandFailure) in
            let words = arguments.arguments(from: 3)
            guard let sinceMs = UInt64(exactly: try arguments.requiredInteger(2)),
                case .key(let inner) = Invocation.interpret(arguments: words),
                inner.operation.kind == .read, inner.operation.engineOperation == nil
            else { throw .syntax }
            return body(inner.operation, sinceMs: sinceMs)
        })

    public static func operation(_ inner: Operation, sinceMs: UInt64) -> Operation {
        let name = "martlet.peek"
        let arguments =
            [Array(name.utf8), [], [UInt8](decimal: Int64(clamping: sinceMs))]
            + inner.nestedArguments
        return .command(ParsedCommand(name, arguments, keyIndex: 1, body(inner, sinceMs: sinceMs)))
    }

    private static func body(_ inner: Operation, sinceMs: UInt64) -> KeyOperation {
        var body = KeyOperation(.read) { inner.evaluate($0) }
        if case .command(let command) = inner { body = command.body }
        body.engineOperation = .optimisticRead(sinceMs: sinceMs)
        return body
    }
}

extension Operation {
    /// The arguments inside another command. They keep their key: `LMOVE` names it twice.
    fileprivate var nestedArguments: [[UInt8]] {
        if case .command(let command) = self { return command.arguments }
        return KeyRequest(key: [], operation: self).arguments
    }

    /// False for the operations that work with a key's causal context.
    public var mayRunInTransaction: Bool {
        switch engineOperation {
        case nil, .version, .idleTime, .fencingToken: true
        case .dynamoGet, .dynamoPut, .dynamoDelete, .dynamoExport, .dynamoImport, .transaction,
            .step,
            .optimisticRead:
            false
        }
    }
}

extension TransactionStep {
    /// The limit on the replies of a `MULTI` block.
    public static let repliesBytesMax = 48 << 20
    public static let repliesTooLarge = Reply.error(
        "ERR", .done, "done, but the replies of the transaction exceed \(repliesBytesMax) bytes")
}
