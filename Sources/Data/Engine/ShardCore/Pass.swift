internal import MartletInjection

/// Holds effects back until the batch that they depend on is written or durable.
///
/// The writes of one pass of the loop are one batch. Clients and replicas hear of a write only
/// after its batch is on disk, in the order in which the data plane emitted the effects. The server
/// and the simulator both decide that here. Without the order, replicas would seem to differ and be
/// repaired needlessly.
///
/// `DataPlane.closeBatch` numbers the batches, and they are written in order. A batch that would
/// stall is written off the loop, as are those after it.
public struct Pass: Sendable {
    /// The last closed, written and durable batches.
    public private(set) var closedBatch: UInt64 = 0
    public private(set) var writtenBatch: UInt64 = 0
    public private(set) var durableBatch: UInt64 = 0
    private var wantedBatch: UInt64 = 0
    private var askedBatch: UInt64 = 0
    private var heldForWritten = HeldEffects()
    private var heldForDurable = HeldEffects()

    public init() {}

    package var heldCount: Int { heldForWritten.count + heldForDurable.count }

    /// Whether an effect with this hold may run.
    @inlinable
    public func mayLeave(_ hold: Hold) -> Bool {
        hold.batch <= (hold.isDurable ? durableBatch : writtenBatch)
    }

    /// Holds an effect that may not run yet.
    public mutating func keep(_ effect: consuming ShardEffect, _ hold: Hold, nowNs: UInt64) {
        if hold.isDurable {
            heldForDurable.append(effect, batch: hold.batch, nowNs: nowNs)
        } else {
            heldForWritten.append(effect, batch: hold.batch, nowNs: nowNs)
        }
    }

    // MARK: Batches

    public mutating func noteClosed(_ batch: UInt64) {
        closedBatch = max(closedBatch, batch)
        if injected(.forgetsLateBatches) { writtenBatch = closedBatch }
    }

    /// Batches up to this one are written. Call `release` next.
    public mutating func noteWritten(_ batch: UInt64) {
        closedBatch = max(closedBatch, batch)
        writtenBatch = max(writtenBatch, batch)
        if injected(.takesWrittenForDurable) { durableBatch = writtenBatch }
    }

    /// Batches up to this one are durable. Call `release` next.
    public mutating func noteDurable(_ batch: UInt64) {
        durableBatch = max(durableBatch, batch)
    }

    // MARK: Fsyncs

    /// Requests an fsync of all closed batches. An fsync covers only written batches, so the
    /// request stays until one covers them all.
    public mutating func wantSync() { wantedBatch = closedBatch }

    /// Whether to start an fsync as soon as more is written.
    public var wantsSync: Bool { wantedBatch > askedBatch }

    /// Starts an fsync. Returns the last batch that it covers; nil if it would add nothing.
    public mutating func beginSync() -> UInt64? {
        guard writtenBatch > durableBatch else { return nil }
        askedBatch = writtenBatch
        return writtenBatch
    }

    // MARK: Releasing

    /// Takes the next effect whose hold is reached.
    public mutating func release() -> ShardEffect? {
        if injected(.leavesOutOfTurn) { heldForWritten.swapFirst(upTo: writtenBatch) }
        if injected(.leavesOutOfTurn) { heldForDurable.swapFirst(upTo: durableBatch) }
        return heldForWritten.popFirst(upTo: writtenBatch)
            ?? heldForDurable.popFirst(upTo: durableBatch)
    }

    /// Removes the replies held since before `ns` and returns their numbers: a full or hung disk
    /// may hold them forever. Messages to peers keep waiting.
    public mutating func expireReplies(since ns: UInt64) -> [UInt64] {
        heldForWritten.expireReplies(since: ns) + heldForDurable.expireReplies(since: ns)
    }
}

extension ShardEffect {
    @inlinable
    public var hold: Hold {
        switch self {
        case .reply(_, _, let hold), .send(_, _, _, let hold, _), .answer(_, _, let hold),
            .read(_, _, _, let hold), .scan(_, _, _, _, let hold), .bulk(_, let hold),
            .keyChanged(_, let hold):
            hold
        case .write, .heldBack, .waitNotice, .requestSync, .hintNotice, .describe, .horizonMoved,
            .peerTimedOut, .recoverTransaction, .runTransaction, .runForwardedBlock, .sendToShard:
            .none
        }
    }
}
