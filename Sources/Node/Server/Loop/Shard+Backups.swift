internal import MartletEngine
internal import MartletMembership
internal import MartletPlatform
internal import MartletRESP
internal import MartletSessions
internal import Synchronization

extension Shard {
    var cutState: CutState { dataPlane.cutState }

    func pinFiles(for cut: UInt64, done: @escaping @Sendable (Reply) -> Void) {
        withKeeper(done) { [epoch = topology.epoch] in $0.pin(for: cut, epoch: epoch) }
    }

    /// Returns false for any other request of a peer.
    func serveBackups(_ words: [[UInt8]], done: @escaping (Reply) -> Void) -> Bool {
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
