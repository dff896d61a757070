/// A circle or a box around a point, and the ranges of scores in which its points can be.
public struct GeoArea: Sendable {
    /// In meters: not negative, but possibly infinite.
    public enum Shape: Sendable {
        case circle(radius: Double)
        case box(width: Double, height: Double)
    }

    /// Columns and rows relative to the center's cell, in the order of Redis' unsorted results.
    private static let neighborhood = [
        (0, 0), (0, 1), (0, -1), (1, 0), (-1, 0), (1, 1), (-1, 1), (1, -1), (-1, -1),
    ]
    private static let halfEquator = 20_037_726.37

    private let center: GeoPoint
    private let shape: Shape

    public init(center: GeoPoint, shape: Shape) { (self.center, self.shape) = (center, shape) }

    /// Meters from the center; nil if the point is outside.
    public func distance(to point: GeoPoint) -> Double? {
        switch shape {
        case .circle(let radius):
            let distance = center.distance(to: point)
            return distance <= radius ? distance : nil
        case .box(let width, let height):
            guard center.northSouthDistance(to: point) <= height / 2,
                center.eastWestDistance(to: point) <= width / 2
            else { return nil }
            return center.distance(to: point)
        }
    }

    /// Disjoint ranges that hold every point of the area: the cells of a coarser grid in which the
    /// center's cell and its neighbors cover it.
    public var scoreRanges: [Range<Double>] {
        let reach = reachInDegrees
        var bits = finestBits
        while true {
            let columns = Overlap(.longitude, center.longitude, reach.longitude, bits, wraps: true)
            let rows = Overlap(.latitude, center.latitude, reach.latitude, bits, wraps: false)
            guard bits == 1 || columns.isNear && rows.isNear else {
                bits -= 1
                continue
            }
            let shift = 2 * (GeoPoint.precision - bits)
            var ranges: [Range<Double>] = []
            for (east, north) in Self.neighborhood {
                guard let column = columns.index(at: east), let row = rows.index(at: north) else {
                    continue
                }
                let cell = GeoPoint.interleave(column: column, row: row)
                let range = Double(cell << shift)..<Double((cell + 1) << shift)
                if !ranges.contains(range) { ranges.append(range) }
            }
            // Points exactly on the eastern or northern edge have scores beyond the grid.
            return columns.touchesEnd || rows.touchesEnd ? ranges + [0x1p52..<0x1p54] : ranges
        }
    }

    /// The columns or rows that the area overlaps.
    private struct Overlap {
        private let count: Int
        private let middle: Int
        private let indices: ClosedRange<Int>

        init(_ axis: GeoAxis, _ center: Double, _ reach: Double, _ bits: Int, wraps: Bool) {
            count = 1 << bits
            middle = min(axis.index(of: center, bits: bits), count - 1)
            let first = min(axis.index(of: center - reach, bits: bits), middle)
            let all = first...axis.index(of: center + reach, bits: bits)
            indices = wraps ? all : all.clamped(to: 0...count - 1)
        }

        var isNear: Bool { middle - 1 <= indices.lowerBound && indices.upperBound <= middle + 1 }
        var touchesEnd: Bool { indices.lowerBound < 0 || indices.upperBound >= count - 1 }

        func index(at offset: Int) -> Int? {
            indices.contains(middle + offset) ? (middle + offset) & (count - 1) : nil
        }
    }

    private var halfSize: (width: Double, height: Double) {
        switch shape {
        case .circle(let radius): (radius, radius)
        case .box(let width, let height): (width / 2, height / 2)
        }
    }

    /// How far a point of the area can be from the center in each coordinate; at most about 180.
    private var reachInDegrees: (longitude: Double, latitude: Double) {
        let degree = 1.0.radians
        // Far more than any rounding error, and far less than a cell.
        let margin = 1e-9
        let latitude = min(halfSize.height / GeoPoint.earthRadius, .pi) / degree
        // Meridians are closest at the edge that is nearest to a pole.
        let edge = min(abs(center.latitude) + latitude, GeoAxis.latitude.limit)
        let angle = min(halfSize.width / GeoPoint.earthRadius, .pi)
        let sine = Trigonometry.sin(angle / 2) / Trigonometry.cos(edge.radians)
        return (2 * Trigonometry.asin(min(sine, 1)) / degree + margin, latitude + margin)
    }

    /// The grid to try first. It is Redis' choice, on which the order of unsorted results depends.
    private var finestBits: Int {
        let (width, height) = halfSize
        var radius = width
        if case .box = shape { radius = (width * width + height * height).squareRoot() }
        let doublings = (0..<32).first { radius * Double(1 << $0) >= Self.halfEquator } ?? 32
        let polar = [66.0, 80.0].count { abs(center.latitude) > $0 }
        return min(max(doublings - 1 - polar, 1), GeoPoint.precision)
    }
}
