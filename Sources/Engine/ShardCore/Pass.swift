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
    /// The last batch that was closed, that storage has taken, and that is past an fsync.
    public private(set) var closedBatch: UInt64 = 0
    public private(set) var writtenBatch: UInt64 = 0
    public private(set) var durableBatch: UInt64 = 0
    private var wantedBatch: UInt64 = 0
    private var askedBatch: UInt64 = 0
    private var heldForWritten = HeldEffects()
    private var heldForDurable = HeldEffects()

    public init() {}

    /// How many effects wait.
    package var heldCount: Int { heldForWritten.count + heldForDurable.count }

    /// Whether some of what is stored is not on the disk yet.
    public var isWriting: Bool { writtenBatch < closedBatch }

    /// Whether an effect with this hold may be carried out.
    @inlinable
    public func mayLeave(_ hold: Hold) -> Bool {
        hold.batch <= (hold.isDurable ? durableBatch : writtenBatch)
    }

    /// Keeps an effect that may not leave yet.
    public mutating func keep(_ effect: consuming ShardEffect, _ hold: Hold, nowNs: UInt64) {
        if hold.isDurable {
            heldForDurable.append(effect, batch: hold.batch, nowNs: nowNs)
        } else {
            heldForWritten.append(effect, batch: hold.batch, nowNs: nowNs)
        }
    }

    // MARK: Batches

    /// This batch takes no more stores, and is on its way to the disk.
    public mutating func noteClosed(_ batch: UInt64) {
        closedBatch = max(closedBatch, batch)
        if injected(.forgetsLateBatches) { writtenBatch = closedBatch }
    }

    /// Storage has taken this batch and all before it: `release` what has waited for that.
    public mutating func noteWritten(_ batch: UInt64) {
        closedBatch = max(closedBatch, batch)
        writtenBatch = max(writtenBatch, batch)
        if injected(.takesWrittenForDurable) { durableBatch = writtenBatch }
    }

    /// This batch and all before it are past an fsync: `release` what has waited for that.
    public mutating func noteDurable(_ batch: UInt64) {
        durableBatch = max(durableBatch, batch)
    }

    // MARK: Fsyncs

    /// Somebody waits until all that is closed is durable, and the policy would not ask for that
    /// soon. An fsync covers what is written; a late batch is not yet, so the wish stays until one
    /// was asked for that covers it.
    public mutating func wantSync() { wantedBatch = closedBatch }

    /// Whether an fsync is to be asked for as soon as more is written.
    public var wantsSync: Bool { wantedBatch > askedBatch }

    /// An fsync is asked for. Returns up to which batch it covers; nil when there is nothing that
    /// it would add.
    public mutating func askForSync() -> UInt64? {
        guard writtenBatch > durableBatch else { return nil }
        askedBatch = writtenBatch
        return writtenBatch
    }

    // MARK: What has waited

    /// Takes the next effect that has waited for long enough; nil when there is none.
    public mutating func release() -> ShardEffect? {
        if injected(.leavesOutOfTurn) {
            heldForWritten.swapFirst(upTo: writtenBatch)
            heldForDurable.swapFirst(upTo: durableBatch)
        }
        return heldForWritten.popFirst(upTo: writtenBatch)
            ?? heldForDurable.popFirst(upTo: durableBatch)
    }

    /// Takes back the replies that have waited since before `ns`, and returns whose they are: a
    /// disk that is full or hangs may keep them for ever. What goes to other nodes keeps waiting.
    public mutating func giveUpReplies(since ns: UInt64) -> [UInt64] {
        heldForWritten.giveUpReplies(since: ns) + heldForDurable.giveUpReplies(since: ns)
    }
}

extension ShardEffect {
    /// What it waits for before it is carried out.
    @inlinable
    public var hold: Hold {
        switch self {
        case .reply(_, _, let hold), .send(_, _, _, let hold), .answer(_, _, let hold),
            .read(_, _, _, let hold), .scan(_, _, _, _, let hold), .bulk(_, let hold):
            hold
        case .write, .heldBack, .requestSync, .hintNotice, .describe, .horizonMoved,
            .peerTimedOut:
            .none
        }
    }
}
