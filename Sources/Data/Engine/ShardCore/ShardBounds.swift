internal import MartletCommands
internal import MartletEssentials
internal import MartletHashing
internal import MartletInjection
internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords

/// The cluster's size bounds, and which of them a key counts towards.
///
/// A key has at most one: the one that its keyspace has or inherits, or else its database's. A
/// linearizable key is never in a bound that evicts, nor is a record of `DCALL ONCE`, whose command
/// could then run twice.
struct ShardBounds: Sendable {
    struct Entry: Sendable {
        let bound: SizeBound
        /// Equal on all nodes. It changes with the set of keys, which must then be counted again.
        let id: UInt64
        /// The bytes in the whole cluster, as last reported.
        var total = 0
        /// Keys that clients have used here, and whose homes have not been told.
        var uses = RecentUses()

        var isFull: Bool { total > bound.refusalSize }
    }

    var all: [Entry] = []
    /// Whether the cluster has ever had a bound.
    private(set) var isUsed = false
    private var keyspaces = Keyspaces()
    private var linearizable = Linearizable()
    private var byKeyspace: [Int?] = []
    private var byDatabase: [Int?] = []

    @inline(__always) var isEmpty: Bool { all.isEmpty }

    /// Returns the former index of each bound, or nil for a new one.
    mutating func adopt(_ topology: Topology) -> [Int?] {
        let (bounds, former) = (topology.bounds, all)
        isUsed = topology.usedBounds != nil
        (keyspaces, linearizable) = (topology.keyspaces, topology.linearizable)
        byKeyspace = keyspaces.all.indices.map(topology.boundIndex)
        byDatabase = Database.allCases.map { one in
            bounds.firstIndex { $0.scope == .database(one) }
        }
        all = bounds.enumerated().map { index, bound in
            let id = makeID(of: bound, at: index)
            return Entry(bound: bound, id: id, total: former.first { $0.id == id }?.total ?? 0)
        }
        return all.map { entry in former.firstIndex { $0.id == entry.id } }
    }

    /// A hash of the scope and of what takes keys out of it. On the wire: never change it.
    private func makeID(of bound: SizeBound, at index: Int) -> UInt64 {
        var bytes: [UInt8] = [bound.evicts ? 1 : 0, bound.scope.database?.number ?? .max]
        let isDatabase = bound.scope.database != nil
        bytes.appendSized(bound.evicts && !isDatabase ? linearizable.databases.map(\.number) : [])
        var outer = isDatabase ? [] : [bound.scope.prefix]
        for (keyspace, own) in zip(keyspaces.all, byKeyspace) {
            let isExcluded =
                isDatabase && (own != nil || bound.evicts && keyspace.mode == .linearizable)
            if isExcluded { outer.append(keyspace.prefix) }
            guard outer.contains(where: { keyspace.prefix.starts(with: $0) }) else { continue }
            bytes.appendSized(keyspace.prefix)
            let inherits =
                own == index && keyspace.prefix != bound.scope.prefix
                && !(bound.evicts && keyspace.mode == .linearizable)
            bytes.append(inherits ? 2 : isExcluded ? 1 : 0)
        }
        return xxh3(bytes)
    }

    /// The index in `all` of the key's bound.
    func index(of key: ObjectKey) -> Int? {
        let database = key.database
        guard !isEmpty, database != .system else { return nil }
        if injected(.evictsOtherKeys) { return firstIndex(withPrefixOf: key) }
        let own = keyspaces.index(of: key.bytes).flatMap { byKeyspace[$0] }
        guard let index = own ?? byDatabase[database.index] else { return nil }
        guard all[index].bound.evicts else { return index }
        let isExempt =
            key.bytes.starts(with: KeyRequest.tokenPrefix)
            || linearizable.contains(key.bytes, in: database, keyspaces)
        return isExempt ? nil : index
    }
}

/// The distinct positions that were used since the last report.
struct RecentUses: Sendable {
    /// 160,000 a second. A key whose use is dropped may be evicted too early.
    private static let countMax = 16_384

    private(set) var positions: [Position] = []
    /// Looked up and never iterated.
    private var known: Set<Position> = []

    mutating func note(_ position: Position) {
        guard positions.count < Self.countMax, known.insert(position).inserted else { return }
        positions.append(position)
    }
}

// MARK: Injected bugs

extension ShardBounds {
    private func firstIndex(withPrefixOf key: ObjectKey) -> Int? {
        all.firstIndex { key.bytes.starts(with: $0.bound.scope.prefix) }
    }
}
