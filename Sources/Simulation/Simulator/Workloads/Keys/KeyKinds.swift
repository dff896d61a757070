internal import MartletObjects
internal import MartletRecords

/// What a string key is used for; the first letter of its name.
enum StringKey: UInt8, CaseIterable {
    /// Only incremented, so the sum shows whether anything was lost or applied twice.
    case counter = 0x63
    case register = 0x72
    /// Every value has a TTL.
    case expiring = 0x65
    /// `DGET`, `DPUT` and `DDEL`: every value that was not superseded must be there.
    case siblings = 0x64

    /// The keys that all pipelines write, and those that one has to itself.
    static let (sharedLetter, ownLetter) = (UInt8(ascii: "m"), UInt8(ascii: "s"))

    /// Whether reads show only the values of `SET` and `DPUT`.
    var holdsWrittenValues: Bool { self != .counter }

    init?(of key: ObjectKey) {
        guard let letter = key.bytes.first else { return nil }
        self.init(rawValue: letter)
    }
}

/// The key of a collection: `T`, the number of its type, and its use.
struct CollectionKey {
    enum Use: UInt8, CaseIterable {
        /// Elements come and go, and one is a counter.
        case lasting = 0x6C
        /// It is also deleted now and then, so it is often empty, and gets purged.
        case deleted = 0x64
        /// It also changes its type and expires.
        case mixed = 0x6D
    }

    /// The field or member that is only incremented.
    static let counter = "sum"
    static let types: [CollectionType] = [.hash, .set, .sortedSet, .list, .hyperLogLog]
    private static let letter = UInt8(ascii: "T")

    let type: CollectionType
    let use: Use

    var name: String {
        String(decoding: [Self.letter, 0x30 + type.rawValue, use.rawValue], as: UTF8.self)
    }
}

extension CollectionKey {
    init?(_ key: ObjectKey) {
        guard key.bytes.count == 3, key.bytes[0] == Self.letter,
            let type = CollectionType(rawValue: key.bytes[1] &- 0x30),
            let use = Use(rawValue: key.bytes[2])
        else { return nil }
        self.init(type: type, use: use)
    }
}
