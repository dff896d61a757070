internal import MartletCommands
internal import MartletLogging
internal import MartletRecords
internal import MartletSettings
internal import MartletStorage

/// Keeps what `CONFIG SET` has given `notify-keyspace-events` across restarts, since programs set
/// it only when they start. May be used from any thread.
///
/// The record has the configured letters, a space and the current ones. On disk.
struct KeyEventSetting: Sendable {
    static let name = "notify-keyspace-events"

    private let store: ConfigurationStore
    private let storage: any StorageEngine
    private let prefix: [UInt8]

    /// Applies the stored value, unless the operator has configured another since. Blocks.
    init(_ store: ConfigurationStore, storage: any StorageEngine, log: Log) {
        (self.store, self.storage) = (store, storage)
        prefix = Array("\(store.current.keyEventClasses.letters) ".utf8)
        do {
            guard
                case .found(let bytes) = try storage.read(
                    NodeFactKey.keyEvents, from: .meta, mayBlock: true)
            else { return }
            guard bytes.starts(with: prefix) else {
                try save()
                return
            }
            try store.set([(Self.name, String(decoding: bytes[prefix.count...], as: UTF8.self))])
        } catch {
            log.error(
                "failed to restore a setting",
                ["name": .text(Self.name), "reason": .text("\(error)")])
        }
    }

    /// Blocks.
    func save() throws(StorageError) {
        var batch = WriteBatch()
        batch.put(
            NodeFactKey.keyEvents, prefix + store.current.keyEventClasses.letters.utf8, in: .meta)
        try storage.writeOrThrow(batch)
        try storage.sync()
    }
}
