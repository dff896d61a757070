internal import MartletClient
internal import MartletCommands
internal import MartletHashing
internal import MartletObjects
internal import MartletPlatform
internal import MartletRDB

/// Imports one database of Redis' RDB or AOF files.
///
/// The keys of an RDB file are independent overwrites, which can be retried and resumed. An AOF is
/// replayed from its start in every run, and each key is deleted before its first command. So no
/// command takes effect twice, however often the import is run.
struct RedisImport {
    private static let tooLarge = "larger than 'value-max' or another size limit"

    private let client: Martlet
    private let options: Options
    private let limits: ServerLimits
    private let files: RedisFiles
    /// Nil for a pipe, which can be read only once.
    private let survey: RedisSurvey?
    private var writes: OrderedWrites
    private var expiry = DeferredExpiry()
    /// Hashes of the keys that the replay of an AOF has replaced.
    private var replaced: Set<UInt64> = []
    private var hasCommands: Bool
    /// Whether anything has been handed to `writes`.
    private(set) var hasWritten = false

    /// - Parameter first: the first file, if it is open already.
    init(client: Martlet, options: Options, paths: [String], first: DumpInput?) async throws {
        self.client = client
        self.options = options
        limits = try await ServerLimits(of: client)
        let isRereadable = first == nil || !options.isStream && FileSystem.isRegularFile(paths[0])
        survey = isRereadable ? try RedisSurvey(paths, database: options.database ?? 0) : nil
        files = try RedisFiles(
            paths, first: first, valueSizeMax: limits.valueSizeMax,
            commandSizeMax: limits.commandSizeMax)
        writes = OrderedWrites(client: client)
        hasCommands = survey?.hasCommands ?? false
    }

    private var database: UInt64 { options.database ?? 0 }

    /// Whether commands are replayed, or may follow in a pipe.
    var isAOF: Bool { hasCommands || survey == nil && files.hasAOFBase }

    var hasShiftedExpiry: Bool { !expiry.isEmpty }

    mutating func run(cluster: String, _ progress: inout Progress) async throws {
        // The mark is this identity and the number of items that are done.
        let identity = "\(cluster) \(database) \(survey?.digest ?? 0) "
        let markPath = survey == nil || isAOF ? nil : options.markPath
        var doneCount = 0
        if options.resumes, let mark = markPath.flatMap({ try? FileSystem.readText($0) }) {
            guard mark.hasPrefix(identity), let count = Int(mark.dropFirst(identity.count)) else {
                throw Import.foreignMark
            }
            doneCount = count
        }
        var (count, hasKeys) = (0, false)
        while let item = try files.next() {
            count += 1
            progress.percent = survey.map { count * 100 / max($0.itemCount, count) }
            let isFlushed = count <= survey?.flushedCount ?? 0
            switch item {
            case .key(let key):
                hasKeys = true
                guard !isFlushed || key.database != database,
                    let write = write(for: key, &progress)
                else { continue }
                guard count > doneCount else {
                    progress.note(write.tally)
                    continue
                }
                try await send(write, isOverwrite: true, &progress)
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
                try await replay(command, isFlushed: isFlushed, &progress)
            case .unsupported(let kind, let name): progress.omissions.note(kind, name: name)
            }
        }
        try await writes.flush(&progress)
        try await expiry.finish(with: client)
        if let markPath { try? FileSystem.removeFile(markPath) }
    }

    // MARK: Keys

    private mutating func write(for key: RDBKey, _ progress: inout Progress) -> OrderedWrites.Write?
    {
        guard key.database == database else {
            noteOtherDatabase("key in database \(key.database)", key.name, &progress)
            return nil
        }
        let nowMs = isAOF ? 0 : SystemClock.wallMs()
        guard key.deadlineMs ?? .max > nowMs else {
            progress.expiredKeys += 1
            return nil
        }
        switch key.contents {
        case .empty: break
        case .tooLarge: progress.omissions.note(Self.tooLarge, name: key.name)
        case .unsupported(let type): progress.omissions.note(type, name: key.name)
        case .value(let whole):
            guard var value = whole.live(nowMs: nowMs) else {
                progress.expiredKeys += 1
                break
            }
            var deadlineMs = key.deadlineMs
            if isAOF {
                value = expiry.shiftFields(of: value, key: key.name)
                deadlineMs = deadlineMs.map { expiry.shift($0, of: key.name) }
            }
            let write = OrderedWrites.Write(
                arguments: value.command(writing: key.name, deadlineMs: deadlineMs),
                keys: [key.name], tally: .key(valueSize: value.size))
            if limits.accepts(write) { return write }
            progress.omissions.note(Self.tooLarge, name: key.name)
        }
        return nil
    }

    private func noteOtherDatabase(_ reason: String, _ name: [UInt8], _ progress: inout Progress) {
        let isChosen = options.database != nil
        progress.omissions.note(
            reason + (isChosen ? "" : " (see --database)"), name: name, isIntended: isChosen)
    }

    /// - Parameter isOverwrite: whether its result is independent of what the keys held.
    private mutating func send(
        _ write: OrderedWrites.Write, isOverwrite: Bool, _ progress: inout Progress
    ) async throws {
        hasWritten = true
        writes.areIdempotent = !isAOF
        if isAOF {
            for key in write.keys where replaced.insert(xxh3(key)).inserted && !isOverwrite {
                try await writes.append(.deleting(key), &progress)
            }
        }
        try await writes.append(write, &progress)
    }

    // MARK: Commands

    /// - Parameter isFlushed: whether it is the last flush of the database, or precedes that.
    private mutating func replay(
        _ command: AOFCommand, isFlushed: Bool, _ progress: inout Progress
    ) async throws {
        let (name, subject) = (command.name, command.arguments.dropFirst().first ?? [])
        if ["flushall", "flushdb", "swapdb"].contains(name) {
            // A flush is never sent: the cluster may have keys that are not from this file.
            guard !isFlushed else { return }
            if command.swaps(database) { throw RedisSurvey.swapFailure }
            guard !hasWritten || !command.flushes(database) else {
                throw Failure.failed("the AOF contains \(name.uppercased()): import it from a file")
            }
        } else if name == "function" {
            progress.omissions.note("unsupported command FUNCTION", name: subject)
        } else if command.database != database {
            if command.destinationDatabase == database {
                guard !isFlushed else { return }
                progress.omissions.note("\(name.uppercased()) from another database", name: subject)
            } else {
                noteOtherDatabase("command in database \(command.database)", subject, &progress)
            }
        } else if let other = command.destinationDatabase, other != database {
            noteOtherDatabase("key in database \(other)", subject, &progress)
            guard name == "move", !isFlushed else { return }
            try await send(.deleting(subject), isOverwrite: true, &progress)
        } else if !isFlushed {
            try await replayOnKeys(command, subject: subject, &progress)
        }
    }

    private mutating func replayOnKeys(
        _ original: AOFCommand, subject: [UInt8], _ progress: inout Progress
    ) async throws {
        var command = original
        let name = command.name
        if command.destinationDatabase != nil, name == "copy" {
            // Whichever database is imported becomes database 0.
            let replaces = command.arguments.indices.dropFirst(3).contains {
                command.keyword(at: $0) == "replace"
            }
            command.arguments = command.arguments[..<3] + (replaces ? ["REPLACE".storedBytes] : [])
        }
        let flags = CommandTable.find(command.arguments[0])?.flags ?? []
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
        expiry.shift(&command, valueSizeMax: limits.valueSizeMax)
        write.arguments = command.arguments
        let isOverwrite =
            name == "del" || name == "unlink" || name == "set" && command.arguments.count == 3
        try await send(write, isOverwrite: isOverwrite, &progress)
    }
}
