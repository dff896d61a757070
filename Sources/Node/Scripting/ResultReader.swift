internal import MartletCLua
internal import MartletRESP

/// Builds a reply from a machine's output, in portions so that a large one does not hold the loop.
struct ResultReader {
    private struct Aggregate {
        let make: ([Reply]) -> Reply
        let count: Int
        var items: [Reply] = []
    }

    /// About half a millisecond of copying, where a token costs as much as `tokenCost` bytes.
    private static let portionCost = 1 << 20
    private static let tokenCost = 256

    private var open: [Aggregate] = []

    /// Returns nil if there is more to read.
    mutating func readPortion(from machine: Machine) -> Reply? {
        var cost = 0
        while cost < Self.portionCost {
            let (tag, value, bytes) = machine.nextToken()
            cost += Self.tokenCost + bytes.count
            var complete = begin(tag, value, bytes)
            while let reply = complete {
                guard !open.isEmpty else { return reply }
                open[open.count - 1].items.append(reply)
                complete = closeIfFull()
            }
        }
        return nil
    }

    /// Returns nil if the token begins an aggregate whose items follow.
    private mutating func begin(_ tag: martlet_lua_tag, _ value: Int64, _ bytes: [UInt8]) -> Reply?
    {
        switch tag {
        case .null: .null
        case .boolean: .boolean(value != 0)
        case .integer: .integer(value)
        case .double: .double(Double(bitPattern: UInt64(bitPattern: value)))
        case .bulk: .bulk(bytes)
        case .simple: .simple(String(decoding: bytes, as: UTF8.self))
        case .error: .error(String(decoding: bytes, as: UTF8.self))
        case .big_number: .bigNumber(String(decoding: bytes, as: UTF8.self))
        case .verbatim: .verbatim(bytes)
        case .array: beginAggregate(Reply.array, count: Int(value))
        case .map: beginAggregate(Reply.map, count: Int(value))
        case .set: beginAggregate(Reply.set, count: Int(value))
        }
    }

    private mutating func beginAggregate(_ make: @escaping ([Reply]) -> Reply, count: Int) -> Reply?
    {
        open.append(Aggregate(make: make, count: count))
        open[open.count - 1].items.reserveCapacity(count)
        return closeIfFull()
    }

    private mutating func closeIfFull() -> Reply? {
        guard let last = open.last, last.items.count == last.count else { return nil }
        open.removeLast()
        return last.make(last.items)
    }
}
