/// Jobs on all keys of the cluster. The nodes work in parallel, and only results travel.
///
/// A job may take longer than the client's timeout. Cancelling the task cancels the job.
extension Martlet {
    private static let jobPauseMsMax = 200

    /// Counts the keys and their bytes, and sums and ranks one measure of them.
    ///
    /// - Parameters:
    ///   - query: the keys.
    ///   - measure: what is summed and ranked.
    ///   - top: the number of keys to rank, at most 1,000.
    ///   - delimiter: an ASCII character. Keys are grouped by what comes up to it.
    ///   - depth: which of a key's delimiters ends its prefix.
    ///   - progress: called a few times a second.
    /// - Returns: totals that cover every write acknowledged before the call.
    /// - Throws: a ``ClientError`` that names the missing slots, if some cannot be read.
    public func aggregate(
        _ query: KeyQuery = KeyQuery(), of measure: KeyAggregate.Measure = .size, top: Int = 0,
        groupedBy delimiter: Character? = nil, depth: Int = 1,
        progress: @Sendable (JobStatus) -> Void = { _ in }
    ) async throws -> KeyAggregate {
        var words = ["AGGREGATE", "MATCH", query.pattern, "OF", measure.rawValue, "TOP", "\(top)"]
        if let delimiter { words += ["GROUP", String(delimiter), "DEPTH", "\(depth)"] }
        return try KeyAggregate(await runJob(words + query.options, progress))
    }

    /// Calls the Lua function `map` with each key, and combines the results in any order with
    /// `reduce`. Returns the result as JSON text.
    public func mapReduce(
        _ query: KeyQuery = KeyQuery(), map: String, reduce: String,
        progress: @Sendable (JobStatus) -> Void = { _ in }
    ) async throws -> String {
        let words = ["MAPREDUCE", map, reduce, "MATCH", query.pattern] + query.options
        guard let text = try await runJob(words, progress)["value"]?.text else {
            throw ClientError.unexpected("no 'value'")
        }
        return text
    }

    /// Deletes the keys, and returns their number. A dry run only counts them.
    @discardableResult
    public func deleteAll(
        _ query: KeyQuery, isDryRun: Bool = false,
        progress: @Sendable (JobStatus) -> Void = { _ in }
    ) async throws -> Int {
        let words = ["DELETE", query.pattern] + query.options + (isDryRun ? ["DRYRUN"] : [])
        return try await runJob(words, progress).count("keys")
    }

    /// Sets a TTL on the keys, and returns their number. A dry run only counts them.
    @discardableResult
    public func expireAll(
        _ query: KeyQuery, seconds: Int, isDryRun: Bool = false,
        progress: @Sendable (JobStatus) -> Void = { _ in }
    ) async throws -> Int {
        let words = ["EXPIRE", query.pattern, "\(seconds)"] + query.options
        return try await runJob(words + (isDryRun ? ["DRYRUN"] : []), progress).count("keys")
    }

    /// The running and recent jobs that the user may see.
    public func jobs() async throws -> [JobStatus] {
        try await (command("DKEYS", "JOBS", isRead: true).items ?? []).map { try JobStatus($0) }
    }

    /// Cancels a job, unless it has ended.
    public func cancelJob(_ id: String) async throws {
        _ = try await command("DKEYS", "CANCEL", id, isRead: true)
    }

    /// The most read and the most written keys, with estimates of their requests a second.
    public func hotKeys(count: Int = 10) async throws -> (reads: [RankedKey], writes: [RankedKey]) {
        let map = try await command("DKEYS", "HOT", count, isRead: true)
        return (
            try RankedKey.list(map["reads"], by: "per_second"),
            try RankedKey.list(map["writes"], by: "per_second")
        )
    }

    private func runJob(_ words: [String], _ progress: (JobStatus) -> Void) async throws -> Response
    {
        let isRead = !["DELETE", "EXPIRE"].contains(words[0])
        let started = try await command(words: ["DKEYS"] + words + ["ASYNC"], isRead: isRead)
        guard let id = started.text else { throw ClientError.unexpected("no job ID") }
        var pauseMs = 0
        while true {
            let status: Response
            do {
                pauseMs = min(pauseMs + 10, Self.jobPauseMsMax)
                try await Task.sleep(for: .milliseconds(pauseMs))
                status = try await command("DKEYS", "STATUS", id, isRead: true)
            } catch {
                // If this fails too, the job runs to its end.
                _ = try? await Task { try await self.cancelJob(id) }.value
                guard !isRead else { throw error }
                throw ClientError.partlyDone(
                    (error as? ClientError)?.code ?? .cancelled,
                    "job \(id) was interrupted: \(error)")
            }
            if let text = status["error"]?.text { throw ClientError(node: text, isRead: isRead) }
            progress(try JobStatus(status))
            if let result = status["result"], result != .null { return result }
        }
    }
}
