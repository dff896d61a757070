/// How much a tool asks of another server at once.
///
/// Replies wait in the server's memory and count towards its `maxmemory`, so a large pipeline makes
/// it evict keys or refuse writes.
public struct ReadBudget: Sendable, Equatable {
    private static let wholeSizes = (256 << 10)...(12 << 20)
    /// What the commands and replies for a key take besides its name and value.
    private static let keyOverhead = 64
    private static let nameCounts = 16...1000

    /// A larger value is read in parts. `DUMP` needs up to three times its size.
    public let wholeSizeMax: Int

    /// - Parameter freeBytes: up to the server's `maxmemory`; nil if it has none.
    public init(freeBytes: Int?) {
        let sizes = Self.wholeSizes
        wholeSizeMax = min(max((freeBytes ?? .max) / 4, sizes.lowerBound), sizes.upperBound)
    }

    /// Of the values in one pipeline, and of one part of a large value.
    public var pipelineSizeMax: Int { wholeSizeMax / 8 }

    /// Divides the items into pipelines. One that is larger than a pipeline is alone.
    public func groups<Item>(of items: [Item], size: (Item) -> Int) -> [[Item]] {
        var (groups, room) = ([[Item]](), -1)
        for item in items {
            let cost = min(size(item), pipelineSizeMax) + Self.keyOverhead
            if cost > room {
                groups.append([])
                room = pipelineSizeMax
            }
            groups[groups.count - 1].append(item)
            room -= cost
        }
        return groups
    }

    /// The `COUNT` of the first `SCAN`.
    public static let firstNameCount = nameCounts.lowerBound

    /// The `COUNT` of the `SCAN` after one that has asked for `count`, and got so many bytes.
    public func nameCount(after count: Int, size: Int) -> Int {
        let fitting = count * pipelineSizeMax / max(size, 1)
        return max(1, min(fitting, 4 * count, Self.nameCounts.upperBound))
    }
}
