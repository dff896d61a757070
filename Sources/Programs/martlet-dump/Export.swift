internal import MartletClient
internal import MartletObjects
internal import MartletPlatform
internal import MartletRDB

/// Writes the keys of a cluster to a dump, one database after the other.
struct Export {
    let databases: Databases
    let options: Options

    func run(_ progress: inout Progress) async throws {
        var readers = try await readers()
        var file = try DumpFile(options.path, for: options.resumes ? .continuing : .creating)
        if readers.contains(where: { $0.database != 0 }) { file.allowDatabases() }
        var page = DumpPage(
            database: readers[0].database, isOnlyDatabase: options.database != nil,
            cluster: databases.clusterID.storedBytes,
            pattern: options.pattern.storedBytes, cursor: DatabaseReader.firstCursor)
        if options.resumes { try skipDone(&file, &page, &progress) }
        guard !page.isLast else { return }
        guard file.hasDatabases || readers.allSatisfy({ $0.database == 0 }) else {
            throw Failure.failed("the dump was started on database 0 alone: add --database 0")
        }
        readers.removeAll { $0.database <= page.database }
        var reader = try reader(of: page.database)
        while !page.isLast {
            if page.cursor.isEmpty {
                // Nothing is left only if a database was emptied before the export was resumed.
                guard !readers.isEmpty else {
                    (page.keys, page.isLast) = ([], true)
                    return try file.append(page)
                }
                reader = readers.removeFirst()
                (page.database, page.cursor) = (reader.database, DatabaseReader.firstCursor)
            }
            try await reader.readAll(from: page.cursor) { keys, next in
                page.keys = keys
                if let next {
                    let isAtEnd = next == DatabaseReader.firstCursor
                    page.isLast = isAtEnd && readers.isEmpty
                    page.cursor = isAtEnd && !page.isLast ? [] : next
                }
                try file.append(page)
                progress.note(page)
            } takeLarge: { key in
                try await append(key, like: page, to: &file, &progress)
            }
        }
    }

    private func append(
        _ key: LargeKey, like model: DumpPage, to file: inout DumpFile, _ progress: inout Progress
    ) async throws {
        try await key.value.forEachPart { elements, index in
            let part = DumpedKey.Part(
                index: index, count: key.value.outline.partCount,
                gap: key.isPlain ? .siblings : .nothing)
            var page = model
            page.keys = [
                DumpedKey(
                    name: key.name, part: part, deadlineMs: key.deadlineMs ?? 0, elements: elements)
            ]
            try file.append(page)
            progress.note(page)
        }
    }

    /// Names what the cluster has besides keys, if the user may list it and wants all keys.
    func noteDefinitions(_ progress: inout Progress) async {
        guard options.pattern == "*", options.database == nil else { return }
        let libraries = try? await databases.client.command("FUNCTION", "LIST", isRead: true)
        let indexes = try? await databases.client.command("FT._LIST", isRead: true)
        let names = [
            "function library": libraries?.items?.compactMap { $0["library_name"]?.text },
            "index definition": indexes?.items?.compactMap(\.text),
        ]
        for (kind, names) in names {
            for name in names ?? [] {
                progress.omissions.note(
                    "\(kind), which is not a key", name: name.storedBytes, isIntended: true)
            }
        }
    }

    /// Reads the pages that an interrupted run has written, and leaves the last one in `page`.
    private func skipDone(
        _ file: inout DumpFile, _ page: inout DumpPage, _ progress: inout Progress
    )
        throws
    {
        while !page.isLast, let found = try file.readIfWhole() {
            guard found.pattern == page.pattern else {
                throw Failure.failed("the dump was started with --match '\(Key(found.pattern))'")
            }
            guard found.cluster == page.cluster else {
                throw Failure.failed("the dump was started on another cluster")
            }
            let chosen = found.isOnlyDatabase ? found.database : nil
            guard chosen == options.database || !file.hasDatabases && options.database == 0 else {
                let how = chosen.map { "with --database \($0)" } ?? "without that --database"
                throw Failure.failed("the dump was started \(how)")
            }
            page = found
            progress.note(page)
        }
        if page.isLast { try file.expectEnd() } else { try file.dropRest() }
    }

    private func reader(of database: Int) throws -> DatabaseReader {
        try databases.reader(
            of: database, pattern: options.pattern, wholeSizeMax: options.wholeSizeMax)
    }

    /// For the chosen database, or else for database 0 and all others that have keys. Ascending.
    func readers() async throws -> [DatabaseReader] {
        if let chosen = options.database { return [try reader(of: chosen)] }
        let all = try (0..<databases.count).map(reader(of:))
        return try await withThrowingTaskGroup(of: DatabaseReader?.self) { group in
            for reader in all.dropFirst() {
                group.addTask { try await reader.hasKeys() ? reader : nil }
            }
            var used = [all[0]]
            for try await case let reader? in group { used.append(reader) }
            return used.sorted { $0.database < $1.database }
        }
    }
}
