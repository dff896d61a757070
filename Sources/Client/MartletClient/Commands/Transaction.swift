internal import MartletEssentials
internal import MartletRESP

extension Martlet {
    /// Executes the commands between `MULTI` and `EXEC`, and returns a response for each.
    ///
    /// A command that fails has a ``Response/error(_:)`` and does not undo the others. An error is
    /// thrown if the transaction fails as a whole. See <doc:Transactions> for what is isolated.
    public func transaction(_ commands: Pipeline) async throws -> [Response] {
        try await Transaction(self).run(commands)
    }

    /// Check-and-set with `WATCH`: `body` reads and fills a transaction, which is executed only if
    /// none of `keys` has changed meanwhile.
    ///
    ///     try await client.watch("balance") { reader, transaction in
    ///         let balance = try await reader.get("balance", as: Int.self) ?? 0
    ///         transaction.set("balance", to: 2 * balance)
    ///     }
    ///
    /// After a conflict or a retryable error `body` runs again, until the client's timeout has
    /// passed or `attemptsMax` is reached; then the last error is thrown, such as
    /// `ClientError.Code.conflict`. If `body` throws anything else, nothing is executed. A command
    /// that fails within the transaction is thrown, with the outcome of all writes together.
    ///
    /// - Parameter body: gets a client that only reads, on the watch's own connection, and is valid
    ///   until `body` returns.
    /// - Returns: what `body` returned in the attempt that succeeded, and a response for each
    ///   command of its transaction.
    @discardableResult
    public func watch<Value>(
        _ keys: Key..., attemptsMax: Int = .max,
        body: (_ reader: Martlet, _ transaction: inout Pipeline) async throws -> Value
    ) async throws -> (value: Value, responses: [Response]) {
        try await watch(keys, attemptsMax: attemptsMax, body: body)
    }

    /// The same, with the keys in a list.
    @discardableResult
    public func watch<Value>(
        _ keys: [Key], attemptsMax: Int = .max,
        body: (_ reader: Martlet, _ transaction: inout Pipeline) async throws -> Value
    ) async throws -> (value: Value, responses: [Response]) {
        try await Transaction(self).watch(keys, attemptsMax: attemptsMax, body)
    }
}

/// Runs one transaction on a leased connection, again after each failure that has changed nothing.
struct Transaction {
    private static let afterConflict = Backoff(firstNs: 1_000_000, mostNs: 100_000_000)
    private static let afterFailure = Backoff(firstNs: 20_000_000, mostNs: 500_000_000)
    /// Enough for a node that refuses everything to be ejected, and another to be tried.
    private static let failuresMax = 8

    private let client: Martlet
    private let deadline: ContinuousClock.Instant

    init(_ client: Martlet) {
        self.client = client
        deadline = .now + .nanoseconds(client.timeout.clampedNs)
    }

    func run(_ commands: Pipeline) async throws -> [Response] {
        guard commands.count > 0 else { return [] }
        return try await retrying(attemptsMax: .max) {
            let lease = Lease(.only, consistency: client.options)
            return try await commit(commands, lease, within: deadline - .now)
        }
    }

    func watch<Value>(
        _ keys: [Key], attemptsMax: Int, _ body: (Martlet, inout Pipeline) async throws -> Value
    ) async throws -> (value: Value, responses: [Response]) {
        guard let first = keys.first, attemptsMax > 0 else {
            throw ClientError(.misuse, "watch needs at least one key and one attempt", .notDone)
        }
        return try await retrying(attemptsMax: attemptsMax) {
            var lease = Lease(.first, consistency: client.options)
            defer { client.carrier.release(lease.id) }
            var watch = Command(
                ["WATCH".storedBytes] + keys.map(\.bytes), key: first.bytes, isRead: true)
            watch.lease = lease
            _ = try await client.carrier.carry(watch, within: client.timeout).status()
            lease.role = .later
            var reader = client
            reader.carrier = WatchReader(base: client.carrier, lease: lease)
            var commands = Pipeline()
            let value = try await body(reader, &commands)
            let responses = try await commit(commands, lease, within: client.timeout)
            if let failure = commands.failure(in: responses) { throw failure }
            return (value, responses)
        }
    }

    private func commit(
        _ commands: Pipeline, _ lease: Lease, within timeout: Duration
    ) async throws(ClientError) -> [Response] {
        guard client.tokens == nil || commands.isRead else {
            throw ClientError(.misuse, "a transaction cannot use idempotency tokens", .notDone)
        }
        var command = commands.transaction
        command.lease = lease
        let replies = try await client.carrier.carry(command, within: timeout).items()
        guard replies.count == commands.count + 2, let result = replies.last else {
            throw .unexpected("\(replies.count) replies to \(commands.count + 2) commands")
        }
        // A command that cannot be queued aborts the transaction, and has the better message.
        for case .error(let text) in replies.dropLast() {
            let error = ClientError(node: text, isRead: true)
            let isAborted = replies[0] == .ok && result.isError || replies.allSatisfy(\.isError)
            throw isAborted ? error : ClientError(error.code, error.message, .unknown)
        }
        if case .error(let text) = result { throw ClientError(node: text, isRead: commands.isRead) }
        guard result != .null, result != .nullArray else {
            throw ClientError(.conflict, "a watched key was changed", .notDone, isRetryable: true)
        }
        let responses = try result.items().map { Response($0, isRead: commands.isRead) }
        guard responses.count == commands.count else {
            throw .unexpected("\(responses.count) results for \(commands.count) commands")
        }
        if let failure = commands.failure(in: responses), failure.isRetryable { throw failure }
        return responses
    }

    private func retrying<Value>(
        attemptsMax: Int, _ attempt: () async throws -> Value
    ) async throws -> Value {
        var random = SeededRandom(seed: .random(in: 0 ... .max))
        var (conflicts, failures) = (0, 0)
        while true {
            do {
                return try await attempt()
            } catch let error as ClientError where error.isRetryable {
                if error.code == .conflict { conflicts += 1 } else { failures += 1 }
                let pause = Duration.nanoseconds(
                    error.code == .conflict
                        ? Self.afterConflict.pauseNs(after: conflicts, using: &random)
                        : Self.afterFailure.pauseNs(after: failures, using: &random))
                // The next attempt needs some time, too: a timeout would leave its outcome unknown.
                guard conflicts + failures < attemptsMax, failures < Self.failuresMax,
                    deadline - ContinuousClock.now > pause + pause
                else { throw error }
                // A cancelled sleep ends early, and the next attempt then fails as cancelled.
                try? await Task.sleep(for: pause)
            }
        }
    }
}

/// Carries the reads of a watch over its connection, so that the node which checks the watched keys
/// also supplies their values.
private struct WatchReader: Carrier {
    let base: any Carrier
    let lease: Lease

    /// Without a table no call is divided among nodes.
    var slots: SlotTable? { nil }

    func carry(
        _ command: Command, within timeout: Duration
    ) async throws(ClientError) -> MartletRESP.Reply {
        // `WATCH` and `EXEC` would change the state of the connection.
        guard command.isRead, !["WATCH", "EXEC"].contains(command.name) else {
            throw ClientError(
                .misuse,
                "cannot send \(command.name) inside watch: add writes to the transaction",
                .notDone)
        }
        var command = command
        command.lease = lease
        return try await base.carry(command, within: timeout)
    }

    func release(_ lease: Lease.ID) { base.release(lease) }
    func setHello(_ hello: [UInt8]) { base.setHello(hello) }
    func close() async { await base.close() }
}
