internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol

/// When shards have had reason to take other nodes for gone: they were declared dead, refused a
/// connection or announced their stop. It follows what the simulator has delivered, and not what
/// the engine has made of it.
struct Absences {
    private struct View {
        let place: Cluster.LoopID
        var refusing: Set<NodeNumber> = []
        var dead: Set<NodeNumber> = []
        var sinceNs: UInt64
    }

    /// Of the running shards that have heard of an absence.
    private var views: [View] = []
    private var past: [(view: View, untilNs: UInt64)] = []

    mutating func note(_ event: ShardEvent, at place: Cluster.LoopID, atNs timeNs: UInt64) {
        switch event {
        case .connectionRefused(let node), .peerDraining(let node),
            .received(.refused(_, .leaving), let node, _, _):
            update(place, timeNs) { $0.refusing.insert(node) }
        case .linkOpened(let node): update(place, timeNs) { $0.refusing.remove(node) }
        case .peerJudged(let node, .dead): update(place, timeNs) { $0.dead.insert(node) }
        case .peerJudged(let node, _): update(place, timeNs) { $0.dead.remove(node) }
        default: break
        }
    }

    mutating func noteEnd(of node: Int, atNs timeNs: UInt64) {
        past += views.filter { $0.place.node == node }.map { ($0, timeNs) }
        views.removeAll { $0.place.node == node }
    }

    /// The most of these nodes that one shard of an observer has taken for gone at once.
    func mostGone(
        of nodes: Set<NodeNumber>, by observers: [Int], during timeNs: ClosedRange<UInt64>
    ) -> Int {
        [past, views.map { ($0, .max) }].joined()
            .filter {
                timeNs.overlaps($0.view.sinceNs...$0.untilNs)
                    && observers.contains($0.view.place.node)
            }
            .map { $0.view.refusing.union($0.view.dead).intersection(nodes).count }.max() ?? 0
    }

    private mutating func update(
        _ place: Cluster.LoopID, _ timeNs: UInt64, _ change: (inout View) -> Void
    ) {
        var view = View(place: place, sinceNs: timeNs)
        if let index = views.firstIndex(where: { $0.place == place }) {
            view = views.remove(at: index)
            past.append((view, timeNs))
            view.sinceNs = timeNs
        }
        change(&view)
        if !view.refusing.isEmpty || !view.dead.isEmpty { views.append(view) }
    }
}
