internal import MartletEssentials
public import MartletRESP

// The stored definition of a user. On disk and on the wire. Never reorder or reuse.
//
//     version (1) = 1
//     count (varint), then the rules that `ACL LIST` shows (varint size and bytes each), with each
//     selector as one rule

extension User {
    private static let version: UInt8 = 1

    private var flags: [String] {
        [isEnabled ? "on" : "off", acceptsAnyPassword ? "nopass" : nil, payloadFlag]
            .compactMap { $0 }
    }

    /// Rules that turn a new user into this one.
    private var rules: [[UInt8]] {
        var rules = flags.map { [UInt8]($0) }
        rules += passwordHashes.map { [UInt8]("#") + $0 }
        rules += selectors[0].words
        rules += selectors.dropFirst().map { [UInt8]("(") + $0.words.joinedBySpaces + [UInt8](")") }
        return rules
    }

    /// The user's line in `ACL LIST`.
    public var line: [UInt8] { ([[UInt8]("user"), name] + rules).joinedBySpaces }

    /// The reply to `ACL GETUSER`.
    public var reply: Reply {
        var fields: [Reply] = [
            .bulk("flags"), .set(flags.map { .bulk($0) }),
            .bulk("passwords"), .array(passwordHashes.map { .bulk($0) }),
        ]
        fields += selectors[0].fields
        fields += [.bulk("selectors"), .array(selectors.dropFirst().map { .map($0.fields) })]
        return .map(fields)
    }

    var definition: [UInt8] {
        var bytes = [Self.version]
        let rules = rules
        bytes.appendVarint(UInt64(rules.count))
        for rule in rules { bytes.appendSized(rule) }
        return bytes
    }

    /// A definition that cannot be read gives a disabled user without permissions.
    init(name: [UInt8], definition: [UInt8]) {
        self = (try? Self.decode(definition, name: name)) ?? User(name: name)
    }

    private static func decode(_ definition: [UInt8], name: [UInt8]) throws -> User {
        var reader = ByteReader(definition)
        let version = try reader.readByte()
        guard version == Self.version else { throw DecodingError.unknownVersion(version) }
        var user = User(name: name)
        for _ in 0..<(try reader.readCount()) {
            // A definition holds only hashes, so nothing is digested.
            try user.apply(try reader.readSized(), isStored: true) { _ in [] }
        }
        try reader.finish()
        return user
    }
}

extension Selector {
    fileprivate var fields: [Reply] {
        [
            .bulk("commands"), .bulk(commands.words.joinedBySpaces),
            .bulk("keys"), .bulk(keys.words.joinedBySpaces),
            .bulk("channels"), .bulk(channels.joinedBySpaces),
        ]
    }
}
