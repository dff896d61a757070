internal import MartletCommands
internal import MartletMembership

/// Decides which commands on large values wait for a later pass of the event loop, and when that
/// pass is due.
///
/// Counting the bits of 16 MiB takes as long as thousands of ordinary commands, and every client of
/// the loop waits meanwhile. So once a pass has processed enough bytes (`WorkMeter`), further large
/// commands are postponed, and small ones go on. For a while after that, the largest always wait
/// for the end of a pass. Large writes also wait while the disk is behind, in a line of their own.
struct HeavyWork: Sendable {
    /// Between two turns: the resolution of the server's timers.
    private static let pauseNs: UInt64 = 1_000_000

    /// When the next turn is due; .max while no lane waits.
    private(set) var wakeNs = UInt64.max
    private var pausedUntilNs: UInt64 = 0
    /// Whether deferred steps or lanes begin the next turn. They alternate, so that neither starve.
    private(set) var areStepsFirst = true

    static func workload(of operation: Operation, size: Int, _ context: borrowing ShardContext)
        -> Int
    {
        context.routing.level >= .sixth
            ? operation.workload(onValueOf: size) : operation.workload(onPlainValueOf: size)
    }

    /// The line in which a command waits; nil if it runs now.
    ///
    /// - Parameter size: of its object; nil until that is loaded.
    static func line(
        for operation: Operation, size: Int?, hasTurn: Bool, _ context: borrowing ShardContext
    )
        -> Line?
    {
        let (work, meter) = (workload(of: operation, size: size ?? 0, context), context.work)
        if operation.kind != .read, work >= meter.writeMax { return .disk }
        if hasTurn { return nil }
        if meter.isSpent { return work >= meter.bounds.workMin ? .nextPass : nil }
        return meter.isWary && size != nil && work >= meter.bounds.lastMin ? .nextPass : nil
    }

    /// Whether a pass that is spent has no room for the operation.
    static func isTooHeavy(
        _ operation: Operation, on handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: borrowing ShardContext
    ) -> Bool {
        workload(of: operation, size: store.size(of: handle, isPassSpent: true), context)
            >= context.work.bounds.workMin
    }

    /// Whether the pass has room for a command in a branch. If so, it is charged.
    @inline(__always)
    static func admit(
        _ operation: Operation, on staged: borrowing StagedObject, _ context: inout ShardContext
    ) -> Bool {
        let isSpent = context.work.isSpent
        let work = workload(of: operation, size: staged.size(isPassSpent: isSpent), context)
        guard work >= context.work.bounds.workMin else { return true }
        if !isSpent { context.work.spend(work) }
        return !isSpent
    }

    mutating func noteWaiting(nowNs: UInt64) { wakeNs = min(wakeNs, max(nowNs, pausedUntilNs)) }

    mutating func noteDiskCaughtUp(nowNs: UInt64) { wakeNs = min(wakeNs, nowNs) }

    mutating func endTurn(nowNs: UInt64, awaitsPass: Bool, awaitsDisk: Bool) {
        pausedUntilNs = nowNs + Self.pauseNs
        areStepsFirst.toggle()
        wakeNs = awaitsPass ? pausedUntilNs : awaitsDisk ? nowNs + 10 * Self.pauseNs : .max
    }
}
