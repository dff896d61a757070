internal import MartletAdmin
internal import MartletBackupStore
internal import MartletBackups
internal import MartletCommands
internal import MartletEssentials
internal import MartletLogging
internal import MartletObjects
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRESP
internal import MartletRecords
internal import MartletSessions
internal import MartletSettings
internal import MartletStorage

/// Writes keys of a backup into the running cluster, as a client would.
final class OnlineRestore {
    private typealias Command = (key: ObjectKey, operation: Operation)

    private static let (batchKeysMax, batchBytesMax) = (512, 1 << 20)
    /// A second apart, which outlasts a restart.
    private static let attemptsMax = 60
    /// A cache makes room within these, and a quota never does.
    private static let fullAttemptsMax = 5
    private static let replyMsMax: UInt64 = 120_000

    private let selection: BackupOrder.Selection
    private let task: BackupTask
    private var batch: [(key: ObjectKey, restore: KeyRestore)] = []
    private var batchBytes = 0

    init(_ selection: BackupOrder.Selection, _ task: BackupTask) {
        (self.selection, self.task) = (selection, task)
    }

    func run() throws(StorageError) {
        try task.requireLevel(for: "a restore into a running cluster")
        let catalog = BackupCatalog(try MemberFolder.parts(in: task.store))
        let choice: BackupChoice
        do throws(BackupRefusal) {
            choice = try catalog.chooseForCluster(named: selection.name)
        } catch {
            throw .refused(reason: "\(task.store.title): \(error.reason)")
        }
        task.report { $0.name = choice.name }
        count(restored: 0, skipped: 0)
        let configuration = task.services.configuration.current
        let cache = try ChunkCache(
            in: configuration.dataDirectory + "/backup-chunks",
            freeBytesMin: configuration.diskFloorBytes)
        var pieces = PiecewiseRestore(replaces: selection.replaces)
        var failure: StorageError?
        do throws(StorageError) { try copy(choice, cache, &pieces) } catch { failure = error }
        try cache.clear()
        guard failure != nil || !pieces.partial.isEmpty else {
            return task.report { $0.figures["percent"] = 100 }
        }
        var reason = (failure.map { "\($0.reason); " } ?? "") + "the restore is incomplete"
        if !pieces.partial.isEmpty {
            let keys = pieces.partial.map { "\(Self.title(of: $0.key)) in database \($0.database)" }
            reason +=
                "; a restore was interrupted while it wrote \(keys.joined(separator: ", "))"
                + ": check them, and to restore them delete them or add --replace"
        }
        let isCorrupt = failure?.isDamage == true
        throw .refused(
            reason: reason + (isCorrupt ? catalog.alternative(to: choice.name) : "; run it again"))
    }

    private static func title(of key: [UInt8]) -> String {
        "'\(String(decoding: key, as: UTF8.self).printable)'"
    }

    private func isSelected(_ key: ObjectKey) -> Bool {
        key.bytes.starts(with: selection.prefix) && key.database != .system
            && selection.database ?? key.database.index == key.database.index
    }

    private func copy(_ choice: BackupChoice, _ cache: ChunkCache, _ pieces: inout PiecewiseRestore)
        throws(StorageError)
    {
        let reader = try BackupReader(choice, in: task.store, cache, task.noteRead) {
            error throws(StorageError) in throw error
        }
        var (fetched, percent) = (0, -1)
        try reader.forEachKey(where: isSelected, isLenient: false) {
            key, object throws(StorageError) in
            try task.noteRead(
                cache.fetchedBytes - exchange(&fetched, with: cache.fetchedBytes), isCopied: true)
            if exchange(&percent, with: key.percentOfRing) != key.percentOfRing {
                task.report { $0.figures["percent"] = key.percentOfRing }
            }
            let nowMs = task.services.clusterTimeUs / 1000
            guard let object,
                let restore = KeyRestore(object, replaces: selection.replaces, nowMs: nowMs),
                !object.isCorrupt
            else { return }
            guard !restore.hasMore else { return try write(object, to: key, nowMs: nowMs, &pieces) }
            batch.append((key, restore))
            batchBytes += object.payloadSize
            if batch.count >= Self.batchKeysMax || batchBytes >= Self.batchBytesMax {
                try writeBatch()
            }
        }
        try writeBatch()
    }

    private func writeBatch() throws(StorageError) {
        let replies = try send(batch.map { ($0.key, $0.restore.first) })
        let skipped = zip(batch, replies).count { $0.restore.isSkipped(after: $1) }
        count(restored: batch.count - skipped, skipped: skipped)
        (batch, batchBytes) = ([], 0)
    }

    private func write(
        _ object: Object, to key: ObjectKey, nowMs: UInt64, _ pieces: inout PiecewiseRestore
    ) throws(StorageError) {
        if object.isPaged {
            task.services.log.info(
                "restoring a key in parts", ["key": .text(key.bytes.percentEncoded)])
        }
        let isWritten = try pieces.write(object, to: key.bytes, in: key.database, nowMs: nowMs) {
            request throws(StorageError) in
            try send([(ObjectKey(request.key, in: request.database ?? .zero), request.operation)])[
                0]
        }
        if !object.isCorrupt { count(restored: isWritten ? 1 : 0, skipped: isWritten ? 0 : 1) }
    }

    private func count(restored: Int, skipped: Int) {
        task.report {
            $0.figures["keys_restored", default: 0] += restored
            $0.figures["keys_skipped", default: 0] += skipped
        }
    }

    /// Repeats the commands that fail, unless they would fail again.
    private func send(_ commands: [Command]) throws(StorageError) -> [Reply] {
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
            for (index, reply) in zip(open, results) {
                replies[index] = reply
                guard let error = reply.errorLine,
                    attempts >= (error.code == "OOM" ? Self.fullAttemptsMax : Self.attemptsMax)
                        || ["ERR", "WRONGTYPE", "DISKFULL", "READONLY"].contains(error.code)
                else { continue }
                let key = Self.title(of: commands[index].key.bytes)
                throw .refused(reason: "key \(key): \(error.text)")
            }
            open.removeAll { !replies[$0].isError }
        }
        return replies
    }
}
