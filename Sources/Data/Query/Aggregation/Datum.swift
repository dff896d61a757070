internal import MartletDocuments
internal import MartletKernels
internal import MartletRESP

/// A value in a row of an aggregation.
enum Datum: Sendable, Hashable {
    case null
    /// It is shown with 12 digits, unless it has a spelling.
    case number(Double, spelling: [UInt8]? = nil)
    case text([UInt8])
    case list([Datum])
    /// All that a path matches, from dialect 3 on. It is shown as JSON, and is otherwise its first.
    indirect case matches(first: Datum, text: [UInt8])

    /// What a value counts towards limits beside its bytes.
    static let overhead = 48

    init(_ isTrue: Bool) { self = .number(isTrue ? 1 : 0) }

    /// Nil unless the text is a number. It keeps the text if digits would be lost without.
    init?(number text: [UInt8]) {
        guard let number = Double(text: text) else { return nil }
        self = .number(number)
        if ExactNumber(number).isSparse || self.text.flatMap(Double.init(text:)) != number {
            self = .number(number, spelling: text)
        }
    }

    init(_ value: Range<Int>, of document: JSONText) {
        self =
            switch document.kind(of: value) {
            case .null: .null
            case .boolean: Datum(document.bytes[value].first == UInt8(ascii: "t"))
            case .number: Datum(number: document[value]) ?? .null
            case .string, .array, .object: .text(document.string(value) ?? document[value])
            }
    }

    /// What operators and functions see: never `matches`.
    var plain: Datum { if case .matches(let first, _) = self { first } else { self } }

    var size: Int {
        switch self {
        case .null: Self.overhead
        case .number(_, let spelling): Self.overhead + (spelling?.count ?? 0)
        case .text(let bytes): Self.overhead + bytes.count
        case .list(let items): items.reduce(Self.overhead) { $0 + $1.size }
        case .matches(let first, let text): first.size + text.count
        }
    }

    var number: Double? { exact?.value }

    var exact: ExactNumber? {
        switch plain {
        case .number(let number, let spelling): ExactNumber(number, writtenAs: spelling ?? [])
        case .text(let bytes): Double(text: bytes).map { ExactNumber($0, writtenAs: bytes) }
        case .null, .list, .matches: nil
        }
    }

    /// A number, or the one that a text spells.
    var asNumber: Datum? {
        switch plain {
        case .number: plain
        case .text(let bytes): Datum(number: bytes)
        case .null, .list, .matches: nil
        }
    }

    var isNaN: Bool { if case .number(let number, _) = plain { number.isNaN } else { false } }

    /// Nil for a null or a list.
    var text: [UInt8]? {
        switch plain {
        case .text(let bytes), .number(_, let bytes?): bytes
        case .number where isNaN: Array("nan".utf8)
        case .number(let number, nil):
            Int64(exactly: number).map { Array("\($0)".utf8) } ?? generalFormat(number, digits: 12)
        case .null, .list, .matches: nil
        }
    }

    var isTrue: Bool {
        switch plain {
        case .number(let number, _): number != 0
        case .text(let bytes): !bytes.isEmpty
        case .list(let items): !items.isEmpty
        case .null, .matches: false
        }
    }

    /// Those of a list, or else itself.
    var items: [Datum] { if case .list(let items) = self { items } else { [self] } }

    /// What groups and distinct values are told apart by. It is equal to itself, which NaN is not.
    var key: Datum {
        switch plain {
        case .number where isNaN: .text(Array("nan".utf8))
        case .number(let number, let spelling):
            .number(number, spelling: exact?.remainder == 0 ? nil : spelling)
        case .list(let items): .list(items.map(\.key))
        case .null, .text, .matches: plain
        }
    }

    var reply: Reply {
        switch self {
        case .list(let items): .array(items.map(\.reply))
        case .matches(_, let text): .bulk(text)
        case .null, .number, .text: text.map(Reply.bulk) ?? .null
        }
    }

    /// Negative if it comes first, as a null does. Nil for a number and something that is none.
    func compare(_ other: Datum) -> Int? {
        switch (plain, other.plain) {
        case (.null, let right): return right == .null ? 0 : -1
        case (_, .null): return 1
        case (.list(let left), .list(let right)):
            return zip(left, right).lazy.map { $0.compare($1) }.first { $0 != 0 }
                ?? left.count - right.count
        case (.number, _), (_, .number):
            guard let left = exact, let right = other.exact else { return nil }
            return left < right ? -1 : left > right ? 1 : 0
        case (.text, _), (.list, _), (.matches, _): return compareAsText(other)
        }
    }

    fileprivate func compareAsText(_ other: Datum) -> Int {
        let (left, right) = (text ?? [], other.text ?? [])
        return left == right ? 0 : left.lexicographicallyPrecedes(right) ? -1 : 1
    }
}

/// A column to sort by.
struct SortKey: Sendable {
    let column: Int
    var isDescending = false

    /// Nil for a tie. Missing values and NaN come last in both directions.
    func places(_ left: Datum?, before right: Datum?) -> Bool? {
        guard let left, !left.isNaN else { return right?.isNaN == false ? false : nil }
        guard let right, !right.isNaN else { return true }
        let order = left.compare(right) ?? left.compareAsText(right)
        return order == 0 ? nil : (order < 0) != isDescending
    }
}

/// The values of one match or group, by column.
struct DataRow: Sendable {
    private var values: [Datum?] = []
    /// What `LOAD *` has found.
    var others: [(name: [UInt8], value: [UInt8])] = []

    /// Nil if the row lacks the value.
    subscript(column: Int) -> Datum? {
        get { column < values.count ? values[column] : nil }
        set {
            values += repeatElement(nil, count: max(0, column + 1 - values.count))
            values[column] = newValue
        }
    }

    var size: Int {
        values.reduce(Datum.overhead) { $0 + ($1 ?? .null).size }
            + others.reduce(0) { $0 + $1.name.count + $1.value.count + 2 * Datum.overhead }
    }
}
