internal import MartletEssentials
internal import MartletRESP

/// Why an index's definition or a query is refused.
public struct QueryError: Error, Sendable, Equatable {
    /// Without the error code.
    public let message: String

    init(_ message: String) { self.message = message }

    static func unsupported(_ feature: String) -> QueryError {
        QueryError("\(feature) is not supported")
    }
}

extension Collection<UInt8> {
    /// For an error message.
    var shown: String { String(decoding: prefix(64), as: UTF8.self) }
}

extension Double {
    /// As C reads a number, but nil for NaN and for white space.
    init?(text: some Collection<UInt8>) {
        guard text.count <= 1024, !text.contains(0),
            let value = Double(String(decoding: text, as: UTF8.self)), !value.isNaN
        else { return nil }
        self = value
    }
}

/// Reads the options of a command in order.
struct ArgumentReader {
    static let wrongType = "Could not convert argument to expected type"

    private var rest: ArraySlice<[UInt8]>
    /// The last word that `option` has returned.
    var name: String { written.uppercased() }
    private var written = ""

    init(_ arguments: ArraySlice<[UInt8]>) { rest = arguments }

    var isAtEnd: Bool { rest.isEmpty }

    /// The word that is so far ahead; `none` beyond the end.
    func peek(_ distance: Int = 0) -> Keyword {
        rest.dropFirst(distance).first.map { Keyword($0) } ?? .none
    }

    mutating func option() -> Keyword {
        defer { written = rest.popFirst()?.shown ?? "" }
        return peek()
    }

    var unknownOption: QueryError { QueryError("Unknown argument `\(written)`") }

    private func failure(_ reason: String) -> QueryError {
        QueryError("Bad arguments for \(name): \(reason)")
    }

    private var missingArgument: QueryError { failure("Expected an argument, but none provided") }

    mutating func skip(_ keyword: Keyword) -> Bool { peek() == keyword && option() == keyword }

    mutating func value() throws(QueryError) -> [UInt8] {
        guard let value = rest.popFirst() else { throw missingArgument }
        return value
    }

    mutating func integer(in range: ClosedRange<Int>) throws(QueryError) -> Int {
        let bounds = "from \(range.lowerBound) to \(range.upperBound)"
        guard let number = Int64(decimal: try value()).map(Int.init) else {
            throw failure("\(Self.wrongType), an integer \(bounds)")
        }
        guard range ~= number else {
            throw failure("Value is outside acceptable bounds, \(bounds)")
        }
        return number
    }

    mutating func number() throws(QueryError) -> Double {
        guard let number = Double(text: try value()), number.isFinite, number >= 0 else {
            throw failure("\(Self.wrongType), a non-negative number")
        }
        return number
    }

    /// A count, and so many arguments.
    mutating func list() throws(QueryError) -> ArraySlice<[UInt8]> {
        let count = try integer(in: 0...Int(Int32.max))
        guard count <= rest.count else { throw missingArgument }
        defer { rest = rest.dropFirst(count) }
        return rest.prefix(count)
    }

    /// The value of `LANGUAGE`.
    mutating func requireEnglish() throws(QueryError) {
        let language = try value()
        if Keyword(language) != "english" { throw .unsupported("LANGUAGE \(language.shown)") }
    }
}
