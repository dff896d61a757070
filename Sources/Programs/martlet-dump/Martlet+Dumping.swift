internal import MartletClient
internal import MartletPlatform

extension Martlet {
    /// Long enough for a node that has failed to be noticed.
    private static let pausesMs = [100, 500, 1000, 2000, 4000, 8000]

    /// The fields of `INFO`, by name.
    func infoFields() async throws -> [String: String] {
        do {
            let info = try await with(timeout: .seconds(5)).command(
                "INFO", "everything", isRead: true)
            var fields: [String: String] = [:]
            for line in info.text?.split(whereSeparator: \.isNewline) ?? [] {
                let parts = line.split(separator: ":", maxSplits: 1).map(String.init)
                if parts.count == 2 { fields[parts[0]] = parts[1] }
            }
            return fields
        } catch let error as ClientError where error.code == .timedOut {
            throw Failure.failed("\(error.message) (is that a node's client port? see --node)")
        }
    }

    /// The members' client addresses; none if the user may not ask.
    func members() async -> [String] {
        let rows = (try? await command("CLUSTER", "SLOTS", isRead: true))?.items ?? []
        let addresses = rows.flatMap { $0.items?.dropFirst(2) ?? [] }.compactMap { node in
            guard let host = try? node.item(0).text, let port = try? node.item(1).number else {
                return String?.none
            }
            return SocketAddress(host: host, port: UInt16(clamping: port)).description
        }
        return Set(addresses).sorted()
    }

    func sizeSetting(_ name: String, else fallback: Int? = nil) async throws -> Int {
        let setting = try await command("CONFIG", "GET", name, isRead: true)
        let value = setting[name] ?? setting.items?.last
        guard let size = value?.text.flatMap(Self.bytes(in:)) ?? fallback else {
            throw Failure.failed("the server did not report its '\(name)'")
        }
        return size
    }

    /// `CONFIG GET` shows Redis' settings in bytes, and Martlet's own with a unit.
    private static func bytes(in text: String) -> Int? {
        guard let index = ["kb", "mb", "gb", "tb"].firstIndex(where: text.hasSuffix) else {
            return Int(text)
        }
        return Int(text.dropLast(2)).map { $0 << (10 * (index + 1)) }
    }

    /// Sends commands that do no harm when they are repeated, until all of them succeed in one go.
    func insist(on pipeline: Pipeline, tolerating code: ClientError.Code? = nil) async throws
        -> [Response]
    {
        try await insist {
            let responses = try await execute(pipeline)
            for case .error(let error) in responses where error.code != code { throw error }
            return responses
        }
    }

    /// Repeats `work`, which replaces keys, while it fails for a reason that may pass.
    ///
    /// An attempt with an unknown outcome may be stored on a single replica. If the next one does
    /// not see it, the two are merged later, which repeats stream entries and pushed elements. So
    /// such keys are first read from all their replicas, and the next attempt supersedes it.
    func insist(replacing keys: [[UInt8]], on work: () async throws -> Void) async throws {
        try await insist {
            do {
                try await work()
            } catch let error as ClientError where error.outcome == .unknown {
                try await readAllReplicas(of: keys)
                throw error
            }
        }
    }

    func readAllReplicas(of keys: [[UInt8]]) async throws {
        for key in keys.map({ Key($0) }) {
            do {
                _ = try await insist {
                    try await command(
                        "DCALL", "R", "ALL", "PR", "ALL", "DO", "TYPE", key, isRead: true)
                }
            } catch let error as ClientError {
                throw Failure.failed(
                    "a write of '\(key)' was interrupted, and repeating it needs all replicas "
                        + "(\(error)): once all nodes are up, run 'martletctl repair now' and "
                        + "import again")
            }
        }
    }

    /// Repeats `work`, which must be idempotent, while it fails for a reason that may pass.
    func insist<Result>(on work: () async throws -> Result) async throws -> Result {
        var pausesMs = Self.pausesMs[...]
        while true {
            do {
                return try await work()
            } catch let error as ClientError {
                guard error.isRetryable || error.outcome == .unknown,
                    let pauseMs = pausesMs.popFirst()
                else { throw error }
                try await Task.sleep(for: .milliseconds(pauseMs))
            }
        }
    }
}
