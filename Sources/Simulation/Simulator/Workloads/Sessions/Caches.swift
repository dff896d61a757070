internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Clients overfill a small cache in each mode, or a quota if the mode is linearizable. Another
/// listens for `evicted` events.
///
/// After the faults every cache must shrink to its bound. The bounds are then raised, so that
/// replicas can be compared at rest, and every node's totals must equal what the disks hold.
final class Caches: Routine {
    private static let gapNs: UInt64 = 60_000_000
    private static let retryNs: UInt64 = 300_000_000
    private static let waitNs: UInt64 = 40_000_000_000
    private static let groupsMax = 80
    private static let raisedSize = 1 << 30

    private unowned let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private let writer, editor, subscriber: SessionClient
    /// The keyspaces and bounds that some running shard still lacks.
    private var pending: [TopologyChange]
    private var groups: [KeyGroup] = []
    /// Groups whose first key was evicted, and has not been read since.
    private var unread: [KeyGroup] = []
    private var proposedNs: UInt64 = 0
    private var shrinkingSinceNs, countingSinceNs: UInt64?

    init(_ scene: Scene, modes: [ConsistencyMode]) {
        self.scene = scene
        var random = SeededRandom(seed: scene.cluster.options.seed)
        pending = modes.flatMap { Self.changes(for: $0, &random) }
        (writer, editor) = (SessionClient(scene), SessionClient(scene))
        subscriber = SessionClient(scene)
    }

    /// The second keyspace lies in the first, and has no bound.
    static func prefixes(of mode: ConsistencyMode) -> (cache: String, kept: String) {
        (KeyGroup.prefix(of: mode) + "c", KeyGroup.prefix(of: mode) + "ck")
    }

    private static func changes(for mode: ConsistencyMode, _ random: inout SeededRandom)
        -> [TopologyChange]
    {
        let (cache, kept) = prefixes(of: mode)
        let bound = SizeBound.Update(
            .keyspace(Array(cache.utf8)), sizeMax: Int.random(in: 30...300, using: &random),
            evicts: mode != .linearizable)
        let keyspaces: [TopologyChange] = [cache, kept].map {
            .setKeyspace(prefix: Array($0.utf8), Quorums(), mode: .mode(mode))
        }
        return keyspaces + [
            .setBound(.init(.keyspace(Array(kept.utf8)), sizeMax: 0)), .setBound(bound),
        ]
    }

    /// Creates the caches, after the finalization if the run upgrades. Returns whether they exist.
    func create(_ random: inout SeededRandom) -> Bool {
        guard !pending.isEmpty else { return true }
        let topologies = cluster.shards.map(\.topology)
        guard
            topologies.allSatisfy({ $0.linearizable.change == nil }),
            let node = cluster.members.filter(\.isRunning).randomElement(using: &random)
        else { return false }
        let doneCount = pending.prefix { change in
            topologies.allSatisfy {
                (try? $0.applying(change, clusterIsEmpty: false))?.epoch == $0.epoch
            }
        }
        .count
        pending.removeFirst(doneCount)
        if cluster.timeNs >= proposedNs + Self.retryNs, !node.isPaused {
            proposedNs = cluster.timeNs
            for change in pending { cluster.governance.propose(change, at: node.index) }
        }
        return pending.isEmpty
    }

    private var statistics: [BoundStatistics] {
        cluster.members.flatMap { $0.process?.shards[0].plane.boundStatistics ?? [] }
    }

    var isBusy: Bool {
        scene.findings.isEmpty
            && (writer.isBusy || editor.isBusy
                || statistics.contains { $0.bound.sizeMax != Self.raisedSize })
    }

    private func listen(_ random: inout SeededRandom) {
        guard subscriber.connect(&random) else { return }
        subscriber.subscribe(to: "__keyevent@\(KeyGroup.database)__:evicted") {
            [unowned self] key in
            guard let group = groups.first(where: { $0.keys[..<2].contains(key) }),
                group.mode != .linearizable
            else { return scene.fail(.onlyCachesEvict, "\(key) was evicted") }
            group.evictedKeys.append(key)
            if key == group.keys[0] { unread.append(group) }
        }
    }

    func step(
        nowNs: UInt64, _ random: inout SeededRandom, addGroup: (inout SeededRandom) -> KeyGroup
    ) {
        guard create(&random) else { return }
        listen(&random)
        let value = String(repeating: "v", count: Int.random(in: 1...40, using: &random))
        if nowNs >= (groups.last?.createdNs ?? 0) + Self.gapNs, groups.count < Self.groupsMax,
            writer.connect(&random)
        {
            let group = addGroup(&random)
            groups.append(group)
            let calls = [0, 2].map { place in
                let name = ["SET", "SADD", "RPUSH"].randomElement(using: &random) ?? ""
                return Call(
                    random.oneIn(3) ? .script : .plain, [[name, group.keys[place], value]],
                    token: value, startNs: nowNs)
            }
            writer.pipeline(calls, in: group)
        }
        if editor.connect(&random), let group = unread.popLast() {
            let call = Call(.plain, [["EXISTS", group.keys[0]]], startNs: nowNs)
            editor.make(call, in: group) { [unowned scene] in
                // Under faults a sloppy quorum may miss the deletion, until the replicas are equal.
                guard call.end?.reply == .integer(1) else { return }
                guard scene.isCalm(during: group.createdNs...scene.cluster.timeNs) else {
                    return scene.shares.noteExcuse(.weakQuorum, .evictedKeysStayAway, count: 1)
                }
                scene.fail(.evictedKeysStayAway, "after its eviction, \(call.text)")
            }
        }
        guard random.oneIn(2), editor.connect(&random),
            let group = groups.suffix(6).randomElement(using: &random)
        else { return }
        let key = group.keys[1]
        let commands = [
            ["SADD", key, value], ["SADD", key, value, "w"], ["SPOP", key], ["SCARD", key],
            ["DEL", key], ["TOUCH", group.keys[0]],
        ].shuffled(using: &random)
        let count = random.oneIn(4) ? 2 : 1
        editor.make(
            Call(count > 1 ? .multi : .plain, Array(commands[..<count]), startNs: nowNs), in: group)
    }

    func finish(_ random: inout SeededRandom) {
        listen(&random)
        let (sinceNs, all) = (shrinkingSinceNs ?? cluster.timeNs, statistics)
        shrinkingSinceNs = sinceNs
        let large = all.first { !$0.isComplete || $0.bound.evicts && $0.bytes > $0.bound.sizeMax }
        if let large {
            if cluster.timeNs > sinceNs + Self.waitNs { scene.fail(.sizeBoundsHold, "\(large)") }
        } else if cluster.timeNs >= proposedNs + Self.retryNs,
            let next = all.first(where: { $0.bound.sizeMax != Self.raisedSize }),
            let node = cluster.members.filter(\.isRunning).randomElement(using: &random)
        {
            proposedNs = cluster.timeNs
            let update = SizeBound.Update(next.bound.scope, sizeMax: Self.raisedSize)
            cluster.governance.propose(.setBound(update), at: node.index)
        }
    }

    func isServed(_ random: inout SeededRandom) -> Bool {
        let sinceNs = countingSinceNs ?? cluster.timeNs
        countingSinceNs = sinceNs
        for one in statistics {
            guard let bytes = storedBytes(in: one.bound), bytes != one.bytes else { continue }
            guard cluster.timeNs > sinceNs + Self.waitNs else { return false }
            scene.fail(.sizeBoundsHold, "the disks hold \(bytes) bytes of \(one)")
        }
        return true
    }

    /// At the keys' homes. Nil after corruption there, which only a later count corrects.
    private func storedBytes(in bound: SizeBound) -> Int? {
        var bytes = 0
        for key in groups.flatMap({ $0.objectKeys[..<2] })
        where key.bytes.starts(with: bound.scope.prefix) {
            let home = cluster.replicas(of: key)[0]
            guard !scene.damage.isCorrupted(key, on: home) else {
                scene.shares.noteExcuse(.corruptCount, .sizeBoundsHold, count: 1)
                return nil
            }
            guard let object = cluster.known(key, by: home), object.hasValue else { continue }
            bytes += key.bytes.count + object.payloadSize
        }
        return bytes
    }
}
