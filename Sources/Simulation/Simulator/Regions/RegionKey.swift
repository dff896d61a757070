internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords

/// The keyspaces of the clients that use all regions: `q`, and then the raw value.
enum RegionKey: UInt8, CaseIterable {
    /// Sets: see `RegionClients`.
    case local = 0x6C
    case each = 0x65
    case global = 0x67
    case changing = 0x73
    /// See `HotKey`.
    case hot = 0x68
    /// See `LocalTransactions`.
    case pairs = 0x74

    static let sets: [RegionKey] = [.local, .each, .global, .changing]
    private static let letter = UInt8(ascii: "q")

    init?(_ key: ObjectKey) {
        guard key.bytes.count > 1, key.bytes[0] == Self.letter else { return nil }
        self.init(rawValue: key.bytes[1])
    }

    var prefix: [UInt8] { [Self.letter, rawValue] }

    func name(_ suffix: String) -> String { String(decoding: prefix, as: UTF8.self) + suffix }

    var keyspace: TopologyChange {
        var quorums = Quorums()
        if self == .each { quorums.w = .each }
        return .setKeyspace(
            prefix: prefix, quorums, mode: self == .pairs ? .mode(.ordered) : nil,
            atomicity: self == .pairs ? .strict : nil,
            scope: .scope(self == .global ? .global : .local))
    }
}
