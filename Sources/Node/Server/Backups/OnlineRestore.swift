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

/// Writes keys of a backup into the running cluster, as a client would, or compares them with it.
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
    /// Small keys, under their names in the cluster.
    private var batch: [(key: ObjectKey, object: Object, restore: KeyRestore)] = []
    private var batchBytes = 0
    private var leftOut = LeftOutKeys()

    init(_ selection: BackupOrder.Selection, _ task: BackupTask) {
        (self.selection, self.task) = (selection, task)
    }

    private var nowMs: UInt64 { task.services.clusterTimeUs / 1000 }

    func run() throws(StorageError) {

        if let doubt = task.services.founding.doubt { throw .refused(reason: doubt) }
        let source = try RestoreSource(selection, task)
        let choice = source.choice
        let figures =
            selection.isDryRun
            ? ["keys_new", "keys_equal", "keys_differing", "keys_unmergeable", "elements_missing"]
            : ["keys_restored", "keys_skipped"]
                + (selection.merges ? ["keys_merged", "elements_added"] : [])
        task.report {
            $0.name = choice.name
            $0.details["cluster"] = .string(choice.cluster)
            for name in figures + ["keys_left_out"] { $0.figures[name] = 0 }
        }
        var (failure, hasBegun) = (StorageError?.none, false)
        do throws(StorageError) {
            let reader = try source.open()
            task.report { $0.details["warnings"] = .array(source.warnings.map(JSON.string)) }
            // Nothing is overwritten from a backup that cannot be restored to its end.
            let verifies = selection.replaces && !selection.isDryRun
            if verifies {
                try read(reader, source, percents: 0..<50) { _, object in
                    _ = KeyRestore.verify(object, nowMs: nowMs)
                }
            }
            try task.restoreDefinitions(of: reader, selection)
            hasBegun = !selection.isDryRun
            try read(reader, source, percents: (verifies ? 50 : 0)..<100, copy)
            try writeBatch()
        } catch {
            failure = error
        }
        task.report { $0.details["left_out"] = leftOut.json }
        try source.close()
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
        _ reader: BackupReader, _ source: RestoreSource, percents: Range<Int>,
        _ visit: (ObjectKey, Object) throws(StorageError) -> Void
    ) throws(StorageError) {
        var shown = -1
        try reader.forEachKey(where: isSelected, isLenient: false) {
            key, object throws(StorageError) in
            try task.noteRead(
                exchange(&source.readBytes, with: 0), isCopied: true)
            let percent = percents.lowerBound + key.percentOfRing * percents.count / 100
            if exchange(&shown, with: percent) != percent {
                task.report { $0.figures["percent"] = percent }
            }
            if let object { try visit(key, object) }
        }
    }

    private func copy(_ original: ObjectKey, _ object: Object) throws(StorageError) {
        let key = ObjectKey(
            (selection.newPrefix ?? selection.prefix)
                + original.bytes.dropFirst(selection.prefix.count),
            in: selection.newDatabase.map { Database.allCases[$0] } ?? original.database)
        guard let restore = KeyRestore(object, replaces: selection.replaces, nowMs: nowMs),
            !object.isCorrupt
        else { return }
        guard key.bytes.count <= KeyRequest.keySizeMax else {
            return note(.leftOut("its new name is too long"), of: key)
        }
        guard !restore.hasMore else {
            return try selection.isDryRun ? compare([(key, object)]) : write(object, to: key)
        }
        batch.append((key, object, restore))
        batchBytes += object.payloadSize
        if batch.count >= Self.batchKeysMax || batchBytes >= Self.batchBytesMax { try writeBatch() }
    }

    private func writeBatch() throws(StorageError) {
        defer { (batch, batchBytes) = ([], 0) }
        guard !selection.isDryRun else { return try compare(batch.map { ($0.key, $0.object) }) }
        var existing: [(key: ObjectKey, object: Object)] = []
        for ((key, object, restore), reply) in zip(
            batch, try send(batch.map { ($0.key, $0.restore.first) }))
        {
            let result = restore.result(ofFirst: reply)
            if isMerged(object, after: result) {
                existing.append((key, object))
            } else {
                note(result, of: key)
            }
        }
        try compare(existing)
    }

    private func isMerged(_ object: Object, after result: KeyRestore.Result) -> Bool {
        selection.merges && result == .skipped && object.showsCollection(nowMs: nowMs)
    }

    /// Adds the missing elements, unless it is a dry run.
    private func compare(_ keys: [(key: ObjectKey, object: Object)]) throws(StorageError) {
        var open = keys.compactMap { key, object in
            KeyComparison(object, adds: !selection.isDryRun, nowMs: nowMs).map {
                (key: key, comparison: $0)
            }
        }
        while !open.isEmpty {
            var commands: [Command] = []
            for (key, var comparison) in exchange(&open, with: []) {
                let operation = comparison.next()
                guard !comparison.isCorrupt else {
                    throw .corrupt(
                        reason: "elements of the key \(key.bytes.percentEncoded) are missing")
                }
                guard let operation else {
                    note(comparison, of: key)
                    continue
                }
                commands.append((key, operation))
                open.append((key, comparison))
            }
            for (index, reply) in try send(commands).enumerated() {
                open[index].comparison.note(reply)
            }
        }
    }

    private func note(_ comparison: KeyComparison, of key: ObjectKey) {
        count(selection.isDryRun ? "elements_missing" : "elements_added", comparison.missingCount)
        switch (comparison.verdict, selection.isDryRun) {
        case (.failed(let reason), _): note(.leftOut(reason), of: key)
        case (.new, true): count("keys_new")
        case (.equal, true): count("keys_equal")
        case (.differing, true):
            count("keys_differing")
            count("keys_unmergeable", comparison.isConflict ? 1 : 0)
        case (_, false) where comparison.isConflict:
            note(
                .leftOut("it is a list, stream or document that differs, or has another type now"),
                of: key)
        case (_, false): count(comparison.missingCount > 0 ? "keys_merged" : "keys_skipped")
        }
    }

    private func count(_ figure: String, _ amount: Int = 1) {
        task.report { $0.figures[figure, default: 0] += amount }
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
            if object.isCorrupt || object.isLive(nowMs: nowMs), !isMerged(object, after: result) {
                note(result, of: key)
            }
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
        if isMerged(object, after: result) { try compare([(key, object)]) }
    }

    private func note(_ result: KeyRestore.Result, of key: ObjectKey) {
        switch result {
        case .written: count("keys_restored")
        case .skipped: count("keys_skipped")
        case .leftOut(let reason):
            leftOut.add(key.bytes, database: key.database.index, reason: reason)
            count("keys_left_out")
        case .absent, .corrupt: break
        }
    }

    // MARK: Limits

    /// Its keyspace's, or else its database's. A linearizable key is in no cache.
    private func bound(of key: ObjectKey) -> SizeBound? {
        let topology = task.topology
        let bound =
            topology.keyspaces.index(of: key.bytes).flatMap(topology.boundIndex)
            .map { topology.bounds[$0] }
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
