internal import MartletKernels

/// The `KNN` or `VECTOR_RANGE` of a query.
public struct VectorClause: Sendable {
    public let field: Int
    /// The number of nearest keys; nil for a range.
    public internal(set) var count: Int?
    var radius = Float.infinity
    /// The name under which a reply has the distance; nil if it has none.
    var distanceName: [UInt8]?
    private let vector: [UInt8]
    private let metric: VectorFormat.Metric
    private let square: Float

    /// The bytes of one vector.
    public var size: Int { vector.count }

    init(field: Int, _ vector: [UInt8], _ metric: VectorFormat.Metric) {
        (self.field, self.vector, self.metric) = (field, vector, metric)
        square = products(of: vector.span, and: vector.span).dot
    }

    /// As in Redis: one minus the cosine or the inner product, or the square of the Euclidean
    /// distance. It is that of the nearest of several vectors, and never NaN.
    public func distance(to vectors: Span<UInt8>) -> Float {
        var (nearest, start) = (Float.infinity, 0)
        while start + vector.count <= vectors.count {
            let distance = distance(toOne: vectors.extracting(start..<start + vector.count))
            if distance < nearest { nearest = distance }
            start += vector.count
        }
        return nearest
    }

    public func distance(to contents: KeyContents, _ schema: IndexSchema) -> Float {
        let vectors = contents.vectors(of: schema.fields[field])
        return distance(to: vectors.span)
    }

    private func distance(toOne other: Span<UInt8>) -> Float {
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
