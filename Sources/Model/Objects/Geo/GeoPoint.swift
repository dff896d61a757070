/// A place on the Earth, in degrees. A sorted set stores it as a score: the number of its cell in a
/// grid of 2^26 columns and rows, with the bits of column and row interleaved.
public struct GeoPoint: Sendable {
    /// The bits of a column or a row.
    static let precision = 26
    /// Redis' model of the Earth is a sphere with this radius in meters.
    static let earthRadius = 6_372_797.560856

    public let longitude: Double
    public let latitude: Double

    /// Nil beyond the grid.
    public init?(longitude: Double, latitude: Double) {
        guard abs(longitude) <= GeoAxis.longitude.limit, abs(latitude) <= GeoAxis.latitude.limit
        else { return nil }
        (self.longitude, self.latitude) = (longitude, latitude)
    }

    /// The center of a cell. Any score yields a valid point, since `ZADD` can store any.
    public init(score: Double) {
        let bits = score.magnitude < 0x1p63 ? UInt64(truncatingIfNeeded: Int64(score)) : 0
        var (column, row) = (0, 0)
        for bit in 0..<32 {
            row |= Int(bits >> (2 * bit) & 1) << bit
            column |= Int(bits >> (2 * bit + 1) & 1) << bit
        }
        longitude = GeoAxis.longitude.center(of: column)
        latitude = GeoAxis.latitude.center(of: row)
    }

    public var score: Double { Double(cell(rows: .latitude)) }

    static func interleave(column: Int, row: Int) -> Int {
        // A point on the eastern or northern edge needs one more bit.
        (0...precision).reduce(0) { bits, bit in
            let pair: Int = (column >> bit & 1) << 1 | row >> bit & 1
            return bits | pair << (2 * bit)
        }
    }

    private func cell(rows: GeoAxis) -> Int {
        Self.interleave(
            column: GeoAxis.longitude.index(of: longitude), row: rows.index(of: latitude))
    }

    /// The standard geohash, whose rows reach the poles. As in Redis, the 11th character is `0`.
    public var geohash: [UInt8] {
        let alphabet = Array("0123456789bcdefghjkmnpqrstuvwxyz".utf8)
        let bits = cell(rows: GeoAxis(limit: 90))
        return stride(from: 47, through: 2, by: -5).map { alphabet[bits >> $0 & 31] } + [
            alphabet[0]
        ]
    }

    /// Meters along the great circle, by the haversine formula.
    public func distance(to other: GeoPoint) -> Double { distance(from: latitude, to: other) }

    /// Meters from this point's meridian to `other`, at the latitude of `other`.
    func eastWestDistance(to other: GeoPoint) -> Double {
        distance(from: other.latitude, to: other)
    }

    func northSouthDistance(to other: GeoPoint) -> Double {
        Self.earthRadius * abs(other.latitude.radians - latitude.radians)
    }

    private func distance(from latitude: Double, to other: GeoPoint) -> Double {
        let (from, to) = (latitude.radians, other.latitude.radians)
        let across = Trigonometry.sin((other.longitude.radians - longitude.radians) / 2)
        guard across != 0 else { return Self.earthRadius * abs(to - from) }
        let along = Trigonometry.sin((to - from) / 2)
        let haversine =
            along * along + Trigonometry.cos(from) * Trigonometry.cos(to) * across * across
        return 2 * Self.earthRadius * Trigonometry.asin(min(haversine.squareRoot(), 1))
    }
}

/// A coordinate in `-limit...limit`, divided into equal intervals.
struct GeoAxis: Sendable {
    static let longitude = GeoAxis(limit: 180)
    /// The limit of the Web Mercator projection.
    static let latitude = GeoAxis(limit: 85.05112878)

    let limit: Double

    /// Which of `2^bits` intervals holds the coordinate; outside that range beyond the limits.
    func index(of degrees: Double, bits: Int = GeoPoint.precision) -> Int {
        Int(((degrees + limit) / (2 * limit) * Double(1 << bits)).rounded(.down))
    }

    fileprivate func center(of index: Int) -> Double {
        func start(_ index: Int) -> Double {
            Double(index) / Double(1 << GeoPoint.precision) * (2 * limit) - limit
        }
        return min((start(index) + start(index + 1)) / 2, limit)
    }
}

/// A unit of length, by its name in lower case.
public enum GeoUnit: String, Sendable {
    case meter = "m"
    case kilometer = "km"
    case foot = "ft"
    case mile = "mi"

    public var meters: Double {
        switch self {
        case .meter: 1
        case .kilometer: 1000
        case .foot: 0.3048
        case .mile: 1609.34
        }
    }
}

extension Double {
    /// Of an angle in degrees.
    var radians: Double { self * (.pi / 180) }
}
