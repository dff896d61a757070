internal import MartletBackups
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords
internal import MartletStorage

/// Reads the keys of a cluster's backup where it is stored. For one thread.
struct BackupReader {
    /// Throws the error, unless it is corruption that the operator has accepted.
    typealias Tolerating = (StorageError) throws(StorageError) -> Void

    /// `PageStorage` has to be `Sendable`, but these never leave the reader's thread.
    private final class Part: BackupRecords, @unchecked Sendable {
        let database: BackupDatabase
        var failure: StorageError?

        init(_ database: BackupDatabase) { self.database = database }

        func scan(_ family: Family, from start: [UInt8], _ visit: (Record) -> Bool) -> Bool {
            guard failure?.isDamage != false else { return false }
            do { try database.scan(family, from: start, visit) } catch {
                failure = error
                return false
            }
            return true
        }

        func read(_ key: [UInt8], mayBlock: Bool) -> [UInt8]? {
            var value: [UInt8]?
            _ = scan(.objects, from: key) { record in
                if record.key == key { value = record.value }
                return false
            }
            return value
        }

        func snapshot() -> any PageStorage { self }
    }

    let topology: Topology
    /// The members whose parts could be opened.
    let nodes: [Int]
    private let parts: [Part]
    private let tolerate: Tolerating

    /// - Parameter skip: throws the error, unless the restore can do without that part.
    init(
        _ choice: BackupChoice, open: (BackupPart) throws(StorageError) -> BackupFiles,
        skip: Tolerating, tolerate: @escaping Tolerating
    ) throws(StorageError) {
        var (parts, topologies, nodes) = ([Part](), [Topology](), [Int]())
        var failure: StorageError?
        for part in choice.parts {
            do throws(StorageError) {
                let database = try BackupDatabase(open(part))
                var reader = ByteReader(try database.read(NodeFactKey.topology, from: .meta) ?? [])
                guard let topology = try? Topology(from: &reader) else {
                    throw .corrupt(reason: "\(database.title): the backup has no topology")
                }
                parts.append(Part(database))
                topologies.append(topology)
                nodes.append(part.node ?? 0)
            } catch {
                try skip(error)
                failure = failure ?? error
            }
        }
        guard let latest = topologies.max(by: { $0.epoch < $1.epoch }) else {
            throw .corrupt(reason: "no member's backup can be read: \(failure?.reason ?? "")")
        }
        (topology, self.nodes, self.parts, self.tolerate) = (latest, nodes, parts, tolerate)
    }

    var databases: [BackupDatabase] { parts.map(\.database) }

    /// - Parameter body: gets nil for a key that is not wanted. It must drop what it has computed
    ///   from an object that has become corrupt.
    func forEachKey(
        where isWanted: (ObjectKey) -> Bool, isLenient: Bool,
        _ body: (ObjectKey, Object?) throws(StorageError) -> Void
    ) throws(StorageError) {
        var merge = BackupMerge(
            parts, flushStamp: topology.flushStamp,
            verifiesPages: isLenient)
        while true {
            let next = merge.next(where: isWanted) {
                isLenient && parts[$0].failure?.isDamage == true
            }
            if let index = merge.failedPart.take() {
                try noteLoss("\(parts[index].database.title): a record cannot be decoded")
            }
            guard let (key, object) = next else { return }
            try body(key, object)
            if object?.isCorrupt == true {
                try noteLoss("elements of the key \(key.bytes.percentEncoded) are missing")
            }
        }
    }

    private func noteLoss(_ reason: String) throws(StorageError) {
        let failures = parts.compactMap { $0.failure.take() }
        for failure in failures.isEmpty ? [.corrupt(reason: reason)] : failures {
            try tolerate(failure)
        }
    }
}

extension ObjectKey {
    /// How much of the ring lies before it.
    var percentOfRing: Int { Int(position.rawValue / (UInt64.max / 100)) }
}
