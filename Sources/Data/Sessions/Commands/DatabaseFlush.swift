internal import MartletCommands
internal import MartletEngineInterface
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP

/// `FLUSHDB`: scans the session's database, and deletes each page of keys.
///
/// It reads and writes all replicas, so that it also finds writes that only one has. After a
/// failure it repeats the page at the connection's quorums, and keeps to those. It stops if the
/// client disconnects. Confined to the session's loop.
final class DatabaseFlush {
    /// Deletions in flight.
    private static let pageKeys = 512

    private let session: ClientSession
    private let sequence: UInt32
    private var scan: PageScan
    private var usesAllReplicas = true
    private var hasBegunDeleting = false

    /// - Parameter sequence: of the reply that is reserved for it.
    init(_ session: ClientSession, _ sequence: UInt32) {
        (self.session, self.sequence) = (session, sequence)
        session.desk.feed.noteDatabaseFlush()
        scan = PageScan(
            positions: Position(rawValue: 0)...Position(rawValue: .max),
            database: session.options.database, recordsMax: PageScan.pageRecordsMax,
            keysMax: Self.pageKeys)
    }

    private var consistency: ConsistencyOverride {
        var wanted = session.options.quorums.wanted
        if usesAllReplicas {
            (wanted.quorums.r, wanted.quorums.w, wanted.failsFast) = (.all, .all, true)
        }
        return wanted
    }

    func readPage() {
        guard !session.state.isGone else { return record(isComplete: false) }
        session.desk.keyReader.read(scan, within: nil, consistency) { [self] answer in
            guard case .page(let page) = answer else { return fail(answer.reply) }
            hasBegunDeleting = hasBegunDeleting || !page.keys.isEmpty
            session.desk.keyReader.delete(page.keys, in: scan.database, consistency) { [self] in
                if let error = $0 { return fail(error) }
                guard let next = page.next else { return dropIndexes() }
                scan.positions = next.position...scan.positions.upperBound
                readPage()
            }
        }
    }

    /// As in Redis, the indexes go with the keys of database 0.
    private func dropIndexes() {
        let (desk, ids) = (session.desk, session.desk.indexes.all.map(\.id))
        guard scan.database == .zero, !ids.isEmpty else { return finish(.ok) }
        let done = desk.resuming(finish)
        desk.host.propose(.dropIndexes(ids)) { reason in
            done(reason.map { .error("ERR", .partlyDone, "the indexes may remain: \($0)") } ?? .ok)
        }
    }

    private func fail(_ error: Reply) {
        guard !usesAllReplicas else {
            usesAllReplicas = false
            return readPage()
        }
        guard hasBegunDeleting, let cause = error.errorLine else { return finish(error) }
        finish(.error(cause.code, .partlyDone, "some keys may remain: \(cause.message)"))
    }

    private func finish(_ reply: Reply) {
        record(isComplete: reply == .ok)
        if !session.state.isGone { session.complete(sequence, reply) }
    }

    private func record(isComplete: Bool) {
        guard hasBegunDeleting else { return }
        session.record(.flushed(database: scan.database.index, isComplete: isComplete))
    }
}
