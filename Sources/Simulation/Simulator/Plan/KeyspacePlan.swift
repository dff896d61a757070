internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement

/// The keyspaces that a seed draws for a run, and how often admins change them.
///
/// Drawn from a stream of its own: without keyspaces, a seed's run is the one that it was before
/// there were any.
struct KeyspacePlan {
    /// Some of these are prefixes of others, and of the names of keys: see `StringKey`.
    private static let prefixes: [String] =
        StringKey.allCases.flatMap { kind in
            let letter = String(decoding: [kind.rawValue], as: UTF8.self)
            return [letter, letter + "0", letter + "1"]
        }

    private(set) var keyspaces: [Keyspace] = []
    /// One step in so many brings a change; 0 for none.
    private(set) var changeOneIn = 0
    /// Of each key.
    private let replicas: Int
    /// The n that keyspaces may have; nil where all have the cluster's.
    var replicaRange: ClosedRange<Int>?
    /// Whether each n comes with an r and a w that are just enough for reads to meet writes.
    private var isTight = false
    private var random: SeededRandom

    init(seed: UInt64, replicas: Int) {
        random = SeededRandom(seed: ~seed)
        self.replicas = replicas
        let count = random.pick([0, 0, 1, 2, 3])
        guard count > 0 else { return }
        while keyspaces.count < count {
            let prefix = drawPrefix()
            guard !keyspaces.contains(where: { $0.prefix == prefix }) else { continue }
            keyspaces.append(Keyspace(prefix: prefix, quorums: drawQuorums()))
        }
        changeOneIn = random.pick([0, 20, 60])
    }

    /// Changes give keyspaces an n of their own, and are frequent enough for that.
    mutating func allowReplicas(_ range: ClosedRange<Int>, isTight: Bool) {
        replicaRange = range
        self.isTight = isTight
        changeOneIn = random.pick([15, 40])
    }

    mutating func removeAll() { (keyspaces, changeOneIn) = ([], 0) }

    /// For people.
    var text: String {
        let names = keyspaces.map { "\(Text.show($0.prefix)) (\($0.quorums))" }
        return names.isEmpty ? "none" : names.joined(separator: " ")
    }

    /// Whether a step brings a change.
    mutating func drawIsDue() -> Bool { changeOneIn > 0 && random.oneIn(changeOneIn) }

    /// Another policy, or the end of one.
    mutating func drawChange() -> TopologyChange {
        let prefix = drawPrefix()
        guard !random.oneIn(4) else { return .unsetKeyspace(prefix: prefix) }
        guard let replicaRange else { return .setKeyspace(prefix: prefix, drawQuorums()) }
        let count = Int.random(in: replicaRange, using: &random)
        let n = Keyspace.Replicas.number(count)
        // For all keys of a kind: some are then likely to be in use while their n changes.
        if isTight { return .setKeyspace(prefix: [prefix[0]], drawTightQuorums(count), n: n) }
        let quorums = random.oneIn(4) ? drawQuorums() : Quorums()
        return .setKeyspace(prefix: prefix, quorums, n: random.oneIn(8) ? .default : n)
    }

    /// Draws who makes it.
    mutating func drawAdmin(_ running: [Int]) -> Int? { running.randomElement(using: &random) }

    mutating func drawHasRival() -> Bool { random.oneIn(3) }

    private mutating func drawPrefix() -> [UInt8] {
        Array((Self.prefixes.randomElement(using: &random) ?? "").utf8)
    }

    private mutating func drawTightQuorums(_ n: Int) -> Quorums {
        let r = Int.random(in: 1...n, using: &random)
        var quorums = Quorums()
        (quorums.r, quorums.w) = (.number(r), .number(n + 1 - r))
        return quorums
    }

    private mutating func drawQuorums() -> Quorums {
        var quorums = Quorums()
        for name in Quorums.Name.allCases where random.oneIn(name.mayBeZero ? 4 : 2) {
            let least = name.mayBeZero ? 0 : 1
            quorums[name] =
                switch Int.random(in: 0..<6, using: &random) {
                case 0: .quorum
                case 1: .all
                case 2: .one
                default: .number(Int.random(in: least...replicas, using: &random))
                }
        }
        return quorums
    }
}
