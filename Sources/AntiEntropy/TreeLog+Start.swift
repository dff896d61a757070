internal import Essentials
public import Placement
public import Records

extension TreeLog {
    /// Sums up what the last run has left, in the order of its keys, and begins the log anew.
    ///
    /// - Parameters:
    ///   - records: nil where the disk does not give them.
    ///   - loops: of the run that begins.
    ///   - scaleMax: that its trees may have.
    ///   - holdsData: whether there are objects. What no tree is known of is to be counted then.
    /// - Returns: the trees of all partitions, and what to write before anything else is.
    public static func begin(
        _ records: [Record]?, _ partitioning: Partitioning, loops: Int,
        scaleMax: Int = .max, holdsData: Bool
    ) -> (trees: [SumTree], changes: [WriteBatch.Change]) {
        var trees = Array(
            repeating: SumTree(isKnown: !holdsData), count: partitioning.count)
        var isWhole = records != nil
        for record in records ?? [] {
            do throws(DecodingError) {
                try apply(record.value, to: &trees, partitioning)
            } catch {
                isWhole = false
            }
        }
        if !isWhole {
            trees = trees.map { tree in
                // Leaves can be counted again. How far was purged nobody could say.
                var rest = SumTree(isKnown: false)
                rest.cutMs = tree.cutMs
                return rest
            }
        }
        for index in trees.indices where trees[index].scale > scaleMax {
            trees[index] = trees[index].coarsened(to: scaleMax)
        }
        var changes = [WriteBatch.Change.deleteRange(.trees, from: keysStart, to: keysEnd)]
        var values = [[UInt8]](repeating: [], count: loops)
        var numbers = [UInt64](repeating: 0, count: loops)
        func write(_ loop: Int) {
            guard !values[loop].isEmpty else { return }
            changes.append(.put(.trees, key: key(loop: loop, numbers[loop]), value: values[loop]))
            values[loop] = []
            numbers[loop] += 1
        }
        for partition in partitioning.all {
            let loop = partitioning.shard(of: partition, among: loops)
            append(trees[partition.index], of: partitioning.name(of: partition), to: &values[loop])
            if values[loop].count > recordSizeMax { write(loop) }
        }
        for loop in 0..<loops { write(loop) }
        return (trees, changes)
    }

    private static let recordSizeMax = 64 << 10

    /// What a start writes where it drops all that partitions hold: it goes after what any loop has
    /// written.
    public static func dropping(
        _ partitions: [PartitionID], _ partitioning: Partitioning
    ) -> WriteBatch.Change {
        var value: [UInt8] = []
        for partition in partitions {
            append(SumTree(isKnown: true), of: partitioning.name(of: partition), to: &value)
        }
        return .put(.trees, key: key(loop: Int(UInt16.max), 0), value: value)
    }
}
