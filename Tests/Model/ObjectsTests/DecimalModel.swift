/// What `FixedDecimal` promises, by digits on paper: numbers of any length, no fixed width, and
/// nothing of the code that it judges.
struct DecimalModel: Equatable {
    var isNegative: Bool
    /// In units of the 17th place, the most significant digit first, without leading zeros.
    var digits: [Int]

    /// 2^127 - 1 and 2^127: the ends of the range.
    static let greatest = digits(of: "170141183460469231731687303715884105727")
    static let leastMagnitude = digits(of: "170141183460469231731687303715884105728")

    static func digits(of text: String) -> [Int] {
        trimmed(text.utf8.map { Int($0) - 48 })
    }

    /// A number written as whole digits, fraction digits and a power of ten.
    init(isNegative: Bool, whole: String, fraction: String, exponent: Int) {
        self.isNegative = isNegative
        var all = (whole + fraction).utf8.map { Int($0) - 48 }
        // How many of them, perhaps with zeros behind, are whole units.
        let kept = whole.utf8.count + exponent + 17
        while all.count < kept { all.append(0) }
        if kept < 0 {
            digits = []
            return
        }
        let rest = Array(all[kept...])
        digits = Self.trimmed(Array(all[..<kept]))
        let half = [5] + Array(repeating: 0, count: max(0, rest.count - 1))
        let isOdd = (digits.last ?? 0) % 2 == 1
        let isMore = half.lexicographicallyPrecedes(rest)
        if !rest.isEmpty, isMore || rest == half && isOdd {
            digits = Self.sum(digits, [1])
        }
    }

    private init(isNegative: Bool, digits: [Int]) {
        self.isNegative = isNegative
        self.digits = digits
    }

    var fits: Bool {
        !Self.isLess(isNegative ? Self.leastMagnitude : Self.greatest, digits)
    }

    /// As a person writes it: no exponent, no zeros at the end of a fraction.
    var text: String {
        let padded = Array(repeating: 0, count: max(0, 18 - digits.count)) + digits
        let whole = padded.dropLast(17).map { "\($0)" }.joined()
        var fraction = Array(padded.suffix(17))
        while fraction.last == 0 { fraction.removeLast() }
        let sign = isNegative && !digits.isEmpty ? "-" : ""
        return sign + whole + (fraction.isEmpty ? "" : "." + fraction.map { "\($0)" }.joined())
    }

    static func + (left: DecimalModel, right: DecimalModel) -> DecimalModel {
        if left.isNegative == right.isNegative {
            return DecimalModel(
                isNegative: left.isNegative, digits: sum(left.digits, right.digits))
        }
        let (more, less) = isLess(left.digits, right.digits) ? (right, left) : (left, right)
        return DecimalModel(
            isNegative: more.isNegative, digits: difference(more.digits, less.digits))
    }

    // MARK: Arithmetic on magnitudes

    private static func trimmed(_ digits: [Int]) -> [Int] { Array(digits.drop { $0 == 0 }) }

    private static func isLess(_ left: [Int], _ right: [Int]) -> Bool {
        left.count == right.count
            ? left.lexicographicallyPrecedes(right) : left.count < right.count
    }

    private static func sum(_ left: [Int], _ right: [Int]) -> [Int] {
        var result: [Int] = []
        var carry = 0
        for place in 0..<max(left.count, right.count) + 1 {
            let total = digit(left, place) + digit(right, place) + carry
            result.append(total % 10)
            carry = total / 10
        }
        return trimmed(result.reversed())
    }

    private static func difference(_ left: [Int], _ right: [Int]) -> [Int] {
        var result: [Int] = []
        var borrow = 0
        for place in 0..<left.count {
            let total = digit(left, place) - digit(right, place) - borrow
            borrow = total < 0 ? 1 : 0
            result.append(total + 10 * borrow)
        }
        return trimmed(result.reversed())
    }

    /// The digit so many places from the end.
    private static func digit(_ digits: [Int], _ place: Int) -> Int {
        place < digits.count ? digits[digits.count - 1 - place] : 0
    }
}
