internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletInjection
public import MartletPlacement
public import MartletRecords

/// Scans, queries and jobs read this node's store on a worker, past the shards. The store alone can
/// lack an acknowledged write: that may still be an intent, a log entry or a part of an open batch.
extension ClientDesk {
    /// How long a slow disk is waited for, before another replica has to read.
    private static let writingNsMax: UInt64 = 1_000_000_000

    /// Calls `done` once the store has every write that this node had accepted, except for the keys
    /// that it gets, which need a quorum read. It gets nil if the store must not be read.
    public func gatherPendingKeys(
        in positions: ClosedRange<Position>, done: @escaping ([ObjectKey]?) -> Void
    ) {
        // An unverified store would show nothing where something is lost.
        guard host.isVerified else { return done(nil) }
        let endNs = loop.now.monotonicNs + Self.writingNsMax
        gather({ (keys: $0.host.pendingKeys(in: positions), state: $0.host.cutState) }) {
            [self] shards in
            if injected(.scansPassIntents) { return done([]) }
            func finish(written: [UInt64], pauseMs: UInt64) {
                if zip(written, shards).allSatisfy({ $0 >= $1.state.lastBatch }) {
                    return done(shards.flatMap(\.keys))
                }
                guard loop.now.monotonicNs < endNs else { return done(nil) }
                loop.after(ms: pauseMs) { [self] in
                    gather({ $0.host.cutState.writtenBatch }) { finish(written: $0, pauseMs: 1) }
                }
            }
            finish(written: shards.map(\.state.writtenBatch), pauseMs: 0)
        }
    }
}
