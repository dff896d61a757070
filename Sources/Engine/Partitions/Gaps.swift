internal import Essentials
internal import Placement
internal import Records

/// Partitions of which this replica has lost something that it may have acknowledged.
///
/// It goes on taking what is written, and its copy of that counts. But it coordinates nothing there
/// and answers nobody's read: it would say that there is no value where it has lost it, and agree
/// in that with a replica that has missed the write. Once it has been found equal to every other
/// replica it has all that is left, and is a replica like any other.
///
/// What it cannot say meanwhile is that a value stands beside an overwrite: until it is filled, the
/// later of the two is told by their stamps alone, as between any concurrent values.
///
/// Confined to its shard.
struct Gaps: Sendable {
    /// The replicas that this one was found equal to since, by partition. None, as a rule.
    private var compared: [PartitionID: [NodeNumber]] = [:]

    var count: Int { compared.count }

    /// Ascending.
    var partitions: [PartitionID] { compared.keys.sorted() }

    func contains(_ partition: PartitionID) -> Bool {
        !compared.isEmpty && compared[partition] != nil
    }

    mutating func open(_ partition: PartitionID) { compared[partition] = [] }

    mutating func split(_ split: Split) { compared = split.handDown(compared) }

    mutating func noteEqual(_ node: NodeNumber, _ partition: PartitionID) {
        guard !compared.isEmpty else { return }
        compared[partition]?.append(node)
    }

    /// Closes the partition's gap if it has one of which nothing is missing any more.
    ///
    /// - Parameter others: whom the partition's copy has to be compared with.
    mutating func close(_ partition: PartitionID, others: [NodeNumber]) -> Bool {
        guard let compared = compared[partition], others.allSatisfy({ compared.contains($0) })
        else { return false }
        self.compared[partition] = nil
        return true
    }
}

extension Scope {
    /// Stores gaps under the names that their partitions have now, where those are others.
    mutating func renameGaps(_ names: [PartitionName]) {
        let partitioning = routing.partitioning
        for name in names {
            let present = partitioning.partitions(named: name).map(partitioning.name)
            guard present != [name] else { continue }
            batches.noteStore()
            effects.append(.write(.delete(.meta, key: NodeFactKey.gap(name))))
            for name in present {
                effects.append(.write(.put(.meta, key: NodeFactKey.gap(name), value: [])))
            }
        }
    }
}
