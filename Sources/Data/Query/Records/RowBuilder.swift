internal import MartletDocuments
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
public import MartletRecords

extension IndexSchema {
    /// The bytes that one key's postings may take. Each of them repeats the key's name.
    private static let postingsSizeMax = 4 << 20

    /// The row of a key with these contents.
    ///
    /// - Parameter key: set for a replica's row. A field whose postings do not fit gets none.
    public func row(of contents: KeyContents, storedFor key: ObjectKey? = nil) -> Row {
        var room = Self.postingsSizeMax
        var bytes: [UInt8] = []
        bytes.reserveCapacity(128)
        bytes.append(contents.state.rawValue)
        bytes.appendLittleEndian(contents.fingerprint)
        bytes.appendVarint(contents.deadlineMs ?? 0)
        for (index, field) in fields.enumerated() {
            var value = FieldValue(field, self, isStored: key != nil)
            value.read(contents, sharers: indefiniteCount)
            if contents.uncertainFields >> index & 1 == 1 { value.flags.insert(.uncertain) }
            if injected(.indexesIncrementsByValue) { value.flags.remove(.uncertain) }
            if let key, !value.flags.contains(.uncertain) {
                let size = value.postingsSize(keySize: key.bytes.count)
                if size <= room { room -= size } else { value.flags.insert(.uncertain) }
            }
            value.encode(into: &bytes)
        }
        return Row(bytes, of: self)
    }

    /// All of what a key sorts by in a field of tags or text.
    func sortKey(of contents: KeyContents, in field: Int) -> [UInt8] {
        var value = FieldValue(fields[field], self, isStored: false)
        value.flags = .omitted
        value.read(contents, sharers: indefiniteCount)
        return value.sortKey
    }
}

/// One field of a row that is being made.
private struct FieldValue {
    /// The shard's loop would take too long to split a larger value. A query about one reads
    /// the key, and in the first format it leaves the key out.
    private static let sizeMax = 1 << 20
    /// A field with more gets no postings, and is a candidate of every query that it drives.
    private static let termsMax = 10_000

    private let field: IndexField
    private let tokenizer: Tokenizer
    private let format: IndexSchema.Format
    private let isStored: Bool
    var flags: Row.Flags = []
    private var deadlineMs: UInt64?
    private(set) var sortKey: [UInt8] = []
    private var values: [UInt8] = []
    private var termCount = 0

    init(_ field: IndexField, _ schema: IndexSchema, isStored: Bool) {
        (self.field, tokenizer, format) = (field, schema.tokenizer, schema.format)
        self.isStored = isStored
    }

    /// Returns false if the field cannot have values of this size.
    private mutating func admit(size: Int) -> Bool {
        guard size > Self.sizeMax else { return true }
        if isStored { flags.formUnion([.omitted, .uncertain]) }
        return format > .first && !field.hasNumbers && field.vectorFormat == nil
    }

    mutating func read(_ contents: KeyContents, sharers: Int) {
        var isValid = true
        if let path = field.path {
            guard let document = contents.document else { return }
            isValid =
                contents.matches(of: path, sharers: sharers).map { add($0, of: document) } ?? false
        } else if let stored = contents.field(named: field.identifier) {
            deadlineMs = stored.deadlineMs
            isValid = admit(size: stored.value.count) && add(stored.value)
        }
        if !isValid { flags = .invalid }
        if isValid, termCount > Self.termsMax { flags.insert(.uncertain) }
    }

    /// At most, as the changes of a batch.
    func postingsSize(keySize: Int) -> Int {
        flags.contains(.present) && !field.has(.noIndex)
            ? termCount * (keySize + 64) + values.count : 0
    }

    func encode(into bytes: inout [UInt8]) {
        bytes.append(flags.union(deadlineMs == nil ? [] : .expires).rawValue)
        if let deadlineMs { bytes.appendVarint(deadlineMs) }
        guard flags.contains(.present) else { return }
        bytes.appendSized(sortKey)
        bytes.appendSized(field.has(.noIndex) ? [] : values)
    }

    /// Adds the value of a hash's field, or a string of a document.
    private mutating func add(_ text: [UInt8]) -> Bool {
        switch field.kind {
        case .numeric:
            guard let number = Int64(decimal: text).map(Double.init) ?? Double(text: text) else {
                return false
            }
            add(ExactNumber(number, writtenAs: text))
        case .geo:
            guard let point = GeoPoint(text: text) else { return false }
            add(ExactNumber(point.score))
        case .vector(let format):
            flags.insert(.present)
            return format.floats(in: text) != nil
        case .tag where flags.contains(.omitted), .text where flags.contains(.omitted):
            noteFirst(text)
        case .tag(let separator):
            noteFirst(text)
            let parts = separator.map {
                text.split(separator: $0, omittingEmptySubsequences: false)
            }
            for tag in parts?.map(\.trimmed) ?? [text[...]]
            where !tag.isEmpty || field.has(.indexEmpty) {
                add(term: field.has(.caseSensitive) ? Array(tag) : Tokenizer.lowercased(tag))
            }
        case .text:
            if flags.contains(.present) { add(term: []) }
            noteFirst(text)
            tokenizer.forEachTerm(in: text, format) { add(term: $0) }
            if text.isEmpty, field.has(.indexEmpty), format > .first {
                add(term: Tokenizer.emptyText)
            }
        }
        return true
    }

    /// Adds what a path has matched. An array stands for its elements, and null for nothing.
    private mutating func add(_ matches: [Range<Int>], of document: JSONText) -> Bool {
        guard admit(size: matches.reduce(0) { $0 + $1.count }) else { return false }
        if let vector = field.vectorFormat {
            let isList = matches.contains {
                document.kind(of: $0) == .array && document.kind(of: $0.inner) == .array
            }
            guard !isList || format == .first || field.path?.isDefinite == false else {
                return false
            }
            let count = document.forEachVector(in: matches, vector) { _ in }
            if count != 0 { flags.insert(.present) }
            return count != nil
        }
        return matches.allSatisfy { match in
            guard document.kind(of: match) == .array else {
                return add(match, of: document, isAlone: matches.count == 1)
            }
            return (matches.count == 1 || format == .first)
                && document.children(of: match).allSatisfy {
                    add($0.value, of: document, isAlone: false)
                }
        }
    }

    private mutating func add(_ value: Range<Int>, of document: JSONText, isAlone: Bool) -> Bool {
        switch (document.kind(of: value), field.kind) {
        case (.null, _): return true
        case (.string, .tag), (.string, .text), (.string, .geo):
            return add(document.unescaped(value.inner))
        case (.boolean, .tag): return (isAlone || format == .first) && add(document[value])
        case (.number, .numeric):
            add(ExactNumber(document.number(value)?.value ?? 0, writtenAs: document.bytes[value]))
            return true
        case (.boolean, _), (.number, _), (.string, _), (.array, _), (.object, _): return false
        }
    }

    private mutating func add(_ number: ExactNumber) {
        values.appendBigEndian(number.value.ordered)
        if format >= .third {
            values.appendBigEndian(UInt16(bitPattern: number.remainder) ^ 0x8000)
        }
        if flags.insert(.present).inserted { sortKey = values }
        termCount += 1
    }

    private mutating func add(term: [UInt8]) {
        values.appendSized(term)
        termCount += 1
    }

    /// A key sorts by its first value.
    private mutating func noteFirst(_ text: [UInt8]) {
        guard flags.insert(.present).inserted else { return }
        let start = text.prefix(isStored ? Row.sortKeySizeMax : .max)
        let keepsCase = !field.sortsInLowerCase || field.path != nil && format > .first
        sortKey = keepsCase ? Array(start) : Tokenizer.lowercased(start)
    }
}

extension GeoPoint {
    /// Parses "longitude,latitude". A space may stand for the comma.
    init?(text: [UInt8]) {
        let parts = text.split(maxSplits: 1) { ", ".utf8.contains($0) }
        let numbers = parts.compactMap { Double(text: Array($0.trimmed)) }
        guard numbers.count == 2, let point = GeoPoint(longitude: numbers[0], latitude: numbers[1])
        else { return nil }
        self = point
    }
}

extension ArraySlice<UInt8> {
    /// Without white space at either end.
    var trimmed: ArraySlice<UInt8> {
        func isSpace(_ byte: UInt8) -> Bool { byte == 0x20 || 0x09...0x0D ~= byte }
        let rest = drop(while: isSpace)
        return rest[..<(rest.lastIndex { !isSpace($0) }.map { $0 + 1 } ?? rest.startIndex)]
    }
}

extension JSONText {
    /// Visits the numbers of the vectors among a path's matches, each an array of numbers or of
    /// such arrays. Returns the number of vectors; nil if a match is neither, nor null.
    @discardableResult
    fileprivate func forEachVector(
        in matches: [Range<Int>], _ format: VectorFormat, _ body: (Range<Int>) -> Void
    ) -> Int? {
        var vectorCount = 0
        for match in matches where kind(of: match) != .null {
            guard kind(of: match) == .array else { return nil }
            let isNested = kind(of: match.inner) == .array
            for vector in isNested ? children(of: match).map(\.value) : [match] {
                var count = 0
                for element in children(of: vector) {
                    guard isElement(element.value, of: format) else { return nil }
                    body(element.value)
                    count += 1
                }
                guard kind(of: vector) == .array, count == format.dimensions else { return nil }
                vectorCount += 1
            }
        }
        return vectorCount
    }

    /// Whether it is a number in the format's range.
    private func isElement(_ value: Range<Int>, of format: VectorFormat) -> Bool {
        guard kind(of: value) == .number else { return false }
        if format.isWide { return true }
        if format.element == .float16, format.isExact { return Float16(float(value) ?? 0).isFinite }
        // In compact text, a number beyond 32 bits has an exponent.
        let hasExponent = value.suffix(4).contains { bytes[$0] == UInt8(ascii: "e") }
        return !hasExponent || float(value)?.isFinite == true
    }
}

extension KeyContents {
    /// The vectors of a field that is present in their row, one after the other.
    ///
    /// - Parameter format: in place of that of the field's records.
    func vectors(of field: IndexField, as format: VectorFormat? = nil) -> [UInt8] {
        guard let format = format ?? field.vectorFormat else { return [] }
        guard let path = field.path else {
            return self.field(named: field.identifier).flatMap { format.floats(in: $0.value) } ?? []
        }
        guard let document else { return [] }
        var bytes: [UInt8] = []
        bytes.reserveCapacity(4 * format.dimensions)
        document.forEachVector(in: matches(of: path) ?? [], format) {
            guard !format.isWide else {
                return bytes.appendLittleEndian((document.number($0)?.value ?? 0).bitPattern)
            }
            bytes.appendLittleEndian(format.element.rounded(document.float($0) ?? 0).bitPattern)
        }
        return bytes
    }

    /// Whether a field has the same text in both, which is much cheaper than `vectors(of:)`.
    func hasValue(of field: IndexField, like other: KeyContents) -> Bool {
        guard let path = field.path else { return vectors(of: field) == other.vectors(of: field) }
        let texts = [self, other].map { contents in
            contents.matches(of: path)?.map { contents.document?.bytes[$0] }
        }
        return texts[0] == texts[1]
    }
}
