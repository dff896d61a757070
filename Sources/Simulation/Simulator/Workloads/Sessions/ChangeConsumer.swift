internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// A consumer of `DCHANGES` that keeps a copy of the sessions' database, as docs/changes.md says:
/// it takes the cursor `$`, scans, and reads each key at a quorum of primaries.
///
/// After the faults its copy must equal the cluster's contents. It must get `RESYNC` only for a
/// documented reason, since that would otherwise hide every missed change.
final class ChangeConsumer {
    private static let waitMsMax: UInt64 = 60_000
    private static let retryNs: UInt64 = 20_000_000
    /// Reads in flight. Some runs admit only two requests.
    private static let readsMax = 8
    /// The final reads may repair replicas, and so cause further changes.
    private static let comparisonsMax = 3

    private unowned let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private var random: SeededRandom
    private let retentionSeconds: Int
    /// As it was when the consumer began; nil before that.
    private var firstStream: ChangeStream?

    private var connection: ClientConnection?
    private var pausedUntilNs: UInt64 = 0
    private var cursor: String?
    /// Nil unless it is scanning.
    private var scanCursor: String?
    private var unread: [String] = []
    /// The `DUMP` of each key. Looked up, and sorted before it is iterated.
    private var copy: [String: Reply] = [:]
    private var isFinishing = false
    /// Whether the last `DCHANGES` has found nothing.
    private var isCurrent = false
    private var lastError = ""
    private(set) var comparedCount = 0

    /// - Parameter mayTrim: whether the retention may be shorter than a fault.
    init(_ scene: Scene, seed: UInt64, mayTrim: Bool) {
        var random = SeededRandom(seed: seed)
        retentionSeconds = mayTrim && random.oneIn(5) ? 1 : 86_400
        (self.scene, self.random) = (scene, random)
    }

    private var streams: [ChangeStream?] {
        cluster.shards.map(\.topology.changeStream)
    }

    /// Turns the stream on, in a healthy cluster.
    func setUp() {
        let scope: ChangeStream.Scope = random.oneIn(2) ? .everything : .database(KeyGroup.database)
        let policy = ChangeStream.Policy(scope, retentionSeconds: retentionSeconds)
        let isOn = cluster.wait(msMax: Self.waitMsMax, stepMs: 300) {
            guard streams.contains(nil) else { return true }
            cluster.governance.propose(.setChangePolicy(policy), at: 1)
            return false
        }
        guard isOn else { return scene.fail(.availability, "no change stream is created") }
        firstStream = streams.first ?? nil
    }

    /// Begins the next command, unless one is in flight.
    func step() {
        guard cluster.timeNs >= pausedUntilNs else { return }
        guard let connection, !connection.isBroken else { return connect() }
        guard connection.openCount == 0 else { return }
        if !unread.isEmpty {
            readKeys()
        } else if let scanCursor {
            scan(from: scanCursor)
        } else {
            readChanges()
        }
    }

    private func connect() {
        // A cursor belongs to one region.
        guard let node = cluster.members(in: 0).randomElement(using: &random) else { return }
        var wanted = ConsistencyOverride()
        (wanted.quorums.r, wanted.quorums.pr) = (.quorum, .quorum)
        connection = cluster.connect(
            to: node.index, loop: Int.random(in: 0..<6, using: &random), wanted, isObserved: false)
        send([["SELECT", "\(KeyGroup.database)"]]) { _ in }
    }

    /// An error makes it pause, and move to another node.
    private func send(_ commands: [[String]], _ done: @escaping ([Reply]) -> Void) {
        guard let connection else { return }
        cluster.send(commands, on: connection) { [unowned self, unowned connection] _ in
            let replies = connection.answered.map(\.reply)
            done(replies)
            guard let error = replies.first(where: \.isError) else {
                // Following a reply at once meets writes that have not reached their quorum.
                if !isCurrent, !unread.isEmpty { step() }
                return
            }
            (lastError, pausedUntilNs) = (error.summary, cluster.timeNs + Self.retryNs)
            connection.close()
        }
    }

    private func readChanges() {
        let count = isFinishing ? 1000 : random.pick([1, 5, 1000])
        let block = !isFinishing && cursor != nil && !random.oneIn(4) ? ["BLOCK", "100"] : []
        send([["DCHANGES", cursor ?? "$", "COUNT", "\(count)"] + block]) { [unowned self] replies in
            guard case .array(let parts) = replies[0], parts.count == 2,
                case .array(let changes) = parts[1]
            else { return note(error: replies[0]) }
            if cursor == nil { (copy, scanCursor) = ([:], "0") }
            isCurrent = changes.isEmpty && cursor == parts[0].summary
            cursor = parts[0].summary
            for case .array(let pair) in changes
            where pair[0] == .integer(Int64(KeyGroup.database.index)) {
                unread.append(pair[1].summary)
            }
        }
    }

    private func note(error: Reply) {
        isCurrent = false
        guard error.errorLine?.code == "RESYNC" else { return }
        cursor = nil
        // Whether a journal reaches back to a cursor that lacks it is judged by clocks.
        guard !mayResync, !error.summary.contains("was unreachable") else {
            return scene.shares.noteExcuse(.journalIncomplete, .changesReported, count: 1)
        }
        scene.fail(.changesReported, "without a reason, the consumer got \(error.summary)")
    }

    private var mayResync: Bool {
        let newest = cluster.epochs.topologies(fromEpoch: 0).last?.changeStream
        return retentionSeconds == 1 || newest?.generation != firstStream?.generation
            || newest?.floorEpoch != firstStream?.floorEpoch
            || cluster.nodes.contains { $0.wasRestored || $0.wasFoundRolledBack }
            || !cluster.options.acknowledgesDurable && cluster.nodes.contains { $0.boot > 1 }
            || scene.losses.hasCorruption
            || cluster.nodes.contains { scene.damage.hasCorruption(on: $0.index) }
    }

    private func scan(from start: String) {
        send([["SCAN", start, "COUNT", "1000"]]) { [unowned self] replies in
            guard case .array(let parts) = replies[0], parts.count == 2 else { return }
            scanCursor = parts[0].summary == "0" ? nil : parts[0].summary
            unread += parts[1].strings
        }
    }

    private func readKeys() {
        let keys = Array(unread.prefix(Self.readsMax))
        send(keys.map { ["DUMP", $0] }) { [unowned self] replies in
            unread.removeFirst(keys.count)
            for (key, reply) in zip(keys, replies) {
                guard !reply.isError else {
                    unread.append(key)
                    continue
                }
                copy[key] = reply == .null ? nil : reply
            }
        }
    }

    // MARK: After the faults

    /// Call once the replicas are equal, and no client writes any more.
    func check(_ groups: [KeyGroup]) {
        isFinishing = true
        let keys = groups.flatMap { group in group.keys.map { (name: $0, group: group) } }
        var differing = keys
        for _ in 0..<Self.comparisonsMax where !differing.isEmpty {
            guard catchUp() else { return }
            // Reading keys again that were not reported shows what the copy has missed.
            let kept = copy
            unread = differing.map(\.name)
            guard wait(until: { unread.isEmpty }) else { return }
            differing.removeAll { kept[$0.name] == copy[$0.name] }
            copy = kept
            if !differing.isEmpty { cluster.wait(ms: 500) }
        }
        connection?.close()
        comparedCount = keys.count
        for (name, group) in differing {
            if let excuse = excuse(for: ObjectKey(Array(name.utf8), in: KeyGroup.database), group) {
                scene.shares.noteExcuse(excuse, .changesReported, count: 1)
            } else {
                let state = copy[name] == nil ? "lacks" : "has an outdated value of"
                scene.fail(.changesReported, "the consumer \(state) \(name)")
            }
        }
    }

    private func catchUp() -> Bool {
        // A command that is in flight may have been evaluated earlier.
        connection?.close()
        isCurrent = false
        return wait { isCurrent && unread.isEmpty && scanCursor == nil }
    }

    private func wait(until isDone: () -> Bool) -> Bool {
        let hasEnded = cluster.wait(msMax: Self.waitMsMax, stepMs: 5) {
            if isDone() { return true }
            step()
            return false
        }
        if !hasEnded { scene.fail(.availability, "the consumer is stuck: \(lastError)") }
        return hasEnded
    }

    private func excuse(for key: ObjectKey, _ group: KeyGroup) -> Excuse? {
        // The consumer does not copy TTLs.
        if [.locks, .leases, .fieldTTLs].contains(group.feature) { return .removedWithoutWrite }
        if scene.isCut(key) { return .contextPruned }
        // A value that it has read may be gone from every disk.
        if cluster.nodes.contains(where: { scene.damage.isCorrupted(key, on: $0.index) }) {
            return .corruptCopy
        }
        if scene.damage.nodeCount(key, durableOnly: true) > 1 { return .copyLost }
        let topologies = cluster.epochs.topologies(fromEpoch: firstStream?.generation ?? 0)
        let hasMovedAlone = topologies.contains { $0.isMoving && !$0.hasRedundantJournals }
        return hasMovedAlone && group.calls.contains(where: \.isUnknown)
            ? .failedWriteDuringMove : nil
    }
}
