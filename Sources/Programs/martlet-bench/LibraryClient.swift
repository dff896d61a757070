internal import MartletClient
internal import MartletEssentials
internal import MartletPlatform

/// One caller of MartletClient: a task that makes a call, or sends a pipeline, and then the next.
/// All of a driver share one client, as the tasks of a program would. Confined to its loop.
final class LibraryClient: Client {
    /// Has the task run on the driver's loop, and so be the only one that looks at the driver.
    private actor Caller {
        private let loop: EventLoop
        private let owner: Confined<LibraryClient>

        init(_ owner: Confined<LibraryClient>, _ loop: EventLoop) {
            self.owner = owner
            self.loop = loop
        }

        nonisolated var unownedExecutor: UnownedSerialExecutor {
            unsafe loop.asUnownedSerialExecutor()
        }

        func greet() async { await owner.value.greet() }
        func work() async { await owner.value.work() }
    }

    var isWaiting = false
    private unowned let driver: Driver
    private let client: Martlet
    private lazy var caller = Caller(Confined(self, to: driver.loop), driver.loop)
    /// What is under way; empty while there is no task.
    private var batch: [WorkloadOperation] = []
    // Kept for their memory.
    private var keyBytes: [UInt8] = []
    private var valueBytes: [UInt8] = []

    init(_ driver: Driver, _ client: Martlet) {
        self.driver = driver
        self.client = client
    }

    func connect() { Task { [caller] in await caller.greet() } }

    func pump(nowNs: UInt64) {
        guard batch.isEmpty, fill(nowNs: nowNs) else { return }
        Task { [caller] in await caller.work() }
    }

    /// The library has its own time-outs.
    func expire(unansweredSince deadlineNs: UInt64) {}

    private func greet() async {
        do {
            try await client.ping()
            driver.status.clientReady()
        } catch {
            driver.status.fail("\(error)")
        }
    }

    private func fill(nowNs: UInt64) -> Bool {
        batch.removeAll(keepingCapacity: true)
        while batch.count < driver.options.pipeline,
            let operation = driver.take(for: self, nowNs: nowNs)
        {
            batch.append(operation)
        }
        return !batch.isEmpty
    }

    private func work() async {
        var nowNs: UInt64
        repeat {
            let responses: [Response]
            do {
                responses =
                    try await batch.count == 1 ? [call(batch[0])] : client.execute(pipeline())
            } catch {
                let error = error as? ClientError ?? ClientError(.misuse, "\(error)", .notDone)
                responses = batch.map { _ in .error(error) }
            }
            nowNs = SystemClock.monotonicNs()
            for (operation, response) in zip(batch, responses) { note(operation, response, nowNs) }
        } while fill(nowNs: nowNs)
    }

    // MARK: Operations

    static let kinds: [OperationKind] = [.get, .set, .insert, .increment, .delete]

    private func call(_ operation: WorkloadOperation) async throws -> Response {
        let key = key(of: operation)
        switch operation.kind {
        case .get: return try await client.get(key, as: [UInt8].self).map { .bytes($0) } ?? .null
        case .set, .insert: try await client.set(key, to: value(of: operation))
        case .increment: try await client.incr(key)
        case .delete: try await client.del(key)
        case .readModifyWrite, .getMany, .setMany, .ping, .swap:
            invariant(false, "not among the kinds")
        }
        return .boolean(true)
    }

    private func pipeline() -> Pipeline {
        var pipeline = Pipeline()
        for operation in batch {
            let key = key(of: operation)
            switch operation.kind {
            case .get: pipeline.get(key)
            case .set, .insert: pipeline.set(key, to: value(of: operation))
            case .increment: pipeline.incr(key)
            case .delete: pipeline.del(key)
            case .readModifyWrite, .getMany, .setMany, .ping, .swap:
                invariant(false, "not among the kinds")
            }
        }
        return pipeline
    }

    private func key(of operation: WorkloadOperation) -> Key {
        keyBytes.removeAll(keepingCapacity: true)
        driver.writer.appendKey(of: operation, to: &keyBytes)
        return Key(keyBytes)
    }

    private func value(of operation: WorkloadOperation) -> [UInt8] {
        let (values, key, version) = (driver.writer.values, operation.key, operation.version)
        valueBytes.removeAll(keepingCapacity: true)
        values.append(
            key: key, version: version, size: values.size(key: key, version: version),
            to: &valueBytes)
        return valueBytes
    }

    private func note(_ operation: WorkloadOperation, _ response: Response, _ nowNs: UInt64) {
        switch response {
        case .error(let error):
            let code = error.code.rawValue + (error.outcome == .unknown ? " (outcome unknown)" : "")
            return driver.failed(operation, code: code, nowNs: nowNs)
        case .null: driver.readNothing()
        case .bytes(let value) where operation.kind == .get && driver.options.verifies:
            if !driver.writer.values.isValid(value.span, in: value.indices, key: operation.key) {
                driver.readWrongValue()
            }
        case .bytes, .integer, .double, .boolean, .array, .map: break
        }
        driver.succeeded(operation, nowNs: nowNs)
    }
}

extension Options {
    static let balancings: KeyValuePairs<String, Balancing> = [
        "two-choices": .powerOfTwoChoices, "least-outstanding": .leastOutstanding,
        "lowest-latency": .lowestLatency, "round-robin": .roundRobin, "random": .random,
        "weighted": .weighted, "dynamic-weights": .dynamicWeights, "hash": .hash,
        "bounded-hash": .boundedHash,
    ]

    func makeLibraryClient() throws -> Martlet {
        var configuration = Martlet.Configuration(nodes: servers.map(\.description))
        configuration.user = user
        configuration.password = password
        configuration.timeout = .seconds(timeoutSeconds)
        configuration.followsRing = isCluster
        if tls.isEnabled {
            configuration.tls = Martlet.TLS(
                caFile: tls.caFile, certificateFile: tls.certificateFile,
                keyFile: tls.keyFile, serverName: tls.serverName,
                verifiesServer: tls.verifiesServer)
        }
        if let balancing { configuration.balancing = balancing }
        let client = try Martlet(configuration)
        return usesTokens ? client.once() : client
    }
}
