internal import MartletEngine
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRESP
internal import MartletSessions
internal import Synchronization

extension Shard {
    var cutState: CutState { dataPlane.cutState }

    func pinFiles(for cut: UInt64, done: @escaping @Sendable (Reply) -> Void) {

        services.gather(origin: index, { $0.heldKeyCount }) { host, counts in
            guard let shard = host.shard else { return }
            let keys = counts.contains(nil) ? nil : counts.reduce(0) { $0 + ($1 ?? 0) }
            shard.withKeeper(done) { [epoch = shard.topology.epoch] in
                $0.pin(for: cut, epoch: epoch, keys: keys)
            }
        }
    }

    func unpinFiles(for cut: UInt64) {
        withKeeper({ _ in }) { $0.unpin(for: cut) }
    }

    /// Nil while some are not counted.
    private var heldKeyCount: Int? {
        let count = dataPlane.keyCount(
            of: topology.partitioning.all.filter(owns), nowMs: services.clock.nowMs())
        return count.partitionsCounted < count.partitionsHeld
            ? nil : count.total.counted - count.total.expired
    }

    func takeSnapshot(done: @escaping (Reply) -> Void) -> Bool {
        guard let snapshots = services.snapshots.withLock({ $0 }), snapshots.isOn else {
            return false
        }
        snapshots.takeBeforeFlush(done: clients.resuming(done))
        return true
    }

    /// Returns false for any other request of a peer.
    func serveBackups(_ words: [[UInt8]], done: @escaping (Reply) -> Void) -> Bool {
        if words.count > 1, words[0] == PartServer.word,
            let keeper = services.backups.withLock({ $0 })
        {
            keeper.parts.serve(words, done: clients.resuming(done))
            return true
        }
        guard words.count == 3, words[0] == BackupKeeper.word else { return false }
        withKeeper(clients.resuming(done)) { $0.serve(words[1], words[2]) }
        return true
    }

    private func withKeeper(
        _ done: @escaping @Sendable (Reply) -> Void,
        _ work: @escaping @Sendable (BackupKeeper) -> Reply
    ) {
        if let keeper = services.backups.withLock({ $0 }),
            services.workers.submit({ done(work(keeper)) })
        {
            return
        }
        done(.error("OVERLOADED", .notDone, "the disk I/O queue is full"))
    }
}
