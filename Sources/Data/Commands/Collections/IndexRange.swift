internal import MartletRESP

/// The `start stop` of `LRANGE` or `ZRANGE`: both inclusive, and counted from the end if negative.
struct IndexRange: Sendable {
    private let start: Int
    private let stop: Int

    init(_ arguments: some RequestArguments, at index: Int) throws(CommandFailure) {
        start = Int(try arguments.requiredInteger(index))
        stop = Int(try arguments.requiredInteger(index + 1))
    }

    /// A part of `0..<count`.
    func indices(count: Int) -> Range<Int> {
        let first = start < 0 ? max(0, start + count) : start
        let last = stop < 0 ? stop + count : min(stop, count - 1)
        return first <= last ? first..<last + 1 : 0..<0
    }
}
