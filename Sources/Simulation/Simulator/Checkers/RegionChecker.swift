internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Who sees which writes of the sets of `RegionClients`.
///
/// - A read anywhere sees an acknowledged write that was global or needed each region.
/// - A read in the same region sees any acknowledged write, and so does a read of a global key.
/// - In the end all are there, except the local writes of a lost region.
///
/// To see a removal is to lack its element, also if a removal under `w=EACH` found it gone already.
/// All this holds while scopes and regions change.
final class RegionChecker: Checker {
    let rule = Rule.regionsSeeWrites
    private(set) var cases = 0

    private struct Write {
        let operation: History.Operation
        /// The regions that can have coordinated it; nil if it has reached all that need it.
        let homes: Set<String>?
    }

    /// The acknowledged ones, by key. Looked up and never iterated.
    private var writes: [ObjectKey: [Write]] = [:]

    func observe(_ observation: Observation, in scene: Scene) {
        switch observation {
        case .answered(let number, let reply):
            guard let operation = scene.history.operation(number), operation.isAcknowledged,
                RegionKey(operation.key).map(RegionKey.sets.contains) == true
            else { return }
            if operation.name == "SMEMBERS" {
                check(operation, reply, scene)
            } else if operation.name == "SADD" || operation.name == "SREM" {
                let write = Write(operation: operation, homes: Self.homes(of: operation, scene))
                writes[operation.key, default: []].append(write)
            }
        case .healed:
            for key in scene.history.keys where writes[key] != nil {
                var elements: Set<[UInt8]> = []
                if case .set(let members) = scene.cluster.settled(key)?.view(nowMs: 0)?.value {
                    elements = Set(members)
                }
                check(elements, of: key, "the end state of \(Text.show(key.bytes))", scene) { _ in
                    true
                }
            }
        default: break
        }
    }

    private static func homes(of write: History.Operation, _ scene: Scene) -> Set<String>? {
        let local = scene.cluster.epochs.topologies(since: write).filter {
            $0.isLocal(write.key) && !$0.isChangingScope(of: write.key)
                && !$0.isInJoiningRegion(write.node)
        }
        guard !local.isEmpty, write.consistency.quorums.w != .each else { return nil }
        return Set(scene.cluster.epochs.topologies(since: write).map { $0.home(of: write.node) })
    }

    private func check(_ read: History.Operation, _ reply: Reply, _ scene: Scene) {
        var elements: Set<[UInt8]> = []
        switch reply {
        case .set(let items), .array(let items):
            for case .bulk(let element) in items { elements.insert(element) }
        default: return scene.fail(self, "\(read.text) got a malformed reply")
        }
        let topologies = scene.cluster.epochs.topologies(since: read)
        let homes = Set(topologies.map { $0.home(of: read.node) })
        // A change of scope waits for the topology of every member that may store data.
        let node = scene.cluster[read.node]
        let isGlobal =
            topologies.allSatisfy { !$0.isLocal(read.key) }
            || !node.description.site.isWitness && !node.wasRestored
                && topologies.contains {
                    $0.epoch == read.epoch && $0.regions.areSeveral && !$0.isLocal(read.key)
                }
        guard isGlobal || homes.count == 1 else { return scene.excuse(self, .homeChanged) }
        scene.shares.noteJudged(read.number, by: name)
        check(elements, of: read.key, read.text + " at \(node.name),", scene) { write in
            write.operation.endedNs ?? .max < read.startedNs
                && (isGlobal || write.homes == nil || write.homes == homes)
        }
    }

    private func check(
        _ elements: Set<[UInt8]>, of key: ObjectKey, _ source: @autoclosure () -> String,
        _ scene: Scene, mustSee: (Write) -> Bool
    ) {
        guard !hasLostCopies(of: key, scene) else { return scene.excuse(self, .copiesLost) }
        let byElement = Dictionary(
            grouping: scene.history.operations(on: key).filter {
                $0.words.count > 2 && !$0.isRefused
            },
            by: { $0.words[2] })
        for write in writes[key] ?? [] where mustSee(write) {
            let (operation, element) = (write.operation, write.operation.words[2])
            let others = byElement[element]?.filter { $0.number != operation.number } ?? []
            let isAdd = operation.name == "SADD"
            guard
                isAdd
                    ? Self.stays(operation, despite: others)
                    : Self.removes(operation, others, scene)
            else { continue }
            if let reason = excuse(for: write, others, scene) {
                scene.excuse(self, reason)
                continue
            }
            cases += 1
            scene.shares.noteJudged(operation.number, by: name)
            guard elements.contains(element) != isAdd else { continue }
            let node = scene.cluster[operation.node].name
            return scene.fail(self, "\(source()) has missed \(operation.text) at \(node)")
        }
    }

    /// Whether no removal can have seen the addition.
    private static func stays(_ add: History.Operation, despite others: [History.Operation]) -> Bool
    {
        others.allSatisfy {
            $0.name == "SADD" || $0.isAcknowledged && $0.endedNs ?? .max < add.startedNs
        }
    }

    /// Whether the removal has seen the only addition.
    private static func removes(
        _ removal: History.Operation, _ others: [History.Operation], _ scene: Scene
    ) -> Bool {
        let adds = others.filter { $0.name == "SADD" }
        guard adds.count == 1, let add = adds.first else { return false }
        if case .acknowledged(.integer(1)) = removal.outcome { return true }
        // The reads of a region that is being added or removed can miss the addition.
        return [add, removal].allSatisfy { $0.consistency.quorums.w == .each }
            && add.isAcknowledged && add.endedNs ?? .max < removal.startedNs
            && scene.cluster.epochs.topologies(since: add).allSatisfy {
                $0.regions.all.allSatisfy { $0.state == .serving }
            }
    }

    /// One failed disk takes no write from a majority that has synced it.
    private func hasLostCopies(of key: ObjectKey, _ scene: Scene) -> Bool {
        let isDurable = scene.cluster.options.acknowledgesDurable
        let tolerated = isDurable && scene.health.replicasMin > 1 ? 1 : 0
        return scene.damage.nodeCount(key, durableOnly: isDurable) > tolerated
    }

    private func excuse(for write: Write, _ others: [History.Operation], _ scene: Scene) -> Excuse?
    {
        let concerned = [write.operation] + (write.operation.name == "SREM" ? others : [])
        guard concerned.allSatisfy({ scene.flushes.fate(of: $0) == .kept }) else { return .flushed }
        guard let lost = scene.damage.lostRegion, write.operation.startedNs <= lost.timeNs else {
            return nil
        }
        let needsEach = write.operation.consistency.quorums.w == .each
        let mayBeLost = write.homes?.contains(lost.name) ?? (lost.hadMajority && !needsEach)
        return mayBeLost ? .regionLost : nil
    }
}
