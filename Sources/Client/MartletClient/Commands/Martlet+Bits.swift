internal import MartletRESP

/// What places in a value count.
public enum BitUnit: String, Sendable, Hashable {
    case bytes = "BYTE"
    case bits = "BIT"
}

/// How values are combined bit by bit.
public enum BitOperation: String, Sendable, Hashable {
    case and = "AND"
    case or = "OR"
    case xor = "XOR"
    /// Of one value.
    case not = "NOT"
}

// Values as rows of bits. What a function does is what Redis' command of that name does.

extension Martlet {
    public func getbit(_ key: Key, at offset: Int) async throws -> Bool {
        try await read(["GETBIT", key, offset], on: key).flag()
    }

    /// Sets a bit. Returns what it was.
    @discardableResult
    public func setbit(
        _ key: Key, at offset: Int, to bit: Bool
    ) async throws -> Bool {
        try await write(["SETBIT", key, offset, bit ? 1 : 0], on: key).flag()
    }

    /// How many bits are set from `start` to `end`, that one included; negative places count from
    /// the end.
    public func bitcount(
        _ key: Key, from start: Int = 0, to end: Int = -1, in unit: BitUnit = .bytes
    ) async throws -> Int {
        try await read(["BITCOUNT", key, start, end, unit.rawValue], on: key).integer()
    }

    /// Where the first such bit is; nil when there is none.
    ///
    /// Without `end`, behind the value there are zeros for ever.
    public func bitpos(
        _ key: Key, of bit: Bool, from start: Int = 0, to end: Int? = nil,
        in unit: BitUnit = .bytes
    ) async throws -> Int? {
        var words: [any StoredValue] = ["BITPOS", key, bit ? 1 : 0, start]
        if let end { words += [end, unit.rawValue] as [any StoredValue] }
        let place = try await read(words, on: key).integer()
        return place < 0 ? nil : place
    }

    /// Combines values, and stores what comes of it. Returns how many bytes it has.
    @discardableResult
    public func bitop(
        _ operation: BitOperation, _ keys: [Key], into result: Key
    ) async throws -> Int {
        let words = ["BITOP", operation.rawValue, result] as [any StoredValue]
        return try await write(words + keys, on: result).integer()
    }

    /// Reads and changes integers of any width. Returns what each step is about: what it has read,
    /// what was there before a `set`, what an `increment` has made, nil where that failed.
    @discardableResult
    public func bitfield(
        _ key: Key, _ steps: [BitFieldStep]
    ) async throws -> [Int?] {
        let words = ["BITFIELD", key] + steps.flatMap(\.words)
        return try await write(words, on: key).optionalIntegers()
    }

    /// Reads integers of any width.
    public func bitfieldRO(
        _ key: Key, _ fields: [BitField]
    ) async throws -> [Int?] {
        let words = ["BITFIELD_RO", key] + fields.flatMap { BitFieldStep.get($0).words }
        return try await read(words, on: key).optionalIntegers()
    }
}

/// An integer of some bits within a value.
public struct BitField: Sendable, Hashable {
    let words: [String]

    /// - Parameter bits: 1 to 64, of an unsigned one 63 at most.
    /// - Parameter offset: the place of its first bit.
    public static func signed(_ bits: Int, at offset: Int) -> BitField {
        BitField(words: ["i\(bits)", "\(offset)"])
    }

    public static func unsigned(_ bits: Int, at offset: Int) -> BitField {
        BitField(words: ["u\(bits)", "\(offset)"])
    }
}

/// One step of `bitfield`.
public enum BitFieldStep: Sendable, Hashable {
    /// What happens to a sum that has no room.
    public enum Overflow: String, Sendable, Hashable {
        case wrap = "WRAP"
        case saturate = "SAT"
        /// Nothing is changed.
        case fail = "FAIL"
    }

    case get(BitField)
    case set(BitField, to: Int)
    case increment(BitField, by: Int, overflow: Overflow = .wrap)

    var words: [any StoredValue] {
        switch self {
        case .get(let field): ["GET"] + field.words
        case .set(let field, let value): ["SET"] + field.words + ["\(value)"]
        case .increment(let field, let amount, let overflow):
            ["OVERFLOW", overflow.rawValue, "INCRBY"] + field.words + ["\(amount)"]
        }
    }
}

extension MartletRESP.Reply {
    fileprivate func optionalIntegers() throws(ClientError) -> [Int?] {
        var numbers: [Int?] = []
        for item in try items() { numbers.append(try item.optionalInteger()) }
        return numbers
    }
}
