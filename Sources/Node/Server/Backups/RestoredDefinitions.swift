internal import MartletAdmin
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlatform
internal import MartletRecords
internal import MartletSessions
internal import MartletStorage

/// What a backup has besides keys.
///
/// A flush drops the indexes, so a restore of their keys creates them again. Anything else is only
/// named, since somebody has deleted it on purpose: a user, for example.
extension BackupTask {
    private static let proposalMsMax: UInt64 = 30_000

    func restoreDefinitions(of reader: BackupReader, _ selection: BackupOrder.Selection)
        throws(StorageError)
    {
        let hasAllIndexedKeys =
            selection.prefix.isEmpty && selection.database ?? 0 == 0
            && selection.newPrefix ?? [] == [] && selection.newDatabase ?? 0 == 0
        let dropped = reader.topology.indexes.all.filter {
            hasAllIndexedKeys && !selection.isDryRun && topology.indexes[$0.name] == nil
        }
        for index in dropped { try create(index) }
        var missing = topology.definitions(missingFrom: reader.topology)
        let own = services.access.sessionState.functions.withLock { $0.libraries.map(\.name) }
        var functions = FunctionCatalog()
        for database in reader.databases {
            guard let record = try database.read(NodeFactKey.functions, from: .meta) else {
                continue
            }
            guard let catalog = try? FunctionCatalog(decoding: record) else {
                throw .corrupt(reason: "\(database.title): the functions cannot be decoded")
            }
            functions.merge(catalog)
        }
        missing += functions.libraries.map(\.name).filter { !own.contains($0) }.map {
            "function library '\($0)'"
        }
        report {
            $0.details["indexes_restored"] = .array(
                dropped.map { .string(String(decoding: $0.name, as: UTF8.self)) })
            $0.details["definitions_missing"] = .array(missing.map(JSON.string))
        }
    }

    private func create(_ index: IndexDefinition) throws(StorageError) {
        let latch = Latch<String?>()
        services.mailboxes[0].send(
            .call { $0.shard?.propose(.createIndex(index), done: latch.open) })
        if let reason = latch.wait(timeoutMs: Self.proposalMsMax) ?? "the leader does not respond" {
            throw .refused(
                reason:
                    "index '\(String(decoding: index.name, as: UTF8.self).printable)' cannot be created: \(reason)"
            )
        }
    }
}
