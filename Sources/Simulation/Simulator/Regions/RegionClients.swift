internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRESP

/// Two clients in each region, and two at the witness, that add to sets, remove from them and read
/// them, at majorities of primaries. Elements are unique, but a recent one may be added again.
///
/// A removal under `w=EACH` is repeated at once, as by a client with a short timeout. When the
/// repetition is acknowledged, a client in another region reads the set.
final class RegionClients {
    private static let keysPerKind = 2

    private let cluster: Cluster
    private let majority: Quorum
    private var random: SeededRandom
    /// By client.
    private var open: [UInt64?]
    private var commands: CommandGenerator
    private var repeatedRemovals: [(number: UInt64, key: String, region: Int)] = []
    private let regionCount: Int

    init(_ cluster: Cluster, _ layout: RegionLayout, usesNumbers: Bool, seed: UInt64) {
        (self.cluster, random) = (cluster, SeededRandom(seed: seed))
        commands = CommandGenerator(cluster.options, &random)
        regionCount = layout.sizes.count
        majority = usesNumbers ? .number(cluster.options.n / 2 + 1) : .quorum
        open = Array(repeating: nil, count: 2 * (layout.sizes.count + (layout.hasWitness ? 1 : 0)))
    }

    /// Returns the numbers of the requests that it has made.
    @discardableResult
    func step(on kinds: [RegionKey] = RegionKey.sets) -> [UInt64] {
        readAfterRemovals()
        return open.indices.compactMap { client in
            guard open[client].map(hasEnded) ?? true, random.oneIn(4),
                let kind = kinds.randomElement(using: &random),
                let node = drawNode(in: client / 2)
            else { return nil }
            let key = kind.name("\(Int.random(in: 0..<Self.keysPerKind, using: &random))")
            let command = commands.draw(.regionSets, on: Array(key.utf8))
            open[client] = cluster.submit(command, at: node, quorums(for: kind))
            if kind == .each, command[0] == Array("SREM".utf8) {
                let number = cluster.submit(command, at: node, quorums(for: kind))
                repeatedRemovals.append((number, key, client / 2))
            }
            return open[client]
        }
    }

    private func readAfterRemovals() {
        let ended = repeatedRemovals.filter { hasEnded($0.number) }
        repeatedRemovals.removeAll { hasEnded($0.number) }
        for removal in ended where cluster.clients[removal.number].reply?.isError == false {
            guard let node = drawNode(in: (removal.region + 1) % regionCount) else { continue }
            cluster.submit("SMEMBERS \(removal.key)", at: node, quorums(for: .each))
        }
    }

    private func drawNode(in region: Int) -> Int? {
        cluster.members(in: region).randomElement(using: &random)
            .flatMap { cluster.isServing($0.index) ? $0.index : nil }
    }

    private func quorums(for kind: RegionKey) -> ConsistencyOverride {
        var wanted = ConsistencyOverride()
        (wanted.quorums.r, wanted.quorums.pr, wanted.quorums.pw) = (majority, majority, majority)
        if kind != .each { wanted.quorums.w = majority }
        return wanted
    }

    private func hasEnded(_ number: UInt64) -> Bool {
        !cluster.clients.isAwaited(number, nowNs: cluster.timeNs)
    }
}
