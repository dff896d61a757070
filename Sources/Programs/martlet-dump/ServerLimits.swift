internal import MartletClient
internal import MartletCommands
internal import MartletObjects
internal import MartletRDB
internal import MartletRESP

/// What the cluster accepts. A node closes the connection of a client that exceeds these limits.
struct ServerLimits {
    /// By how much an argument may be larger than `value-max`.
    private static let argumentSlack = 64 << 10
    /// The most that RESP adds to an argument.
    private static let argumentOverhead = 16
    /// How many times as large a collection of the shortest elements is here as in Redis.
    private static let growthMax = 128

    let valueSizeMax: Int
    /// Of a string that is written in parts.
    let stringSizeMax: Int
    let collectionSizeMax: Int
    let commandSizeMax: Int

    init(of client: Martlet) async throws {
        valueSizeMax = try await client.sizeSetting("proto-max-bulk-len")
        // Earlier releases limit collections by `value-max`.
        collectionSizeMax = try await client.sizeSetting("collection-max", else: valueSizeMax)
        commandSizeMax = try await client.sizeSetting("client-query-buffer-limit")
        let level = try? await client.infoFields()["feature_level"].flatMap { Int($0) }
        stringSizeMax =
            level ?? 0 >= 6 ? SparseString.sizeMax(valueSizeMax: valueSizeMax) : valueSizeMax
    }

    /// For a user who may not ask: the default of `value-max`, for all sizes.
    static let assumed = ServerLimits(sizeMax: 16 << 20)

    private init(sizeMax: Int) {
        (valueSizeMax, collectionSizeMax) = (sizeMax, sizeMax * Self.growthMax)
        (commandSizeMax, stringSizeMax) = (sizeMax, sizeMax)
    }

    /// Whether the cluster stores every value of this type that takes so many bytes in Redis.
    func surelyHolds(type: String, size: Int) -> Bool {
        size <= valueSizeMax && (type == "string" || size <= collectionSizeMax / Self.growthMax)
    }

    var argumentSizeMax: Int { valueSizeMax + Self.argumentSlack }

    /// Whether the cluster stores a value of this size.
    func fits(_ value: Value) -> Bool {
        if case .string(let bytes) = value { return bytes.count <= valueSizeMax }
        if case .sparseString(let string) = value, string.count > stringSizeMax { return false }
        if case .document = value { return value.storedSize <= valueSizeMax }
        return value.storedSize <= collectionSizeMax
    }

    /// Whether one `RESTORE` will do. A stream's payload may expand too far, and a sparse string
    /// may be stored with its zeros.
    func unpacks(_ value: Value) -> Bool {
        if case .sparseString = value { return false }
        guard case .stream = value else { return true }
        let limits = DumpPayload.CommandLimits(valueSizeMax: valueSizeMax)
        return (try? DumpPayload.decode(DumpPayload.encode(value), sizeMax: .max, command: limits))
            != nil
    }

    func accepts(_ write: OrderedWrites.Write) -> Bool {
        let sizes = write.arguments.map(\.count)
        return sizes.count <= RequestLimits().argumentCountMax
            && sizes.allSatisfy { $0 <= argumentSizeMax }
            && sizes.reduce(0) { $0 + $1 + Self.argumentOverhead } <= commandSizeMax
            && write.keys.allSatisfy { $0.count <= KeyRequest.keySizeMax }
    }
}
