internal import MartletEngine
internal import MartletLogging
internal import MartletPlatform
internal import MartletSessions

/// The first part of an orderly stop: ends all work for clients and peers so that no request is
/// left with an unknown outcome.
///
/// 1. New commands are refused, and clients' commands in flight finish. Peers still use this node,
///    since those commands may need it as a replica.
/// 2. Peers are told to stop using it, commands that they still forward are refused, and leadership
///    is transferred. Meanwhile client connections close.
///
/// Runs on the node's main thread, which polls the loops.
struct Drain {
    /// What one loop is still waiting for.
    private struct Remainder {
        var clients: ClientDesk.DrainRemainder
        var isCoordinating = false
        var awaitsPeers = false
    }

    /// How long peers get to confirm and to take over leadership. One that is paused, cut off or of
    /// release fe9185f never confirms.
    private static let peerGraceNs: UInt64 = 1_000_000_000

    let services: NodeServices
    let timeoutMs: UInt64

    func run() {
        let startNs = SystemClock.monotonicNs()
        let timeoutNs = timeoutMs * 1_000_000
        var peersToldNs: UInt64?
        while true {
            let nowNs = SystemClock.monotonicNs()
            let loops = poll(tellingPeers: peersToldNs != nil)
            let busy = loops.reduce(0) { $0 + $1.clients.busyCount }
            let open = loops.reduce(0) { $0 + $1.clients.openCount }
            let elapsedMs = LogValue.integer(Int((nowNs - startNs) / 1_000_000))
            if let peersToldNs {
                let isWorking = open > 0 || loops.contains(where: \.isCoordinating)
                let awaitsPeers =
                    nowNs < peersToldNs + Self.peerGraceNs && loops.contains(where: \.awaitsPeers)
                guard isWorking || awaitsPeers else {
                    return services.log.info("drained", ["ms": elapsedMs])
                }
            } else if busy == 0 || nowNs >= startNs + timeoutNs / 2 {
                peersToldNs = nowNs
                continue
            }
            guard nowNs < startNs + timeoutNs else {
                return services.log.warn(
                    "drain-timeout-ms expired: requests still in flight get no reply",
                    ["busy_clients": .integer(busy), "open_clients": .integer(open)])
            }
            SystemClock.sleep(ms: ClientDesk.drainTickMs)
        }
    }

    private func poll(tellingPeers: Bool) -> [Remainder] {
        services.hosts.map { host in
            host.loop.perform {
                host.assumeIsolated { host in
                    host.shard.map { Self.advance($0, tellingPeers: tellingPeers) }
                }
            }
        }.compactMap { $0 }
    }

    private static func advance(_ shard: Shard, tellingPeers: Bool) -> Remainder {
        var remainder = Remainder(clients: shard.clients.drainTicked())
        guard tellingPeers else { return remainder }
        shard.apply(.leaving)
        let isConfirmed = shard.peers.announceDrain()
        let isTransferring = shard.control?.transferLeadership() ?? false
        remainder.awaitsPeers = !isConfirmed || isTransferring
        remainder.isCoordinating = shard.dataPlane.isCoordinating
        return remainder
    }
}
