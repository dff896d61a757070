internal import MartletEssentials
public import MartletObjects
internal import MartletRESP

/// What one command does to one key: a read, and perhaps a write.
///
/// `GET` and `SET` without options have cases of their own, so that they need no allocation.
public enum Operation: Sendable, Equatable {
    case get
    case set([UInt8])
    case command(ParsedCommand)
    /// It gets its arguments only if it is forwarded.
    case step(TransactionStep)

    /// What an operation needs to know and may do.
    public enum Kind: Sendable, Equatable {
        /// Never writes.
        case read
        /// Writes, and neither the reply nor the write depends on the current value.
        case blindWrite
        /// Writes, or decides not to, depending on the current value.
        case readModifyWrite
    }

    /// The cost of storing a byte relative to reading one: it is copied, hashed, logged and cached.
    public static let storingCost = 4

    /// Builds an operation from a command's name and its other arguments, without the key. If they
    /// are invalid, the operation replies with the error.
    public init(_ name: String, arguments: [[UInt8]]) {
        var all = [Array(name.utf8)] + arguments
        let index = CommandTable.peerIndex
        let keyIndex = min(index.find(ArgumentList(all), at: 0)?.keyIndex ?? 1, all.count)
        all.insert([], at: keyIndex)
        let failure: Reply
        switch Invocation.interpret(arguments: all) {
        case .key(let request):
            self = request.operation
            return
        case .failure(let reply): failure = reply
        case .plan, .session: failure = .error("ERR '\(name)' is not a single-key command")
        }
        let body = KeyOperation(.read, workload: .constant) { _ in Outcome(failure) }
        self = .command(ParsedCommand(name.lowercased(), all, keyIndex: keyIndex, body))
    }

    /// The same for arguments that are text: `Operation("PEXPIRE", "100", "NX")`.
    public init(_ name: String, _ arguments: String...) {
        self.init(name, arguments: arguments.map { Array($0.utf8) })
    }

    /// The command's name as in its spec.
    public var name: String {
        switch self {
        case .get: "get"
        case .set: "set"
        case .step: TransactionStep.spec.name
        case .command(let command): command.name
        }
    }

    public var kind: Kind {
        switch self {
        case .get: .read
        case .set: .blindWrite
        case .step(let step): step.access
        case .command(let command): command.body.kind
        }
    }

    /// Bytes of data that the request holds while it is queued or in flight.
    public var payloadSize: Int {
        switch self {
        case .get: 0
        case .set(let value): value.count
        case .step(let step): step.payloadSize
        case .command(let command): command.payloadSize
        }
    }

    /// An estimate of the bytes that are processed to run this on a value of `size` bytes.
    public func workload(onValueOf size: Int) -> Int {
        switch self {
        case .get: size
        case .set(let value): Self.storingCost * value.count
        case .step(let step): Self.storingCost * step.payloadSize
        case .command(let command): command.body.workload.bytes(onValueOf: size)
        }
    }

    /// The same where strings are not paged, so that an edit far into one stores all before it.
    public func workload(onPlainValueOf size: Int) -> Int {
        guard case .command(let command) = self else { return workload(onValueOf: size) }
        return workload(onValueOf: max(size, command.body.workload.stringEnd))
    }

    /// Whether it processes elements of more than `size` bytes, counted as for size limits.
    public func processes(over size: Int, of object: borrowing Object, nowMs: UInt64) -> Bool {
        guard case .command(let command) = self else { return false }
        // A short element takes about an eighth of that in a payload.
        if command.body.traits.contains(.unpacksCollection) { return 8 * payloadSize > size }
        guard let elementCount = command.body.elementCount, object.payloadSize > size,
            object.cellCount > 1
        else { return false }
        let input = EvaluationInput(
            object, nowMs: nowMs, valueSizeMax: .max, collectionSizeMax: .max, randomSeed: 0)
        // Evaluation reports the error.
        let count = min((try? elementCount(input)) ?? 0, object.cellCount)
        return count > 1 && count * (object.payloadSize / object.cellCount) > size
    }

    /// Whether `processes(over:of:nowMs:)` can be true.
    public var mayProcessMuch: Bool {
        guard case .command(let command) = self else { return false }
        return command.body.elementCount != nil || command.body.traits.contains(.unpacksCollection)
    }

    /// Nil unless the engine evaluates the operation itself.
    public var engineOperation: EngineOperation? {
        switch self {
        case .get, .set: nil
        case .command(let command): command.body.engineOperation
        case .step(let step): .step(step)
        }
    }

    private var traits: KeyOperation.Traits {
        switch self {
        case .get, .step: []
        case .set: .mayKeepValue
        case .command(let command): command.body.traits
        }
    }

    /// Whether it resets the key's idle time, as in Redis.
    public var countsAsAccess: Bool { !traits.contains(.noAccess) }

    /// Whether the reply or the write depends on what other replicas hold.
    public var readsReplicas: Bool { kind != .blindWrite && !traits.contains(.suppliesContext) }

    /// Whether the reply depends on values only, and not on their causal context.
    public var showsNoContext: Bool { !traits.contains(.showsContext) }

    /// Whether it either replaces the value or leaves the key unchanged.
    public var mayKeepValue: Bool { traits.contains(.mayKeepValue) }

    /// Whether the reply is the time that is left until the key expires.
    public var readsTimeToLive: Bool { traits.contains(.readsTimeToLive) }

    /// Whether it may visit every element of a collection, however small its reply is.
    public var searchesCollection: Bool { traits.contains(.searchesCollection) }

    /// Whether it takes its key's lock in every consistency mode.
    public var alwaysLocks: Bool { traits.contains(.alwaysLocks) }

    /// Whether it may store data below the disk floor, since queues cannot be drained without it.
    public var mayUseReserve: Bool { traits.contains(.undoesRemoval) }

    /// See `Outcome.isRedundant`.
    public var mayBeRedundant: Bool { traits.contains(.mayBeRedundant) }

    /// See `KeyOperation.Traits.removesData`.
    public var removesData: Bool { traits.contains(.removesData) }

    /// Whether it is a `ForwardedTransaction`.
    public var isTransaction: Bool { traits.contains(.isTransaction) }

    /// Nil for any other operation.
    public var transactionStep: TransactionStep? {
        if case .step(let step) = self { step } else { nil }
    }

    /// Computes the reply and the write. No value grows past the input's size limit, and none is
    /// allocated before that is checked.
    public func evaluate(_ input: EvaluationInput) -> Outcome {
        do {
            switch self {
            case .get:
                guard let current = try input.string() else { return Outcome(.null) }
                return Outcome(.bulk(current.bytes))
            case .set(let value):
                try input.checkSize(value.count)
                return Outcome(.ok, .assign(value, deadline: .remove))
            case .step: fatalError("the engine takes the steps of transactions")
            case .command(let command):
                let outcome = try command.body.evaluate(input)
                if let mutation = outcome.mutation, mutation.writesCollection {
                    let isUndo = command.body.traits.contains(.undoesRemoval)
                    let sizeMax =
                        isUndo
                        ? max(Object.payloadSizeMax, 2 * input.collectionSizeMax)
                        : input.collectionSizeMax
                    try input.checkBounds(ofCollectionAfter: mutation, sizeMax: sizeMax)
                }
                return outcome
            }
        } catch {
            return Outcome(.error(error.text))
        }
    }
}

/// A single-key command together with the arguments that it was parsed from.
public final class ParsedCommand: Sendable, Equatable {
    /// Options and numbers up to this many bytes are part of a request's fixed overhead.
    private static let optionBytesMax = 1024

    let name: String
    let body: KeyOperation
    let payloadSize: Int
    let arguments: [[UInt8]]
    private let keyIndex: Int

    init(_ name: String, _ arguments: [[UInt8]], keyIndex: Int, _ body: KeyOperation) {
        invariant(keyIndex < arguments.count, "a single-key command has a key")
        self.name = name
        self.arguments = arguments
        self.keyIndex = keyIndex
        self.body = body
        let bytes = arguments[(keyIndex + 1)...].reduce(0) { $0 + $1.count }
        payloadSize = max(body.payloadSize, bytes - Self.optionBytesMax)
    }

    /// The arguments for running the command on `key`. A plan uses one operation for many keys.
    func arguments(key: [UInt8]) -> [[UInt8]] {
        var result = arguments
        if result[keyIndex] != key { result[keyIndex] = key }
        return result
    }

    /// Compares all arguments but the key.
    public static func == (left: ParsedCommand, right: ParsedCommand) -> Bool {
        left === right || left.arguments(key: []) == right.arguments(key: [])
    }
}
