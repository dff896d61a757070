internal import MartletKernels
internal import MartletRESP

/// A value in a row of an aggregation.
enum Datum: Sendable, Hashable {
    case null
    case number(Double)
    case text([UInt8])
    case list([Datum])

    /// What a value counts towards limits beside its bytes.
    static let overhead = 48

    init(_ isTrue: Bool) { self = .number(isTrue ? 1 : 0) }

    var size: Int {
        switch self {
        case .null, .number: Self.overhead
        case .text(let bytes): Self.overhead + bytes.count
        case .list(let items): items.reduce(Self.overhead) { $0 + $1.size }
        }
    }

    var number: Double? {
        switch self {
        case .number(let number): number
        case .text(let bytes): Double(text: bytes)
        case .null, .list: nil
        }
    }

    /// Nil for a null or a list.
    var text: [UInt8]? {
        switch self {
        case .text(let bytes): bytes
        case .number(let number) where number.isNaN: Array("nan".utf8)
        case .number(let number):
            Int64(exactly: number).map { Array("\($0)".utf8) } ?? generalFormat(number, digits: 12)
        case .null, .list: nil
        }
    }

    var isTrue: Bool {
        switch self {
        case .null: false
        case .number(let number): number != 0
        case .text(let bytes): !bytes.isEmpty
        case .list(let items): !items.isEmpty
        }
    }

    /// Those of a list, or else itself.
    var items: [Datum] { if case .list(let items) = self { items } else { [self] } }

    /// Equal to itself, which NaN is not.
    var key: Datum { number?.isNaN == true ? .text(Array("nan".utf8)) : self }

    var reply: Reply {
        if case .list(let items) = self {
            .array(items.map(\.reply))
        } else {
            text.map(Reply.bulk) ?? .null
        }
    }

    /// Negative if it comes first. A text is compared with a number as a number; nil if it is none.
    func compare(_ other: Datum) -> Int? {
        switch (self, other) {
        case (.null, _), (_, .null): (other == .null ? 1 : 0) - (self == .null ? 1 : 0)
        case (.list(let items), _): (items.first ?? .null).compare(other.items.first ?? .null)
        case (_, .list): other.compare(self).map(-)
        case (.text(let left), .text(let right)):
            left == right ? 0 : left.lexicographicallyPrecedes(right) ? -1 : 1
        case (.number, _), (_, .number):
            if let left = number, let right = other.number {
                left < right ? -1 : left > right ? 1 : 0
            } else {
                nil
            }
        }
    }

    /// Whether it sorts before the other; nil for a tie. Nulls come last in both directions.
    func precedes(_ other: Datum, isDescending: Bool) -> Bool? {
        guard self != .null, other != .null else { return self == other ? nil : other == .null }
        let order = compare(other) ?? Datum.text(text ?? []).compare(.text(other.text ?? [])) ?? 0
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
