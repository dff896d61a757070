import Foundation
import MartletTestSupport
import Testing

extension ClusterScenarios {
    /// Job queues, locks and rate limiters, unmodified, with producers and consumers on different
    /// nodes. tools/test installs them.
    @Suite struct ProgramScenarios {}
}

extension ClusterScenarios.ProgramScenarios {
    private static let folder = URL(filePath: #filePath).deletingLastPathComponent()

    @Test(arguments: [
        "sidekiq_jobs", "rq_jobs", "celery_jobs", "dramatiq_jobs", "arq_jobs", "scheduler", "locks",
        "rate_limits", "channel_layers", "sentinel_clients", "client_cache",
    ])
    func `a Redis program works on three nodes`(_ name: String) throws {
        let cluster = try Cluster(nodes: 3)
        let libraries = Self.folder.appending(path: "../../../.build/programs").path
        let program = Self.folder.appending(path: "Programs/\(name).py").path
        let run = try Run(
            "env",
            ["PYTHONPATH=\(libraries)", "/usr/bin/python3", "-B", program]
                + cluster.ports.map { "\($0)" }, within: .seconds(240))
        #expect(run.isSuccess, "\(run.output)\(run.errors)")
    }
}
