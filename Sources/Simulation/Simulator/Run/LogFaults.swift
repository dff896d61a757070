internal import MartletEssentials

/// The faults of a `LogDrill`. Any number may overlap, but only one node's disk ever loses data.
final class LogFaults {
    enum Kind: CaseIterable {
        case crash, powerLoss, blackout, pause, cut, isolation, oneWay, skew, restore, corruption

        var losesData: Bool { self == .restore || self == .corruption }
    }

    private let cluster: Cluster
    private var random: SeededRandom
    let kinds: [Kind]
    private var backups: Backups
    private var endings: [(atNs: UInt64, end: () -> Void)] = []
    private let oneIn: Int
    private var corruptedNode: Int?

    init(_ cluster: Cluster, kinds: [Kind], seed: UInt64) {
        (self.cluster, self.kinds, random) = (cluster, kinds, SeededRandom(seed: seed))
        backups = Backups(cluster, seed: random.next())
        oneIn = Int.random(in: 8...40, using: &random)
    }

    func step() {
        end(dueNs: cluster.timeNs)
        if kinds.contains(.restore) { backups.step() }
        guard random.oneIn(oneIn), let kind = kinds.randomElement(using: &random),
            case let nodes = cluster.members.filter({ $0.isRunning && !$0.isPaused }).map(\.index),
            let node = nodes.randomElement(using: &random)
        else { return }
        let others = cluster.members.map(\.index).filter { $0 != node }
        switch kind {
        case .crash, .powerLoss: crash(node, losesPower: kind == .powerLoss)
        case .blackout: for node in nodes { crash(node, losesPower: true) }
        case .pause:
            cluster.pause(node)
            later { $0.resume(node) }
        case .cut, .isolation:
            for other in kind == .cut ? Array(others.shuffled(using: &random).prefix(1)) : others {
                cluster.mail.cut(node, other)
                later { $0.mail.heal(node, other) }
            }
        case .oneWay:
            for other in others where random.oneIn(2) {
                let way = Network.Way(from: node, to: other)
                cluster.network.rules[way] = .lose
                later { $0.network.rules[way] = nil }
            }
        case .skew:
            cluster[node].skewMs = Int64.random(in: -5000...5000, using: &random)
            cluster[node].hiddenSkewMs = Int64.random(in: -5000...5000, using: &random)
        case .restore:
            if let victim = backups.restore(node, mayWipe: false) { later { $0.start(victim) } }
        case .corruption: corruptRecord(on: corruptedNode ?? node)
        }
    }

    private func corruptRecord(on node: Int) {
        corruptedNode = node
        guard let key = cluster[node].disk.durableKeys.randomElement(using: &random) else { return }
        let place = Int.random(in: 0..<1 << 20, using: &random)
        cluster[node].disk.tamper(key) { record in
            if let count = record?.count, count > 0 { record?[place % count] ^= 0x10 }
        }
    }

    func heal() { end(dueNs: .max) }

    private func crash(_ node: Int, losesPower: Bool) {
        cluster.crash(node, losesPower: losesPower)
        later { $0.start(node) }
    }

    /// Most faults are shorter than the timeouts that would reveal them.
    private func later(_ end: @escaping (Cluster) -> Void) {
        let atNs = cluster.timeNs + random.durationNs(upToMs: random.oneIn(4) ? 3000 : 300)
        endings.append((atNs, { [unowned cluster] in end(cluster) }))
    }

    private func end(dueNs: UInt64) {
        let due = endings.filter { $0.atNs <= dueNs }
        endings.removeAll { $0.atNs <= dueNs }
        for ending in due { ending.end() }
    }
}
