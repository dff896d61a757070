internal import MartletKernels
internal import MartletObjects

/// A function in an `Expression`. Times are in seconds since 1970, in UTC.
enum Function: String, Sendable {
    case exists, `case`, geodistance
    case toNumber = "to_number"
    case toText = "to_str"
    case abs, ceil, floor, sqrt, exp, log, log2
    case upper, lower, startswith, contains, strlen, substr, format, split
    case timefmt, parsetime
    case minute, hour, day, month, year, dayofweek, dayofmonth, dayofyear, monthofyear

    var arity: ClosedRange<Int> {
        switch self {
        case .exists, .toNumber, .toText, .abs, .ceil, .floor, .sqrt, .exp, .log, .log2, .upper,
            .lower, .strlen, .minute, .hour, .day, .month, .year, .dayofweek, .dayofmonth,
            .dayofyear, .monthofyear:
            1...1
        case .startswith, .contains, .parsetime: 2...2
        case .substr, .case: 3...3
        case .timefmt: 1...2
        case .split: 1...3
        case .geodistance: 2...4
        case .format: 1...Int.max
        }
    }

    /// - Parameter work: see `Expression.evaluate`.
    func apply(_ arguments: [Datum], _ work: inout Int) throws(QueryError) -> Datum {
        let first = arguments[0]
        func text(_ place: Int, or fallback: String = "") throws(QueryError) -> [UInt8] {
            guard place < arguments.count else { return Array(fallback.utf8) }
            guard case .text(let bytes) = arguments[place] else { throw invalidType(at: place) }
            return bytes
        }
        func calculate(_ function: (Double) -> Double) -> Datum {
            .number(first.number.map(function) ?? .nan)
        }
        func calendar(_ part: (CalendarTime) -> Int) -> Datum {
            guard let number = first.number, number >= 0, let time = CalendarTime(number) else {
                return .null
            }
            return .number(Double(part(time)))
        }
        switch self {
        case .exists, .case: preconditionFailure("the expression evaluates these lazily")
        case .toNumber:
            guard let number = first.asNumber else {
                throw QueryError("to_number: cannot convert string '\((first.text ?? []).shown)'")
            }
            return number
        case .geodistance:
            var rest = arguments[...]
            guard let from = Self.takePoint(&rest), let to = Self.takePoint(&rest), rest.isEmpty
            else { return .number(.nan) }
            return .number((100 * from.distance(to: to)).rounded() / 100)
        case .toText: return .text(first.text ?? [])
        case .abs: return calculate(\.magnitude)
        case .ceil: return calculate { $0.rounded(.up) }
        case .floor: return calculate { $0.rounded(.down) }
        case .sqrt: return calculate { $0.squareRoot() }
        case .exp: return calculate(exponential)
        case .log: return calculate(naturalLogarithm)
        case .log2: return calculate(binaryLogarithm)
        case .upper, .lower:
            guard case .text(let bytes) = first else { return .null }
            let letters = self == .upper ? UInt8(ascii: "a") : UInt8(ascii: "A")
            return .text(bytes.map { $0 &- letters < 26 ? $0 ^ 0x20 : $0 })
        case .startswith: return Datum(try text(0).starts(with: text(1)))
        case .contains:
            let (whole, part) = (try text(0), try text(1))
            try Expression.spend(whole.count * (part.count / 16 + 1), of: &work)
            return .number(Double((0...whole.count).count { whole[$0...].starts(with: part) }))
        case .strlen: return .number(Double(try text(0).count))
        case .substr: return .text(try substring(of: text(0), arguments))
        case .format: return .text(try Self.format(text(0), arguments[1...]))
        case .split:
            let (separators, blanks) = (Set(try text(1, or: ",")), Set(try text(2, or: " ")))
            var (parts, rest) = ([Datum](), try text(0)[...])
            while !rest.isEmpty {
                let whole = rest.prefix { !separators.contains($0) }
                rest = rest.dropFirst(whole.count + 1)
                guard let last = whole.lastIndex(where: { !blanks.contains($0) }) else { continue }
                try Expression.spend(Datum.overhead, of: &work)
                parts.append(.text(Array(whole[...last].drop(while: blanks.contains))))
            }
            return .list(parts)
        case .timefmt:
            let pattern = try text(1, or: "%FT%TZ")
            return first.number.flatMap(CalendarTime.init)?.formatted(pattern).map(Datum.text)
                ?? .null
        case .parsetime:
            return CalendarTime.seconds(in: try text(0), pattern: try text(1))
                .map { .number(Double($0)) } ?? .null
        case .minute: return calendar { $0.seconds - $0.seconds % 60 }
        case .hour: return calendar { $0.seconds - $0.seconds % 3600 }
        case .day: return calendar { $0.seconds - $0.seconds % 86_400 }
        case .month:
            return calendar { $0.seconds - $0.seconds % 86_400 - ($0.dayOfMonth - 1) * 86_400 }
        case .year: return calendar(\.year)
        case .dayofweek: return calendar(\.dayOfWeek)
        case .dayofmonth: return calendar(\.dayOfMonth)
        case .dayofyear: return calendar(\.dayOfYear)
        case .monthofyear: return calendar(\.month)
        }
    }

    private func invalidType(at place: Int) -> QueryError {
        QueryError("Invalid type for argument \(place) in function '\(rawValue)'")
    }

    /// A text with both coordinates, or two numbers.
    private static func takePoint(_ arguments: inout ArraySlice<Datum>) -> GeoPoint? {
        let first = arguments.popFirst()
        if case .text(let text) = first, let point = GeoPoint(text: text) { return point }
        guard let longitude = first?.number, let latitude = arguments.popFirst()?.number
        else { return nil }
        return GeoPoint(longitude: longitude, latitude: latitude)
    }

    /// A negative offset or length counts from the end.
    private func substring(of text: [UInt8], _ arguments: [Datum]) throws(QueryError) -> [UInt8] {
        func integer(_ place: Int) throws(QueryError) -> Int {
            guard case .number(let number, _) = arguments[place], number.magnitude < 1e15 else {
                throw invalidType(at: place)
            }
            return Int(number)
        }
        let (offset, length) = (try integer(1), try integer(2))
        let rest = offset < 0 ? text.suffix(-offset) : text.dropFirst(offset)
        return Array(length < 0 ? rest.dropLast(-length) : rest.prefix(length))
    }

    private static func format(_ pattern: [UInt8], _ arguments: ArraySlice<Datum>)
        throws(QueryError) -> [UInt8]
    {
        var (result, rest, arguments) = ([UInt8](), pattern[...], arguments)
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "%"), case let kind = rest.popFirst(), kind != byte else {
                result.append(byte)
                continue
            }
            guard kind == UInt8(ascii: "s"), let argument = arguments.popFirst() else {
                throw QueryError("format takes %%, and an argument for each %s")
            }
            result += argument == .null ? Array("(null)".utf8) : argument.text ?? []
        }
        return result
    }
}
