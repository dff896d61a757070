internal import MartletEssentials
internal import MartletHashing
internal import MartletLogging
internal import MartletPlatform
internal import MartletRecords
internal import MartletSessions
internal import MartletStorage
internal import Synchronization

/// Keeps the loaded scripts and the functions of a node in `Family.meta`.
/// May be used from any thread.
final class ScriptStorage: Sendable {
    /// What the disk has.
    private struct Saved {
        var flushStamp: UInt64 = 0
        var digest: UInt64 = 0
    }

    private let scripts: any Protected<ScriptTable>
    private let functions: any Protected<FunctionCatalog>

    private let saved = Mutex(Saved())
    private let storage: any StorageEngine
    private let writer: WorkerPool
    private let log: Log

    /// - Parameter writer: has one thread, so that an older state never overwrites a newer one.
    init(of shared: SharedSessionState, storage: any StorageEngine, writer: WorkerPool, log: Log) {
        (scripts, functions) = (shared.scripts, shared.functions)
        self.storage = storage
        self.writer = writer
        self.log = log
    }

    /// Reads the records. Blocks. What cannot be read comes back from the other members.
    func load() {
        var (table, catalog) = (ScriptTable(), FunctionCatalog())
        do {
            if case .found(let bytes) = try storage.read(
                NodeFactKey.scriptFlush, from: .meta, mayBlock: true)
            {
                var reader = ByteReader(bytes)
                table.flush(upTo: try reader.readBigEndian(UInt64.self))
            }
            let start = NodeFactKey.script(sha: "")
            _ = try storage.scan(.meta, from: start, to: start + [0xFF], limits: .unlimited) {
                var (key, value) = ([UInt8](), [UInt8]())
                key.append(copying: $0)
                value.append(copying: $1)
                guard let record = ScriptTable.Record(decoding: value) else { return true }
                let sha = String(decoding: key[start.count...], as: UTF8.self)
                table.merge(record, sha: sha)
                // Salvage can bring back the record of a flushed script.
                table.unsaved.insert(sha)
                return true
            }
            if case .found(let bytes) = try storage.read(
                NodeFactKey.functions, from: .meta, mayBlock: true)
            {
                catalog.merge(try FunctionCatalog(decoding: bytes))
            }
        } catch {
            log.error("failed to read the stored scripts", ["reason": .text("\(error)")])
        }
        table.unsaved = table.unsaved.filter { table.record($0) == nil }
        saved.withLock { $0 = Saved(flushStamp: table.flushStamp, digest: catalog.digest) }
        scripts.withLock { $0 = table }
        functions.withLock { $0 = catalog }
    }

    /// Makes all changes so far durable. `done` runs on any thread, with whether that has worked.
    func save(done: @escaping @Sendable (Bool) -> Void) {
        if !writer.submit({ done(self.writeChanges()) }) { done(false) }
    }

    private func writeChanges() -> Bool {
        let (flushStamp, records) = scripts.withLock { table in
            (table.flushStamp, exchange(&table.unsaved, with: []).map { ($0, table.record($0)) })
        }
        let (catalog, before) = (functions.withLock { $0 }, saved.withLock { $0 })
        guard !records.isEmpty || flushStamp != before.flushStamp || catalog.digest != before.digest
        else { return true }
        var batch = WriteBatch()
        for (sha, record) in records {
            if let record, record.isStored {
                batch.put(NodeFactKey.script(sha: sha), record.encoded, in: .meta)
            } else {
                batch.delete(NodeFactKey.script(sha: sha), in: .meta)
            }
        }
        if flushStamp != before.flushStamp {
            var bytes: [UInt8] = []
            bytes.appendBigEndian(flushStamp)
            batch.put(NodeFactKey.scriptFlush, bytes, in: .meta)
        }
        if catalog.digest != before.digest {
            batch.put(NodeFactKey.functions, catalog.encoded, in: .meta)
        }
        do throws(StorageError) {
            try storage.writeOrThrow(batch)
            try storage.sync()
        } catch {
            log.error("failed to store scripts", ["reason": .describing(error)])
            scripts.withLock { $0.unsaved.formUnion(records.map(\.0)) }
            return false
        }
        saved.withLock { $0 = Saved(flushStamp: flushStamp, digest: catalog.digest) }
        return true
    }
}
