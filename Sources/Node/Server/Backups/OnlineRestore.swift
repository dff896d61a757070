internal import MartletAdmin
internal import MartletBackupStore
internal import MartletBackups
internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRESP
internal import MartletRecords
internal import MartletSessions
internal import MartletSettings
internal import MartletStorage

/// Writes keys of a backup into the running cluster, as a client would.
///
/// A key that the cluster rejects is left out, and the restore fails after all others are written.
final class OnlineRestore {
    private typealias Command = (key: ObjectKey, operation: Operation)

    private static let (batchKeysMax, batchBytesMax) = (512, 1 << 20)
    /// A second apart, which outlasts a restart.
    private static let attemptsMax = 60
    /// Within these a cache makes room, and a quota notices a deletion.
    private static let fullAttemptsMax = 5
    private static let replyMsMax: UInt64 = 120_000

    private let selection: BackupOrder.Selection
    private let task: BackupTask
    private var batch: [(key: ObjectKey, restore: KeyRestore)] = []
    private var batchBytes = 0
    private var leftOut = LeftOutKeys()

    init(_ selection: BackupOrder.Selection, _ task: BackupTask) {
        (self.selection, self.task) = (selection, task)
    }

    private var nowMs: UInt64 { task.services.clusterTimeUs / 1000 }

    func run() throws(StorageError) {

        if let doubt = task.services.founding.doubt { throw .refused(reason: doubt) }
        let catalog = try MemberFolder.catalog(in: task.store)
        let choice: BackupChoice
        do throws(BackupRefusal) {
            choice = try catalog.chooseForCluster(named: selection.name, of: selection.cluster)
        } catch {
            throw .refused(reason: "\(task.store.title): \(error.reason)")
        }
        task.report {
            $0.name = choice.name
            $0.details["cluster"] = .string(choice.cluster)
            for name in ["keys_restored", "keys_skipped", "keys_left_out"] { $0.figures[name] = 0 }
        }
        let configuration = task.services.configuration.current
        let cache = try ChunkCache(
            in: configuration.dataDirectory + "/backup-chunks",
            freeBytesMin: configuration.diskFloorBytes)
        var (failure, hasBegun) = (StorageError?.none, false)
        do throws(StorageError) {
            let reader = try BackupReader(choice, in: task.store, cache, task.noteRead) {
                error throws(StorageError) in throw error
            }
            // Nothing is overwritten from a backup that cannot be restored to its end.
            if selection.replaces {
                try read(reader, cache, percents: 0..<50) { _, object in
                    _ = KeyRestore.verify(object, nowMs: nowMs)
                }
            }
            hasBegun = true
            try read(reader, cache, percents: (selection.replaces ? 50 : 0)..<100, copy)
            try writeBatch()
        } catch {
            failure = error
        }
        task.report { $0.details["left_out"] = leftOut.json }
        try cache.clear()
        if failure == nil { task.report { $0.figures["percent"] = 100 } }
        guard failure != nil || leftOut.count > 0 else { return }
        let state = hasBegun ? "the restore is incomplete" : "no key was changed"
        let advice = failure.map { $0.isDamage ? choice.alternative : "; run it again" } ?? ""
        throw .refused(
            reason: [failure?.reason, leftOut.summary, state].compactMap(\.self)
                .joined(separator: "; ") + advice)
    }

    private func isSelected(_ key: ObjectKey) -> Bool {
        key.bytes.starts(with: selection.prefix) && key.database != .system
            && selection.database ?? key.database.index == key.database.index
    }

    /// Visits the selected keys. Fails after one whose object has turned out to be corrupt.
    private func read(
        _ reader: BackupReader, _ cache: ChunkCache, percents: Range<Int>,
        _ visit: (ObjectKey, Object) throws(StorageError) -> Void
    ) throws(StorageError) {
        var (fetched, shown) = (cache.fetchedBytes, -1)
        try reader.forEachKey(where: isSelected, isLenient: false) {
            key, object throws(StorageError) in
            try task.noteRead(
                cache.fetchedBytes - exchange(&fetched, with: cache.fetchedBytes), isCopied: true)
            let percent = percents.lowerBound + key.percentOfRing * percents.count / 100
            if exchange(&shown, with: percent) != percent {
                task.report { $0.figures["percent"] = percent }
            }
            if let object { try visit(key, object) }
        }
    }

    private func copy(_ key: ObjectKey, _ object: Object) throws(StorageError) {
        guard let restore = KeyRestore(object, replaces: selection.replaces, nowMs: nowMs),
            !object.isCorrupt
        else { return }
        guard !restore.hasMore else { return try write(object, to: key) }
        batch.append((key, restore))
        batchBytes += object.payloadSize
        if batch.count >= Self.batchKeysMax || batchBytes >= Self.batchBytesMax {
            try writeBatch()
        }
    }

    private func writeBatch() throws(StorageError) {
        let replies = try send(batch.map { ($0.key, $0.restore.first) })
        for ((key, restore), reply) in zip(batch, replies) {
            note(restore.result(ofFirst: reply), of: key)
        }
        (batch, batchBytes) = ([], 0)
    }

    private func write(_ object: Object, to key: ObjectKey) throws(StorageError) {
        if object.isPaged {
            task.services.log.info(
                "restoring a large key", ["key": .text(key.bytes.percentEncoded)])
        }
        var pieces = PiecewiseRestore(of: key.bytes, in: key.database, replaces: selection.replaces)
        var result = KeyRestore.Result.absent
        defer {
            task.operation.setDefersStop(false)
            if pieces.isPartial, result == .absent || result == .corrupt {
                result = .leftOut(PiecewiseRestore.partlyWritten)
            }
            // The parts of a key that expires meanwhile are rejected.
            if object.isCorrupt || object.isLive(nowMs: nowMs) { note(result, of: key) }
        }
        var hasDeleted = false
        result = try pieces.write(object, within: limits(of: key), nowMs: nowMs) {
            request throws(StorageError) in
            if request.operation.name == "del" {
                try task.pause(ns: 0)
                task.operation.setDefersStop(true)
                hasDeleted = true
            }
            let target = ObjectKey(request.key, in: request.database ?? .zero)
            return try send([(target, request.operation)], awaitsQuota: hasDeleted)[0]
        }
    }

    private func note(_ result: KeyRestore.Result, of key: ObjectKey) {
        let figure: String
        switch result {
        case .written: figure = "keys_restored"
        case .skipped: figure = "keys_skipped"
        case .leftOut(let reason):
            leftOut.add(key.bytes, database: key.database.index, reason: reason)
            figure = "keys_left_out"
        case .absent, .corrupt: return
        }
        task.report { $0.figures[figure, default: 0] += 1 }
    }

    // MARK: Limits

    /// Its keyspace's, or else its database's. A linearizable key is in no cache.
    private func bound(of key: ObjectKey) -> SizeBound? {
        let topology = task.topology
        let keyspace = topology.keyspaces.index(of: key.bytes).map {
            SizeBound.Scope.keyspace(topology.keyspaces.prefixes[$0])
        }
        let bound =
            topology.bounds.first { $0.scope == keyspace }
            ?? topology.bounds.first { $0.scope == .database(key.database) }
        let isLinearizable = topology.linearizable.contains(
            key.bytes, in: key.database, topology.keyspaces)
        return bound?.evicts == true && isLinearizable ? nil : bound
    }

    private func limits(of key: ObjectKey) throws(StorageError) -> PiecewiseRestore.Limits {
        var limits = PiecewiseRestore.Limits()
        limits.collectionSizeMax = task.services.configuration.current.collectionBytesMax
        guard let bound = bound(of: key) else { return limits }
        limits.boundSizeMax = bound.sizeMax
        guard !bound.evicts else { return limits }
        guard
            let shards = try? task.services.collect(
                timeoutMs: Self.replyMsMax, { $0.index == 0 ? $0.dataPlane.boundStatistics : [] })
        else { throw .refused(reason: "the event loop does not respond") }
        let used = shards.joined().first { $0.bound.scope == bound.scope }?.bytes ?? 0
        limits.quotaRoom = bound.sizeMax - used
        return limits
    }

    // MARK: Sending

    /// Repeats the commands that fail. An error reply in the result rejects only its key.
    ///
    /// - Parameter awaitsQuota: whether a quota may still count a value that was just deleted.
    private func send(_ commands: [Command], awaitsQuota: Bool = false) throws(StorageError)
        -> [Reply]
    {
        var (replies, open, attempts) = (
            commands.map { _ in Reply.null }, Array(commands.indices), 0
        )
        while !open.isEmpty {
            try task.pause(ns: attempts == 0 ? 0 : 1_000_000_000)
            attempts += 1
            let (latch, sent) = (Latch<[Reply]>(), open.map { commands[$0] })
            task.services.onDesk(0) { $0.run(sent, done: latch.open) }
            guard let results = latch.wait(timeoutMs: Self.replyMsMax) else {
                throw .refused(reason: "the event loop does not respond")
            }
            for (index, reply) in zip(exchange(&open, with: []), results) {
                replies[index] = reply
                let (key, operation) = commands[index]
                guard let error = reply.errorLine, !["ERR", "WRONGTYPE"].contains(error.code) else {
                    continue
                }
                if error.code == "OOM" {
                    let makesRoom = bound(of: key).map {
                        $0.evicts && operation.payloadSize <= $0.sizeMax
                    }
                    guard awaitsQuota || makesRoom != false, attempts < Self.fullAttemptsMax else {
                        continue
                    }
                } else if attempts >= Self.attemptsMax
                    || ["DISKFULL", "READONLY"].contains(error.code)
                {
                    let name = String(decoding: key.bytes, as: UTF8.self).printable
                    throw .refused(reason: "key '\(name)': \(error.text)")
                }
                open.append(index)
            }
        }
        return replies
    }
}
