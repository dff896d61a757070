internal import MartletClient
internal import MartletCommands
internal import MartletRESP

/// What the cluster accepts. A node closes the connection of a client that exceeds these limits.
struct ServerLimits {
    /// By how much an argument may be larger than `value-max`.
    private static let argumentSlack = 64 << 10
    /// The most that RESP adds to an argument.
    private static let argumentOverhead = 16

    let valueSizeMax: Int
    let commandSizeMax: Int

    init(of client: Martlet) async throws {
        valueSizeMax = try await client.sizeSetting("proto-max-bulk-len")
        commandSizeMax = try await client.sizeSetting("client-query-buffer-limit")
    }

    var argumentSizeMax: Int { valueSizeMax + Self.argumentSlack }

    func accepts(_ write: OrderedWrites.Write) -> Bool {
        let sizes = write.arguments.map(\.count)
        return sizes.count <= RequestLimits().argumentCountMax
            && sizes.allSatisfy { $0 <= argumentSizeMax }
            && sizes.reduce(0) { $0 + $1 + Self.argumentOverhead } <= commandSizeMax
            && write.keys.allSatisfy { $0.count <= KeyRequest.keySizeMax }
    }
}
