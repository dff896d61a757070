internal import MartletClient
internal import MartletCommands
internal import MartletObjects
internal import MartletPlatform
internal import MartletRESP
internal import MartletTLS

/// One version of a key of any size.
struct LargeKey {
    let name: [UInt8]
    let value: SpooledValue
    let deadlineMs: UInt64?
    /// Whether it is a document, or a string that can have siblings. `value` has none of them.
    let isPlain: Bool
}

/// Reads keys with `DDUMP`, whose reply a node streams from a snapshot. `Martlet` would hold that
/// reply in memory, so this has a connection of its own.
final class SnapshotReader {
    private static let partSize = 1 << 20
    private static let usualPort = 7379

    private let client: Martlet
    private let configuration: Martlet.Configuration
    private var connection: SourceConnection?
    /// The next one to try comes first.
    private var nodes: [String]

    /// - Parameter configuration: that of `client`.
    init(_ client: Martlet, _ configuration: Martlet.Configuration) {
        (self.client, self.configuration, nodes) = (client, configuration, configuration.nodes)
    }

    /// Nil if the key does not exist. After a failure it starts again, from a new snapshot.
    func read(_ key: Key) async throws -> LargeKey? {
        try await client.insist {
            do {
                return try read(key, from: connection ?? connect())
            } catch let outage as SourceOutage {
                connection = nil
                let known = Set(nodes)
                nodes += await client.members().filter { !known.contains($0) }
                nodes.append(nodes.removeFirst())
                throw ClientError(.tryAgain, outage.description, .notDone, isRetryable: true)
            }
        }
    }

    private func read(_ key: Key, from connection: SourceConnection) throws -> LargeKey? {
        try connection.send([["DDUMP", key]])
        guard let count = try connection.receiveArrayHeader() else {
            guard case .error(let text) = try connection.receiveAny() else { return nil }
            if CommandFailure.saysNoCommand(text) {
                throw Failure.failed("the node lacks DDUMP: use the martlet-dump of its release")
            }
            // That includes the reply limit, which applies while a node has no room for a snapshot.
            guard text.hasPrefix("NOPERM") else { throw connection.outage(text) }
            throw Failure.failed("'\(key)' cannot be read: \(text)")
        }
        var reader = try ValueListingReader(first: connection.receiveAny(), partSize: Self.partSize)
        let value = SpooledValue()
        for _ in (0..<count).dropFirst() {
            if let part = try reader.add(connection.receiveAny()) { try value.append(part) }
        }
        for part in try reader.finish() { try value.append(part) }
        guard value.last != nil else { return nil }
        return LargeKey(
            name: key.bytes, value: value, deadlineMs: reader.expiryMs, isPlain: reader.isPlain)
    }

    private func connect() throws -> SourceConnection {
        guard
            let address = SocketAddress(nodes[0]) ?? SocketAddress("\(nodes[0]):\(Self.usualPort)")
        else { throw SourceOutage(description: "'\(nodes[0])' is not an address") }
        let tls = try configuration.tls.map {
            TLSClient(
                try TLSContext(
                    certificateFile: $0.certificateFile, keyFile: $0.keyFile, caFile: $0.caFile),
                serverName: $0.serverName, verifiesServer: $0.verifiesServer)
        }
        // `AUTH` without a name fails where the default user has no password.
        let user = configuration.user ?? configuration.password.map { _ in "default" }
        let made = try SourceConnection(
            to: address, user: user?.storedBytes, password: configuration.password?.storedBytes,
            tls: tls, timeoutMs: UInt64(configuration.timeout / .milliseconds(1)))
        try made.select(UInt64(configuration.database))
        if case let quorums = configuration.consistency.allWords, !quorums.isEmpty {
            try made.send([["CONSISTENCY"] + quorums])
            _ = try made.receive("CONSISTENCY")
        }
        connection = made
        return made
    }
}
