internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// A client in each region that adds each element to two strict local sets in one transaction. In
/// the end both sets have it or neither does, also if the region was removed meanwhile.
final class LocalTransactions {
    private unowned let scene: Scene
    private var cluster: Cluster { scene.cluster }
    /// By region.
    private let clients: [(client: SessionClient, log: KeyGroup)]
    private var random: SeededRandom
    private(set) var cases = 0

    init(_ scene: Scene, _ layout: RegionLayout, seed: UInt64) {
        (self.scene, random) = (scene, SeededRandom(seed: seed))
        clients = layout.sizes.indices.map {
            (SessionClient(scene), KeyGroup(.pairs, .ordered, number: $0, createdNs: 0))
        }
    }

    var groups: [KeyGroup] { clients.map(\.log) }
    var isBusy: Bool { clients.contains(where: \.client.isBusy) }

    private static func keys(of region: Int) -> [String] {
        ["a", "b"].map { RegionKey.pairs.name("\(region)\($0)") }
    }

    func step() {
        for (region, (client, log)) in clients.enumerated() where !client.isBusy && random.oneIn(3)
        {
            guard client.isReady, !random.oneIn(10) else {
                guard let node = cluster.members(in: region).randomElement(using: &random) else {
                    continue
                }
                client.connect(to: node.index, loop: Int.random(in: 0..<2, using: &random))
                continue
            }
            let element = "p\(log.calls.count)"
            let commands = Self.keys(of: region).map { ["SADD", $0, element] }
            client.make(Call(.multi, commands, token: element, startNs: cluster.timeNs), in: log)
        }
    }

    /// Call once the replicas are equal.
    func check() {
        for (region, (_, log)) in clients.enumerated() {
            let keys = Self.keys(of: region).map {
                ObjectKey(Array($0.utf8), in: KeyGroup.database)
            }
            let sets = keys.map { key -> Set<[UInt8]> in
                guard case .set(let members) = cluster.settled(key)?.view(nowMs: 0)?.value else {
                    return []
                }
                return Set(members)
            }
            for call in log.calls {
                if let reason = excuse(for: call, on: keys, in: region) {
                    scene.shares.noteExcuse(reason, .transactionsAtomic, count: 1)
                    continue
                }
                cases += 1
                call.isChecked = true
                let count = sets.count { $0.contains(Array(call.commands[0][2].utf8)) }
                guard count == 2 && !call.isNotDone || count == 0 && !call.isAcknowledged else {
                    return scene.fail(.transactionsAtomic, "\(call.text) is in \(count) of 2 sets")
                }
            }
        }
    }

    private func excuse(for call: Call, on keys: [ObjectKey], in region: Int) -> Excuse? {
        if call.startNs <= scene.flushes.lastNs { return .flushed }
        if scene.damage.lostRegion?.name == RegionLayout.name(region) { return .regionLost }
        if keys.contains(where: scene.hasLostAcknowledgedCopy) { return .copyLost }
        guard call.isUnknown else { return nil }
        // Intents and decisions that a disk has lost leave no `Damage` on the keys.
        let mayHaveLostIntents =
            !cluster.options.acknowledgesDurable
            || cluster.nodes.contains { $0.wasRestored || scene.damage.isLost($0.index) }
        return mayHaveLostIntents ? .copyLost : nil
    }
}
