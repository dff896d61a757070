public import MartletPlacement

/// A key prefix with a policy: how many replicas its keys have, and what requests on them run under
/// unless they, or their connections, ask for something else.
public struct Keyspace: Hashable, Sendable {
    /// What an admin may say of its n.
    public enum Replicas: Hashable, Sendable {
        case number(Int)
        /// The enclosing keyspace's, or else the cluster's.
        case `default`

        public var number: Int? { if case .number(let n) = self { n } else { nil } }
    }

    /// What an admin may say of its mode.
    public enum Mode: Hashable, Sendable {
        case mode(ConsistencyMode)
        /// The enclosing keyspace's, or else each node's setting.
        case `default`

        public var mode: ConsistencyMode? { if case .mode(let mode) = self { mode } else { nil } }
    }

    /// What an admin may set as its scope.
    public enum ScopeSetting: Hashable, Sendable {
        case scope(Scope)
        /// The cluster's.
        case `default`

        public var scope: Scope? { if case .scope(let scope) = self { scope } else { nil } }
    }

    /// What an ordered key does while no majority of its primaries can be reached.
    public enum Atomicity: String, Sendable {
        /// It behaves as in `available` mode.
        case available
        /// Transactions, and commands that depend on the value, are refused.
        case majority
        /// `GET` and `SET` are refused too, and so is a transaction that cannot be atomic.
        case strict
    }

    public enum AtomicitySetting: String, Sendable {
        case available, majority, strict
        /// The cluster's.
        case `default`

        public var atomicity: Atomicity? { Atomicity(rawValue: rawValue) }
    }

    /// A prefix names what keys are used for, and is typed by people. The length fits one byte.
    public static let prefixSizeMax = 255

    /// At least one byte; any bytes, since keys may be any bytes.
    public let prefix: [UInt8]
    /// Never `default`: what is nil is left to the settings of the node that is asked.
    public internal(set) var quorums: Quorums
    /// Replicas that its keys have, or will when the plan is over; nil for as many as other keys.
    public internal(set) var n: Int?
    /// Nil where the setting of the coordinator decides.
    public internal(set) var mode: ConsistencyMode?
    /// Nil for the cluster's.
    public internal(set) var atomicity: Atomicity?
    /// Nil for the cluster's default scope.
    public internal(set) var scope: Scope?
    /// The `Value`s above that follow the enclosing keyspace. A keyspace from before feature level
    /// 7 has none, until one is set to `DEFAULT`.
    var inheritedBits: UInt16 = 0

    public init(
        prefix: [UInt8], quorums: Quorums = Quorums(), n: Int? = nil, mode: ConsistencyMode? = nil,
        atomicity: Atomicity? = nil, scope: Scope? = nil
    ) {
        self.scope = scope
        self.atomicity = atomicity
        self.mode = mode
        self.prefix = prefix
        self.n = n
        self.quorums = Quorums()
        set(quorums)
    }

    /// Sets what `wanted` names, and takes back what it says `default` of. The rest stays.
    mutating func set(_ wanted: Quorums) {
        for name in Quorums.Name.allCases {
            switch wanted[name] {
            case nil: break
            case .default: quorums[name] = nil
            case let quorum: quorums[name] = quorum
            }
        }
    }

    /// What keeps this from being a keyspace of a cluster with `n` replicas, in words; nil when
    /// nothing does.
    func defect(n: Int) -> String? {
        guard (1...Self.prefixSizeMax).contains(prefix.count) else {
            return "a keyspace prefix must be 1 to \(Self.prefixSizeMax) bytes"
        }
        if let atomicity, atomicity != .available, mode == .available {
            return "atomicity=\(atomicity) needs mode=ordered or mode=linearizable"
        }
        guard mode != .linearizable || scope != .local && quorums.w != .each else {
            return "linearizable keys need a majority of all regions' replicas: "
                + "scope=local and w=EACH do not apply"
        }
        guard !Quorums.Name.allCases.contains(where: { $0 != .w && quorums[$0] == .each }) else {
            return "only 'w' can be EACH"
        }
        let range = Topology.replicasRange
        guard self.n.map(range.contains) ?? true else {
            return "n must be \(range.lowerBound) to \(range.upperBound)"
        }
        let n = self.n ?? n
        for name in Quorums.Name.allCases {
            guard case .number(let number) = quorums[name] else { continue }
            guard number > 0 || name.mayBeZero else { return "'\(name.text)' must be at least 1" }
            guard number <= n else {
                return "'\(name.text)' is \(number), more than the \(n) replicas of 'n'"
            }
        }
        return nil
    }
}
