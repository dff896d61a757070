public import MartletEssentials
public import MartletRESP
public import MartletRecords

/// What a `Transaction` asks of the coordinator of one of its keys.
///
/// The coordinator keeps a *branch* for the key: its locks, and a private copy with the
/// transaction's writes. `StepResult` has the results, and docs/internals/transactions.md the
/// protocol.
public final class TransactionStep: Sendable, Equatable {
    public enum Kind: Sendable, Equatable {
        /// Lock and read the key.
        ///
        /// - Parameter mayWait: whether to wait for another transaction, or to reply `busy`.
        case begin(leaseMs: UInt32, mayWrite: Bool, mayWait: Bool)
        /// Run this on the branch.
        ///
        /// - Parameter command: the name of the client's command that it is a part of.
        case run(Operation, command: String)
        /// Make the record of the branch's writes, and store it as an intent under the locks of
        /// a majority.
        case prepare
        /// Store and replicate the branch, or without one the record.
        case commit(record: [UInt8]?)
        /// Drop the branch.
        ///
        /// - Parameter mayCommit: whether its record may still be stored through another node.
        case release(mayCommit: Bool)
        /// Store and end these branches in one batch, if this shard is their only replica.
        case commitTogether([ObjectKey])
    }

    /// How an attempt commits if its branches may skip their locking rounds. From feature level 6
    /// on.
    public enum Directness: UInt8, Sendable {
        case none
        /// Every key gets an intent, also if it was only read.
        case prepare
        /// A key's write is a direct proposal, if it depends on no other key.
        case propose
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

    /// The key is global, and the transaction's decision is in one region. Never on the wire.
    public static let needsGlobalDecision = Reply.error("TXGLOBAL", .notDone, "the key is global")
    public static let tooLarge = Reply.error(
        "ERR the values that the transaction uses exceed the memory for one transaction")
    public static let diskFull = Reply.error(
        "DISKFULL", .notDone, "the disk is nearly full: only reads and deletes are accepted")
    public static let boundExceeded = Reply.error(
        "OOM", .notDone, "command not allowed while the keyspace or database exceeds 'size-max'")
    public static let outdated = StepResult.Commit.outdated.reply
    /// The most bytes of records that a decision holds.
    public static let recordsSizeMax = 16 << 20

    public let id: TransactionID
    public let kind: Kind
    /// Whether a `run` may add data below the disk floor, and reports to `SpaceBalance`.
    public let usesReserve: Bool
    /// Whether a `release` replies `lost` if the key has changed under its locks.
    public let validates: Bool
    /// Whether a `prepare` of a branch without writes waits until the regions that a write would
    /// need have what the branch has read.
    public let confirms: Bool
    /// For a `begin` and a `prepare`.
    public let direct: Directness
    /// The transaction's clock, for a `run`; otherwise 0.
    public let nowMs: UInt64
    public let payloadSize: Int

    // On the wire: `martlet.step`, the key, the ID followed by the kind's number and its numbers,
    // and then its other arguments.
    static let spec = CommandSpec(
        "martlet.step", arity: -3, group: .martlet, since: "0.2.0", flags: [.write],
        categories: [.write], keys: [KeySpec(at: 1, [.readWrite, .access, .update])],
        summary: "Take a step of a transaction on one of its keys", isInternal: true,
        run: .key { arguments throws(CommandFailure) in
            let step = try TransactionStep(arguments)
            return KeyOperation(engine: .step(step), step.access)
        })

    public init(
        _ id: TransactionID, _ kind: Kind, usesReserve: Bool = false, validates: Bool = false,
        confirms: Bool = false, direct: Directness = .none, nowMs: UInt64 = 0
    ) {
        self.direct = direct
        self.validates = validates
        self.confirms = confirms
        self.nowMs = nowMs
        self.usesReserve = usesReserve
        self.id = id
        self.kind = kind
        payloadSize =
            switch kind {
            case .run(let operation, _): operation.payloadSize
            case .commit(let record): record?.count ?? 0
            case .begin, .prepare, .release, .commitTogether: 0
            }
    }

    public static func == (left: TransactionStep, right: TransactionStep) -> Bool {
        left.id == right.id && left.kind == right.kind
    }

    private convenience init(_ arguments: ArgumentList) throws(CommandFailure) {
        var reader = ByteReader(arguments.argument(2))
        guard let id = try? TransactionID(from: &reader), let number = try? reader.readByte(),
            let flags = try? reader.readByte(),
            let leaseMs = try? reader.readLittleEndian(UInt32.self)
        else { throw .syntax }
        let rest = arguments.arguments(from: 3)
        let kind: Kind
        switch number {
        case 1: kind = .begin(leaseMs: leaseMs, mayWrite: flags & 1 != 0, mayWait: flags & 2 != 0)
        case 2:
            guard case .key(let inner) = Invocation.interpret(arguments: Array(rest.dropFirst())),
                inner.operation.mayRunInBlock
            else { throw .syntax }
            kind = .run(inner.operation, command: String(decoding: rest[0], as: UTF8.self))
        case 3: kind = .prepare
        case 4: kind = .commit(record: rest.first)
        case 5: kind = .release(mayCommit: flags & 1 != 0)
        default: throw .syntax
        }
        let nowMs = reader.isAtEnd ? nil : try? reader.readVarint()
        self.init(
            id, kind, usesReserve: number == 2 && flags & 1 != 0,
            validates: number == 5 && flags & 2 != 0, confirms: number == 3 && flags & 1 != 0,
            direct: Directness(rawValue: flags >> 2) ?? .none, nowMs: nowMs ?? 0)
    }

    var access: Operation.Kind { if case .begin = kind { .readModifyWrite } else { .blindWrite } }

    func arguments(key: [UInt8]) -> [[UInt8]] {
        var (number, flags, leaseMs, rest): (UInt8, UInt8, UInt32, [[UInt8]]) = (0, 0, 0, [])
        switch kind {
        case .begin(let ms, let mayWrite, let mayWait):
            (number, flags, leaseMs) = (1, (mayWrite ? 1 : 0) | (mayWait ? 2 : 0), ms)
        case .run(let inner, let command):
            (number, flags) = (2, usesReserve ? 1 : 0)
            rest = [Array(command.utf8)] + inner.nestedArguments
        // The latter is forwarded only without its branch, and fails like any other step then.
        case .prepare, .commitTogether: (number, flags) = (3, confirms ? 1 : 0)
        case .commit(let record): (number, rest) = (4, record.map { [$0] } ?? [])
        case .release(let mayCommit):
            (number, flags) = (5, (mayCommit ? 1 : 0) | (validates ? 2 : 0))
        }
        var head: [UInt8] = []
        head.reserveCapacity(32)
        id.encode(into: &head)
        head += [number, flags | direct.rawValue << 2]
        head.appendLittleEndian(leaseMs)
        if nowMs != 0 { head.appendVarint(nowMs) }
        return [Array(Self.spec.name.utf8), key, head] + rest
    }
}

extension Operation {
    /// The arguments inside another command. They keep their key: `LMOVE` names it twice.
    var nestedArguments: [[UInt8]] {
        if case .command(let command) = self { return command.arguments }
        return KeyRequest(key: [], operation: self).arguments
    }

    /// False for the operations that work with a key's causal context.
    public var mayRunInTransaction: Bool {
        switch engineOperation {
        case nil, .version, .idleTime, .fencingToken: true
        case .dynamoGet, .dynamoPut, .dynamoDelete, .dynamoExport, .dynamoImport,
            .step, .evict, .optimisticRead, .settle, .transaction, .receipt:
            false
        }
    }

    /// A `MULTI` block may also have those of them that need nothing but the key's private copy.
    public var mayRunInBlock: Bool {
        switch engineOperation {
        case nil, .version, .idleTime, .fencingToken, .dynamoGet, .dynamoPut, .dynamoDelete,
            .dynamoExport:
            true
        case .dynamoImport, .step, .evict, .optimisticRead, .settle, .transaction, .receipt: false
        }
    }
}

extension TransactionStep {
    /// The limit on the replies of a `MULTI` block.
    public static let repliesBytesMax = 48 << 20
    public static let repliesTooLarge = Reply.error(
        "ERR", .done, "done, but the replies of the transaction exceed \(repliesBytesMax) bytes")
}
