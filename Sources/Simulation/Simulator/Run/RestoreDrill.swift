internal import MartletCausality
internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletRESP
internal import MartletRecords

/// The last part of a run: a node is restored from a backup of any earlier moment, in a cluster
/// that has since moved partitions, overwritten and deleted keys, and purged their tombstones.
///
/// These faults take tens of seconds to unfold, longer than the first part lasts. The drill writes
/// one key at a time, so it knows what each must hold, and checks that itself: a quorum read
/// returns that or an error, and in the end a read of all replicas returns it.
final class RestoreDrill {
    private static let ownKeys = 8
    private static let roundsMax = 2
    /// Longer than a restored node waits for others before it goes on without them, in ms.
    private static let headStartMsMax = 6000
    private static let verifyingMsMax = 60_000

    private let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private var backups: Backups
    private var random: SeededRandom
    /// Returns when all tombstones are purged, or false.
    private let purges: () -> Bool
    /// The keys whose state is known: a value, or nil.
    private var expected: [(key: ObjectKey, value: [UInt8]?)] = []
    /// All writes that the replicas knew of when the drill had written the key. Looked up.
    private var superseded: [ObjectKey: CausalContext] = [:]
    private var serial = 0
    private(set) var made = Tally()

    init(_ scene: Scene, _ backups: Backups, seed: UInt64, purges: @escaping () -> Bool) {
        self.scene = scene
        self.backups = backups
        self.purges = purges
        random = SeededRandom(seed: seed)
    }

    func run() {
        let own = (0..<Self.ownKeys).map { ObjectKey(Array("drill:\($0)".utf8)) }
        let keys = Array(scene.history.keys.prefix(Self.ownKeys)) + own
        for _ in 0..<Int.random(in: 1...Self.roundsMax, using: &random) {
            guard isGoing, cluster.members.count > 1 else { return }
            if random.oneIn(2) {
                write(keys, deletes: false, w: .max)
                backups.take()
            }
            write(keys, deletes: true, w: .max)
            guard purges() else { return }
            restore()
        }
    }

    private var isGoing: Bool { scene.findings.isEmpty && !cluster.isBroken }
    private var members: [Int] { cluster.members.map(\.index) }
    private var running: [Int] { members.filter { cluster[$0].isRunning } }

    // MARK: The restore

    private func restore() {
        let candidates = backups.all.filter { members.contains($0.node) }
        // The oldest has the oldest topology, and the newest has the values that were purged.
        let oldest = candidates.first { !$0.disk.records.isEmpty }
        let drawn = [oldest, candidates.last, candidates.randomElement(using: &random)]
        guard let backup = drawn.randomElement(using: &random) ?? nil else { return }
        let node = backup.node
        let behind = random.oneIn(2) ? writeWhileOneIsDown(besides: node) : nil
        expected.removeAll { cluster.replicas(of: $0.key) == [node] }
        let stopsAll = random.oneIn(2)
        let stopped = members.filter { $0 == node || stopsAll || random.oneIn(3) }
        for index in stopped { cluster.stop(index) }
        if random.oneIn(3) { damagePurgedKeys(besides: node) }
        let isNoticed = put(backup)
        // Nothing tells it that it is not the whole cluster, or that it lacks anything.
        let mayBeStale = !isNoticed || backup.isOfLoneNode && running.isEmpty

        cluster.start(node)
        if backup.isOfLoneNode, running == [node] { deleteAlone(at: node) }
        // The node that has missed writes comes first: with the restored one it could be a quorum.
        let down = members.filter { !cluster[$0].isRunning }.shuffled(using: &random)
        for index in down.filter({ $0 == behind }) + down.filter({ $0 != behind }) {
            let longestMs = random.oneIn(2) ? Self.headStartMsMax : 200
            cluster.wait(ms: UInt64(Int.random(in: 0...longestMs, using: &random)))
            if !mayBeStale { readAtQuorum() }
            cluster.start(index)
        }
        if !mayBeStale { readAtQuorum() }
        let isSettled = settles()
        readAll()
        guard !isSettled, isGoing else { return }
        let names = unverified.map(\.name).joined(separator: ", ")
        scene.fail(.replicasCompare, "a restore does not settle; unverified: \(names)")
    }

    /// Returns whether the node's start will notice.
    private func put(_ backup: Backups.Backup) -> Bool {
        let present = cluster[backup.node].disk.facts
        cluster.putBack(backup.node, to: backup.disk)
        // It elects itself, and appends entries that the cluster never had.
        if backup.isOfLoneNode { cluster.agreement.isSuspended = true }
        let isSameTopology = backup.disk.facts.topology == present.topology
        guard backup.isOfLoneNode || isSameTopology, random.oneIn(3) else {
            made.add(backup.isOfLoneNode ? "restore of a former single node" : "late restore")
            return true
        }
        // A snapshot of the file system: only the data is older.
        if isSameTopology { cluster[backup.node].disk.facts = present }
        cluster[backup.node].disk.facts.isRestored = false
        made.add("unnoticed restore")
        return false
    }

    /// Leaves writes that the restored node and one other may be the only ones to have. Returns
    /// the node that is down.
    private func writeWhileOneIsDown(besides node: Int) -> Int? {
        guard let down = members.filter({ $0 != node }).randomElement(using: &random) else {
            return nil
        }
        cluster.stop(down)
        cluster.wait(ms: 50)
        let keys = expected.map(\.key).filter { cluster.replicas(of: $0).count > 2 }
        write(keys.filter { _ in random.oneIn(2) }, deletes: true, w: nil)
        return down
    }

    /// Makes a block unreadable where a purged key was, on one stopped replica of each.
    private func damagePurgedKeys(besides node: Int) {
        for (key, value) in expected where value == nil {
            let others = cluster.replicas(of: key).filter { $0 != node }
            guard others.count > 1, others.allSatisfy({ cluster[$0].disk.records[key] == nil }),
                let victim = others.filter({ !cluster[$0].isRunning }).randomElement(using: &random)
            else { continue }
            cluster[victim].disk.tamper(key) { $0 = Disk.lostInBlock }
            made.add("corruption beside a restore")
        }
    }

    /// Gives a node that takes itself for the whole cluster tombstones in every partition that
    /// matters, and time to purge them.
    private func deleteAlone(at node: Int) {
        cluster.wait(ms: 2200)
        for (key, _) in expected {
            let neighbour = Array("{".utf8) + key.bytes + Array("}alone".utf8)
            _ = call([Array("SET".utf8), neighbour, [1]], at: node)
            _ = call([Array("DEL".utf8), neighbour], at: node)
        }
        cluster.wait(ms: 3 * UInt64(cluster.options.purgeRestMs) + 500)
    }

    private func settles() -> Bool {
        for _ in 0..<Self.verifyingMsMax / 100 where isGoing {
            cluster.wait(ms: 100)
            if !cluster.mayChange, unverified.isEmpty, cluster.mail.areAllInReach,
                cluster.governance.areClocksSound
            {
                cluster.wait(ms: 2000)
                if unverified.isEmpty { return true }
            }
        }
        return false
    }

    private var unverified: [Machine] { cluster.members.filter { !$0.disk.gaps.isEmpty } }

    // MARK: Clients

    /// - Parameter w: nil for a majority of the key's replicas.
    private func write(_ keys: [ObjectKey], deletes: Bool, w: Int?) {
        for key in keys {
            guard let node = running.randomElement(using: &random) else { return }
            serial += 1
            let value = deletes && random.oneIn(2) ? nil : Array("drill-\(serial)".utf8)
            let words =
                value.map { [Array("SET".utf8), key.bytes, $0] } ?? [Array("DEL".utf8), key.bytes]
            expected.removeAll { $0.key == key }
            let reply = call(words, at: node, replicas: w ?? majority(of: key))
            guard reply?.isFailure == false else { continue }
            expected.append((key, value))
            superseded[key] = knownAnywhere(key).context
        }
    }

    private func readAtQuorum() {
        for (key, value) in expected where isGoing {
            guard let node = running.randomElement(using: &random),
                let reply = call(
                    [Array("GET".utf8), key.bytes], at: node, replicas: majority(of: key)),
                !reply.isFailure
            else { continue }
            check(reply, key, value, at: node, .monotonicReads)
        }
    }

    private func readAll() {
        for (key, value) in expected where isGoing {
            guard let node = running.randomElement(using: &random) else { return }
            let words = [Array("GET".utf8), key.bytes]
            // Where several copies are corrupt, the first read fails and has them repaired.
            let corrupt = cluster.replicas(of: key).count { holder in
                cluster[holder].disk.records[key].map { !Disk.isReadable($0) } ?? false
            }
            if corrupt > 1 {
                _ = call(words, at: node, replicas: .max)
                cluster.wait(ms: 1000)
            }
            let reply = call(words, at: node, replicas: .max)
            guard let reply, !reply.isFailure else {
                let text = "\(Text.show(key.bytes)) after a restore: \(String(describing: reply))"
                return scene.fail(.everythingWorksAgain, text)
            }
            check(reply, key, value, at: node, value == nil ? .purgedStaysGone : .nothingLost)
        }
    }

    private func check(
        _ reply: Reply, _ key: ObjectKey, _ value: [UInt8]?, at node: Int, _ rule: Rule
    ) {
        made.add("reads after a restore")
        guard reply != value.map({ .bulk($0) }) ?? .null else { return }
        guard !hasRegainedLostWrite(key, beside: value) else {
            return made.add("a lost write restored from a backup")
        }
        let (name, wanted) = (cluster[node].name, value.map { Text.show($0) } ?? "nothing")
        scene.fail(
            rule, "\(Text.show(key.bytes)) after a restore: \(name) answers \(reply), not \(wanted)"
        )
    }

    /// Whether the backup had a write that every replica had lost before the drill, which could
    /// therefore not supersede it.
    private func hasRegainedLostWrite(_ key: ObjectKey, beside value: [UInt8]?) -> Bool {
        let object = knownAnywhere(key)
        let own = value.map { cluster.ledger.dots(of: $0, key) }
        guard own?.contains(where: object.context.contains) ?? true else { return false }
        return object.containsEvent { entry in
            superseded[key]?.contains(entry.dot) == false
                && entry.stamp.rawValue > scene.confirmedFlush
        }
    }

    /// The merge of all that the key's replicas have, or have purged.
    private func knownAnywhere(_ key: ObjectKey) -> Object {
        var all = Object()
        for node in cluster.replicas(of: key) {
            if let object = cluster.known(key, by: node) { _ = all.merge(object) }
        }
        return all
    }

    private func majority(of key: ObjectKey) -> Int { cluster.replicas(of: key).count / 2 + 1 }

    /// - Parameter replicas: how many primaries are read and written, at most all.
    private func call(_ words: [[UInt8]], at node: Int, replicas: Int = 1) -> Reply? {
        guard cluster.isServing(node) else { return nil }
        let count = min(replicas, cluster.replicas(of: ObjectKey(words[1])).count)
        let consistency = Consistency(r: count, w: count, pr: count, pw: count, timeoutMs: 300)
        let number = cluster.submit(words, at: node, ConsistencyOverride(exactly: consistency))
        for _ in 0..<200 where cluster.clients[number].reply == nil && isGoing {
            cluster.wait(ms: 5)
        }
        return cluster.clients[number].reply
    }
}

extension Reply {
    /// `WRONGTYPE` is none: it shows that the key holds a collection.
    fileprivate var isFailure: Bool { isError && self != .error(CommandFailure.wrongType.text) }
}
