// Sums over two vectors with the processor's vector instructions. A vector is its 32-bit floats,
// little endian, at any alignment. Safe Swift cannot load those without a copy.

private typealias Lanes = SIMD16<Float>
private var width: Int { MemoryLayout<Lanes>.size }

extension Span<UInt8> {
    /// The floats from this offset on.
    @inline(__always)
    fileprivate func lanes(at offset: Int) -> Lanes {
        guard offset >= 0, offset &+ width <= count else { return lastLanes(at: offset) }
        return unsafe bytes.unsafeLoadUnaligned(fromUncheckedByteOffset: offset, as: Lanes.self)
    }

    /// Filled with zeros.
    @inline(never)
    private func lastLanes(at offset: Int) -> Lanes {
        var lanes = Lanes.zero
        for lane in 0..<(count - offset) / 4 {
            lanes[lane] = unsafe bytes.unsafeLoadUnaligned(
                fromByteOffset: offset + 4 * lane, as: Float.self)
        }
        return lanes
    }
}

/// The dot product of two vectors, and that of the second with itself.
public func products(of left: Span<UInt8>, and right: Span<UInt8>) -> (dot: Float, square: Float) {
    precondition(left.count == right.count)
    var (dot, square) = (Lanes.zero, Lanes.zero)
    for offset in stride(from: 0, to: left.count, by: width) {
        let other = right.lanes(at: offset)
        dot += left.lanes(at: offset) * other
        square += other * other
    }
    return (dot.sum(), square.sum())
}

/// The square of their Euclidean distance.
public func squaredDistance(from left: Span<UInt8>, to right: Span<UInt8>) -> Float {
    precondition(left.count == right.count)
    var sum = Lanes.zero
    for offset in stride(from: 0, to: left.count, by: width) {
        let difference = left.lanes(at: offset) - right.lanes(at: offset)
        sum += difference * difference
    }
    return sum.sum()
}

/// Whether no element is infinite or NaN.
public func isFinite(_ vector: Span<UInt8>) -> Bool {
    var zeros = Lanes.zero
    for offset in stride(from: 0, to: vector.count, by: width) {
        zeros += vector.lanes(at: offset) * 0
    }
    return zeros.sum() == 0
}

/// For vectors whose squares are too large or too small for a `Float`. NaN if one has no length.
public func preciseCosine(of left: Span<UInt8>, and right: Span<UInt8>) -> Double {
    precondition(left.count == right.count)
    var (dot, leftSquare, rightSquare) = (0.0, 0.0, 0.0)
    for offset in stride(from: 0, to: left.count, by: width) {
        let (first, second) = (left.lanes(at: offset), right.lanes(at: offset))
        for lane in first.indices {
            dot += Double(first[lane]) * Double(second[lane])
            leftSquare += Double(first[lane]) * Double(first[lane])
            rightSquare += Double(second[lane]) * Double(second[lane])
        }
    }
    return dot / (leftSquare * rightSquare).squareRoot()
}
