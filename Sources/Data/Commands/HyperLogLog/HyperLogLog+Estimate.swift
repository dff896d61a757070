internal import MartletObjects

// The element hash and the estimator are those that Redis uses, so that a string written by either
// can be continued and counted by the other.

extension HyperLogLog {
    /// Bits of the hash that select the register, and the remaining ones.
    private static let indexBits = 14
    private static let rankBits = 50

    /// Returns whether a register has changed.
    mutating func add(_ element: [UInt8]) -> Bool {
        let hash = Self.murmurHash64A(element, seed: 0xADC8_3B19)
        let rank = min((hash >> Self.indexBits).trailingZeroBitCount, Self.rankBits) + 1
        return raise(register: Int(hash % UInt64(Self.registerCount)), to: UInt8(rank))
    }

    /// The improved raw estimator of Ertl, "New cardinality estimation algorithms for HyperLogLog
    /// sketches" (2017), algorithm 6.
    var estimate: Int64 {
        var histogram = [Double](repeating: 0, count: 64)
        for register in registers { histogram[Int(register)] += 1 }
        let m = Double(Self.registerCount)
        var z = m * Self.tau((m - histogram[Self.rankBits + 1]) / m)
        for rank in (1...Self.rankBits).reversed() { z = 0.5 * (z + histogram[rank]) }
        z += m * Self.sigma(histogram[0] / m)
        // 1 / (2 ln 2).
        let alpha = 0.721_347_520_444_481_7
        // Only crafted registers give a count that does not fit.
        return Int64(exactly: (alpha * m * m / z).rounded()) ?? .max
    }

    /// The correction for empty registers. The series ends when its terms no longer change the sum.
    private static func sigma(_ share: Double) -> Double {
        guard share < 1 else { return .infinity }
        var (power, weight, sum) = (share, 1.0, share)
        while true {
            power *= power
            let next = sum + power * weight
            guard next != sum else { return sum }
            (sum, weight) = (next, 2 * weight)
        }
    }

    /// The correction for saturated registers.
    private static func tau(_ share: Double) -> Double {
        guard share > 0, share < 1 else { return 0 }
        var (root, weight, sum) = (share, 0.5, 1 - share)
        while true {
            root = root.squareRoot()
            let next = sum - (1 - root) * (1 - root) * weight
            guard next != sum else { return sum / 3 }
            (sum, weight) = (next, weight / 2)
        }
    }

    /// Austin Appleby's MurmurHash64A, reading little-endian words.
    private static func murmurHash64A(_ bytes: [UInt8], seed: UInt64) -> UInt64 {
        let multiplier: UInt64 = 0xC6A4_A793_5BD1_E995
        func shifted(_ value: UInt64) -> UInt64 { value ^ value >> 47 }
        var hash = seed ^ UInt64(bytes.count) &* multiplier
        for start in stride(from: 0, to: bytes.count, by: 8) {
            let block = bytes[start...].prefix(8)
            let word = UInt64(littleEndianBytes: block)
            hash ^= block.count == 8 ? shifted(word &* multiplier) &* multiplier : word
            hash &*= multiplier
        }
        return shifted(shifted(hash) &* multiplier)
    }
}

extension UInt64 {
    /// From at most eight bytes.
    init(littleEndianBytes bytes: ArraySlice<UInt8>) {
        self = bytes.reversed().reduce(0) { $0 << 8 | UInt64($1) }
    }
}
