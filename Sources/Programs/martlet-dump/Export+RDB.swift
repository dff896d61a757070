internal import MartletEssentials
internal import MartletObjects
internal import MartletPlatform
internal import MartletRDB

extension Export {
    /// Writes the keys as an RDB file. A scan returns each key once, which Redis requires.
    func writeRDB(_ version: RDBVersion, _ progress: inout Progress) async throws {
        let readers = try await readers()
        let file = try SequentialFile(options.path, for: .creating)
        do {
            var writer = RDBWriter(version: version, listpacks: options.listpacks ?? .old)
            for reader in readers {
                if reader.database != 0 { writer.select(database: UInt8(reader.database)) }
                try await reader.readAll(from: DatabaseReader.firstCursor) { keys, _ in
                    for key in keys {
                        append(key, to: &writer, version, &progress)
                        // A sparse string can be far larger in the file than here.
                        if key.collection?.isString == true { try file.write(writer.take()) }
                    }
                    try file.write(writer.take())
                } takeLarge: { key in
                    let value = key.value
                    if key.hasChanged {
                        progress.omissions.noteChange(of: key.name, isLeftOut: value.last == nil)
                    }
                    try await value.forEachPart { part, index in
                        warnOfListpacks(in: part, of: key.name)
                        writer.append(
                            key: key.name, part: part, at: index, of: value.outline,
                            deadlineMs: key.deadlineMs)
                        try file.write(writer.take())
                    }
                    if value.last != nil { note(value, of: key.name, version, &progress) }
                }
            }
            try file.write(writer.finish())
            try file.synchronize()
        } catch {
            // It can be neither loaded nor resumed.
            if !options.isStream { try? FileSystem.removeFile(options.path) }
            throw error
        }
    }

    private func append(
        _ key: DumpedKey, to writer: inout RDBWriter, _ version: RDBVersion,
        _ progress: inout Progress
    ) {
        let whole = key.collection ?? key.siblings.first.map(Value.string)
        guard let value = whole?.live(nowMs: SystemClock.wallMs()) else { return }
        if key.siblings.contains(where: { $0 != key.siblings[0] }) {
            progress.omissions.note("siblings other than the one that GET returns", name: key.name)
        }
        warnOfListpacks(in: value, of: key.name)
        writer.append(
            key: key.name, value: value, deadlineMs: key.deadlineMs > 0 ? key.deadlineMs : nil)
        note(SpooledValue(value), of: key.name, version, &progress)
    }

    private func note(
        _ value: SpooledValue, of key: [UInt8], _ version: RDBVersion, _ progress: inout Progress
    ) {
        if value.outline.hasFieldExpiry, !version.hasFieldExpiry {
            progress.omissions.note("hash field expiries (see --rdb-version)", name: key)
        }
        progress.note(.key(valueSize: value.size))
    }

    private func warnOfListpacks(in value: Value, of key: [UInt8]) {
        guard options.listpacks == nil, ListpackFormat.matters(for: value) else { return }
        CommandLineTool.write(
            "martlet-dump: warning: the stream '\(key.percentEncoded)' in this file would "
                + "crash Redis 8.8 and Valkey 9.1: export for them with '--listpacks new'\n",
            to: .error)
    }
}
