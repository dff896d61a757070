internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials

/// Runs the `TransactionJanitor`s of a cluster's processes, as the server does.
final class Janitors {
    private unowned let cluster: Cluster
    /// The processes whose janitors have been set up.
    private var known: [Process] = []

    init(_ cluster: Cluster) { self.cluster = cluster }

    func has(_ process: Process) -> Bool { known.contains { $0 === process } }

    /// - Parameter sweeps: whether new processes look for the transactions of earlier ones.
    func tend(sweeps: Bool) {
        for node in cluster.nodes where !node.isPaused {
            guard let process = node.process else { continue }
            if !has(process) {
                known.append(process)
                for (loop, shard) in process.shards.enumerated() {
                    shard.janitor = TransactionJanitor(
                        node: node.number, run: UInt64(known.count), loop: loop,
                        sweeps: loop == 0 && sweeps)
                }
            }
            run(process, of: node.index)
        }
    }

    private func run(_ process: Process, of node: Int) {
        for (loop, shard) in process.shards.enumerated() where !shard.janitor.isIdle {
            for (job, plan) in shard.janitor.due(nowNs: cluster.timeNs) {
                cluster.run(plan, at: node) { [unowned cluster] _, reply in
                    guard let id = shard.janitor.finish(job, reply, nowNs: cluster.timeNs) else {
                        return
                    }
                    cluster.post(.transactionRecovered(id), to: node, shard: loop)
                }
            }
        }
    }
}
