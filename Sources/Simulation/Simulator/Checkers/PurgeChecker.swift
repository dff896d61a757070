internal import MartletCausality
internal import MartletEngine
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// What tombstones stood for does not return once they are purged, whoever has been away, and
/// whatever was on its way.
final class PurgeChecker: Checker {
    let rule = Rule.purgedStaysGone
    private(set) var cases = 0
    /// The element writes that purged tombstones still held. Looked up and never iterated.
    private var residues: [ObjectKey: Set<Dot>] = [:]
    /// Keys whose only replica was restored. Later replicas get what that has. Never iterated.
    private var restoredAlone: Set<ObjectKey> = []

    func observe(_ observation: Observation, in scene: Scene) {
        switch observation {
        case .purged(_, let key, let tombstone):
            cases += 1
            guard tombstone.needsCollections else { break }
            residues[key, default: []].formUnion(tombstone.events.map(\.dot))
        case .damaged(let node, let key, .putBack) where scene.replicas(of: key) == [node]:
            restoredAlone.insert(key)
        case .stored(let node, let key, let object), .hinted(let node, let key, let object):
            check(node, key, object, scene)
        default: break
        }
    }

    private func check(_ node: Int, _ key: ObjectKey, _ object: Object, _ scene: Scene) {
        guard let grave = scene.cluster.graves[key] else { return }
        // What it has there nobody is told before it was compared.
        guard !scene.isUnverified(key, on: node) else {
            return scene.excuse(self, .unverifiedReplica)
        }
        cases += 1
        if object.needsCollections, object.isLive(nowMs: scene.cluster.now(node).wallMs) {
            checkElements(of: object, key, at: node, grave, scene)
        }
        // The tombstone itself may, where a replica was away.
        let returned = object.entries.first { entry in
            guard grave.context.contains(entry.dot) else { return false }
            return switch entry.content {
            case .register: true
            case .share(let share): !share.isExpired
            case .none, .expired: false
            }
        }
        guard let entry = returned else { return }
        // A replica that has yet to purge it merges what others have, before it lets that expire.
        if object.isExpired(nowMs: scene.cluster.now(node).wallMs),
            scene.cluster[node].disk.isWritten(entry.dot, of: key, orFor: [])
        {
            return scene.excuse(self, .nearDeadline)
        }
        report(entry.dot, of: key, at: node, scene)
    }

    private func report(_ dot: Dot, of key: ObjectKey, at node: Int, _ scene: Scene) {
        // A node that is receiving the partition gets whatever that replica has.
        let replicas = scene.replicas(of: key)
        if restoredAlone.contains(key)
            || replicas.count == 1 && scene.damage.wasPutBack(key, on: replicas[0])
        {
            return scene.excuse(self, .onlyReplicaRestored)
        }
        let name = scene.cluster[node].name
        scene.fail(self, "\(Text.show(key.bytes)): \(name) has \(dot), which was purged")
    }

    private func checkElements(
        of object: Object, _ key: ObjectKey, at node: Int, _ grave: Object, _ scene: Scene
    ) {
        // The head's own entries come first, and may be those of the tombstone.
        let returned = object.events.dropFirst(object.entries.count).first {
            grave.context.contains($0.dot) && residues[key]?.contains($0.dot) != true
        }
        if let returned { report(returned.dot, of: key, at: node, scene) }
    }
}

extension Scene {
    func isUnverified(_ key: ObjectKey, on node: Int) -> Bool {
        let shards = cluster[node].process?.shards ?? []
        return shards.contains { $0.plane.maintenanceStatus.isUnverified(at: key.position) }
    }
}
