internal import MartletKernels

/// The `KNN` or `VECTOR_RANGE` of a query.
public struct VectorClause: Sendable {
    public let field: Int
    /// The number of nearest keys; nil for a range.
    public internal(set) var count: Int?
    private(set) var radius = Double.infinity
    /// The name under which a reply has the distance; nil if it has none.
    var distanceName: [UInt8]?
    /// Whether the index's records have fewer bits than the keys, so that those have to be read.
    public let needsContents: Bool
    private let vector: [UInt8]
    private let format: VectorFormat
    private let square: Float

    /// The bytes of one vector.
    public var size: Int { vector.count }

    /// Nil unless the client's vector is finite.
    init?(field: Int, _ bytes: [UInt8], _ stored: VectorFormat) {
        guard let floats = stored.exact.floats(in: bytes) else { return nil }
        (self.field, vector, format) = (field, floats, stored.exact)
        needsContents = format.isWide && !stored.isWide
        square = format.isWide ? 0 : products(of: floats.span, and: floats.span).dot
    }

    /// It gets the precision of the distances, so that one of them can be the radius.
    mutating func setRadius(_ given: Double) {
        radius = format.isWide ? given : Double(Float(given))
    }

    /// As in Redis: one minus the cosine or the inner product, or the square of the Euclidean
    /// distance. It is that of the nearest of several vectors, and never NaN.
    public func distance(to vectors: Span<UInt8>) -> Double {
        var (nearest, start) = (Double.infinity, 0)
        while start + vector.count <= vectors.count {
            let other = vectors.extracting(start..<start + vector.count)
            let distance =
                format.isWide ? distance(toWide: other) : Double(distance(toNarrow: other))
            if distance < nearest { nearest = distance }
            start += vector.count
        }
        return nearest
    }

    public func distance(to contents: KeyContents, _ schema: IndexSchema) -> Double {
        let vectors = contents.vectors(of: schema.fields[field], as: format)
        return distance(to: vectors.span)
    }

    private func distance(toWide other: Span<UInt8>) -> Double {
        switch format.metric {
        case .euclidean: return WideVector.squaredDistance(from: vector.span, to: other)
        case .innerProduct: return 1 - WideVector.product(of: vector.span, and: other)
        case .cosine:
            let distance = WideVector.cosineDistance(from: vector.span, to: other)
            return distance.isNaN ? 1 : min(distance, 2)
        }
    }

    private func distance(toNarrow other: Span<UInt8>) -> Float {
        let metric = format.metric
        guard metric != .euclidean else { return squaredDistance(from: vector.span, to: other) }
        let (dot, otherSquare) = products(of: vector.span, and: other)
        guard metric == .cosine else { return 1 - dot }
        let cosine =
            square.isNormal && otherSquare.isNormal
            ? Double(dot) / (Double(square) * Double(otherSquare)).squareRoot()
            : preciseCosine(of: vector.span, and: other)
        // Rounding can take the cosine past ±1.
        return cosine.isNaN ? 1 : min(max(Float(1 - cosine), 0), 2)
    }
}
