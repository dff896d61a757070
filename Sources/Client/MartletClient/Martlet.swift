internal import MartletRESP

/// A client of a Martlet cluster.
///
///     let client = try Martlet("10.0.0.1", "10.0.0.2", "10.0.0.3")
///     try await client.set("greeting", to: "hello")
///     let greeting = try await client.get("greeting")
///     await client.close()
///
/// One is enough for a whole program: any number of tasks may use it at once, and their commands
/// share the connections to each node. Each command goes straight to a node that holds its key.
/// When one fails others take its place, and commands are repeated where that can do no harm.
///
/// Whatever fails throws a `ClientError` and nothing else.
///
/// It connects by itself, and again whenever that is needed. Copies share connections; they are
/// closed by `close()`, or with the last copy.
public struct Martlet: Sendable {
    // No public function says `throws(ClientError)`: of errors of a known type, a `catch` with a
    // condition makes compilers fail that people use today (swiftlang/swift#89577).

    var carrier: any Carrier
    /// See `Configuration.user`.
    private var user: String?

    /// How long a call may take, all its attempts together.
    public private(set) var timeout: Duration
    /// Whether `with(timeout:)` has set it, which no `Consistency.timeout` overrides.
    private var isTimeoutExplicit = false
    /// The quorums of the connections: see `Configuration.consistency`.
    private var configured = Consistency()
    /// The quorums of this copy's commands.
    private(set) var consistency = Consistency()
    /// See `Command.finalCode`.
    var finalCode: ClientError.Code?
    /// What nodes are told with each command on keys: see `with(consistency:)`.
    private(set) var options: [[UInt8]] = []
    /// Has the token for each write: see `once(_:)`.
    var tokens: (@Sendable () -> IdempotencyToken)?

    /// Connects to the cluster that has these nodes, each written as `host`, `host:port` or
    /// `[ipv6]:port`. One that is up is enough to find the others.
    public init(_ nodes: String..., password: String? = nil) throws {
        var configuration = Configuration(nodes: nodes)
        configuration.password = password
        try self.init(configuration)
    }

    /// Connects as an ACL user.
    public init(_ nodes: String..., user: String, password: String?) throws {
        var configuration = Configuration(nodes: nodes)
        (configuration.user, configuration.password) = (user, password)
        try self.init(configuration)
    }

    public init(_ configuration: Configuration) throws {
        user = configuration.user
        let settings = try configuration.settings()
        let transport = try configuration.makeTransport()
        do {
            let network = try SocketCarrier(settings, configuration.observer, transport)
            carrier = configuration.observer?.observing(network) ?? network
        } catch {
            throw ClientError(.busy, "cannot start the client: \(error)", .notDone)
        }
        timeout = configuration.timeout
        (configured, consistency) = (configuration.consistency, configuration.consistency)
    }

    init(carrier: any Carrier, timeout: Duration = .seconds(5)) {
        self.carrier = carrier
        self.timeout = timeout
    }

    /// The same client for calls that may take longer, or must not take so long.
    ///
    ///     try await client.with(timeout: .milliseconds(50)).get("greeting")
    ///
    /// It takes precedence over any ``Consistency/timeout``, in whichever order they are given.
    public func with(timeout: Duration) -> Martlet {
        var client = self
        (client.timeout, client.isTimeoutExplicit) = (timeout, true)
        return client
    }

    /// The same client, with other quorums for the commands that name their keys.
    ///
    ///     try await client.with(consistency: Consistency(w: .all, dw: .all)).incr("paid")
    public func with(consistency: Consistency) -> Martlet {
        var client = patient(consistency)
        client.consistency = consistency.filled(from: configured)
        client.options = consistency.allWords.map(\.storedBytes)
        return client
    }

    /// The same client, whose writes carry an idempotency token: they are sent again, to another
    /// node, when an answer is lost or late, and still take effect at most once.
    ///
    ///     try await client.once().incr("orders")
    ///
    /// That costs nodes several times what the write alone does: see <doc:Promises>.
    ///
    /// - Parameter token: for one write that the program repeats by itself, after its own restart,
    ///   say. Without it each write gets a new one.
    public func once(_ token: IdempotencyToken? = nil) -> Martlet {
        var client = self
        client.tokens = { token ?? IdempotencyToken() }
        return client
    }

    /// Where a node is told how long to wait, it is left the time to say what came of that.
    func patient(_ consistency: Consistency) -> Martlet {
        guard !isTimeoutExplicit, let nodeTimeout = consistency.timeout else { return self }
        var client = self
        client.timeout = nodeTimeout + .seconds(1)
        return client
    }

    /// Sets the password for the connections that this client and its copies open from now on.
    ///
    /// Open connections stay authenticated and calls in flight are not disturbed. Connections that
    /// were refused are tried again at once.
    public func setPassword(_ password: String?) {
        carrier.setHello(Configuration.hello(user: user, password: password))
    }

    /// Waits until all calls under way are answered, then closes all connections. Blocking
    /// pops, and calls that come later, fail with `ClientError.Code.closed`.
    public func close() async { await carrier.close() }

    // MARK: Sending

    /// Sends a command that changes nothing.
    ///
    /// - Parameter key: whose replicas are asked first.
    /// - Parameter more: options of `DCALL` for this command.
    func read(
        _ words: [any StoredValue], on key: Key? = nil, options more: [[UInt8]] = []
    ) async throws(ClientError) -> MartletRESP.Reply {
        let command = Command(
            words.map(\.storedBytes), options: key == nil ? [] : options + more, key: key?.bytes,
            isRead: true)
        return try await send(command)
    }

    func write(
        _ words: [any StoredValue], on key: Key? = nil
    ) async throws(ClientError) -> MartletRESP.Reply {
        guard key != nil || tokens == nil else {
            throw ClientError(.misuse, "a write with an idempotency token needs a key", .notDone)
        }
        let options = key == nil ? [] : options + (tokens?().words ?? [])
        var command = Command(words.map(\.storedBytes), options: options, key: key?.bytes)
        command.hasToken = tokens != nil
        return try await send(command)
    }

    /// Sends a command, on a connection of its own if its reply can hold many values.
    func send(_ command: consuming Command) async throws(ClientError) -> MartletRESP.Reply {
        if command.valueCount > BatchWindow.initial { command.lease = Lease(.only) }
        command.finalCode = finalCode
        return try await carrier.carry(command, within: timeout)
    }
}
