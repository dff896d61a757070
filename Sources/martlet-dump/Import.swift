internal import MartletClient
internal import Platform

/// Writes the keys of a dump as new writes: a context names the members of the cluster that it
/// comes from, and would mean something else here. So a page may be written twice.
struct Import {
    let client: Martlet
    let options: Options

    /// Says up to which page the dump is written, and to which cluster. A pipe has none.
    private var markPath: String? { options.isStream ? nil : options.path + ".imported" }

    func run(_ progress: inout Progress) async throws {
        var file = try DumpFile(options.path, for: .reading)
        let cluster = try await client.clusterID()
        var mark = options.resumes ? markPath.flatMap { try? FileSystem.readText($0) } : nil
        while true {
            let page = try file.read()
            let place = "\(cluster) \(file.digest)"
            if mark == nil {
                try await write(page)
                // Where nothing can be written beside the dump, `--resume` begins anew.
                if let markPath { try? FileSystem.writeAtomically(place.storedBytes, to: markPath) }
            } else if mark == place {
                mark = nil
            }
            progress.note(page)
            if page.isLast { break }
        }
        guard mark == nil else {
            throw Failure.failed(
                "what was begun was another dump, or for another cluster: import without --resume")
        }
        if let markPath { try? FileSystem.removeFile(markPath) }
    }

    private func write(_ page: DumpPage) async throws {
        do {
            _ = try await client.insist(on: try writes(of: page))
        } catch let error as ClientError where error.code == .invalid {
            let size = page.keys.lazy.flatMap(\.siblings).map(\.count).max() ?? 0
            throw Failure.failed("\(error); values here have up to \(size) bytes: see 'value-max'")
        }
    }

    /// The first write of a key replaces what is there; others stand beside it, the winner last.
    private func writes(of page: DumpPage) throws -> Pipeline {
        var pipeline = Pipeline()
        for key in page.keys {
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
