// The first byte of each item in an RDB file. Redis and Valkey define these values.

/// How a value is encoded.
enum TypeCode: UInt8 {
    case string = 0
    case list = 1
    case set = 2
    case sortedSetWithTextScores = 3
    case hash = 4
    case sortedSet = 5
    case module = 7
    case hashZipmap = 9
    case listZiplist = 10
    case setIntset = 11
    case sortedSetZiplist = 12
    case hashZiplist = 13
    case quicklistOfZiplists = 14
    case stream1 = 15
    case hashListpack = 16
    case sortedSetListpack = 17
    case quicklist = 18
    case stream2 = 19
    case setListpack = 20
    case stream3 = 21
    /// Valkey 9's hash with field expiry. Release candidates of Redis 7.4 had another layout here.
    case expiringHashByVendor = 22
    case expiringHashListpackOfCandidates = 23
    case expiringHash = 24
    case expiringHashListpack = 25
    case stream4 = 26
    case stream5 = 27
    case array = 28
    /// See `HashTemplates`. A payload has the names within the hash, and a file refers to them.
    case templateHashListpack = 29
    case templateHashListpackByID = 30
    case templateHash = 31
    case templateHashByID = 32
    /// From version 16 on. Before, some builds used this code for a rate limiter.
    case bitmap = 33
    case expiringSetListpack = 34
    case expiringSet = 35

    init(_ byte: UInt8, in version: RDBVersion) throws(RDBError) {
        guard let code = TypeCode(rawValue: byte),
            !version.isValkey || byte <= Self.expiringHashByVendor.rawValue,
            version.number >= 16 || byte < Self.bitmap.rawValue
        else { throw .unsupported("RDB type \(byte)") }
        self = code
    }
}

/// An item that is not a key.
enum Opcode: UInt8 {
    /// The next key is never evicted. It has no operands.
    case noEviction = 241
    case hashTemplate = 242
    /// In Redis, module metadata of the next key. In Valkey, a slot migration in progress.
    case keyMetadataOrSlotImport = 243
    case slotInfo = 244
    case function = 245
    case functionOfCandidates = 246
    case moduleData = 247
    case idleTime = 248
    case frequency = 249
    case auxiliaryField = 250
    case databaseSize = 251
    case expiryMs = 252
    case expirySeconds = 253
    case database = 254
    case end = 255
}
