import MartletEssentials
import MartletObjects
import Testing

/// `FixedDecimal` against digits on paper, at the ends of every width that it computes in.
@Suite struct DecimalDifferentialTests {
    /// Where 127 and 128 bits end, in units; powers of ten; and what lies beside them.
    private static let edges: [String] = [
        "0", "1", "5", "9", "10", "99999999999999999", "100000000000000000",
        "9223372036854775807", "9223372036854775808", "18446744073709551615",
        "18446744073709551616", "922337203685477580700000000000000000",
        "170141183460469231731687303715884105726", "170141183460469231731687303715884105727",
        "170141183460469231731687303715884105728", "170141183460469231731687303715884105729",
        "340282366920938463463374607431768211454", "340282366920938463463374607431768211455",
        "340282366920938463463374607431768211456", "99999999999999999999999999999999999999",
        "100000000000000000000000000000000000000", "999999999999999999999999999999999999999",
        "1000000000000000000000000000000000000000",
    ]
    /// What follows the last place that counts.
    private static let tails = [
        "", "0", "1", "4", "49", "4999999999999999999999", "5", "50", "5000000000000000000001",
        "51", "6", "9", "9999999999999999999999999999999999999999",
    ]

    /// A number as a text, and what it has to be read as.
    private struct Sample {
        let text: String
        let model: DecimalModel

        /// - Parameter pointAt: how many digits stand before the point.
        init(_ digits: String, pointAt: Int, exponent: Int, isNegative: Bool) {
            let whole = String(digits.prefix(pointAt))
            let fraction = String(digits.dropFirst(pointAt))
            let point = fraction.isEmpty ? "" : "." + fraction
            let power = exponent == 0 ? "" : "e\(exponent)"
            text = (isNegative ? "-" : "") + whole + point + power
            model = DecimalModel(
                isNegative: isNegative, whole: whole, fraction: fraction, exponent: exponent)
        }
    }

    private func check(_ sample: Sample) {
        let read = try? FixedDecimal(parsing: Array(sample.text.utf8))
        #expect(
            read?.description == (sample.model.fits ? sample.model.text : nil), "\(sample.text)")
    }

    @Test func `every edge is read as on paper, wherever the point stands`() {
        for edge in Self.edges {
            for tail in Self.tails {
                // The units' digits end 17 places behind the point, and the tail follows.
                let padded = String(repeating: "0", count: max(0, 18 - edge.count)) + edge
                let digits = padded + tail
                let pointAt = padded.count - 17
                for shift in [0, -1, 1, -17, 17, 60, -60] where pointAt + shift >= 1 {
                    guard pointAt + shift <= digits.count else { continue }
                    for isNegative in [false, true] {
                        check(
                            Sample(
                                digits, pointAt: pointAt + shift, exponent: -shift,
                                isNegative: isNegative))
                    }
                }
            }
        }
    }

    @Test func `numbers of any length are read as on paper`() {
        var random = SeededRandom(seed: 11)
        for _ in 0..<20_000 {
            let count = Int.random(in: 1...70, using: &random)
            // Nines and zeros carry far.
            let digits = (0..<count).map { _ in
                random.oneIn(2)
                    ? ["0", "9"].randomElement(using: &random) ?? "0"
                    : "\(Int.random(in: 0...9, using: &random))"
            }
            check(
                Sample(
                    digits.joined(), pointAt: Int.random(in: 1...count, using: &random),
                    exponent: Int.random(in: -45...25, using: &random),
                    isNegative: random.oneIn(2)))
        }
    }

    @Test func `sums are those on paper, or none`() throws {
        let samples = Self.edges.flatMap { edge in
            [false, true].map { isNegative in
                let padded = String(repeating: "0", count: max(0, 18 - edge.count)) + edge
                return Sample(
                    padded, pointAt: padded.count - 17, exponent: 0, isNegative: isNegative)
            }
        }.filter(\.model.fits)
        for left in samples {
            for right in samples {
                let sum = try FixedDecimal(parsing: Array(left.text.utf8))
                    .adding(FixedDecimal(parsing: Array(right.text.utf8)))
                let expected = left.model + right.model
                #expect(sum?.description == (expected.fits ? expected.text : nil))
            }
        }
    }
}
