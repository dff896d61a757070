public import MartletPlacement

/// All keyspaces of a cluster. A key belongs to the one with the longest prefix that it begins
/// with, and to none where there is no such prefix.
///
/// Invariant: `all` is ascending by prefix, without equal ones, and has the inherited values.
public struct Keyspaces: Hashable, Sendable {
    /// Bounds what a topology costs to send: with the longest prefixes, 70 kB of keyspaces. One for
    /// each of so many uses of a cluster is more than people keep apart.
    public static let countMax = 256

    public private(set) var all: [Keyspace]
    private var finder: PrefixIndex

    public init() { self.init(ascending: []) }

    /// - Parameter all: ascending by prefix, without equal ones, as `PrefixIndex` needs them.
    init(ascending all: [Keyspace]) {
        self.all = all
        finder = PrefixIndex(ascending: all.map(\.prefix))
        for index in all.indices {
            let outer = enclosing(index).map { self.all[$0] }
            self.all[index].inherit(from: outer)
        }
    }

    /// Ascending.
    public var prefixes: [[UInt8]] { finder.prefixes }

    @inlinable public var isEmpty: Bool { all.isEmpty }
    public var count: Int { all.count }

    // MARK: Finding

    public subscript(prefix: [UInt8]) -> Keyspace? {
        let index = firstIndex(notBefore: prefix)
        return index < all.count && all[index].prefix == prefix ? all[index] : nil
    }

    /// What the keyspace of `key` says of quorums; nil for a key of no keyspace.
    public func quorums(of key: [UInt8]) -> Quorums? { policy(of: key)?.quorums }

    /// The same, and how many replicas it asks for. Allocates nothing.
    public func policy(of key: [UInt8]) -> (quorums: Quorums, n: Int?)? {
        finder.index(of: key).map { (all[$0].quorums, all[$0].n) }
    }

    /// Nil if the key has no keyspace, or that sets no mode. Atomicity needs locks, so asking for
    /// it implies `ordered`.
    public func mode(of key: [UInt8]) -> ConsistencyMode? {
        guard !isEmpty, let index = finder.index(of: key) else { return nil }
        return all[index].mode
            ?? (all[index].atomicity ?? .available == .available ? nil : .ordered)
    }

    /// Whether the key's keyspace has `atomicity=strict`.
    public func isStrict(_ key: [UInt8]) -> Bool { atomicity(of: key) == .strict }

    /// Nil if the key has no keyspace, or that sets none.
    public func atomicity(of key: [UInt8]) -> Keyspace.Atomicity? {
        isEmpty ? nil : finder.index(of: key).flatMap { all[$0].atomicity }
    }

    public func keyspace(of key: [UInt8]) -> Keyspace? { finder.index(of: key).map { all[$0] } }

    /// The index in `all` of the key's keyspace.
    public func index(of key: [UInt8]) -> Int? { finder.index(of: key) }

    /// The index of the nearest keyspace that encloses the one at `index`.
    func enclosing(_ index: Int) -> Int? { finder.parents[index] < 0 ? nil : finder.parents[index] }

    private func firstIndex(notBefore prefix: [UInt8]) -> Int {
        all.firstIndex { !$0.prefix.lexicographicallyPrecedes(prefix) } ?? all.count
    }

    // MARK: Changing

    /// Makes the keyspace, or changes what is named of it.
    ///
    /// - Parameter mayInherit: whether the cluster has feature level 7.
    mutating func set(
        _ prefix: [UInt8], _ quorums: Quorums, n: Keyspace.Replicas? = nil,
        mode: Keyspace.Mode? = nil, atomicity: Keyspace.AtomicitySetting? = nil,
        scope: Keyspace.ScopeSetting? = nil, mayInherit: Bool = true
    ) {
        var keyspace = self[prefix] ?? Keyspace(prefix: prefix)
        if self[prefix] == nil, mayInherit { keyspace.inheritedBits = Keyspace.allValues }
        func note(_ value: Keyspace.Value, isDefault: Bool?) {
            if let isDefault { keyspace.set(value, isInherited: isDefault && mayInherit) }
        }
        for value in Keyspace.Value.allCases {
            note(value, isDefault: value.quorum.flatMap { quorums[$0] }.map { $0 == .default })
        }
        note(.n, isDefault: n.map { $0 == .default })
        note(.mode, isDefault: mode.map { $0 == .default })
        note(.atomicity, isDefault: atomicity.map { $0 == .default })
        note(.scope, isDefault: scope.map { $0 == .default })
        keyspace.set(quorums)
        if let n { keyspace.n = n.number }
        if let mode { keyspace.mode = mode.mode }
        if let atomicity { keyspace.atomicity = atomicity.atomicity }
        if let scope { keyspace.scope = scope.scope }
        put(keyspace, at: prefix)
    }

    /// Does nothing unless the keyspace exists.
    mutating func set(_ prefix: [UInt8], inheritsBound: Bool) {
        var keyspace = self[prefix]
        keyspace?.set(.bound, isInherited: inheritsBound)
        put(keyspace, at: prefix)
    }

    mutating func unset(_ prefix: [UInt8]) { put(nil, at: prefix) }

    /// Makes those as they were by which keys had another n.
    mutating func restoreReplicas(of former: Keyspaces) {
        for prefix in (prefixes + former.prefixes).ascending
        where policy(of: prefix)?.n != former.policy(of: prefix)?.n {
            put(former[prefix], at: prefix)
        }
    }

    private mutating func put(_ keyspace: Keyspace?, at prefix: [UInt8]) {
        all.removeAll { $0.prefix == prefix }
        if let keyspace { all.insert(keyspace, at: firstIndex(notBefore: prefix)) }
        self = Keyspaces(ascending: all)
    }

    /// The first thing that cannot be, in words; nil when nothing is wrong.
    public func defect(n: Int) -> String? {
        guard count <= Self.countMax else {
            return "the cluster has reached the limit of \(Self.countMax) keyspaces"
        }
        return all.lazy.compactMap { $0.defect(n: n) }.first
    }
}
