internal import MartletClient
internal import MartletPlatform

/// Makes keys what they are in a dump: under their own dots where the cluster finds that safe, so
/// that contexts from before cover them, and else by new writes. A page may be written twice.
struct Import {
    let client: Martlet
    let options: Options
    private var isWriting = false

    init(client: Martlet, options: Options) {
        self.client = client
        self.options = options
    }

    /// By how much a word of a command may be larger than `value-max`.
    private static let wordSlack = 64 << 10

    /// Says up to which page the dump is written, and to which cluster. A pipe has none.
    private var markPath: String? { options.isStream ? nil : options.path + ".imported" }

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
            throw Failure.failed("\(reason); imported before that: \(progress.text)\(doubt)")
        }
    }

    private mutating func importAll(_ progress: inout Progress) async throws {
        var file = try DumpFile(options.path, for: .reading)
        let cluster = try await client.clusterID()
        let recordSizeMax = try await client.valueSizeMax() + Self.wordSlack
        var mark = options.resumes ? markPath.flatMap { try? FileSystem.readText($0) } : nil
        // Pages before the mark count once it is found, which proves that they were imported.
        var skipped = Progress()
        while let page = try file.read() {
            let place = "\(cluster) \(file.digest)"
            if mark == nil {
                isWriting = true
                let (unfit, same) = try await offer(page.keys, recordSizeMax: recordSizeMax)
                try await write(unfit)
                isWriting = false
                progress.note(newContexts: unfit.count + same)
                progress.note(page)
                // Where nothing can be written beside the dump, `--resume` begins anew.
                if let markPath { try? FileSystem.writeAtomically(place.storedBytes, to: markPath) }
            } else {
                skipped.note(page)
                if mark == place { (mark, progress) = (nil, skipped) }
            }
        }
        guard mark == nil else {
            throw Failure.failed(
                "the saved progress is for another dump or cluster: import without --resume")
        }
        if let markPath { try? FileSystem.removeFile(markPath) }
    }

    /// Returns the keys that have yet to be written, and how many were the same under other dots.
    private func offer(
        _ keys: [DumpedKey], recordSizeMax: Int
    ) async throws -> (unfit: [DumpedKey], same: Int) {
        var (offered, unfit, same) = ([DumpedKey](), [DumpedKey](), 0)
        var pipeline = Pipeline()
        for key in keys {
            guard 1...recordSizeMax ~= key.record.count else {
                unfit.append(key)
                continue
            }
            offered.append(key)
            try pipeline.command(words: ["DIMPORT", Key(key.name), key.record], on: Key(key.name))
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

    private func write(_ keys: [DumpedKey]) async throws {
        do {
            _ = try await client.insist(on: try writes(of: keys))
        } catch let error as ClientError where error.code == .invalid {
            let size = keys.lazy.flatMap(\.siblings).map(\.count).max() ?? 0
            throw Failure.failed("\(error); values here have up to \(size) bytes: see 'value-max'")
        }
    }

    /// The first write of a key replaces what is there; others stand beside it, the winner last.
    private func writes(of keys: [DumpedKey]) throws -> Pipeline {
        var pipeline = Pipeline()
        for key in keys {
            guard let oldest = key.siblings.last else { continue }
            let (name, deadline) = (Key(key.name), String(key.deadlineMs))
            let expiry: [any StoredValue] = key.deadlineMs > 0 ? ["PXAT", deadline] : []
            try pipeline.command(words: ["SET", name, oldest] + expiry, on: name)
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
