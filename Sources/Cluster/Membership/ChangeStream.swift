internal import MartletEssentials
public import MartletPlacement

// On disk and on the wire, from feature level 4 on. Never reorder or reuse.
//
//     stream:  generation, floor epoch, redundant-since epoch, count (varints), policies
//     policy:  scope, retention in seconds (varint)
//     scope:   0 everything | 1, a database's number (1) | 2, a prefix (varint size and bytes)

/// Which keys the members journal for `DCHANGES`, and which cursors are still valid.
///
/// docs/internals/changes.md has the argument.
public struct ChangeStream: Hashable, Sendable {
    public enum Scope: Hashable, Sendable {
        case everything
        case database(Database)
        /// All keys with the prefix, including those of nested keyspaces.
        case keyspace([UInt8])

        public var prefix: [UInt8]? { if case .keyspace(let prefix) = self { prefix } else { nil } }

        public var database: Database? { if case .database(let one) = self { one } else { nil } }

        fileprivate func includes(_ other: Scope) -> Bool {
            guard let prefix, let longer = other.prefix else {
                return self == .everything || self == other
            }
            return longer.starts(with: prefix)
        }
    }

    public struct Policy: Hashable, Sendable {
        public let scope: Scope
        /// In a topology change, 0 removes the policy.
        public let retentionSeconds: Int

        public init(_ scope: Scope, retentionSeconds: Int) {
            (self.scope, self.retentionSeconds) = (scope, retentionSeconds)
        }
    }

    /// Every stored key may be compared with each of them.
    public static let policiesMax = 64
    public static let retentionRange = 1...365 * 86_400

    /// In the order of their creation.
    public private(set) var policies: [Policy] = []
    /// The epoch of the last flush or change of `scopes`. No cursor outlives its generation.
    public fileprivate(set) var generation: UInt64 = 0
    /// A cursor that has not been at the end of every journal since this epoch may lack entries
    /// that have left with their members.
    public fileprivate(set) var floorEpoch: UInt64 = 0
    /// Since this epoch every journaled key has had at least two replicas, and no member has gone.
    fileprivate var redundantSinceEpoch: UInt64 = 0

    /// The policies' scopes, without those that another one includes.
    public var scopes: [Scope] {
        let all = policies.map(\.scope)
        return all.filter { scope in !all.contains { $0 != scope && $0.includes(scope) } }
    }

    /// A journal serves all scopes, so the longest retention applies.
    public var retentionSeconds: Int { policies.map(\.retentionSeconds).max() ?? 0 }

    public func includes(_ key: [UInt8], in database: Database) -> Bool {
        database != .system
            && policies.contains { policy in
                switch policy.scope {
                case .everything: true
                case .database(let one): one == database
                case .keyspace(let prefix): key.starts(with: prefix)
                }
            }
    }

    fileprivate mutating func set(_ policy: Policy) {
        if let index = policies.firstIndex(where: { $0.scope == policy.scope }) {
            policies[index] = policy
        } else {
            policies.append(policy)
        }
        policies.removeAll { $0.retentionSeconds == 0 }
    }

    /// The same policies for a new cluster.
    var restarted: ChangeStream { ChangeStream(policies: policies, generation: 1) }
}

extension Topology {
    mutating func apply(_ policy: ChangeStream.Policy) throws(TopologyRefusal) {
        guard policy.retentionSeconds != 0 else {
            changeStream?.set(policy)
            return
        }
        guard ChangeStream.retentionRange.contains(policy.retentionSeconds), exists(policy.scope)
        else { throw .keyspaceInvalid("'changes' needs a keyspace, and must be at most 365d") }
        var stream = changeStream ?? ChangeStream()
        stream.set(policy)
        guard stream.policies.count <= ChangeStream.policiesMax else {
            throw .keyspaceInvalid(
                "the cluster has reached the limit of \(ChangeStream.policiesMax) change policies")
        }
        changeStream = stream
    }

    private func exists(_ scope: ChangeStream.Scope) -> Bool {
        scope.prefix.map { keyspaces[$0] != nil } ?? true
    }

    /// The replica counts that journaled keys have; `ReplicaCounts.all` stands for a whole row.
    public var journaledReplicaCounts: [Int] {
        let counts = tiers.counts
        let prefixes = (changeStream?.scopes ?? []).flatMap { scope in
            let prefix = scope.prefix ?? []
            return [prefix] + counts.prefixes.filter { $0.starts(with: prefix) }
        }
        return Set(prefixes.map(counts.count(of:))).sorted()
    }

    /// Whether every change is certain to reach the journals of two members in each region.
    public var hasRedundantJournals: Bool {
        !members.contains(where: \.isLost) && journaledReplicaCounts.first != 1
            && regions.all.filter { $0.state == .serving }.allSatisfy { region in
                partitioning.all.allSatisfy { partition in
                    placement.replicas(of: partition).count { member($0)?.region == region.name }
                        > 1
                }
            }
    }

    /// Drops the policies of removed keyspaces, and invalidates the cursors that may miss a change
    /// because of the step from `earlier`. Call it once the epoch is raised.
    mutating func reviewChangeStream(since earlier: Topology) {
        guard var stream = changeStream else { return }
        for policy in stream.policies where !exists(policy.scope) {
            stream.set(ChangeStream.Policy(policy.scope, retentionSeconds: 0))
        }
        if flushStamp != earlier.flushStamp
            || Set(stream.scopes) != Set(earlier.changeStream?.scopes ?? [])
        {
            stream.generation = epoch
        }
        // The other replicas' journals make up for one member, but not for two.
        let departures = earlier.activeMembers.count { standing(of: $0.number) != .member }
        let wasRedundant = earlier.hasRedundantJournals
        if departures > 0 {
            let isCovered = wasRedundant && departures == 1
            stream.floorEpoch = max(
                stream.floorEpoch, isCovered ? stream.redundantSinceEpoch : epoch)
        }
        if departures > 0 || !wasRedundant, hasRedundantJournals {
            stream.redundantSinceEpoch = epoch
        }
        changeStream = stream
    }

    /// Survivors may have missed any topology change, a flush included.
    mutating func invalidateChangeCursors() {
        let epoch = epoch
        changeStream?.generation = epoch
    }
}

extension ChangeStream.Policy {
    func encode(into bytes: inout [UInt8]) {
        switch scope {
        case .everything: bytes.append(0)
        case .database(let database): bytes += [1, database.number]
        case .keyspace(let prefix):
            bytes.append(2)
            bytes.appendSized(prefix)
        }
        bytes.appendVarint(UInt64(clamping: retentionSeconds))
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        switch try reader.readByte() {
        case 0: scope = .everything
        case 1:
            guard let database = Database(try reader.readByte()) else { throw .invalid("database") }
            scope = .database(database)
        case 2: scope = .keyspace(try reader.readSized(max: Keyspace.prefixSizeMax))
        default: throw .invalid("scope of a change policy")
        }
        retentionSeconds = Int(clamping: try reader.readVarint())
    }
}

extension ChangeStream {
    func encode(into bytes: inout [UInt8]) {
        for number in [generation, floorEpoch, redundantSinceEpoch, UInt64(policies.count)] {
            bytes.appendVarint(number)
        }
        for policy in policies { policy.encode(into: &bytes) }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        generation = try reader.readVarint()
        floorEpoch = try reader.readVarint()
        redundantSinceEpoch = try reader.readVarint()
        for _ in 0..<(try reader.readCount(max: Self.policiesMax)) {
            let policy = try Policy(from: &reader)
            guard Self.retentionRange.contains(policy.retentionSeconds),
                !policies.contains(where: { $0.scope == policy.scope })
            else { throw .invalid("change policy") }
            policies.append(policy)
        }
    }
}
