internal import MartletClient
internal import MartletPlatform

extension Martlet {
    /// Long enough for a node that has failed to be noticed.
    private static let pausesMs = [100, 500, 1000, 2000, 4000, 8000]

    func clusterID() async throws -> String {
        let field = "cluster_id:"
        do {
            let info = try await with(timeout: .seconds(5)).command(
                "INFO", "everything", isRead: true)
            let line = info.text?.split(whereSeparator: \.isNewline).first { $0.hasPrefix(field) }
            guard let line else { throw Failure.failed("the server is not a Martlet node") }
            return String(line.dropFirst(field.count))
        } catch let error as ClientError where error.code == .timedOut {
            throw Failure.failed("\(error.message) (is that a node's client port? see --node)")
        }
    }

    func sizeSetting(_ name: String) async throws -> Int {
        let setting = try await command("CONFIG", "GET", name, isRead: true)
        let value = setting[name] ?? setting.items?.last
        guard let size = value?.text.flatMap({ Int($0) }) else {
            throw Failure.failed("the server did not report its '\(name)'")
        }
        return size
    }

    /// Sends commands that do no harm when they are repeated, until all of them succeed in one go.
    func insist(on pipeline: Pipeline) async throws -> [Response] {
        try await insist {
            let responses = try await execute(pipeline)
            for case .error(let error) in responses { throw error }
            return responses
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
