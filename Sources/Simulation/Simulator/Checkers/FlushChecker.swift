internal import MartletCausality
internal import MartletEngine
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// What was written before a flush is gone once the flush is confirmed, from answers, disks and
/// hints; what is acknowledged to clients who asked after the last one is there in the end. A node
/// that was away for a flush drops its data before it serves again.
final class FlushChecker: Checker {
    let rule = Rule.flushedStaysGone
    private(set) var cases = 0

    /// A flush that admins were told of.
    private struct Told {
        var stamp: UInt64
        /// When it was asked for, and when its admin was told.
        var beganNs: UInt64
        var atNs: UInt64
    }

    /// Those that were asked for and are not confirmed.
    private var wanted: [ProposalID: (stamp: UInt64, atNs: UInt64)] = [:]
    /// The latest flush that all members have confirmed.
    private var confirmed: Told?
    /// The latest that some have not, being away.
    private var missed: Told?
    /// When nodes have started last. Looked up and never iterated.
    private var startsNs: [Int: UInt64] = [:]
    /// The node that has started last, and the flush that all others had made by then.
    private var returned: (node: Int, flush: Told)?
    /// A node that reaches no majority serves by what it knows after so long.
    private static let patienceNs: UInt64 = 1_000_000_000

    func observe(_ observation: Observation, in scene: Scene) {
        switch observation {
        case .proposed(let id, .flush(let stamp), _):
            wanted[id] = (stamp, scene.cluster.timeNs)
        case .flushedBut(let id):
            guard let (stamp, beganNs) = wanted[id] else { return }
            missed = Told(stamp: stamp, beganNs: beganNs, atNs: scene.cluster.timeNs)
        case .decided(let id, isMade: true):
            guard let (stamp, atNs) = wanted.removeValue(forKey: id) else { return }
            confirmed = Told(
                stamp: max(stamp, confirmed?.stamp ?? 0),
                beganNs: max(atNs, confirmed?.beganNs ?? 0), atNs: scene.cluster.timeNs)
        case .started(let node):
            startsNs[node] = scene.cluster.timeNs
            noteReturn(of: node, scene.cluster)
        case .stored(let node, let key, let object), .hinted(let node, let key, let object):
            checkStore(node, key, object, scene)
        case .answered(let number, let reply): checkRead(number, reply, scene)
        case .healed: checkEnd(scene)
        default: break
        }
    }

    /// Any majority that the node asks now has a member that knows of the flush.
    private func noteReturn(of node: Int, _ cluster: Cluster) {
        returned = nil
        let others = cluster.nodes.filter { $0.index != node }.compactMap(\.process)
        guard cluster[node].disk.facts.topology?.members.count ?? 0 > 1,
            let stamp = others.flatMap({ $0.shards.map(\.topology.flushStamp) }).min(), stamp > 0
        else { return }
        returned = (node, Told(stamp: stamp, beganNs: 0, atNs: cluster.timeNs))
    }

    /// The flush that a node which has just started must have heard of before it answers.
    private func flushBeforeReturn(of node: Int, _ scene: Scene) -> Told? {
        guard let returned, returned.node == node,
            scene.cluster.timeNs < returned.flush.atNs + Self.patienceNs
        else { return nil }
        return returned.flush
    }

    /// Nobody takes from others what a flush covers that it has made itself.
    private func checkStore(_ node: Int, _ key: ObjectKey, _ object: Object, _ scene: Scene) {
        guard !scene.flushes.isEmpty, !object.entries.isEmpty else { return }
        let shard = scene.cluster.sharding(of: node).shard(of: key.position)
        let stamp = scene.cluster[node].process?.shards[shard].topology.flushStamp ?? 0
        guard stamp > 0 else { return }
        cases += 1
        guard let entry = object.entries.first(where: { isCovered($0, key, by: stamp, scene) })
        else { return }
        let name = scene.cluster[node].name
        scene.fail(self, "\(Text.show(key.bytes)): \(name) stores \(entry.dot), which was flushed")
    }

    /// Whether the flush covers an entry: by its stamp, or because its client had its answer before
    /// anybody asked for the flush.
    private func isCovered(
        _ entry: Entry, _ key: ObjectKey, by stamp: UInt64, _ scene: Scene
    ) -> Bool {
        if entry.stamp.rawValue <= stamp { return true }
        guard let confirmed, confirmed.stamp <= stamp,
            let value = scene.cluster.ledger.fact(key, entry.dot)?.value
        else { return false }
        return wasAcknowledged(value, key, beforeNs: confirmed.beganNs, scene)
    }

    private func wasAcknowledged(
        _ value: [UInt8], _ key: ObjectKey, beforeNs timeNs: UInt64, _ scene: Scene
    ) -> Bool {
        guard key.database == .zero, let writer = scene.history.writer(of: value),
            writer.key == key, writer.isAcknowledged
        else {
            return false
        }
        // Other commands, such as RESTORE and BITFIELD, can write the same bytes anew.
        let ledger = scene.cluster.ledger
        return (writer.endedNs ?? .max) < timeNs
            && ledger.dots(of: value, key).allSatisfy {
                ledger.fact(key, $0)?.origin.timeNs ?? 0 < timeNs
            }
    }

    private func checkRead(_ number: UInt64, _ reply: Reply, _ scene: Scene) {
        guard case .bulk(let value) = reply,
            let read = scene.history.operation(number), read.name == "GET"
        else { return }
        let isConfirmed = read.startedNs > confirmed?.atNs ?? .max
        let told = isNew(read) ? missed : isConfirmed ? confirmed : nil
        let flushes = [told, flushBeforeReturn(of: read.node, scene)].compactMap(\.self)
        guard !flushes.isEmpty else { return }
        cases += 1
        scene.shares.noteJudged(number, by: name)
        if flushes.contains(where: { isFlushed(value, read.key, by: $0, scene) }) {
            scene.fail(self, "\(read.text) read \(Text.show(value)), which was flushed")
        }
    }

    /// Whether the node that was asked has started just now, and must have asked others first.
    private func isNew(_ read: History.Operation) -> Bool {
        guard let missed, let startNs = startsNs[read.node] else { return false }
        return startNs > missed.atNs && read.startedNs < startNs + Self.patienceNs
    }

    private func isFlushed(
        _ value: [UInt8], _ key: ObjectKey, by flush: Told, _ scene: Scene
    ) -> Bool {
        // Whatever its stamp, if it was acknowledged before the flush was asked for.
        if wasAcknowledged(value, key, beforeNs: flush.beganNs, scene) { return true }
        let ledger = scene.cluster.ledger
        let dots = ledger.dots(of: value, key)
        return !dots.isEmpty
            && dots.allSatisfy { dot in
                (ledger.fact(key, dot)?.stamp).map { $0.rawValue <= flush.stamp } ?? false
            }
    }

    private func checkEnd(_ scene: Scene) {
        guard !scene.flushes.isEmpty else { return }
        for node in scene.cluster.nodes where node.isRunning {
            let stamp = node.process?.shards.map(\.topology.flushStamp).min() ?? 0
            for key in node.disk.keys {
                guard let object = scene.cluster.held(key, by: node.index) else { continue }
                cases += 1
                guard object.entries.contains(where: { isCovered($0, key, by: stamp, scene) })
                else { continue }
                let text = "\(node.name) holds \(scene.cluster.text(key, on: node.index))"
                scene.fail(self, "\(text) after a flush")
            }
        }
        for key in scene.history.keys { checkWrites(key, scene) }
    }

    /// What was acknowledged before the last flush was made is gone, what came after it is there.
    private func checkWrites(_ key: ObjectKey, _ scene: Scene) {
        let object = scene.cluster.settled(key) ?? Object()
        for write in scene.history.operations(on: key)
        where write.isAcknowledged && !write.isUndone {
            guard let value = write.value else { continue }
            let dots = scene.cluster.ledger.dots(of: value, key)
            switch scene.flushes.fate(of: write) {
            case .open: scene.excuse(self, .flushed)
            case .flushed:
                cases += 1
                scene.shares.noteJudged(write.number, by: name)
                let own = dots.filter {
                    scene.cluster.ledger.fact(key, $0)?.origin.timeNs ?? 0 <= write.endedNs ?? .max
                }
                if object.entries.contains(where: { own.contains($0.dot) }) {
                    scene.fail(self, "\(write.text) came before a flush and is there")
                }
            case .kept: checkKept(write, dots, object, scene)
            }
        }
    }

    private func checkKept(
        _ write: History.Operation, _ dots: [Dot], _ object: Object, _ scene: Scene
    ) {
        guard !scene.mayBePruned(write.key, sinceNs: write.startedNs) else {
            return scene.excuse(self, .dotPruned)
        }
        guard scene.damage.nodeCount(write.key, sinceNs: write.startedNs) == 0
        else { return scene.excuse(self, .copyLost) }
        cases += 1
        scene.shares.noteJudged(write.number, by: name)
        if !dots.contains(where: { object.context.contains($0) }) {
            scene.fail(self, "\(write.text) came after a flush and is lost")
        }
    }
}
