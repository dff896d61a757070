internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Before any other fault, the WAN alone fails for a while. Every command on a local key must then
/// succeed at local latency, also soon after nodes have restarted.
struct CutPhase {
    /// Forwarding, a wait for the other client's lock, a locking round, a fetch and a write: each
    /// takes a few hops of up to 2 ms and an fsync of up to 3 ms.
    private static let latencyNsMax: UInt64 = 80_000_000
    /// A replica may first copy a set from another one of its region, which takes up to a dozen
    /// round trips and fsyncs with the simulator's tiny pages.
    private static let copyNsMax: UInt64 = 80_000_000
    /// The restart, and 2 s in which a node waits for the clocks of a majority.
    private static let restartNs: UInt64 = 2_700_000_000
    private static let stepMs: UInt64 = 15

    let scene: Scene
    let layout: RegionLayout
    let faults: RegionFaults
    let clients: RegionClients

    /// Returns the number of commands that it has checked.
    ///
    /// - Parameter stepSessions: called at each step, unless nodes restart.
    func run(_ random: inout SeededRandom, stepSessions: () -> Void) -> Int {
        let (cluster, profile) = (scene.cluster, scene.cluster.profile)
        defer { cluster.profile = profile }
        cluster.profile = FaultProfile(messageMs: 1, passMs: 1, syncMs: 3, keepsOrder: true)
        let fault = RegionFault.ofNetwork.randomElement(using: &random) ?? .cut
        let restarts = (fault == .cut || fault == .silence) && random.oneIn(2)
        var numbers: [UInt64] = []
        func run(ms: UInt64) {
            for _ in 0..<ms / Self.stepMs {
                numbers += clients.step(on: [.local])
                if !restarts { stepSessions() }
                cluster.wait(ms: Self.stepMs)
            }
        }
        // What was sent or written under the former profile ends, and then the regions share the
        // sets.
        cluster.wait(ms: 200)
        run(ms: 300)
        faults.begin(fault, at: Int.random(in: layout.sizes.indices, using: &random))
        run(ms: restarts ? 300 : 1500)
        var restart: (region: Int, ns: UInt64)?
        var behind: Set<ObjectKey> = []
        if restarts {
            let region = Int.random(in: layout.sizes.indices, using: &random)
            if cluster.hasDroppedPurges { behind = Set(scene.history.keys.filter(hasMissedPurge)) }
            restart = (region, cluster.timeNs)
            faults.restartDuringCut(in: region)
            run(ms: Self.restartNs / 1_000_000 + 600)
        }
        cluster.wait(ms: (Self.latencyNsMax + Self.copyNsMax) / 1_000_000)
        faults.end()
        var judged = numbers.compactMap(scene.history.operation).filter {
            isCoordinatedLocally($0) && !overlaps($0, restart)
        }
        let count = judged.count
        judged.removeAll {
            behind.contains($0.key) && cluster.region(of: $0.node) == restart?.region
        }
        scene.shares.noteExcuse(.unverifiedReplica, .localKeysServed, count: count - judged.count)
        for operation in judged { check(operation, fault) }
        return judged.count
    }

    /// Such a replica is unverified after a restart, until it has caught up with another region.
    private func hasMissedPurge(_ key: ObjectKey) -> Bool {
        let cluster = scene.cluster
        let watermarks = cluster.replicas(of: key).map { node in
            let shard = cluster.sharding(of: node).shard(of: key.position)
            return cluster[node].process?.shards[shard].plane.maintenanceStatus.watermarkMs(
                at: key.position)
        }
        return Set(watermarks).count > 1
    }

    private func isCoordinatedLocally(_ operation: History.Operation) -> Bool {
        let region = scene.cluster.region(of: operation.node)
        return region < layout.last || region == layout.last && layout.isLastAdded
    }

    private func overlaps(_ operation: History.Operation, _ restart: (region: Int, ns: UInt64)?)
        -> Bool
    {
        guard let restart, restart.region == scene.cluster.region(of: operation.node) else {
            return false
        }
        return operation.overlaps([restart.ns..<restart.ns + Self.restartNs])
    }

    private func check(_ operation: History.Operation, _ fault: RegionFault) {
        let tookNs = (operation.endedNs ?? scene.cluster.timeNs) - operation.startedNs
        let isOfSet = ["SADD", "SREM", "SMEMBERS"].contains(operation.name)
        let nsMax = Self.latencyNsMax + (isOfSet ? Self.copyNsMax : 0)
        guard !operation.isAcknowledged || tookNs > nsMax else { return }
        let reply = scene.cluster.clients[operation.number].reply
        scene.fail(
            .localKeysServed,
            "\(operation.text) at \(scene.cluster[operation.node].name) from "
                + "\(operation.startedNs / 1_000_000) ms on, with \(fault.rawValue): "
                + "\(reply?.isError == true ? reply?.summary ?? "" : "it took") "
                + "\(tookNs / 1_000_000) ms")
    }
}
