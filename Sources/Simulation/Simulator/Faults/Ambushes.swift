internal import MartletEngine
internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP
internal import MartletRecords

/// Faults that lie in wait: most moments are harmless, and chance alone seldom meets the others.
struct Ambushes {
    private let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private var random: SeededRandom
    /// Until when the best record to damage is looked for.
    private var damageNs: UInt64?
    /// What waits for a client to be shown something, and how many such reads may still pass.
    private var awaited: (fault: Fault, readsLeft: Int)?
    /// Until when a blackout waits for a partial commit.
    private var blackoutNs: UInt64?
    private var commits: PartialCommits
    /// A key of which one replica is damaged must not lose another one: nothing could bring it
    /// back.
    private var damaged: [ObjectKey] = []
    /// How long a moment is waited for, in ms.
    private static let patienceMs = 1000

    init(_ scene: Scene, _ random: inout SeededRandom) {
        self.scene = scene
        self.random = SeededRandom(seed: random.next())
        commits = PartialCommits(scene.cluster)
    }

    mutating func end() {
        damageNs = nil
        awaited = nil
        blackoutNs = nil
    }

    // MARK: Commits

    /// Returns false: nothing has happened yet.
    mutating func planBlackout() -> Bool {
        if blackoutNs == nil {
            blackoutNs = cluster.timeNs + random.durationNs(upToMs: Self.patienceMs)
        }
        return false
    }

    /// Whether the planned blackout happens now: during a commit, or because time is over.
    mutating func takeBlackout() -> Bool {
        guard let dueNs = blackoutNs, commits.next() != nil || cluster.timeNs >= dueNs else {
            return false
        }
        blackoutNs = nil
        return true
    }

    // MARK: Damaged records

    /// Returns false: nothing has happened yet.
    mutating func planDamage() -> Bool {
        if damageNs == nil {
            damageNs = cluster.timeNs + random.durationNs(upToMs: Self.patienceMs)
        }
        return false
    }

    /// Flips a bit of a record, or makes a block unreadable, once some replica has less than what
    /// is in it, or time is over; returns whose.
    mutating func damageRecord() -> Int? {
        guard let damageNs, !scene.losses.mayHaveSingleCopies else { return nil }
        var (best, found): (Int, [(node: Int, key: ObjectKey)]) = (0, [])
        for node in cluster.nodes where node.isRunning {
            for key in node.disk.durableKeys where !damaged.contains(key) {
                let worth = worth(of: key, node)
                if worth > best { (best, found) = (worth, []) }
                if worth == best, worth > 0 { found.append((node.index, key)) }
            }
        }
        guard best == Self.worthMax || cluster.timeNs >= damageNs,
            let (node, key) = found.randomElement(using: &random)
        else { return nil }
        self.damageNs = nil
        if random.oneIn(2) {
            damage(key, node)
        } else {
            damageBlock(from: key, node)
        }
        return node
    }

    private static let worthMax = 4
    private static let blockKeysMax = 4

    /// How much it would matter that this record is lost: 0 where nothing could bring it back.
    private func worth(of key: ObjectKey, _ node: Machine) -> Int {
        let replicas = cluster.replicas(of: key).filter { !cluster[$0].isRetired }
        guard replicas.count > 1, replicas.contains(node.index) else { return 0 }
        let record = node.disk.records[key]
        let isAhead = replicas.contains { other in
            cluster[other].isRunning && cluster[other].disk.records[key] != record
        }
        let shard = cluster.sharding(of: node.index).shard(of: key.position)
        let isInMemory = node.process?.shards[shard].plane.cached(key) != nil
        return 1 + (isAhead ? 2 : 0) + (isInMemory ? 0 : 1)
    }

    private mutating func damage(_ key: ObjectKey, _ node: Int) {
        let bit = UInt8(1) << Int.random(in: 0..<8, using: &random)
        let place = Int.random(in: 0..<1 << 20, using: &random)
        if bit < 4 || !cluster[node].disk.loseCell(of: key, at: place) {
            cluster[node].disk.tamper(key) { record in
                guard let count = record?.count, count > 0 else { return }
                record?[place % count] ^= bit
            }
        }
        noteDamage(of: key, node)
        // The sweeper comes by, and finds it.
        let shard = cluster.sharding(of: node).shard(of: key.position)
        if random.oneIn(2) { cluster.post(.expiryFound(key), to: node, shard: shard) }
    }

    /// Keys that follow each other lie in one block. Nothing that goes through all keys finds them.
    private mutating func damageBlock(from key: ObjectKey, _ node: Int) {
        let keys = cluster[node].disk.durableKeys
        let place = keys.firstIndex { $0 == key } ?? 0
        let count = Int.random(in: 1...Self.blockKeysMax, using: &random)
        let block = keys[place...].prefix(count).prefix {
            !damaged.contains($0) && worth(of: $0, cluster[node]) > 0
        }
        for key in block {
            cluster[node].disk.tamper(key) { $0 = Disk.lostInBlock }
            noteDamage(of: key, node)
        }
    }

    private mutating func noteDamage(of key: ObjectKey, _ node: Int) {
        damaged.append(key)
        scene.losses.hasCorruption = true
        cluster.observer?(.damaged(node: node, key, .corruption))
    }

    // MARK: Reads

    /// Something will happen when a client has been shown what not all replicas have yet: power is
    /// lost everywhere when not all disks have it, or the node that has shown it is cut off, with
    /// all that it has just sent.
    ///
    /// Returns false: nothing has happened yet.
    mutating func waitForRead(_ fault: Fault) -> Bool {
        awaited = (fault, readsLeft: Int.random(in: 0...3, using: &random))
        return false
    }

    /// What happens now that a client was answered, if anything does.
    mutating func isSprung(by number: UInt64, _ reply: Reply) -> Fault? {
        guard let (fault, readsLeft) = awaited,
            let operation = scene.history.operation(number),
            ["GET", "DGET"].contains(operation.name), operation.isAcknowledged, reply != .null,
            matters(fault, operation.key, at: cluster.clients[number].node)
        else { return nil }
        awaited = readsLeft > 0 ? (fault, readsLeft - 1) : nil
        return readsLeft == 0 ? fault : nil
    }

    private func matters(_ fault: Fault, _ key: ObjectKey, at node: Int) -> Bool {
        let replicas = scene.replicas(of: key)
        guard fault == .isolationAfterRead else {
            return replicas.contains { cluster[$0].disk.hasUnsynced(key) }
        }
        let own = cluster[node].disk.records[key]
        return replicas.contains(node) && replicas.contains { cluster[$0].disk.records[key] != own }
    }
}
