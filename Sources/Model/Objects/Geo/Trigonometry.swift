/// The functions that distances need. Pure targets cannot call the C library, and these give the
/// same bits on every node.
///
/// Power series are summed in twice the precision of a double, so the results are correctly rounded
/// in all but very rare cases, like those of glibc that Redis computes with.
enum Trigonometry {
    private static let halfPi = DoubleDouble(Double.pi / 2, 6.123233995736766e-17)

    /// Accurate for angles of a few turns.
    static func sin(_ angle: Double) -> Double { sin(angle, addingQuarterTurns: 0) }

    static func cos(_ angle: Double) -> Double { sin(angle, addingQuarterTurns: 1) }

    /// `value` is in `0...1`.
    static func asin(_ value: Double) -> Double {
        guard value > 0.5 else { return asinSeries(DoubleDouble(value)).high }
        let half = asinSeries(DoubleDouble(squareRootOf: (1 - value) / 2))
        return (halfPi + half * DoubleDouble(-2)).high
    }

    private static func sin(_ angle: Double, addingQuarterTurns added: Int) -> Double {
        let turns = Int(angle / halfPi.high + (angle < 0 ? -0.5 : 0.5))
        let x = DoubleDouble(angle) + halfPi * DoubleDouble(Double(-turns))
        let quadrant = (turns + added) & 3
        let value =
            quadrant & 1 == 0
            ? series(x, first: x) { n in (-1, (n + 2) * (n + 3)) }
            : series(x, first: DoubleDouble(1)) { n in (-1, (n + 1) * (n + 2)) }
        return quadrant < 2 ? value.high : -value.high
    }

    private static func asinSeries(_ x: DoubleDouble) -> DoubleDouble {
        series(x, first: x) { n in ((n + 1) * (n + 1), (n + 2) * (n + 3)) }
    }

    /// Sums terms of which each is the one before times `x²` and a ratio, for `n` = 0, 2, 4...
    private static func series(
        _ x: DoubleDouble, first: DoubleDouble, ratio: (_ n: Double) -> (Double, Double)
    ) -> DoubleDouble {
        let square = x * x
        var (sum, term) = (first, first)
        for n in stride(from: 0.0, to: 80, by: 2) {
            let (numerator, denominator) = ratio(n)
            term = term * square * DoubleDouble(numerator) / denominator
            sum = sum + term
            if term.high.magnitude <= sum.high.magnitude * 0x1p-70 { break }
        }
        return sum
    }
}

/// An unevaluated sum of two doubles, with about 106 bits of precision (Dekker, 1971).
private struct DoubleDouble {
    let high: Double
    let low: Double

    /// `low` is much smaller than `high`.
    init(_ high: Double, _ low: Double = 0) {
        self.high = high + low
        self.low = low - (self.high - high)
    }

    init(squareRootOf value: Double) {
        let root = value.squareRoot()
        let square = Self.product(root, root)
        self.init(root, root == 0 ? 0 : (value - square.high - square.low) / (2 * root))
    }

    static func + (left: Self, right: Self) -> Self {
        let sum = left.high + right.high
        let added = sum - left.high
        let error = (left.high - (sum - added)) + (right.high - added)
        return Self(sum, error + left.low + right.low)
    }

    static func * (left: Self, right: Self) -> Self {
        let exact = product(left.high, right.high)
        return Self(exact.high, exact.low + left.high * right.low + left.low * right.high)
    }

    static func / (left: Self, right: Double) -> Self {
        let quotient = left.high / right
        let back = product(quotient, right)
        return Self(quotient, (left.high - back.high - back.low + left.low) / right)
    }

    private static func product(_ left: Double, _ right: Double) -> Self {
        let rounded = left * right
        return Self(rounded, (-rounded).addingProduct(left, right))
    }
}
