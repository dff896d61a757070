internal import MartletEssentials
public import MartletObjects

/// What a serialized value turned out to be.
public enum RDBContents: Sendable, Equatable {
    /// A collection has no duplicate names and no NaN score. Only a stream can be empty.
    case value(Value)
    /// A collection without elements, which old releases of Redis could save.
    case empty
    case tooLarge
    /// The text names the type, such as "array" or "module type ReJSON-RL".
    case unsupported(String)
}

/// Decodes one value of any encoding. A value that exceeds the size limit is skipped to its end.
struct ValueDecoder {
    /// Counted for each element besides its bytes, which bounds the number of short ones.
    static let elementOverhead = 8
    /// A container can be larger than its contents: it has a header, and scores as text.
    private static let containerSlack = 64 << 10

    private let version: RDBVersion
    /// How many more bytes the value may have; negative once it is too large.
    private var budget: Int
    private var elements: [[UInt8]] = []
    private var fields: [HashField] = []
    private var members: [ScoredMember] = []

    static func decode(
        _ type: TypeCode, from input: inout RDBInput, version: RDBVersion, sizeMax: Int
    ) throws -> RDBContents {
        var decoder = ValueDecoder(version: version, sizeMax: sizeMax)
        return try decoder.decode(type, from: &input)
    }

    private init(version: RDBVersion, sizeMax: Int) {
        self.version = version
        budget = min(sizeMax, .max / 4)
    }

    private mutating func decode(_ type: TypeCode, from input: inout RDBInput) throws -> RDBContents
    {
        switch type {
        case .string:
            return try input.readString(sizeMax: budget).map { .value(.string($0)) } ?? .tooLarge
        case .list, .listZiplist, .quicklistOfZiplists, .quicklist, .set, .setIntset, .setListpack:
            try readElements(type, from: &input)
            if [.set, .setIntset, .setListpack].contains(type) {
                return try finish(.set(elements), count: elements.count, unique: elements)
            }
            return try finish(.list(elements), count: elements.count, unique: [])
        case .sortedSetWithTextScores, .sortedSet, .sortedSetZiplist, .sortedSetListpack:
            try readMembers(type, from: &input)
            return try finish(
                .sortedSet(members.sorted()), count: members.count, unique: members.map(\.member))
        case .hash, .expiringHashByVendor, .expiringHash:
            try readFields(type, from: &input)
            return try finish(.hash(fields), count: fields.count, unique: fields.map(\.name))
        case .hashZipmap, .hashZiplist, .hashListpack, .expiringHashListpackOfCandidates,
            .expiringHashListpack:
            try readPackedFields(type, from: &input)
            return try finish(.hash(fields), count: fields.count, unique: fields.map(\.name))
        case .stream1, .stream2, .stream3, .stream4, .stream5:
            let revisions: [TypeCode] = [.stream1, .stream2, .stream3, .stream4, .stream5]
            let revision = revisions.count { $0.rawValue <= type.rawValue }
            return try StreamDecoder.decode(revision: revision, from: &input, sizeMax: budget)
        case .array:
            try input.skipArray()
            return .unsupported("array")
        case .module: return .unsupported("module type \(try input.skipModuleValue())")
        }
    }

    private func finish(_ value: Value, count: Int, unique names: [[UInt8]]) throws -> RDBContents {
        guard budget >= 0 else { return .tooLarge }
        guard Set(names).count == names.count else { throw RDBError.corrupt("duplicate element") }
        return count > 0 ? .value(value) : .empty
    }

    // MARK: Collections

    private mutating func readElements(_ type: TypeCode, from input: inout RDBInput) throws {
        if type == .listZiplist { return try readPackedElements(.ziplist, from: &input) }
        if type == .setIntset { return try readPackedElements(.intset, from: &input) }
        if type == .setListpack { return try readPackedElements(.listpack, from: &input) }
        for _ in 0..<(try input.readLength()) {
            if type == .quicklistOfZiplists {
                try readPackedElements(.ziplist, from: &input)
                continue
            }
            // A quicklist node is one plain element (1) or a listpack (2).
            switch type == .quicklist ? try input.readLength() : 1 {
            case 1: add(try readString(from: &input))
            case 2: try readPackedElements(.listpack, from: &input)
            default: throw RDBError.corrupt("invalid quicklist node")
            }
        }
    }

    private mutating func readPackedElements(
        _ format: PackedReader.Format, from input: inout RDBInput
    ) throws {
        try readPacked(format, width: 1, from: &input) { $0.add($1[0]) }
    }

    private mutating func readMembers(_ type: TypeCode, from input: inout RDBInput) throws {
        if type == .sortedSetZiplist || type == .sortedSetListpack {
            let format: PackedReader.Format = type == .sortedSetZiplist ? .ziplist : .listpack
            return try readPacked(format, width: 2, from: &input) {
                try $0.add(member: $1[0], score: Self.score(text: $1[1]))
            }
        }
        for _ in 0..<(try input.readLength()) {
            let member = try readString(from: &input)
            let score =
                type == .sortedSet
                ? Double(bitPattern: try input.readUnsigned(size: 8))
                : try Self.readTextScore(from: &input)
            try add(member: member, score: score)
        }
    }

    private static func readTextScore(from input: inout RDBInput) throws -> Double {
        let size = try input.readByte()
        return switch size {
        case 253: .nan
        case 254: .infinity
        case 255: -.infinity
        default: score(text: try input.readBytes(UInt64(size)))
        }
    }

    /// NaN if the text is not a number.
    private static func score(text: [UInt8]) -> Double {
        Double(String(decoding: text, as: UTF8.self)) ?? .nan
    }

    /// Redis puts a field's expiry first: 0 for none, else one more than its distance from the
    /// earliest. Valkey puts it last, as an absolute time or -1.
    private mutating func readFields(_ type: TypeCode, from input: inout RDBInput) throws {
        let earliestMs = type == .expiringHash ? try input.readUnsigned(size: 8) : 1
        for _ in 0..<(try input.readLength()) {
            var deadlineMs: UInt64?
            if type != .hash, !version.isValkey, case let distance = try input.readLength(),
                distance > 0
            {
                let (sum, overflow) = earliestMs.addingReportingOverflow(distance - 1)
                deadlineMs = overflow ? .max : sum
            }
            let (name, value) = (try readString(from: &input), try readString(from: &input))
            if type != .hash, version.isValkey, case let time = try input.readUnsigned(size: 8),
                time != .max
            {
                deadlineMs = time
            }
            try add(HashField(name: name, value: value, deadlineMs: deadlineMs))
        }
    }

    /// Names and values alternate. With field expiry, a time or 0 follows each value.
    private mutating func readPackedFields(_ type: TypeCode, from input: inout RDBInput) throws {
        // The earliest expiry.
        if type == .expiringHashListpack { try input.skip(8) }
        let expires = type == .expiringHashListpack || type == .expiringHashListpackOfCandidates
        let format: PackedReader.Format =
            type == .hashZipmap ? .zipmap : type == .hashZiplist ? .ziplist : .listpack
        try readPacked(format, width: expires ? 3 : 2, from: &input) { decoder, entries in
            let time = expires ? UInt64(bitPattern: Int64(decimal: entries[2]) ?? -1) : 0
            try decoder.add(
                HashField(name: entries[0], value: entries[1], deadlineMs: time > 0 ? time : nil))
        }
    }

    // MARK: The size limit

    private mutating func readString(from input: inout RDBInput) throws -> [UInt8] {
        if let bytes = try input.readString(sizeMax: budget) { return bytes }
        budget = -1
        return []
    }

    /// Passes the entries of a container to `add`, `width` at a time.
    private mutating func readPacked(
        _ format: PackedReader.Format, width: Int, from input: inout RDBInput,
        add: (inout ValueDecoder, [[UInt8]]) throws -> Void
    ) throws {
        let sizeMax = budget < 0 ? -1 : 2 * budget + Self.containerSlack
        guard let bytes = try input.readString(sizeMax: sizeMax) else {
            budget = -1
            return
        }
        var entries: [[UInt8]] = []
        try PackedReader.forEachEntry(in: bytes, format) { entry in
            entries.append(entry)
            guard entries.count == width else { return }
            try add(&self, entries)
            entries.removeAll(keepingCapacity: true)
        }
        guard entries.isEmpty else { throw RDBError.corrupt("incomplete element in a \(format)") }
    }

    private mutating func hasRoom(for size: Int) -> Bool {
        budget = max(budget - size - Self.elementOverhead, -1)
        return budget >= 0
    }

    private mutating func add(_ element: [UInt8]) {
        if hasRoom(for: element.count) { elements.append(element) }
    }

    private mutating func add(member: [UInt8], score: Double) throws {
        guard !score.isNaN else { throw RDBError.corrupt("a score is not a number") }
        if hasRoom(for: member.count) { members.append(ScoredMember(member: member, score: score)) }
    }

    private mutating func add(_ field: HashField) throws {
        guard field.deadlineMs ?? 0 <= Int64.max else {
            throw RDBError.corrupt("invalid hash field expiry")
        }
        var field = field
        // The model reserves 0 for no expiry.
        if field.deadlineMs == 0 { field.deadlineMs = 1 }
        if hasRoom(for: field.name.count + field.value.count) { fields.append(field) }
    }
}
