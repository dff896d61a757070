internal import MartletBackups
internal import MartletEssentials
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRESP
internal import MartletSessions

/// Reaches the members' `BackupKeeper`s over the peer links. Every call blocks.
struct PeerBackupTransport: BackupTransport {
    private static let timeoutMs: UInt64 = 10_000

    let keeper: BackupKeeper
    /// Opened when the node stops.
    var stopped = Latch<Void>()

    var newName: String { SystemClock.stamp }

    func pause(ms: Int, _ reports: [JSON]) { _ = stopped.wait(timeoutMs: UInt64(ms)) }

    func ask(_ node: Int, _ method: String, _ order: JSON?) throws(BackupRun.Failure) -> JSON {
        guard stopped.wait(timeoutMs: 0) == nil else {
            throw BackupRun.Failure("the node that has begun the backup is stopping")
        }
        let (method, order) = (Array(method.utf8), Array((order ?? .null).text.utf8))
        let reply =
            node == keeper.node
            ? keeper.serve(method, order) : call(node, [BackupKeeper.word, method, order])
        if case .bulk(let text) = reply, let report = try? JSON(parsing: text) { return report }
        throw BackupRun.Failure(reply?.errorLine?.message ?? "it does not respond")
    }

    /// Nil without a response.
    func call(_ node: Int, _ words: [[UInt8]]) -> Reply? {
        let latch = Latch<Reply?>()
        keeper.services.onDesk(0) {
            $0.ask(
                NodeNumber(rawValue: UInt16(node)), words, timeoutMs: Self.timeoutMs,
                done: latch.open)
        }
        return latch.wait(timeoutMs: 2 * Self.timeoutMs) ?? nil
    }
}
