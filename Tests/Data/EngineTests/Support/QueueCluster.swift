import MartletEssentials
import MartletMembership
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// A simulated cluster with the queue `q`, which a replica that falls behind has to copy in steps.
struct QueueCluster {
    let test: SessionCluster
    /// Ascending, so the first is locked first.
    let primaries: [Int]
    var cluster: Cluster { test.cluster }
    var nodes: [Int] { cluster.nodes.map(\.index) }

    init(nodes: Int, _ change: (inout ClusterOptions) -> Void = { _ in }) throws {
        test = try SessionCluster(nodes: nodes) { options in
            (options.comparesTrees, options.confirmsEpoch, options.announcesSpace) = (
                true, true, true
            )
            (options.bounds.inlineCells, options.bounds.stepBytes) = (4, 64)
            // Hints would bring a replica up to date without a copy.
            options.hintBytesMax = 1
            change(&options)
        }
        primaries = test.replicas("q").sorted()
        try push(0..<20, at: primaries[0])
    }

    func push(_ jobs: Range<Int>, at node: Int) throws {
        for first in stride(from: jobs.lowerBound, to: jobs.upperBound, by: 20) {
            let names = (first..<first + 20).map { "job\($0)" }.joined(separator: " ")
            try #require(try !test.ask("RPUSH q " + names, at: node).isError)
        }
    }

    /// The node misses 180 pushes, and then needs many seconds to copy the queue.
    func letFallBehind(_ node: Int, through other: Int) throws {
        cluster.drainAndStop(node)
        try push(20..<200, at: other)
        cluster[node].fetchDelayMs = 300
        cluster.start(node)
        cluster.wait(ms: 500)
    }

    func setFull(_ node: Int, _ isFull: Bool = true) {
        for other in nodes {
            let peers = isFull && other != node ? [cluster[node].number] : []
            for shard in 0..<cluster.shardCount(other) {
                cluster.post(.spaceChanged(isLow: isFull && other == node), to: other, shard: shard)
                cluster.post(.fullPeersChanged(FullPeers(low: peers)), to: other, shard: shard)
            }
        }
        cluster.wait(ms: 20)
    }

    func catchUp(of node: Int) throws -> CatchUpStatus {
        var plane = try test.plane(node)
        return plane.readCatchUp()
    }

    func fitness(of node: Int, at observer: Int) throws -> Fitness {
        var plane = try test.plane(observer)
        return plane.readFitness(of: cluster[node].number)
    }
}
