/// A version of the RDB format that this module reads.
///
/// Redis and Valkey share the format up to version 11. After that they give different meanings to
/// the same type codes, and Valkey counts from 80.
public struct RDBVersion: Sendable, Equatable {
    public let number: Int

    /// Loaded by Redis 5 and later, and by Valkey.
    public static let redis5 = RDBVersion(known: 9)
    public static let redis7 = RDBVersion(known: 10)
    /// Redis 7.4, the first with hash field expiry.
    public static let redis74 = RDBVersion(known: 12)
    /// Redis 8.8 and later read its listpacks as `ListpackFormat.new`.
    public static let redis88 = RDBVersion(known: 14)
    public static let valkey9 = RDBVersion(known: 80)
    /// Redis 8.12.
    private static let redisMax = 17

    private init(known number: Int) { self.number = number }

    init?(_ number: Int) {
        guard 0...Self.redisMax ~= number || number == Self.valkey9.number else { return nil }
        self.number = number
    }

    public var hasFieldExpiry: Bool { number >= Self.redis74.number }
    /// Whether a stream keeps what its groups' `lag` is derived from.
    public var hasStreamCounters: Bool { number >= Self.redis7.number }
    var isValkey: Bool { number >= Self.valkey9.number }
    var hasChecksum: Bool { number >= 5 }
    /// Redis leaves it out of the payloads that it sends to replicas, as for `HIMPORT`.
    var mayOmitPayloadChecksum: Bool { number >= Self.redis74.number && !isValkey }

    static let headerSize = 9

    /// The first bytes of a file, such as `REDIS0009` or `VALKEY080`.
    var header: [UInt8] {
        let (magic, digits) = (isValkey ? "VALKEY" : "REDIS", String(number))
        let zeros = String(repeating: "0", count: Self.headerSize - magic.count - digits.count)
        return Array((magic + zeros + digits).utf8)
    }

    /// The size of the vendor's name at the start of `bytes`; nil if they do not start a file.
    static func magicSize(of bytes: [UInt8]) -> Int? {
        ["REDIS", "VALKEY"].first { bytes.starts(with: $0.utf8) }?.count
    }

    init(header: [UInt8]) throws(RDBError) {
        guard let size = Self.magicSize(of: header),
            let number = Int(String(decoding: header[size...], as: UTF8.self))
        else { throw .corrupt("invalid RDB header") }
        guard let version = RDBVersion(number), version.header == header else {
            throw .unsupported("RDB version \(number)")
        }
        self = version
    }
}
