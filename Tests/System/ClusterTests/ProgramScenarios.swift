import Foundation
import MartletTestSupport
import Testing

extension ClusterScenarios {
    /// Job queues, locks, rate limiters and agent frameworks, unmodified, with their clients on
    /// different nodes. tools/test installs them.
    @Suite struct ProgramScenarios {}
}

extension ClusterScenarios.ProgramScenarios {
    private static let folder = URL(filePath: #filePath).deletingLastPathComponent()

    @Test(arguments: [
        "sidekiq_jobs", "rq_jobs", "celery_jobs", "dramatiq_jobs", "arq_jobs", "scheduler", "locks",
        "rate_limits", "channel_layers", "sentinel_clients", "client_cache",
    ])
    func `a Redis program works on three nodes`(_ name: String) throws {
        try run(name, on: Cluster(nodes: 3))
    }

    @Test(arguments: ["language_models", "llama_index_store"])
    func `programs around language models go on while a node is killed`(_ name: String) throws {
        let cluster = try Cluster(nodes: 3)
        try cluster.waitForVoters(3)
        try run(name, on: cluster, "\(try #require(cluster.nodes[2].process).pid)")
    }

    private func run(_ name: String, on cluster: Cluster, _ arguments: String...) throws {
        let libraries = Self.folder.appending(path: "../../../.build/programs").path
        let program = Self.folder.appending(path: "Programs/\(name).py").path
        let run = try Run(
            "env",
            ["PYTHONPATH=\(libraries)", "/usr/bin/python3", "-B", program]
                + cluster.ports.map { "\($0)" } + arguments, within: .seconds(240))
        withExtendedLifetime(cluster) { #expect(run.isSuccess, "\(run.output)\(run.errors)") }
    }
}
