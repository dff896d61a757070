internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletPlacement

/// Two clients in each region, and two at the witness, that add to sets, remove from them and read
/// them, at majorities of primaries. Elements are unique, but a recent one may be added again.
final class RegionClients {
    private static let keysPerKind = 2
    private static let timeoutNs: UInt64 = 1_500_000_000
    private static let recentMax = 3

    private let cluster: Cluster
    private let majority: Quorum
    private var random: SeededRandom
    /// By client.
    private var open: [UInt64?]
    /// By key. Looked up and never iterated.
    private var recent: [String: [String]] = [:]
    private var serial = 0

    init(_ cluster: Cluster, _ layout: RegionLayout, usesNumbers: Bool, seed: UInt64) {
        (self.cluster, random) = (cluster, SeededRandom(seed: seed))
        majority = usesNumbers ? .number(cluster.options.n / 2 + 1) : .quorum
        open = Array(repeating: nil, count: 2 * (layout.sizes.count + (layout.hasWitness ? 1 : 0)))
    }

    /// Returns the numbers of the requests that it has made.
    @discardableResult
    func step(on kinds: [RegionKey] = RegionKey.sets) -> [UInt64] {
        open.indices.compactMap { client in
            guard isIdle(client), random.oneIn(4), let kind = kinds.randomElement(using: &random),
                let node = cluster.members(in: client / 2).randomElement(using: &random),
                cluster.isServing(node.index)
            else { return nil }
            var wanted = ConsistencyOverride()
            (wanted.quorums.r, wanted.quorums.pr, wanted.quorums.pw) = (
                majority, majority, majority
            )
            if kind != .each { wanted.quorums.w = majority }
            let key = kind.name("\(Int.random(in: 0..<Self.keysPerKind, using: &random))")
            open[client] = cluster.submit(drawCommand(on: key), at: node.index, wanted)
            return open[client]
        }
    }

    private func isIdle(_ client: Int) -> Bool {
        guard let request = open[client].map({ cluster.clients[$0] }) else { return true }
        return request.reply != nil || request.isLost
            || cluster.timeNs > request.atNs + Self.timeoutNs
    }

    private func drawCommand(on key: String) -> String {
        switch (Int.random(in: 0..<10, using: &random), recent[key]?.randomElement(using: &random))
        {
        case (0...3, _): return "SMEMBERS \(key)"
        case (4...5, let old?): return "SREM \(key) \(old)"
        case (6, let old?): return "SADD \(key) \(old)"
        default:
            serial += 1
            recent[key] = recent[key, default: []].suffix(Self.recentMax - 1) + ["e\(serial)"]
            return "SADD \(key) e\(serial)"
        }
    }
}
