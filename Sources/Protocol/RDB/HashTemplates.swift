/// The lists of field names that hashes share since Redis 8.10. Such a hash has only its values.
///
///     a template in a file   its ID, a count, the names
///     names within a hash    0 and a listpack, or 1, a count and the names
struct HashTemplates: Sendable {
    /// For all names of a file, which are kept until its end.
    static let sizeMax = 256 << 20
    /// What a name takes in memory besides its bytes.
    private static let nameOverhead = 64

    private var namesByID: [UInt64: [[UInt8]]] = [:]
    private var left: Int

    init(sizeMax: Int = Self.sizeMax) { left = sizeMax }

    func names(ofTemplate id: UInt64?) throws -> [[UInt8]] {
        guard let id, let names = namesByID[id] else {
            throw RDBError.corrupt("a hash has an unknown template")
        }
        return names
    }

    mutating func readTemplate(from input: inout RDBInput) throws {
        let id = try input.readLength()
        guard namesByID.updateValue(try readCountedNames(from: &input), forKey: id) == nil else {
            throw RDBError.corrupt("duplicate hash template")
        }
    }

    mutating func readOwnNames(from input: inout RDBInput) throws -> [[UInt8]] {
        let form = try input.readLength()
        if form == 1 { return try readCountedNames(from: &input) }
        guard form == 0 else { throw RDBError.corrupt("invalid hash template") }
        guard let bytes = try input.readString(sizeMax: left) else { throw Self.tooLarge }
        var names: [[UInt8]] = []
        try PackedReader.forEachEntry(in: bytes, .listpack) { names.append(try counting($0)) }
        return names
    }

    private mutating func readCountedNames(from input: inout RDBInput) throws -> [[UInt8]] {
        var names: [[UInt8]] = []
        for _ in 0..<(try input.readLength()) {
            names.append(try counting(input.readString(sizeMax: left)))
        }
        guard !names.isEmpty else { throw RDBError.corrupt("a hash template has no fields") }
        return names
    }

    private mutating func counting(_ name: [UInt8]?) throws -> [UInt8] {
        guard let name, name.count + Self.nameOverhead <= left else { throw Self.tooLarge }
        left -= name.count + Self.nameOverhead
        return name
    }

    private static let tooLarge = RDBError.unsupported(
        "more than \(sizeMax >> 20) MiB of field names in hash templates")
}
