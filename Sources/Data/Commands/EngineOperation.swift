public import MartletCausality
internal import MartletEssentials
internal import MartletObjects
public import MartletRESP

/// The operations that the engine evaluates itself, because they need more than a key's value.
public enum EngineOperation: Sendable, Equatable {
    case dynamoGet
    indirect case dynamoPut(context: [UInt8], [UInt8])
    case dynamoDelete(context: [UInt8])
    /// `DEXPORT` and `DIMPORT`: the key's record, with its dots.
    case dynamoExport
    case dynamoImport([UInt8])
    /// For `WATCH`: a number that changes with every write to the key.
    case version
    case idleTime
    /// See `Settlement`.
    case settle(Dot?)
    /// Deletes a key of a cache, if it still has this fingerprint; with nil, whatever it has.
    case evict(version: UInt64?)
    /// `FENCE`: the key's fencing token, if it has this value.
    indirect case fencingToken(ifEqual: [UInt8]?)
    case step(TransactionStep)
    /// See `ForwardedTransaction`.
    case transaction
    indirect case receipt(Reply, of: UInt64)
    /// A forwarded `OptimisticRead`.
    indirect case optimisticRead(Operation, sinceNs: UInt64)
}

extension Operation {
    /// Only a key's home runs it. It is never forwarded, and so is not in the command table.
    public static func evict(version: UInt64?) -> Operation {
        let body = KeyOperation(
            engine: .evict(version: version), .readModifyWrite, workload: .constant,
            traits: .noAccess)
        return .command(ParsedCommand("martlet.evict", [[], []], keyIndex: 1, body))
    }

    /// Removes the expired fields of a hash, as any write to it does.
    public static var sweep: Operation {
        let body = KeyOperation(.readModifyWrite, traits: .noAccess) {
            input throws(CommandFailure) in
            Outcome(.ok, try input.hash()?.hasExpiredFields == true ? .edit(.hash([])) : nil)
        }
        return .command(ParsedCommand("martlet.sweep", [[], []], keyIndex: 1, body))
    }
}

extension KeyOperation {
    init(
        engine operation: EngineOperation, _ kind: Operation.Kind, payloadSize: Int = 0,
        workload: WorkEstimate? = nil, traits: Traits = []
    ) {
        self.init(kind, payloadSize: payloadSize, workload: workload, traits: traits) { _ in
            invariant(false, "the engine evaluates this operation itself")
            return Outcome(.null)
        }
        engineOperation = operation
    }
}
