internal import MartletCausality
internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// Finds the transactions whose commit has reached some of their keys and not others.
///
/// That state lasts about one message, so random faults and reads seldom meet it.
struct PartialCommits {
    /// A key with its write, a node that has stored that, and a key that no replica has written.
    typealias Commit = (written: ObjectKey, node: Int, unwritten: ObjectKey)

    private struct Write {
        let id: TransactionID
        let key: ObjectKey
        let context: CausalContext
        var isReported = false
    }

    private let cluster: Cluster
    /// An intent goes when it is applied, so these are kept until their transaction has none left.
    private var writes: [Write] = []

    init(_ cluster: Cluster) { self.cluster = cluster }

    /// Call at each step. Each written key of a transaction is returned once.
    mutating func next() -> Commit? {
        noteIntents()
        let nodes = writes.map(node(with:))
        let unwritten = writes.indices.filter { nodes[$0] == nil }.map { writes[$0] }
        for (index, write) in writes.enumerated() where !write.isReported {
            guard let node = nodes[index], let other = unwritten.first(where: { $0.id == write.id })
            else { continue }
            writes[index].isReported = true
            return (write.key, node, other.key)
        }
        return nil
    }

    private mutating func noteIntents() {
        let records = cluster.members.flatMap(\.disk.intents)
        writes.removeAll { write in !records.contains { $0.id == write.id } }
        for record in records {
            for write in record.writes
            where !writes.contains(where: { $0.id == record.id && $0.key == write.key }) {
                guard let head = try? Object(headOfSent: write.record) else { continue }
                writes.append(Write(id: record.id, key: write.key, context: head.context))
            }
        }
    }

    private func node(with write: Write) -> Int? {
        cluster.replicas(of: write.key).first { node in
            cluster[node].disk[.objects, RecordKey.head(of: write.key)]
                .flatMap { try? Object(head: $0) }?.context.includes(write.context) == true
        }
    }
}
