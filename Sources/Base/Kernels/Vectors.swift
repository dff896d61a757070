// Sums over two vectors with the processor's vector instructions. A vector is its 32-bit floats,
// little endian, at any alignment. Safe Swift cannot load those without a copy.

private typealias Lanes = SIMD16<Float>

/// Calls `body` with the same lanes of both. The last are filled with zeros.
@inline(__always)
private func forEachLanes(_ left: Span<UInt8>, _ right: Span<UInt8>, _ body: (Lanes, Lanes) -> Void)
{
    precondition(left.count == right.count && left.count.isMultiple(of: 4))
    let left = unsafe left.bytes
    let right = unsafe right.bytes
    let width = MemoryLayout<Lanes>.size
    var offset = 0
    while offset &+ width <= left.byteCount {
        body(
            unsafe left.unsafeLoadUnaligned(fromUncheckedByteOffset: offset, as: Lanes.self),
            unsafe right.unsafeLoadUnaligned(fromUncheckedByteOffset: offset, as: Lanes.self))
        offset &+= width
    }
    guard offset < left.byteCount else { return }
    var (first, second) = (Lanes.zero, Lanes.zero)
    for lane in 0..<(left.byteCount - offset) / 4 {
        first[lane] = unsafe left.unsafeLoadUnaligned(
            fromByteOffset: offset + 4 * lane, as: Float.self)
        second[lane] = unsafe right.unsafeLoadUnaligned(
            fromByteOffset: offset + 4 * lane, as: Float.self)
    }
    body(first, second)
}

/// The dot product of two vectors, and that of the second with itself.
public func products(of left: Span<UInt8>, and right: Span<UInt8>) -> (dot: Float, square: Float) {
    var (dot, square) = (Lanes.zero, Lanes.zero)
    forEachLanes(left, right) {
        dot += $0 * $1
        square += $1 * $1
    }
    return (dot.sum(), square.sum())
}

/// The square of their Euclidean distance.
public func squaredDistance(from left: Span<UInt8>, to right: Span<UInt8>) -> Float {
    var sum = Lanes.zero
    forEachLanes(left, right) { sum += ($0 - $1) * ($0 - $1) }
    return sum.sum()
}
