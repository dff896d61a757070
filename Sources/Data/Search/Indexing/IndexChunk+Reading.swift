internal import MartletEngineInterface
internal import MartletPlacement
internal import MartletQuery
internal import MartletRecords

/// The work that `ShardIndexes` gives to workers. Each step ends once it has cost its allowance.
extension IndexChunk {
    /// What a record costs a worker to read, and a change costs the loop, besides their bytes.
    private static let (readCost, changeCost) = (32, 128)

    init(statesOf index: LocalIndex, _ snapshot: any IndexSnapshot) throws(ReadFailure) {
        self.init()
        let (from, to) = index.keys.states
        try snapshot.scan(IndexKeys.family, from: from, to: to, fillsCache: false) { name, _ in
            states.append([UInt8](copying: name))
            return .next
        }
    }

    /// All records that the objects of a range need.
    init(
        backfilling indexes: [LocalIndex], _ range: IndexKeys.Range, _ reader: ObjectReader,
        allowance: Int
    ) throws(ReadFailure) {
        self.init()
        try reader.scan(from: range.from, to: range.to) { key, record in
            guard cost < allowance else {
                next = RecordKey.head(of: key)
                return false
            }
            cost += Self.readCost + record.count / 8
            guard case let covering = indexes.filter({ $0.covers(key) }), !covering.isEmpty else {
                return true
            }
            var changes: [WriteBatch.Change] = []
            for case (let index, let new?) in zip(
                covering, reader.contents(of: key, record, in: covering))
            {
                index.update(key, from: nil, to: new, isDifference: false, into: &changes)
            }
            if !changes.isEmpty { add(changes, of: key) }
            return true
        }
    }

    /// The deletions of the postings in `slots` that no row has.
    init(
        sweeping index: LocalIndex, _ slots: SlotSet, from start: [UInt8],
        _ snapshot: any IndexSnapshot, allowance: Int
    ) throws(ReadFailure) {
        self.init()
        var suspects: [(name: [UInt8], field: Int, owner: Int)] = []
        try snapshot.scan(
            IndexKeys.family, from: start, to: index.keys.postings.to, fillsCache: false
        ) {
            name, _ in
            guard cost + suspects.count * Self.changeCost < allowance else {
                next = [UInt8](copying: name)
                return .stop
            }
            cost += Self.readCost
            if let (field, _, owner) = index.keys.parse(posting: name),
                slots.contains(Position(ownerAt: owner, in: name))
            {
                suspects.append(([UInt8](copying: name), field, owner))
            }
            return .next
        }
        var row = Row(of: index.schema)
        for (name, field, owner) in suspects {
            if let record = try snapshot.read(
                index.keys.rows + name[owner...], from: IndexKeys.family)
            {
                cost += Self.changeCost + record.count
                row.load(record.span)
                if index.postings(of: field, in: row).contains(Array(name[..<owner])) { continue }
            }
            add([.delete(IndexKeys.family, key: name)], of: ObjectKey(owner: name[owner...]))
        }
    }

    private mutating func add(_ changes: [WriteBatch.Change], of key: ObjectKey) {
        entries.append((key, changes))
        cost += changes.count * Self.changeCost
        for case .put(_, let name, let value) in changes { cost += name.count + value.count }
    }
}
