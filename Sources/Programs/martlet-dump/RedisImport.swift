internal import MartletClient
internal import MartletCommands
internal import MartletFollowing
internal import MartletHashing
internal import MartletObjects
internal import MartletPlatform
internal import MartletRDB
internal import MartletRESP

/// Imports Redis' RDB or AOF files.
///
/// The keys of an RDB file are independent overwrites, which can be retried and resumed. An AOF is
/// replayed from its start in every run, and each key is deleted before its first command. So no
/// command takes effect twice, however often the import is run.
struct RedisImport {
    private static let tooLarge = "larger than 'value-max' or another size limit"

    /// How one key of an RDB file is written.
    private enum KeyWrite {
        case whole(OrderedWrites.Write)
        case parts(CollectionParts, OrderedWrites.Write.Tally)

        var tally: OrderedWrites.Write.Tally {
            switch self {
            case .whole(let write): write.tally
            case .parts(_, let tally): tally
            }
        }
    }

    private let databases: Databases
    private let options: Options
    private let limits: ServerLimits
    private let files: RedisFiles
    /// Nil for a pipe, which can be read only once.
    private let survey: RedisSurvey?
    private var writes: OrderedWrites
    /// By the cluster's database.
    private var expiries = Array(repeating: DeferredExpiry(), count: Databases.countMax)
    /// The number of the current item, from 1.
    private var count = 0
    /// Hashes of the keys that the replay of an AOF has replaced, plus their databases.
    private var replaced: Set<UInt64> = []
    private var hasCommands: Bool
    /// Whether anything has been handed to `writes`.
    private(set) var hasWritten = false

    /// - Parameter first: the first file, if it is open already.
    init(databases: Databases, options: Options, paths: [String], first: DumpInput?) async throws {
        self.databases = databases
        self.options = options
        limits = try await ServerLimits(of: databases.client)
        let isRereadable = first == nil || !options.isStream && FileSystem.isRegularFile(paths[0])
        survey =
            isRereadable
            ? try RedisSurvey(paths) { options.destination(of: $0, among: databases.count) != nil }
            : nil
        files = try RedisFiles(
            paths, first: first, valueSizeMax: max(limits.valueSizeMax, limits.collectionSizeMax),
            commandSizeMax: limits.commandSizeMax)
        writes = OrderedWrites(databases)
        hasCommands = survey?.hasCommands ?? false
    }

    private func destination(of source: UInt64) -> Int? {
        options.destination(of: source, among: databases.count)
    }

    /// Whether a later flush makes the current item irrelevant for the file's database.
    private func isFlushed(_ source: UInt64) -> Bool {
        survey?.isFlushed(item: count, in: source) ?? false
    }

    /// Whether commands are replayed, or may follow in a pipe.
    var isAOF: Bool { hasCommands || survey == nil && files.hasAOFBase }

    var hasShiftedExpiry: Bool { !expiries.allSatisfy(\.isEmpty) }

    mutating func run(_ progress: inout Progress) async throws {
        // The mark is this identity and the number of items that are done.
        let identity = "\(databases.clusterID) \(survey?.digest ?? 0)\(options.selection): "
        let markPath = survey == nil || isAOF ? nil : options.markPath
        var doneCount = 0
        if options.resumes, let mark = markPath.flatMap({ try? FileSystem.readText($0) }) {
            guard mark.hasPrefix(identity), let count = Int(mark.dropFirst(identity.count)) else {
                throw Import.foreignMark
            }
            doneCount = count
        }
        var hasKeys = false
        while let item = try files.next() {
            count += 1
            progress.percent = survey.map { count * 100 / max($0.itemCount, count) }
            switch item {
            case .key(let key, let parts):
                hasKeys = true
                guard !isFlushed(key.database) else { continue }
                guard let database = destination(of: key.database) else {
                    noteOtherDatabase("key in database \(key.database)", key.name, &progress)
                    continue
                }
                guard let write = try await write(for: key, after: parts, in: database, &progress)
                else { continue }
                guard count > doneCount else {
                    progress.note(write.tally)
                    continue
                }
                try await send(write, of: key.name, to: database, &progress)
                // The mark stays before a rejected key, so that a resumed run reports that too.
                if let markPath, writes.isEmpty, !writes.hasRejections {
                    let mark = identity + String(count)
                    // If the directory is not writable, `--resume` starts from the beginning.
                    try? FileSystem.writeAtomically(mark.storedBytes, to: markPath)
                }
            case .command(let command):
                guard isAOF || !hasKeys else {
                    throw Failure.failed("commands follow the RDB data: import it from a file")
                }
                hasCommands = true
                try await replay(command, &progress)
            case .unsupported(let kind, let name): progress.omissions.note(kind, name: name)
            }
        }
        try await writes.flush(&progress)
        for (database, expiry) in expiries.enumerated() where !expiry.isEmpty {
            try await expiry.finish(with: databases.client(of: database))
        }
        if let markPath { try? FileSystem.removeFile(markPath) }
    }

    // MARK: Keys

    private mutating func write(
        for key: RDBKey, after earlier: SpooledValue, in database: Int, _ progress: inout Progress
    ) async throws -> KeyWrite? {
        let nowMs = isAOF ? 0 : SystemClock.wallMs()
        guard key.deadlineMs ?? .max > nowMs else {
            progress.expiredKeys += 1
            return nil
        }
        switch key.contents {
        case .empty: break
        case .tooLarge: progress.omissions.note(Self.tooLarge, name: key.name)
        case .unsupported(let type): progress.omissions.note(type, name: key.name)
        case .value(let last) where earlier.last != nil:
            try earlier.append(last)
            var deadlineMs = key.deadlineMs
            if isAOF {
                if earlier.outline.hasFieldExpiry {
                    expiries[database].noteShiftedFields(of: key.name)
                }
                deadlineMs = deadlineMs.map { expiries[database].shift($0, of: key.name) }
            }
            let parts = try await CollectionParts(
                earlier, key: key.name, deadlineMs: deadlineMs, shiftsFieldExpiry: isAOF,
                limits: limits)
            if let parts { return .parts(parts, .key(valueSize: earlier.size)) }
            progress.omissions.note(Self.tooLarge, name: key.name)
        case .value(let whole):
            guard var value = whole.live(nowMs: nowMs) else {
                progress.expiredKeys += 1
                break
            }
            var deadlineMs = key.deadlineMs
            if isAOF {
                value = expiries[database].shiftFields(of: value, key: key.name)
                deadlineMs = deadlineMs.map { expiries[database].shift($0, of: key.name) }
            }
            let write = OrderedWrites.Write(
                arguments: value.command(writing: key.name, deadlineMs: deadlineMs),
                keys: [key.name], tally: .key(valueSize: value.size), isStream: value.isStream)
            if limits.accepts(write), limits.fits(value), limits.unpacks(value) {
                return .whole(write)
            }
            let parts = try await CollectionParts(
                SpooledValue(value), key: key.name, deadlineMs: deadlineMs, limits: limits)
            if let parts { return .parts(parts, write.tally) }
            progress.omissions.note(Self.tooLarge, name: key.name)
        }
        return nil
    }

    private func noteOtherDatabase(_ reason: String, _ name: [UInt8], _ progress: inout Progress) {
        let isChosen = options.database != nil
        let advice = databases.count > 1 ? " (see --database)" : " (finalize the upgrade first)"
        progress.omissions.note(reason + (isChosen ? "" : advice), name: name, isIntended: isChosen)
    }

    private mutating func send(
        _ write: KeyWrite, of key: [UInt8], to database: Int, _ progress: inout Progress
    ) async throws {
        switch write {
        case .whole(let write): try await send(write, to: database, isOverwrite: true, &progress)
        case .parts(let parts, let tally):
            hasWritten = true
            try await writes.flush(&progress)
            if isAOF { _ = isFirstUse(of: key, in: database) }
            try await parts.write(with: databases.client(of: database), &progress)
            progress.note(tally)
        }
    }

    /// - Parameter isOverwrite: whether its result is independent of what the keys held.
    private mutating func send(
        _ write: OrderedWrites.Write, to database: Int, isOverwrite: Bool,
        _ progress: inout Progress
    ) async throws {
        hasWritten = true
        writes.areIdempotent = !isAOF
        try await writes.select(database, databases, &progress)
        if isAOF {
            for key in write.keys where isFirstUse(of: key, in: database) && !isOverwrite {
                try await writes.append(.deleting(key), &progress)
            }
        }
        try await writes.append(write, &progress)
    }

    private mutating func isFirstUse(of key: [UInt8], in database: Int) -> Bool {
        replaced.insert(xxh3(key) &+ UInt64(database)).inserted
    }

    // MARK: Commands

    private mutating func replay(_ command: AOFCommand, _ progress: inout Progress) async throws {
        let (name, subject) = (command.name, command.arguments.dropFirst().first ?? [])
        if ["flushall", "flushdb", "swapdb"].contains(name) {
            // A flush is never sent: the cluster may have keys that are not from this file. The
            // survey has dealt with these commands, if there is one.
            guard survey == nil else { return }
            if command.swappedDatabases.contains(where: { destination(of: $0) != nil }) {
                throw RedisSurvey.swapFailure
            }
            let isOwn = name == "flushdb" && destination(of: command.database) != nil
            guard !hasWritten || name != "flushall" && !isOwn else {
                throw Failure.failed("the AOF contains \(name.uppercased()): import it from a file")
            }
        } else if name == "function" {
            progress.omissions.note("unsupported command FUNCTION", name: subject)
        } else if let other = command.destinationDatabase, other != command.database {
            try await replayTransfer(command, to: other, subject: subject, &progress)
        } else if !isFlushed(command.database) {
            guard let database = destination(of: command.database) else {
                let reason = "command in database \(command.database)"
                return noteOtherDatabase(reason, subject, &progress)
            }
            try await replayOnKeys(command, in: database, subject: subject, &progress)
        }
    }

    /// A `MOVE` or a `COPY` to another database of the file.
    private mutating func replayTransfer(
        _ command: AOFCommand, to other: UInt64, subject: [UInt8], _ progress: inout Progress
    ) async throws {
        let source = isFlushed(command.database) ? nil : destination(of: command.database)
        guard let target = destination(of: other), !isFlushed(other) else {
            if !isFlushed(other) {
                noteOtherDatabase("key in database \(other)", subject, &progress)
            }
            guard let source, command.name == "move" else { return }
            return try await send(.deleting(subject), to: source, isOverwrite: true, &progress)
        }
        let write = OrderedWrites.Write(
            arguments: command.arguments, keys: [subject], tally: .command)
        guard let source, !command.isTooLarge, limits.accepts(write) else {
            let reason = "\(command.name.uppercased()) from another database"
            return progress.omissions.note(reason, name: subject)
        }
        // Both databases are imported, so they keep their numbers.
        let key = command.name == "move" ? subject : command.arguments[2]
        if isFirstUse(of: key, in: target) {
            try await send(.deleting(key), to: target, isOverwrite: true, &progress)
        }
        let origin = expiries[source]
        expiries[target].note(key, copiedFrom: subject, in: origin)
        try await send(write, to: source, isOverwrite: false, &progress)
    }

    private mutating func replayOnKeys(
        _ original: AOFCommand, in database: Int, subject: [UInt8], _ progress: inout Progress
    ) async throws {
        var command = original
        let name = command.name
        if command.destinationDatabase != nil, name == "copy" {
            // It names its own database, which may be imported into another.
            let replaces = command.arguments.indices.dropFirst(3).contains {
                command.keyword(at: $0) == "replace"
            }
            command.arguments = command.arguments[..<3] + (replaces ? ["REPLACE".storedBytes] : [])
        }
        guard !command.changesNoValue else { return }
        command.normalizeOptions()
        let flags = CommandUse(in: ArgumentList(command.arguments))?.spec.flags ?? []
        // Redis logs a PFCOUNT that has updated its cache.
        guard !flags.contains(.readonly) else { return }
        // Only writes to keys are sent: a file must not be able to administer the cluster.
        let keys = flags.contains(.write) ? CommandTable.keys(in: command.arguments) : []
        guard !command.isTooLarge else {
            return progress.omissions.note(Self.tooLarge, name: subject)
        }
        guard !keys.isEmpty else {
            return progress.omissions.note(
                "unsupported command \(name.uppercased())", name: subject)
        }
        var write = OrderedWrites.Write(arguments: command.arguments, keys: keys, tally: .command)
        guard limits.accepts(write) else {
            return progress.omissions.note(Self.tooLarge, name: subject)
        }
        expiries[database].shift(&command, valueSizeMax: limits.collectionSizeMax)
        write.arguments = command.arguments
        let isOverwrite =
            name == "del" || name == "unlink" || name == "set" && command.arguments.count == 3
        try await send(write, to: database, isOverwrite: isOverwrite, &progress)
    }
}
