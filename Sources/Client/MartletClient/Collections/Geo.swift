// Geo commands. A geo index is a sorted set, so `zrem` removes its members.

/// A position in degrees.
public struct GeoCoordinate: Sendable, Hashable {
    public var longitude: Double
    public var latitude: Double

    public init(longitude: Double, latitude: Double) {
        self.longitude = longitude
        self.latitude = latitude
    }

    fileprivate init(_ response: Response) throws {
        let parts = try response.parts(2)
        self.init(longitude: try parts[0].number(), latitude: try parts[1].number())
    }
}

/// The unit of a distance in geo commands.
public enum DistanceUnit: String, Sendable, Hashable {
    case meters = "m"
    case kilometers = "km"
    case feet = "ft"
    case miles = "mi"
}

/// The area that `geosearch` covers, and which matches it returns.
///
///     GeoSearch(around: .member("Palermo"), within: .radius(200, .kilometers), count: 10)
public struct GeoSearch: Sendable {
    public enum Center: Sendable {
        case member(any StoredValue)
        case coordinate(GeoCoordinate)
    }

    public enum Shape: Sendable, Hashable {
        case radius(Double, DistanceUnit)
        case box(width: Double, height: Double, DistanceUnit)
    }

    public enum Order: String, Sendable, Hashable {
        case nearestFirst = "ASC"
        case farthestFirst = "DESC"
    }

    fileprivate var arguments: Arguments

    /// - Parameter count: the maximum number of matches.
    /// - Parameter acceptsAny: stop at the first `count` matches found, which is faster but may
    ///   miss nearer ones.
    public init(
        around center: Center, within shape: Shape, order: Order = .nearestFirst,
        count: Int? = nil, acceptsAny: Bool = false
    ) {
        switch center {
        case .member(let member): arguments = ["FROMMEMBER", member]
        case .coordinate(let point): arguments = ["FROMLONLAT", point.longitude, point.latitude]
        }
        switch shape {
        case .radius(let radius, let unit):
            arguments += ["BYRADIUS", radius, unit.rawValue] as Arguments
        case .box(let width, let height, let unit):
            arguments += ["BYBOX", width, height, unit.rawValue] as Arguments
        }
        arguments.append(order.rawValue)
        if let count { arguments += ["COUNT", count] as Arguments }
        if acceptsAny { arguments.append("ANY") }
    }
}

/// A member that `geosearchWithDetails` has found.
public struct GeoMatch<Member: StoredValue>: Sendable {
    public let member: Member
    /// From the center, in the unit of the search's shape.
    public let distance: Double
    /// The 52-bit geohash, which is the member's score.
    public let geohash: Int
    public let coordinate: GeoCoordinate

    fileprivate init(_ response: Response) throws {
        let parts = try response.parts(4)
        member = try parts[0].existingValue(Member.self)
        distance = try parts[1].number()
        geohash = try parts[2].integer()
        coordinate = try GeoCoordinate(parts[3])
    }
}

extension GeoMatch: Equatable where Member: Equatable {}

extension Martlet {
    /// Adds members or moves them. Returns how many are new.
    ///
    /// - Parameter countsUpdates: also count the members that have moved.
    @discardableResult
    public func geoadd(
        _ key: Key, _ positions: [some StoredValue & Hashable: GeoCoordinate],
        if condition: SetCondition? = nil, countsUpdates: Bool = false
    ) async throws -> Int {
        guard !positions.isEmpty else { return 0 }
        return try await run(.geoadd(key, positions, if: condition, countsUpdates: countsUpdates))
    }

    /// The positions of the members, in order; nil for those that do not exist.
    public func geopos(_ key: Key, _ members: [any StoredValue]) async throws -> [GeoCoordinate?] {
        try await run(.geopos(key, members))
    }

    /// The geohash strings of the members, in order; nil for those that do not exist.
    public func geohash(_ key: Key, _ members: [any StoredValue]) async throws -> [String?] {
        try await run(.geohash(key, members))
    }

    /// The distance between two members; nil if either does not exist.
    public func geodist(
        _ key: Key, from member: some StoredValue, to other: some StoredValue,
        in unit: DistanceUnit = .meters
    ) async throws -> Double? {
        try await run(.geodist(key, from: member, to: other, in: unit))
    }

    /// The members in an area.
    public func geosearch<Stored: StoredValue>(
        _ key: Key, _ search: GeoSearch, as type: Stored.Type = String.self
    ) async throws -> [Stored] {
        try await run(.geosearch(key, search, as: type))
    }

    /// Like `geosearch`, with the distance and position of each member.
    public func geosearchWithDetails<Stored: StoredValue>(
        _ key: Key, _ search: GeoSearch, as type: Stored.Type = String.self
    ) async throws -> [GeoMatch<Stored>] {
        try await run(.geosearchWithDetails(key, search, as: type))
    }

    /// Replaces `destination` with the result of `geosearch`. Returns its size.
    ///
    /// - Parameter storesDistances: score the members by distance instead of by position.
    @discardableResult
    public func geosearchstore(
        _ key: Key, _ search: GeoSearch, into destination: Key, storesDistances: Bool = false
    ) async throws -> Int {
        try await run(
            .geosearchstore(key, search, into: destination, storesDistances: storesDistances))
    }
}

extension Pipeline.Operation {
    public static func geoadd(
        _ key: Key, _ positions: [some StoredValue & Hashable: GeoCoordinate],
        if condition: SetCondition? = nil, countsUpdates: Bool = false
    ) -> Self where Value == Int {
        write(
            "GEOADD", key, .option(condition?.rawValue), .flag("CH", countsUpdates),
            .sorted(positions) { [$1.longitude, $1.latitude, $0] }
        ) { try $0.integer() }
    }

    public static func geopos(_ key: Key, _ members: [any StoredValue]) -> Self
    where Value == [GeoCoordinate?] {
        read("GEOPOS", key, members) { try $0.list { try $0.optional(GeoCoordinate.init) } }
    }

    public static func geohash(_ key: Key, _ members: [any StoredValue]) -> Self
    where Value == [String?] {
        read("GEOHASH", key, members) { try $0.values(String.self) }
    }

    public static func geodist(
        _ key: Key, from member: some StoredValue, to other: some StoredValue,
        in unit: DistanceUnit = .meters
    ) -> Self where Value == Double? {
        read("GEODIST", key, [member, other, unit.rawValue]) { try $0.optional { try $0.number() } }
    }

    public static func geosearch<Stored: StoredValue>(
        _ key: Key, _ search: GeoSearch, as type: Stored.Type
    ) -> Self where Value == [Stored] {
        read("GEOSEARCH", key, search.arguments) { try $0.elements(Stored.self) }
    }

    public static func geosearch(_ key: Key, _ search: GeoSearch) -> Self where Value == [String] {
        geosearch(key, search, as: String.self)
    }

    public static func geosearchWithDetails<Stored: StoredValue>(
        _ key: Key, _ search: GeoSearch, as type: Stored.Type
    ) -> Self where Value == [GeoMatch<Stored>] {
        read("GEOSEARCH", key, search.arguments, ["WITHDIST", "WITHHASH", "WITHCOORD"]) {
            try $0.list(GeoMatch<Stored>.init)
        }
    }

    public static func geosearchWithDetails(_ key: Key, _ search: GeoSearch) -> Self
    where Value == [GeoMatch<String>] {
        geosearchWithDetails(key, search, as: String.self)
    }

    public static func geosearchstore(
        _ key: Key, _ search: GeoSearch, into destination: Key, storesDistances: Bool = false
    ) -> Self where Value == Int {
        write(
            "GEOSEARCHSTORE", destination, [key], search.arguments,
            .flag("STOREDIST", storesDistances)
        ) { try $0.integer() }
    }
}
