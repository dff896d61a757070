internal import MartletEssentials
public import MartletPlacement
public import MartletRecords

/// The trees of all partitions, as a start has found them.
public struct FoundTrees: Sendable, Equatable {
    /// Of all keys that are stored, by partition.
    public var whole: [SumTree]
    /// Of only some keys, by the id of their share.
    public var shared: [UInt64: [SumTree]] = [:]

    public init(whole: [SumTree]) { self.whole = whole }
}

extension TreeLog {
    /// Sums up what the last run has left, in the order of its keys, and begins the log anew.
    ///
    /// - Parameters:
    ///   - records: nil where the disk does not give them.
    ///   - loops: of the run that begins.
    ///   - holdsData: whether there are objects. What no tree is known of is to be counted then.
    /// - Returns: the trees of all partitions, and what to write before anything else is.
    public static func begin(
        _ records: [Record]?, _ partitioning: Partitioning, loops: Int, _ format: Format,
        holdsData: Bool
    ) -> (trees: FoundTrees, changes: [WriteBatch.Change]) {
        var changes = [WriteBatch.Change.deleteRange(.trees, from: keysStart, to: keysEnd)]
        func begin(share id: UInt64?) -> [SumTree] {
            let own = records?.filter { share(in: $0.key) == id || $0.key == droppingKey }
            let trees = sum(own, partitioning, isKnown: !holdsData)
            changes += log(of: trees, partitioning, loops: loops, share: id, format)
            return trees
        }
        var found = FoundTrees(whole: begin(share: nil))
        for id in Set(records?.compactMap { share(in: $0.key) } ?? []).sorted() {
            found.shared[id] = begin(share: id)
        }
        return (found, changes)
    }

    /// - Parameter isKnown: whether a partition that no record speaks of is empty.
    private static func sum(
        _ records: [Record]?, _ partitioning: Partitioning, isKnown: Bool
    ) -> [SumTree] {
        var trees = Array(repeating: SumTree(isKnown: isKnown), count: partitioning.count)
        var isWhole = records != nil
        for record in records ?? [] {
            do throws(DecodingError) {
                try apply(record.value, to: &trees, partitioning)
            } catch {
                isWhole = false
            }
        }
        guard !isWhole else { return trees }
        return trees.map { tree in
            // Leaves can be counted again. How far was purged nobody could say.
            var rest = SumTree(isKnown: false)
            rest.cutMs = tree.cutMs
            return rest
        }
    }

    private static func log(
        of trees: [SumTree], _ partitioning: Partitioning, loops: Int, share: UInt64?,
        _ format: Format
    ) -> [WriteBatch.Change] {
        var changes: [WriteBatch.Change] = []
        var values = [[UInt8]](repeating: [], count: loops)
        var numbers = [UInt64](repeating: 0, count: loops)
        func write(_ loop: Int) {
            guard !values[loop].isEmpty else { return }
            let key = key(loop: loop, numbers[loop], share: share)
            changes.append(.put(.trees, key: key, value: values[loop]))
            values[loop] = []
            numbers[loop] += 1
        }
        for partition in partitioning.all {
            let loop = partitioning.shard(of: partition, among: loops)
            append(
                trees[partition.index], of: partitioning.name(of: partition), format,
                to: &values[loop])
            if values[loop].count > recordSizeMax { write(loop) }
        }
        for loop in 0..<loops { write(loop) }
        return changes
    }

    private static let droppingKey = key(loop: Int(UInt16.max), 0)
    private static let recordSizeMax = 64 << 10

    /// Stands for records that the disk has lost: no tree is known then.
    public static let loss = Record(key: droppingKey, value: [0xFF])

    /// What a start writes where it drops all that partitions hold: it goes after what any loop has
    /// written, of all keys or of some.
    public static func dropping(
        _ partitions: [PartitionID], _ partitioning: Partitioning
    ) -> WriteBatch.Change {
        var value: [UInt8] = []
        for partition in partitions {
            append(
                SumTree(isKnown: true), of: partitioning.name(of: partition), .level5, to: &value)
        }
        return .put(.trees, key: droppingKey, value: value)
    }
}
