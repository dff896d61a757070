internal import MartletClient
internal import MartletPlatform

/// Sends writes in pipelines, so that those on one key take effect in order and at most once.
///
/// A pipeline is divided among nodes by each command's first key. So a command with several keys
/// never shares a pipeline with another command on any of them.
struct OrderedWrites {
    struct Write {
        /// What it adds to the progress when it succeeds.
        enum Tally { case key(valueSize: Int), command, nothing }

        var arguments: [[UInt8]]
        /// At least one.
        var keys: [[UInt8]]
        var tally = Tally.nothing
        /// Whether it restores a stream: see `Martlet.insist(replacing:on:)`.
        var isStream = false
    }

    private static let countMax = 500
    private static let sizeMax = 8 << 20
    /// Commands on one key run one after the other, and all must finish within the timeout.
    private static let countPerKeyMax = 50
    /// Errors that are about one command. Any other ends the import.
    private static let rejectionCodes = ["ERR", "WRONGTYPE", "BUSYKEY"]

    private var client: Martlet
    private var database = 0
    /// Whether a write with an unknown outcome may be sent again: each key is only overwritten.
    var areIdempotent = false
    private var pending: [Write] = []
    private var size = 0
    private var countsByKey: [[UInt8]: Int] = [:]
    private(set) var hasRejections = false

    init(_ databases: Databases) { client = databases.client }

    var isEmpty: Bool { pending.isEmpty }

    /// Later writes go to this database, once those before them are done.
    mutating func select(_ database: Int, _ databases: Databases, _ progress: inout Progress)
        async throws
    {
        guard database != self.database else { return }
        try await flush(&progress)
        (self.database, client) = (database, try databases.client(of: database))
    }

    mutating func append(_ write: Write, _ progress: inout Progress) async throws {
        let weight = write.keys.count > 1 ? Self.countPerKeyMax : 1
        if write.keys.contains(where: { countsByKey[$0, default: 0] + weight > Self.countPerKeyMax }
        ) {
            try await flush(&progress)
        }
        pending.append(write)
        for key in write.keys { countsByKey[key, default: 0] += weight }
        size += write.arguments.reduce(0) { $0 + $1.count }
        if pending.count >= Self.countMax || size >= Self.sizeMax { try await flush(&progress) }
    }

    mutating func flush(_ progress: inout Progress) async throws {
        let client = client
        try await client.insist { try await attempt(&progress) }
        (size, countsByKey) = (0, [:])
    }

    /// Throws a `ClientError` if the writes that are still pending can be retried.
    private mutating func attempt(_ progress: inout Progress) async throws {
        var pipeline = Pipeline()
        for write in pending {
            try pipeline.command(words: write.arguments, on: Key(write.keys[0]))
        }
        let results = zip(pending, try await client.execute(pipeline))
        pending = []
        var delayed: (keys: Set<[UInt8]>, error: ClientError?) = ([], nil)
        for (write, response) in results {
            let error = response.error
            if let error, error.isRetryable || areIdempotent && error.outcome == .unknown {
                if write.isStream, error.outcome == .unknown {
                    try await client.readAllReplicas(of: write.keys)
                }
                pending.append(write)
                delayed.keys.formUnion(write.keys)
                delayed.error = error
            } else if let earlier = delayed.error, !delayed.keys.isDisjoint(with: write.keys) {
                throw Failure.failed("\(earlier), and a later command on the key ran before it")
            } else if let error {
                guard error.outcome == .notDone, Self.rejectionCodes.contains(error.code.rawValue)
                else { throw Failure.failed(error.localizedDescription) }
                hasRejections = true
                let name = String(decoding: write.arguments[0], as: UTF8.self).uppercased()
                progress.omissions.note("\(name) rejected with \(error)", name: write.keys[0])
            } else {
                progress.note(write.tally)
            }
        }
        if let error = delayed.error { throw error }
    }
}

extension OrderedWrites.Write {
    static func deleting(_ key: [UInt8]) -> Self {
        Self(arguments: ["DEL".storedBytes, key], keys: [key])
    }
}
