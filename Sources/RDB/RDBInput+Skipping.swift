// Values that Martlet has no type for. The format has no size prefix, so each must be parsed to
// find its end. Every iteration consumes input, which bounds the loops.

extension RDBInput {
    private static let streamIDSize: UInt64 = 16
    private static let timeSize: UInt64 = 8

    /// - Parameter revision: 1 to 5; each adds fields to the one before.
    mutating func skipStream(revision: Int) throws {
        // Nodes: an ID and a listpack.
        for _ in 0..<(try readLength()) {
            try skipString()
            try skipString()
        }
        // The length and last ID; then the first ID, the last deleted ID and the entries added.
        try skipLengths(revision >= 2 ? 8 : 3)
        for _ in 0..<(try readLength()) { try skipConsumerGroup(revision: revision) }
        guard revision >= 4 else { return }
        // Idempotent producers: two settings, each producer's recent IDs, and two counters.
        try skipLengths(2)
        for _ in 0..<(try readLength()) {
            try skipString()
            for _ in 0..<(try readLength()) {
                try skipString()
                try skipLengths(2)
            }
        }
        try skipLengths(2)
    }

    private mutating func skipConsumerGroup(revision: Int) throws {
        // The name and last ID; then the entries read.
        try skipString()
        try skipLengths(revision >= 2 ? 3 : 2)
        // Pending entries: an ID, a delivery time and a delivery count.
        for _ in 0..<(try readLength()) {
            try skip(Self.streamIDSize + Self.timeSize)
            try skipLengths(1)
        }
        // Consumers: a name, one or two times, and pending IDs.
        for _ in 0..<(try readLength()) {
            try skipString()
            try skip(revision >= 3 ? 2 * Self.timeSize : Self.timeSize)
            try skipStreamIDs()
        }
        // Entries released by XNACK.
        if revision >= 5 { try skipStreamIDs() }
    }

    private mutating func skipStreamIDs() throws {
        for _ in 0..<(try readLength()) { try skip(Self.streamIDSize) }
    }

    /// An array of Redis 8.8: a count, an optional insertion index, and tagged elements by index.
    mutating func skipArray() throws {
        let count = try readLength()
        if try readLength() != 0 { try skipLengths(1) }
        for _ in 0..<count {
            try skipLengths(1)
            switch try readLength() {
            case 0, 3: try skipString()
            case 1, 2: try skip(8)
            default: throw RDBError.corrupt("invalid array element")
            }
        }
    }

    /// Skips what a module has saved, and returns the name of its data type.
    mutating func skipModuleValue() throws -> String {
        // Nine characters of six bits, then ten bits of version.
        let id = try readLength()
        let alphabet = Array(
            "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_".utf8)
        let name = (0..<9).map { (index: Int) in alphabet[Int(id >> (58 - 6 * index) & 63)] }
        try skipModuleFields()
        return String(decoding: name, as: UTF8.self)
    }

    /// What modules have attached to a key: for each, four bytes of identification and its fields.
    mutating func skipKeyMetadata() throws {
        for _ in 0..<(try readLength()) {
            try skip(4)
            try skipModuleFields()
        }
    }

    /// Tagged fields: integers, a float, a double or a string, up to the tag 0.
    private mutating func skipModuleFields() throws {
        while true {
            switch try readLength() {
            case 0: return
            case 1, 2: try skipLengths(1)
            case 3: try skip(4)
            case 4: try skip(8)
            case 5: try skipString()
            default: throw RDBError.corrupt("invalid module value")
            }
        }
    }
}
