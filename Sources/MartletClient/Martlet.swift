internal import RESP

/// A client of a Martlet cluster.
///
///     let client = try Martlet("10.0.0.1", "10.0.0.2", "10.0.0.3")
///     try await client.set("greeting", to: "hello")
///     let greeting = try await client.get("greeting")
///     await client.close()
///
/// One is enough for a whole program: any number of tasks may use it at once, and their commands
/// share a connection to each node. Each command goes straight to a node that holds its key. When
/// one fails others take its place, and commands are repeated where that can do no harm.
///
/// Whatever fails throws a `ClientError` and nothing else.
///
/// It connects by itself, and again whenever that is needed. Copies share connections; they are
/// closed by `close()`, or with the last copy.
public struct Martlet: Sendable {
    // No public function says `throws(ClientError)`: of errors of a known type, a `catch` with a
    // condition makes compilers fail that people use today (swiftlang/swift#89577).

    let carrier: any Carrier

    /// How long a call may take, all its attempts together.
    public let timeout: Duration

    /// Connects to the cluster that has these nodes, each written as `host`, `host:port` or
    /// `[ipv6]:port`. One that is up is enough to find the others.
    public init(_ nodes: String..., password: String? = nil) throws {
        var configuration = Configuration(nodes: nodes)
        configuration.password = password
        try self.init(configuration)
    }

    public init(_ configuration: Configuration) throws {
        let settings = try configuration.settings()
        do {
            let network = try Network(settings, configuration.observer)
            carrier = configuration.observer?.observing(network) ?? network
        } catch {
            throw ClientError(.busy, "the system refuses: \(error)", .notDone)
        }
        timeout = configuration.timeout
    }

    init(carrier: any Carrier, timeout: Duration = .seconds(5)) {
        self.carrier = carrier
        self.timeout = timeout
    }

    /// The same client for calls that may take longer, or must not take so long.
    ///
    ///     try await client.with(timeout: .milliseconds(50)).get("greeting")
    public func with(timeout: Duration) -> Martlet {
        Martlet(carrier: carrier, timeout: timeout)
    }

    /// Waits until all calls under way are answered, then closes all connections. Calls that come
    /// later fail with `ClientError.Code.closed`.
    public func close() async { await carrier.close() }

    // MARK: Sending

    /// Sends a command that changes nothing.
    ///
    /// - Parameter key: whose replicas are asked first.
    func read(
        _ words: [any StoredValue], on key: Key? = nil
    ) async throws(ClientError) -> RESP.Reply {
        let command = Command(words.map(\.storedBytes), key: key?.bytes, isRead: true)
        return try await carrier.carry(command, within: timeout)
    }

    func write(
        _ words: [any StoredValue], on key: Key? = nil
    ) async throws(ClientError) -> RESP.Reply {
        let command = Command(words.map(\.storedBytes), key: key?.bytes)
        return try await carrier.carry(command, within: timeout)
    }
}
