internal import MartletAdmin
internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlatform

/// What the control plane needs: see `ControlHost`.
extension Shard: ControlHost {
    func isControlReady(_ node: NodeNumber) -> Bool { peers.isControlReady(node) }

    func sendControl(_ bytes: [UInt8], to node: NodeNumber, isAnsweredSoon: Bool) {
        peers.sendControl(bytes, to: node, isAnsweredSoon: isAnsweredSoon)
    }

    func noteReachability() {
        let connected = topology.members.map(\.number).filter { peers.isReady($0) }
        let now = loop.now
        let report = Reachability.Loop(
            heardNs: now.monotonicNs,
            uninformedNs: dataPlane.isEpochConfirmed(now: now) ? nil : now.monotonicNs,
            connected: connected, isDiskStalled: dataPlane.isDiskStalled, catchUp: publishCatchUp(),
            bestPeerRank: index == 0 ? bestPeerRank() : nil)
        let change = services.reachability.note(index, report, topology)
        for node in change.found {
            guard let member = topology.member(node) else { continue }
            services.log.info(
                "a member is reachable",
                [
                    "node": .integer(Int(node.rawValue)), "address": .text(member.peerAddress),
                    "zone": .text(member.zone),
                ])
        }
        for node in change.returned { services.events.record(.back, "node \(node) is back") }
        // A node that has yet to name a master could not announce the next one.
        if !change.found.isEmpty { services.sentinel.update(clients, services) }
        // One that has left is no member to be missed.
        for node in change.lost {
            guard let member = topology.member(node) else { continue }
            services.events.record(.down, "node \(node) went down or was cut off")
            services.log.warn(
                "a member is unreachable",
                ["node": .integer(Int(node.rawValue)), "address": .text(member.peerAddress)])
        }
    }
}
