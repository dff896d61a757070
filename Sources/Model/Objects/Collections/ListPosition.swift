internal import MartletCausality
internal import MartletEssentials
internal import MartletHashing

/// The names of list cells: big-endian 64-bit words, compared lexicographically.
///
/// A position is a path that sorts strictly between its neighbors, whatever follows it, and then
/// the actor and counter of the event that made it, which make it unique. A list that is written
/// whole has a hash of its elements in their place.
enum ListPosition {
    private static let middle: UInt64 = 1 << 63
    /// The distance from the newer neighbor, where there is room. A run of insertions in one
    /// direction then uses up a word only after about 2^31 elements.
    private static let step: UInt64 = 1 << 32

    static func isValid(_ name: ArraySlice<UInt8>) -> Bool {
        name.count >= 24 && name.count % 8 == 0 && name.suffix(8).contains { $0 != 0 }
    }

    private static func word(_ index: Int, of name: [UInt8]) -> UInt64? {
        guard index * 8 + 8 <= name.count else { return nil }
        return name[index * 8..<index * 8 + 8].reduce(0) { $0 << 8 | UInt64($1) }
    }

    /// The positions of a list that is written whole. They depend only on its elements, so a
    /// `RESTORE` and a retry that has not seen it write the same cells, and merge into one list.
    static func all(of values: [[UInt8]]) -> [[UInt8]] {
        var hashes: [UInt8] = []
        for value in values { hashes.appendBigEndian(xxh3(value)) }
        let hash = xxh3(hashes)
        // Different lists start far apart, and 48 bits are less than the offset of any push.
        let first = middle + hash >> 16
        let origin = Dot(actor: Actor(rawValue: hash), counter: 1)
        return values.indices.map { name([first + UInt64($0)], origin) }
    }

    /// A position after `last`. The timestamp only orders concurrent pushes.
    static func after(_ last: [UInt8]?, _ event: WriteEvent) -> [UInt8] {
        let key = last.flatMap { word(0, of: $0) }
        guard key != .max else { return between(last, nil, nearLower: true, event) }
        return name([max(middle + offset(event), key.map { $0 + 1 } ?? 0)], event.dot)
    }

    static func before(_ first: [UInt8]?, _ event: WriteEvent) -> [UInt8] {
        let key = first.flatMap { word(0, of: $0) }
        guard key != 0 else { return between(nil, first, nearLower: false, event) }
        return name([min(middle - offset(event), key.map { $0 - 1 } ?? .max)], event.dot)
    }

    /// - Parameter nearLower: whether the lower neighbor is the newer one, so that the next
    ///   insertion is likely to follow this one.
    static func between(
        _ lower: [UInt8]?, _ upper: [UInt8]?, nearLower: Bool, _ event: WriteEvent
    ) -> [UInt8] {
        // A neighbor bounds the next word only while the path is a prefix of it.
        var upper = upper
        var path: [UInt64] = []
        while true {
            let low = lower.flatMap { word(path.count, of: $0) }
            let high = upper.flatMap { word(path.count, of: $0) }
            let gap = (high ?? .max) - (low ?? 0)
            if gap >= 2 {
                let distance = min(gap / 2, step)
                path.append(nearLower ? (low ?? 0) + distance : (high ?? .max) - distance)
                return name(path, event.dot)
            }
            path.append(low ?? 0)
            if gap > 0 { upper = nil }
        }
    }

    private static func offset(_ event: WriteEvent) -> UInt64 { min(event.stamp.rawValue, 1 << 62) }

    private static func name(_ path: [UInt64], _ dot: Dot) -> [UInt8] {
        var name: [UInt8] = []
        name.reserveCapacity(8 * path.count + 16)
        for word in path { name.appendBigEndian(word) }
        name.appendBigEndian(dot.actor.rawValue)
        name.appendBigEndian(dot.counter)
        return name
    }
}
