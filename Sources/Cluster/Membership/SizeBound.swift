internal import MartletEssentials
public import MartletPlacement

// On disk and on the wire, from feature level 4 on. Never reorder or reuse.
//
//     bounds:  count (varint), then each as an update that names both values
//     update:  scope, size (varint; 0 unchanged, 1 no bound, else bytes + 1),
//              policy (1; 0 unchanged, 1 none, 2 lru; from level 7 on 3 inherit)
//     scope:   prefix (varint size and bytes); if that is empty, the database's number (1)

/// A limit on the bytes of the live keys and values of a keyspace or a database, in one copy.
public struct SizeBound: Hashable, Sendable {
    public enum Scope: Hashable, Sendable {
        case keyspace([UInt8])
        case database(Database)

        /// Empty for a database.
        public var prefix: [UInt8] { if case .keyspace(let prefix) = self { prefix } else { [] } }

        public var database: Database? { if case .database(let one) = self { one } else { nil } }
    }

    /// Creates, changes or removes a bound. A nil value stays as it is.
    public struct Update: Hashable, Sendable {
        public let scope: Scope
        /// 0 removes the bound.
        public var sizeMax: Int?
        public var evicts: Bool?
        /// Whether a keyspace whose bound is removed counts towards the enclosing one's.
        public var inherits = false

        public init(_ scope: Scope, sizeMax: Int? = nil, evicts: Bool? = nil) {
            (self.scope, self.sizeMax, self.evicts) = (scope, sizeMax, evicts)
        }
    }

    /// Every shard reports on each bound several times a second.
    public static let countMax = 64
    /// Up to 1 PiB, so that no calculation with a size overflows.
    public static let sizeRange = 1...1 << 50

    public let scope: Scope
    public let sizeMax: Int
    /// False for a quota.
    public let evicts: Bool

    /// Writes that add data are refused above this size. The margin gives eviction time.
    public var refusalSize: Int { evicts ? sizeMax + sizeMax / 10 : sizeMax }
}

extension Topology {
    /// In the order of their creation.
    public var bounds: [SizeBound] { usedBounds ?? [] }

    /// The index in `bounds` of the bound that the keyspace at `index` has or inherits.
    public func boundIndex(ofKeyspaceAt index: Int) -> Int? {
        let keyspace = keyspaces.all[index]
        return bounds.firstIndex { $0.scope == .keyspace(keyspace.prefix) }
            ?? (keyspace.inherits(.bound) ? keyspaces.enclosing(index).flatMap(boundIndex) : nil)
    }

    mutating func apply(_ update: SizeBound.Update) throws(TopologyRefusal) {
        let index = bounds.firstIndex { $0.scope == update.scope }
        guard let sizeMax = update.sizeMax ?? index.map({ bounds[$0].sizeMax }) else {
            throw .keyspaceInvalid("'evict' needs a 'size-max'")
        }
        guard sizeMax != 0 else {
            if let index { usedBounds?.remove(at: index) }
            keyspaces.set(update.scope.prefix, inheritsBound: update.inherits)
            return
        }
        guard SizeBound.sizeRange.contains(sizeMax), exists(update.scope) else {
            throw .keyspaceInvalid("'size-max' needs a keyspace, and must be at most 1024tb")
        }
        guard index != nil || bounds.count < SizeBound.countMax else {
            throw .keyspaceInvalid(
                "the cluster has reached the limit of \(SizeBound.countMax) size bounds")
        }
        let evicts = update.evicts ?? index.map { bounds[$0].evicts } ?? false
        let bound = SizeBound(scope: update.scope, sizeMax: sizeMax, evicts: evicts)
        if let index { usedBounds?[index] = bound } else { usedBounds = bounds + [bound] }
    }

    private func exists(_ scope: SizeBound.Scope) -> Bool {
        scope.database != nil || keyspaces[scope.prefix] != nil
    }

    /// Drops the bounds of removed keyspaces, and refuses a linearizable cache.
    mutating func reviewBounds() throws(TopologyRefusal) {
        usedBounds = usedBounds?.filter { exists($0.scope) }
        for bound in bounds where bound.evicts {
            let isLinearizable =
                bound.scope.database.map(linearizable.databases.contains)
                ?? (keyspaces.mode(of: bound.scope.prefix) == .linearizable)
            if isLinearizable {
                throw .keyspaceInvalid("linearizable keys cannot be evicted: use evict=none")
            }
        }
    }
}

extension SizeBound.Update {
    func encode(into bytes: inout [UInt8]) {
        bytes.appendSized(scope.prefix)
        if let database = scope.database { bytes.append(database.number) }
        bytes.appendVarint(sizeMax.map { UInt64(clamping: $0) + 1 } ?? 0)
        bytes.append(inherits ? 3 : evicts.map { $0 ? 2 : 1 } ?? 0)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        let prefix = try reader.readSized(max: Keyspace.prefixSizeMax)
        var scope = SizeBound.Scope.keyspace(prefix)
        if prefix.isEmpty {
            guard let database = Database(try reader.readByte()) else { throw .invalid("database") }
            scope = .database(database)
        }
        let (size, policy) = (try reader.readVarint(), try reader.readByte())
        guard size <= SizeBound.sizeRange.upperBound + 1, policy <= 3 else {
            throw .invalid("size bound")
        }
        self.init(
            scope, sizeMax: size == 0 ? nil : Int(size - 1),
            evicts: (1...2).contains(policy) ? policy == 2 : nil)
        inherits = policy == 3
    }
}

extension [SizeBound] {
    func encode(into bytes: inout [UInt8]) {
        bytes.appendVarint(UInt64(count))
        for one in self {
            SizeBound.Update(one.scope, sizeMax: one.sizeMax, evicts: one.evicts)
                .encode(into: &bytes)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        self = []
        for _ in 0..<(try reader.readCount(max: SizeBound.countMax)) {
            let read = try SizeBound.Update(from: &reader)
            guard let sizeMax = read.sizeMax, sizeMax > 0, let evicts = read.evicts,
                !contains(where: { $0.scope == read.scope })
            else { throw .invalid("size bound") }
            append(SizeBound(scope: read.scope, sizeMax: sizeMax, evicts: evicts))
        }
    }
}
