// Values that Martlet has no type for. The format has no size prefix, so each must be parsed to
// find its end. Every iteration consumes input, which bounds the loops.

extension RDBInput {
    /// A stream's idempotent producers: two settings, each one's recent IDs, and two counters.
    mutating func skipStreamProducers() throws {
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
    ///
    /// - Parameter id: nine characters of six bits, then ten bits of version. Nil reads it.
    mutating func skipModuleValue(id: UInt64? = nil) throws -> String {
        let id = try id ?? readLength()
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
    mutating func skipModuleFields() throws {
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
