internal import MartletCommands
internal import MartletInjection
internal import MartletObjects
internal import MartletRESP

extension Evaluation {
    @inline(__always) var isWrite: Bool { if case .write = self { true } else { false } }

    /// The error for a command that a fallback coordinator knows too little for.
    ///
    /// A key without hints is unknown, not absent. Deletions and expiry times must supersede the
    /// current value, or it would return with the primaries. A blind write needs neither.
    @inline(never)
    func fallbackError(
        of request: Request, _ handle: CacheHandle, as shown: ObjectSnapshot?,
        _ store: inout ReplicaStore
    ) -> Reply? {
        var isUnknown = shown?.object.isUnknown ?? store.isUnknown(of: handle)
        if injected(.standInGuesses) { isUnknown = false }
        if isUnknown, request.operation.readsReplicas { return CoordinationError.unknownKey }
        guard case .write(_, .plain(let mutation)) = self else { return nil }
        return mutation.needsCurrentValue ? CoordinationError.needsPrimary : nil
    }
}

extension Mutation {
    fileprivate var needsCurrentValue: Bool {
        switch self {
        case .assign, .increment, .incrementDecimal: false
        case .setDeadline, .delete, .vacate, .replace: true
        case .edit(let edits): edits.isRemoval
        }
    }
}
