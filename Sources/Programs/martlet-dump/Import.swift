internal import MartletClient
internal import MartletObjects
internal import MartletPlatform
internal import MartletRDB

/// Makes keys what they are in a dump: under their own dots where the cluster finds that safe, so
/// that contexts from before cover them, and else by new writes. A page may be written twice.
struct Import {
    let configuration: Martlet.Configuration
    let options: Options
    private var isWriting = false
    /// The parts of the current key that have been read.
    private var parts = SpooledValue()
    /// What to do after a failure.
    private var advice = ""

    init(configuration: Martlet.Configuration, options: Options) {
        self.configuration = configuration
        self.options = options
    }

    static let foreignMark = Failure.failed(
        "the saved progress is for another dump or cluster: import without --resume")

    mutating func run(_ progress: inout Progress) async throws {
        do {
            try await importAll(&progress)
        } catch {
            let reason =
                switch error as? Failure {
                case .usage(let reason), .failed(let reason): reason
                case nil: "\(error)"
                }
            // A page that fails may have been written in part.
            let doubt = isWriting ? ", and possibly more" : ""
            throw Failure.failed(
                "\(reason); imported before that: \(progress.text)\(doubt)\(advice)")
        }
    }

    private mutating func importAll(_ progress: inout Progress) async throws {
        if let paths = try RedisFiles.paths(ofManifest: options.path) {
            return try await importRedis(paths, first: nil, &progress)
        }
        var input = try DumpInput(reading: options.path)
        if try RedisFiles.recognizes(&input) {
            return try await importRedis([options.path], first: input, &progress)
        }
        var file = try DumpFile(options.path, input: input, for: .reading)
        try await importDump(&file, &progress)
    }

    private mutating func importRedis(
        _ paths: [String], first: DumpInput?, _ progress: inout Progress
    ) async throws {
        var work = try await RedisImport(
            databases: Databases(configuration), options: options, paths: paths, first: first)
        do {
            try await work.run(&progress)
        } catch {
            isWriting = work.hasWritten
            if work.isAOF, work.hasWritten {
                advice = "; run the import again, which replays the AOF from its start"
                if work.hasShiftedExpiry { advice += " (until then its keys do not expire)" }
            }
            throw error
        }
    }

    private mutating func importDump(_ file: inout DumpFile, _ progress: inout Progress)
        async throws
    {
        let databases = try await Databases(configuration)
        let limits = try await ServerLimits(of: databases.client)
        let markPath = options.markPath
        var mark = options.resumes ? markPath.flatMap { try? FileSystem.readText($0) } : nil
        // Pages before the mark count once it is found, which proves that they were imported.
        var skipped = Progress()
        while let page = try file.read() {
            let source = UInt64(page.database)
            guard let database = options.destination(of: source, among: Databases.countMax) else {
                continue
            }
            let client = try databases.client(of: database)
            let place = "\(databases.clusterID) \(file.digest)" + options.selection
            if mark == nil {
                if let key = page.keys.first, let part = key.part {
                    try await add(part, of: key, to: client, limits, &progress)
                    guard part.isLast else { continue }
                } else {
                    isWriting = true
                    let (unfit, same) = try await offer(page.keys, to: client, limits)
                    try await write(writeLarge(unfit, to: client, limits, &progress), to: client)
                    isWriting = false
                    progress.note(newContexts: unfit.count + same)
                    progress.note(page)
                }
                // Where nothing can be written beside the dump, `--resume` begins anew.
                if let markPath { try? FileSystem.writeAtomically(place.storedBytes, to: markPath) }
            } else {
                skipped.note(page)
                if mark == place { (mark, progress) = (nil, skipped) }
            }
        }
        guard mark == nil else { throw Self.foreignMark }
        if let markPath { try? FileSystem.removeFile(markPath) }
    }

    /// Writes the key once its last part has been read.
    private mutating func add(
        _ part: DumpedKey.Part, of key: DumpedKey, to client: Martlet, _ limits: ServerLimits,
        _ progress: inout Progress
    ) async throws {
        if part.index == 0 { parts = SpooledValue() }
        guard part.index == parts.outline.partCount else {
            throw Failure.failed("the dump lacks a part of '\(Key(key.name))'")
        }
        guard let elements = key.collection else {
            return progress.omissions.note(.concurrentWrites, of: key.name, isLeftOut: true)
        }
        try parts.append(elements)
        guard part.isLast else { return }
        try await write(parts, as: key, to: client, limits, &progress)
        progress.omissions.note(part.gap, of: key.name)
        progress.note(newContexts: 1)
        progress.note(.key(valueSize: parts.size))
        parts = SpooledValue()
    }

    /// Returns the keys that have yet to be written, and how many were the same under other dots.
    private func offer(
        _ keys: [DumpedKey], to client: Martlet, _ limits: ServerLimits
    ) async throws -> (unfit: [DumpedKey], same: Int) {
        var (offered, unfit, same) = ([DumpedKey](), [DumpedKey](), 0)
        var pipeline = Pipeline()
        for key in keys {
            let words = ["DIMPORT".storedBytes, key.name, key.record]
            guard limits.accepts(OrderedWrites.Write(arguments: words, keys: [key.name])) else {
                unfit.append(key)
                continue
            }
            offered.append(key)
            try pipeline.command(words: words, on: Key(key.name))
        }
        for (key, response) in zip(offered, try await client.insist(on: pipeline)) {
            switch response.text {
            case "KEPT": break
            case "SAME": same += 1
            default: unfit.append(key)
            }
        }
        return (unfit, same)
    }

    /// Writes the collections that do not fit one command, and returns the other keys.
    private func writeLarge(
        _ keys: [DumpedKey], to client: Martlet, _ limits: ServerLimits,
        _ progress: inout Progress
    ) async throws -> [DumpedKey] {
        var rest: [DumpedKey] = []
        for key in keys {
            let deadlineMs = key.deadlineMs > 0 ? key.deadlineMs : nil
            guard let value = key.collection,
                !limits.unpacks(value)
                    || !limits.accepts(
                        OrderedWrites.Write(
                            arguments: value.command(writing: key.name, deadlineMs: deadlineMs),
                            keys: [key.name]))
            else {
                rest.append(key)
                continue
            }
            try await write(SpooledValue(value), as: key, to: client, limits, &progress)
        }
        return rest
    }

    private func write(
        _ value: SpooledValue, as key: DumpedKey, to client: Martlet, _ limits: ServerLimits,
        _ progress: inout Progress
    ) async throws {
        let parts = try await CollectionParts(
            value, key: key.name, deadlineMs: key.deadlineMs > 0 ? key.deadlineMs : nil,
            limits: limits)
        guard let parts else {
            throw Failure.failed(
                "'\(Key(key.name))' has \(value.size) bytes in \(value.length) elements, and it or "
                    + "one of them is too large: see 'collection-max' and 'value-max'")
        }
        try await parts.write(with: client, &progress)
    }

    private func write(_ keys: [DumpedKey], to client: Martlet) async throws {
        do {
            let pipeline = try writes(of: keys)
            let streams = keys.filter { $0.collection?.isStream == true }.map(\.name)
            try await client.insist(replacing: streams) {
                let errors = try await client.execute(pipeline).compactMap(\.error)
                if let error = errors.first(where: { $0.outcome == .unknown }) ?? errors.first {
                    throw error
                }
            }
        } catch let error as ClientError where error.code == .invalid {
            let size =
                keys.flatMap { $0.siblings.map(\.count) + [$0.collection?.size ?? 0] }.max() ?? 0
            throw Failure.failed("\(error); values here have up to \(size) bytes: see 'value-max'")
        }
    }

    /// The first write of a key replaces what is there; others stand beside it, the winner last.
    private func writes(of keys: [DumpedKey]) throws -> Pipeline {
        var pipeline = Pipeline()
        for key in keys {
            guard let oldest = key.collection ?? key.siblings.last.map(Value.string) else {
                continue
            }
            let (name, deadline) = (Key(key.name), String(key.deadlineMs))
            let deadlineMs = key.deadlineMs > 0 ? key.deadlineMs : nil
            try pipeline.command(
                words: oldest.command(writing: key.name, deadlineMs: deadlineMs), on: name)
            for sibling in key.siblings.dropLast().reversed() {
                try pipeline.command(words: ["DPUT", name, "", sibling], on: name)
            }
            if key.siblings.count > 1, key.deadlineMs > 0 {
                try pipeline.command(words: ["PEXPIREAT", name, deadline], on: name)
            }
        }
        return pipeline
    }
}
