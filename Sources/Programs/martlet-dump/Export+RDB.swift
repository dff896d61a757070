internal import MartletEssentials
internal import MartletObjects
internal import MartletPlatform
internal import MartletRDB

extension Export {
    private static let copySize = 1 << 20

    /// Writes the keys as an RDB file.
    func writeRDB(_ progress: inout Progress) async throws {
        let readers = try await readers()
        let output = try SequentialFile(options.path, for: .creating)
        do {
            // The header has the version, which may be known only after the last key.
            let isSpooled = options.isStream && options.rdbVersion == nil
            let file = isSpooled ? try .temporary() : output
            let header = try await writeKeys(of: readers, to: file, &progress)
            if options.rdbVersion == nil {
                try file.rewind()
                try output.write(header)
            }
            if isSpooled {
                _ = try file.read(header.count)
                while case let bytes = try file.read(Self.copySize), !bytes.isEmpty {
                    try output.write(bytes)
                }
            }
            try output.synchronize()
        } catch {
            // It can be neither loaded nor resumed.
            if !options.isStream { try? FileSystem.removeFile(options.path) }
            throw error
        }
    }

    /// Returns the final header. A scan returns each key once, which Redis requires.
    private func writeKeys(
        of readers: [DatabaseReader], to file: SequentialFile, _ progress: inout Progress
    ) async throws -> [UInt8] {
        var writer = RDBWriter(version: options.rdbVersion, listpacks: options.listpacks ?? .old)
        for reader in readers {
            if reader.database != 0 { writer.select(database: UInt8(reader.database)) }
            try await reader.readAll(from: DatabaseReader.firstCursor) { keys, _ in
                for key in keys {
                    append(key, to: &writer, &progress)
                    // A sparse string can be far larger in the file than here.
                    if key.collection?.isString == true { try file.write(writer.take()) }
                }
                try file.write(writer.take())
            } takeLarge: { key in
                try await key.value.forEachPart { part, index in
                    warnOfListpacks(in: part, of: key.name)
                    writer.append(
                        key: key.name, part: part, at: index, of: key.value.outline,
                        deadlineMs: key.deadlineMs)
                    try file.write(writer.take())
                }
                if key.isPlain { progress.omissions.note(.siblings, of: key.name) }
                note(key.value, of: key.name, writer.version, &progress)
            }
        }
        progress.rdbVersion = writer.version.number
        let header = writer.header
        try file.write(writer.finish())
        return header
    }

    private func append(_ key: DumpedKey, to writer: inout RDBWriter, _ progress: inout Progress) {
        let whole = key.collection ?? key.siblings.first.map(Value.string)
        guard let value = whole?.live(nowMs: SystemClock.wallMs()) else { return }
        if key.siblings.contains(where: { $0 != key.siblings[0] }) {
            progress.omissions.note(.siblings, of: key.name)
        }
        warnOfListpacks(in: value, of: key.name)
        writer.append(
            key: key.name, value: value, deadlineMs: key.deadlineMs > 0 ? key.deadlineMs : nil)
        note(SpooledValue(value), of: key.name, writer.version, &progress)
    }

    private func note(
        _ value: SpooledValue, of key: [UInt8], _ version: RDBVersion, _ progress: inout Progress
    ) {
        if value.outline.hasFieldExpiry, !version.hasFieldExpiry {
            progress.omissions.note("hash field expiries (see --rdb-version)", name: key)
        }
        if value.outline.hasStreamCounters, !version.hasStreamCounters {
            progress.omissions.note("counters of a stream (see --rdb-version)", name: key)
        }
        progress.note(.key(valueSize: value.size))
    }

    private func warnOfListpacks(in value: Value, of key: [UInt8]) {
        guard options.listpacks == nil, ListpackFormat.matters(for: value) else { return }
        CommandLineTool.write(
            "martlet-dump: warning: the stream '\(key.percentEncoded)' in this file could crash "
                + "Redis 8.8 and 8.10, which need '--rdb-version 14', and Valkey 9.1, which needs "
                + "'--listpacks new'\n",
            to: .error)
    }
}
