/// A vector of 64-bit floats, little endian, at any alignment.
public enum WideVector {
    public static func product(of left: Span<UInt8>, and right: Span<UInt8>) -> Double {
        fold(left, right) { $0 + $1 * $2 }
    }

    public static func squaredDistance(from left: Span<UInt8>, to right: Span<UInt8>) -> Double {
        fold(left, right) { $0 + ($1 - $2) * ($1 - $2) }
    }

    /// One minus the cosine; NaN if one has no length. It is half the squared distance of their
    /// directions, because the cosine of any angle below 1e-8 rounds to 1.
    public static func cosineDistance(from left: Span<UInt8>, to right: Span<UInt8>) -> Double {
        let (first, second) = (length(of: left), length(of: right))
        return fold(left, right) {
            let difference = $1 / first.scale / first.factor - $2 / second.scale / second.factor
            return $0 + difference * difference / 2
        }
    }

    /// Whether no element is infinite or NaN.
    public static func isFinite(_ vector: Span<UInt8>) -> Bool {
        fold(vector, vector) { zero, element, _ in zero + element * 0 } == 0
    }

    /// As a product, since squares could overflow or vanish.
    private static func length(of vector: Span<UInt8>) -> (scale: Double, factor: Double) {
        let scale = fold(vector, vector) { peak, element, _ in max(peak, element.magnitude) }
        return (scale, fold(vector, vector) { $0 + $1 / scale * ($2 / scale) }.squareRoot())
    }

    @inline(__always)
    private static func fold(
        _ left: Span<UInt8>, _ right: Span<UInt8>, _ step: (Double, Double, Double) -> Double
    ) -> Double {
        precondition(left.count == right.count)
        var result = 0.0
        for offset in stride(from: 0, to: left.count, by: 8) {
            result = unsafe step(
                result, left.bytes.unsafeLoadUnaligned(fromByteOffset: offset, as: Double.self),
                right.bytes.unsafeLoadUnaligned(fromByteOffset: offset, as: Double.self))
        }
        return result
    }
}
