internal import MartletEssentials
internal import MartletRESP
internal import MartletScriptInterface

/// Keeps the members' scripts and functions the same: both ends of `ScriptRequest`.
///
/// A change goes to every reachable member before its client gets a reply. The others catch up by
/// `synchronize`, and fetch a script when they miss it. Confined to its loop.
final class ScriptExchange {
    private static let synchronizeIntervalSeconds = 3
    /// A response to `find` leaves out what exceeds this.
    private static let foundSizeMax = 2 * ScriptTable.bodySizeMax

    private unowned let desk: ClientDesk
    private let store: SharedSessionState
    private var seconds = 0
    private var isSynchronizing = false

    init(_ desk: ClientDesk) {
        self.desk = desk
        store = desk.shared
    }

    // MARK: Serving

    /// Carries out a request of this node's client or of a peer.
    func serve(_ request: ScriptRequest, done: @escaping (Reply) -> Void) {
        switch request {
        case .store(let record):
            let sha = desk.interpreter.sha(of: record.body)
            store.scripts.withLock { $0.merge(record, sha: sha) }
            save(done)
        case .find(let shas):
            var size = 0
            let records = store.scripts.withLock { shas.compactMap($0.record) }.prefix {
                size += $0.body.count
                return size <= Self.foundSizeMax
            }
            done(.array(records.map { .bulk($0.encoded) }))
        case .merge(let flushStamp, let catalog):
            store.scripts.withLock { $0.flush(upTo: flushStamp) }
            store.functions.withLock { $0.merge(catalog) }
            save(done)
        case .compare(let flushStamp, let digest):
            guard (flushStamp, digest) != summary else { return done(.ok) }
            done(.array(everything.words.map { .bulk($0) }))
        case .kill(let functions):
            let done = desk.resuming(done)
            desk.node.gather(origin: desk.index, { $0.scripts.kill(functions: functions) }) {
                done(.integer(Int64($1.reduce(0, +))))
            }
        }
    }

    private var summary: (flushStamp: UInt64, digest: UInt64) {
        (store.scripts.withLock { $0.flushStamp }, store.functions.withLock { $0.digest })
    }

    private var everything: ScriptRequest {
        .merge(flushStamp: summary.flushStamp, store.functions.withLock { $0 })
    }

    private func save(_ done: @escaping (Reply) -> Void) {
        let done = desk.resuming(done)
        desk.node.saveScripts {
            done($0 ? .ok : .error("ERR", .partlyDone, "the change was applied, but not persisted"))
        }
    }

    // MARK: Asking

    /// Has this node and all reachable members carry out a request. Its own response comes first.
    func broadcast(_ request: ScriptRequest, done: @escaping ([Reply]) -> Void) {
        var (replies, missing) = ([Reply](), 2)
        func note(_ new: [Reply], isOwn: Bool) {
            replies.insert(contentsOf: new, at: isOwn ? 0 : replies.count)
            missing -= 1
            if missing == 0 { done(replies) }
        }
        serve(request) { note([$0], isOwn: true) }
        ask(request) { note($0, isOwn: false) }
    }

    private func ask(_ request: ScriptRequest, done: @escaping ([Reply]) -> Void) {

        desk.askMembers(request.words) { done($0.replies) }
    }

    /// Copies those of the scripts that any reachable member has.
    func fetch(_ shas: [String], done: @escaping () -> Void) {
        guard !shas.isEmpty else { return done() }
        ask(.find(shas: shas)) { [self] replies in
            let records = replies.flatMap(Self.words).compactMap(ScriptTable.Record.init(decoding:))
            for record in records {
                let sha = desk.interpreter.sha(of: record.body)
                store.scripts.withLock { $0.merge(record, sha: sha) }
            }
            if records.contains(where: \.isStored) { save { _ in } }
            done()
        }
    }

    /// Merges the functions and flushes of all reachable members, and sends them what they lack.
    func synchronize(done: @escaping () -> Void) {
        let own = summary
        ask(.compare(flushStamp: own.flushStamp, digest: own.digest)) { [self] replies in
            let changes = replies.compactMap { ScriptRequest(words: Self.words(in: $0)) }
            for case .merge(let flushStamp, let catalog) in changes {
                serve(.merge(flushStamp: flushStamp, catalog)) { _ in }
            }
            if !changes.isEmpty { ask(everything) { _ in } }
            done()
        }
    }

    /// A node that has nothing stays silent: those that have something send it.
    func secondPassed() {
        seconds += 1
        guard desk.index == 0, seconds % Self.synchronizeIntervalSeconds == 1, !isSynchronizing,
            summary != (0, 0)
        else { return }
        isSynchronizing = true
        synchronize { [self] in isSynchronizing = false }
    }

    private static func words(in reply: Reply) -> [[UInt8]] {
        guard case .array(let items) = reply else { return [] }
        return items.compactMap { if case .bulk(let bytes) = $0 { bytes } else { nil } }
    }
}
