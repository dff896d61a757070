internal import MartletEssentials
public import MartletObjects

/// What a serialized value turned out to be.
public enum RDBContents: Sendable, Equatable {
    /// A collection has no duplicate names and no NaN score. Only a stream can be empty.
    case value(Value)
    /// A collection without elements, which old releases of Redis could save.
    case empty
    case tooLarge
    /// The text names the type, such as "array" or "module type MBbloom--".
    case unsupported(String)

    /// Redis 8.12 has these.
    public static let expiringSetName = "set with member expiries"
}

/// Decodes one value of any encoding. A value that exceeds the size limit is skipped to its end.
struct ValueDecoder {
    private let version: RDBVersion
    private let templates: HashTemplates
    private let isSet: Bool
    private var budget: ValueBudget
    private var elements: [[UInt8]] = []
    private var fields: [HashField] = []
    private var members: [ScoredMember] = []

    static func decode(
        _ type: TypeCode, from input: inout RDBInput, version: RDBVersion,
        templates: HashTemplates = HashTemplates(), within budget: ValueBudget
    ) throws -> RDBContents {
        let isSet = [.set, .setIntset, .setListpack, .expiringSet, .expiringSetListpack].contains(
            type)
        var decoder = ValueDecoder(
            version: version, templates: templates, isSet: isSet, budget: budget)
        return try decoder.decode(type, from: &input)
    }

    private mutating func decode(_ type: TypeCode, from input: inout RDBInput) throws -> RDBContents
    {
        switch type {
        case .string where try input.peekStringSize() > SparseString.denseSizeMax:
            return try input.readSparseString(within: &budget).map { .value(.sparseString($0)) }
                ?? .tooLarge
        case .string:
            let bytes = try budget.readString(from: &input)
            return budget.isExceeded ? .tooLarge : .value(.string(bytes))
        case .list, .listZiplist, .quicklistOfZiplists, .quicklist, .set, .setIntset, .setListpack:
            try readElements(type, from: &input)
        case .expiringSet, .expiringSetListpack:
            if try readExpiringMembers(type, from: &input) {
                return .unsupported(RDBContents.expiringSetName)
            }
        case .bitmap: return try input.readBitmap(within: &budget)
        case .sortedSetWithTextScores, .sortedSet, .sortedSetZiplist, .sortedSetListpack:
            try readMembers(type, from: &input)
        case .hash, .expiringHashByVendor, .expiringHash:
            try readFields(type, from: &input)
        case .hashZipmap, .hashZiplist, .hashListpack, .expiringHashListpackOfCandidates,
            .expiringHashListpack:
            try readPackedFields(type, from: &input)
        case .templateHash, .templateHashByID: try readTemplateValues(type, from: &input)
        case .templateHashListpack, .templateHashListpackByID:
            try readPackedTemplateValues(type, from: &input)
        case .stream1, .stream2, .stream3, .stream4, .stream5:
            let revisions: [TypeCode] = [.stream1, .stream2, .stream3, .stream4, .stream5]
            let revision = revisions.count { $0.rawValue <= type.rawValue }
            return try StreamDecoder.decode(revision: revision, from: &input, within: budget)
        case .array:
            try input.skipArray()
            return .unsupported("array")
        case .module: return try input.readModuleValue(within: &budget)
        }
        return budget.isExceeded ? .tooLarge : try takeHeld().map(RDBContents.value) ?? .empty
    }

    /// Removes the elements that were decoded so far. Nil if there are none.
    private mutating func takeHeld() throws -> Value? {
        defer { (elements, fields, members) = ([], [], []) }
        let names = isSet ? elements : fields.map(\.name) + members.map(\.member)
        guard Set(names).count == names.count else { throw RDBError.corrupt("duplicate element") }
        if !fields.isEmpty { return .hash(fields) }
        if !members.isEmpty { return .sortedSet(members.sorted()) }
        return elements.isEmpty ? nil : isSet ? .set(elements) : .list(elements)
    }

    // MARK: Collections

    private mutating func readElements(_ type: TypeCode, from input: inout RDBInput) throws {
        if type == .listZiplist { return try readPackedElements(.ziplist, from: &input) }
        if type == .setIntset { return try readPackedElements(.intset, from: &input) }
        if type == .setListpack { return try readPackedElements(.listpack, from: &input) }
        guard type == .list || type == .set else { return try readQuicklist(type, from: &input) }
        for _ in 0..<(try readCount(from: &input)) { try add(budget.readString(from: &input)) }
    }

    /// Without a sink, counts the elements of all nodes before it unpacks any.
    private mutating func readQuicklist(_ type: TypeCode, from input: inout RDBInput) throws {
        let format: PackedReader.Format = type == .quicklist ? .listpack : .ziplist
        var nodes: [(bytes: [UInt8], isPlain: Bool)] = []
        for _ in 0..<(try input.readLength()) {
            // A node is one plain element (1) or a container (2).
            switch type == .quicklist ? try input.readLength() : 2 {
            case 1:
                budget.reserve(elements: 1)
                let element = try budget.readString(from: &input)
                if try makeRoom(for: element.count) { nodes.append((element, true)) }
            case 2:
                if let bytes = try readContainer(format, width: 1, from: &input) {
                    nodes.append((bytes, false))
                }
            default: throw RDBError.corrupt("invalid quicklist node")
            }
            if budget.sink != nil { try unpack(nodes: &nodes, format) }
        }
        try unpack(nodes: &nodes, format)
    }

    private mutating func unpack(
        nodes: inout [(bytes: [UInt8], isPlain: Bool)], _ format: PackedReader.Format
    ) throws {
        nodes.reverse()
        while !budget.isExceeded, let node = nodes.popLast() {
            if node.isPlain {
                elements.append(node.bytes)
            } else {
                try unpack(node.bytes, format, width: 1) { try $0.add($1[0]) }
            }
        }
    }

    private mutating func readPackedElements(
        _ format: PackedReader.Format, from input: inout RDBInput
    ) throws {
        try readPacked(format, width: 1, from: &input) { try $0.add($1[0]) }
    }

    /// Returns whether any member expires. The earliest expiry comes first, and each member has
    /// its own, or 0: before it in a plain set, and after it in a listpack.
    private mutating func readExpiringMembers(_ type: TypeCode, from input: inout RDBInput) throws
        -> Bool
    {
        var expires = false
        try input.skip(8)
        if type == .expiringSetListpack {
            try readPacked(.listpack, width: 2, from: &input) {
                if Int64(decimal: $1[1]) != 0 { expires = true }
                try $0.add($1[0])
            }
        } else {
            for _ in 0..<(try readCount(from: &input)) {
                if try input.readLength() != 0 { expires = true }
                try add(budget.readString(from: &input))
            }
        }
        return expires
    }

    private mutating func readMembers(_ type: TypeCode, from input: inout RDBInput) throws {
        if type == .sortedSetZiplist || type == .sortedSetListpack {
            let format: PackedReader.Format = type == .sortedSetZiplist ? .ziplist : .listpack
            return try readPacked(format, width: 2, from: &input) {
                try $0.add(member: $1[0], score: Self.score(text: $1[1]))
            }
        }
        for _ in 0..<(try readCount(from: &input)) {
            let member = try budget.readString(from: &input)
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
        for _ in 0..<(try readCount(from: &input)) {
            var deadlineMs: UInt64?
            if type != .hash, !version.isValkey, case let distance = try input.readLength(),
                distance > 0
            {
                let (sum, overflow) = earliestMs.addingReportingOverflow(distance - 1)
                deadlineMs = overflow ? .max : sum
            }
            let (name, value) = (
                try budget.readString(from: &input), try budget.readString(from: &input)
            )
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

    /// The names or the ID of their template, and then a value for each.
    private mutating func readTemplateValues(_ type: TypeCode, from input: inout RDBInput) throws {
        let names =
            try type == .templateHash
            ? readOwnNames(from: &input) : templates.names(ofTemplate: input.readLength())
        budget.reserve(elements: UInt64(names.count))
        for name in names { try add(HashField(name: name, value: budget.readString(from: &input))) }
    }

    /// The names, unless they are in a template; then a listpack of a template's ID and the values.
    private mutating func readPackedTemplateValues(_ type: TypeCode, from input: inout RDBInput)
        throws
    {
        let own = type == .templateHashListpack ? try readOwnNames(from: &input) : nil
        guard let bytes = try budget.readContainer(from: &input) else { return }
        let mismatch = RDBError.corrupt("a hash does not match its template")
        var rest: ArraySlice<[UInt8]>?
        try unpack(bytes, .listpack, width: 1) { decoder, entries in
            guard rest != nil else {
                let id = Int64(decimal: entries[0]).flatMap { UInt64(exactly: $0) }
                let names = try own ?? decoder.templates.names(ofTemplate: id)
                rest = names[...]
                return decoder.budget.reserve(elements: UInt64(names.count))
            }
            guard let name = rest?.popFirst() else { throw mismatch }
            try decoder.add(HashField(name: name, value: entries[0]))
        }
        guard rest?.isEmpty == true else { throw mismatch }
    }

    private func readOwnNames(from input: inout RDBInput) throws -> [[UInt8]] {
        var own = HashTemplates(sizeMax: budget.expandedSizeMax ?? HashTemplates.sizeMax)
        let names = try own.readOwnNames(from: &input)
        for name in names { try budget.check(elementSize: name.count) }
        return names
    }

    // MARK: The size limit

    private mutating func readCount(from input: inout RDBInput) throws -> UInt64 {
        let count = try input.readLength()
        budget.reserve(elements: count)
        return count
    }

    /// Reads a container and counts its elements, each of `width` entries. Nil if they do not fit.
    private mutating func readContainer(
        _ format: PackedReader.Format, width: Int, from input: inout RDBInput
    ) throws -> [UInt8]? {
        guard let bytes = try budget.readContainer(from: &input) else { return nil }
        let count = try PackedReader.count(
            in: bytes, format, upTo: width * (budget.elementsLeft + 1))
        budget.reserve(elements: UInt64(count / width))
        return budget.isExceeded ? nil : bytes
    }

    private mutating func readPacked(
        _ format: PackedReader.Format, width: Int, from input: inout RDBInput,
        add: (inout ValueDecoder, [[UInt8]]) throws -> Void
    ) throws {
        guard let bytes = try readContainer(format, width: width, from: &input) else { return }
        try unpack(bytes, format, width: width, add: add)
    }

    /// Passes the entries of a container to `add`, `width` at a time.
    private mutating func unpack(
        _ bytes: [UInt8], _ format: PackedReader.Format, width: Int,
        add: (inout ValueDecoder, [[UInt8]]) throws -> Void
    ) throws {
        var entries: [[UInt8]] = []
        try PackedReader.forEachEntry(in: bytes, format) { entry in
            try budget.check(elementSize: entry.count)
            entries.append(entry)
            guard entries.count == width else { return }
            try add(&self, entries)
            entries.removeAll(keepingCapacity: true)
        }
        guard entries.isEmpty else { throw RDBError.corrupt("incomplete element in a \(format)") }
    }

    /// Returns whether the value still fits with an element of this size.
    private mutating func makeRoom(for size: Int) throws -> Bool {
        if let sink = budget.endPartIfFull(), let part = try takeHeld() { try sink.take(part) }
        return try budget.spend(bytes: size)
    }

    private mutating func add(_ element: [UInt8]) throws {
        if try makeRoom(for: element.count) { elements.append(element) }
    }

    private mutating func add(member: [UInt8], score: Double) throws {
        guard !score.isNaN else { throw RDBError.corrupt("a score is not a number") }
        if try makeRoom(for: member.count) {
            members.append(ScoredMember(member: member, score: score))
        }
    }

    private mutating func add(_ field: HashField) throws {
        guard field.deadlineMs ?? 0 <= Int64.max else {
            throw RDBError.corrupt("invalid hash field expiry")
        }
        var field = field
        // The model reserves 0 for no expiry.
        if field.deadlineMs == 0 { field.deadlineMs = 1 }
        if try makeRoom(for: field.name.count + field.value.count) { fields.append(field) }
    }
}
