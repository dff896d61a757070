internal import MartletPlatform
internal import MartletSessions
internal import Synchronization

/// Precedes the `Drain`: gives clients nothing new to do on this node, and still serves them.
///
/// A worker that has popped a job holds it only in memory, and drops it if its next command fails.
/// So blocking commands stop taking elements some time before any connection closes, and Sentinel
/// names another master first.
///
/// Runs on the node's main thread.
struct Handover {
    private static let graceMsMax: UInt64 = 5000
    private static let sentinelTimeoutMs = 100

    private let services: NodeServices
    private let graceMs: UInt64

    init(services: NodeServices, drainTimeoutMs: UInt64) {
        self.services = services
        graceMs = min(drainTimeoutMs / 10, Self.graceMsMax)
    }

    /// Returns the milliseconds that it took. Without workers or Sentinel, that is next to none.
    func run() -> UInt64 {
        let startNs = SystemClock.monotonicNs()
        let hasWorkers = services.hosts.map { host in
            host.loop.perform {
                host.assumeIsolated { $0.shard?.clients.beginHandover(recentMs: graceMs) ?? false }
            }
        }.contains(true)
        let arePeersTold = Atomic(false)
        services.onDesk(0) { [services] desk in
            services.sentinel.stepDown(timeoutMs: Self.sentinelTimeoutMs, desk, services) {
                arePeersTold.store(true, ordering: .relaxed)
            }
        }
        while true {
            let elapsedMs = (SystemClock.monotonicNs() - startNs) / 1_000_000
            guard elapsedMs < graceMs, hasWorkers || !arePeersTold.load(ordering: .relaxed) else {
                return elapsedMs
            }
            SystemClock.sleep(ms: 1)
        }
    }
}
