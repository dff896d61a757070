/// A set of places in a preference list. Replicas are named by place, so a set fits one word, needs
/// no hashing and iterates in one order.
public struct PlaceSet: Sendable, Equatable {
    /// The most primaries a partition may have, and as many fallbacks beside them.
    public static let placesMax = 32

    @usableFromInline var bits: UInt32 = 0

    @inlinable public init() {}

    @inlinable public init(_ place: Int) { bits = 1 << UInt32(place) }

    /// The places 0..<count.
    @inlinable public init(first count: Int) {
        bits = count >= Self.placesMax ? .max : 1 << UInt32(count) - 1
    }

    @inlinable public var count: Int { bits.nonzeroBitCount }
    @inlinable public var isEmpty: Bool { bits == 0 }

    /// The lowest place.
    @inlinable public var first: Int? { bits == 0 ? nil : bits.trailingZeroBitCount }

    /// Calls `body` for each place, in ascending order.
    @inlinable public func each(_ body: (Int) -> Void) {
        var rest = bits
        while rest != 0 {
            body(rest.trailingZeroBitCount)
            rest &= rest - 1
        }
    }

    /// How many of the places are below `bound`.
    @inlinable public func count(below bound: Int) -> Int {
        (bits & PlaceSet(first: bound).bits).nonzeroBitCount
    }

    @inlinable public func contains(_ place: Int) -> Bool { bits & 1 << UInt32(place) != 0 }

    @inlinable public mutating func insert(_ place: Int) { bits |= 1 << UInt32(place) }

    /// Returns whether `place` was in the set.
    @inlinable public mutating func remove(_ place: Int) -> Bool {
        let bit: UInt32 = 1 << UInt32(place)
        defer { bits &= ~bit }
        return bits & bit != 0
    }

    @inlinable public mutating func removeAll() { bits = 0 }

    @inlinable public func union(_ other: PlaceSet) -> PlaceSet {
        var result = self
        result.bits |= other.bits
        return result
    }

    @inlinable public func intersection(_ other: PlaceSet) -> PlaceSet {
        var result = self
        result.bits &= other.bits
        return result
    }

    @inlinable public func subtracting(_ other: PlaceSet) -> PlaceSet {
        var result = self
        result.bits &= ~other.bits
        return result
    }
}
