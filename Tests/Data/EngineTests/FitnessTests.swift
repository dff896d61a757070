import MartletEssentials
import MartletInjection
import MartletMembership
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// A replica that is neither healthy nor down costs no job, and fails no command.
@Suite struct FitnessTests {
    private static let pops = ["LPOP q", "[LPOP q]", "BLMOVE q done LEFT RIGHT 1", "BLPOP q 1"]

    /// One client takes jobs through each node in turn, and gets the queue's first ones.
    private func expectJobsInOrder(_ queue: QueueCluster) throws {
        var next = 0
        for pop in Self.pops {
            for node in queue.nodes {
                let reply = try queue.test.ask(pop, at: node)
                try #require(reply.strings.last == "job\(next)", "\(pop) at \(node): \(reply)")
                next += 1
            }
        }
    }

    @Test(arguments: [3, 5], [0, 2])
    func `a replica that copies a queue forwards its commands`(nodes: Int, place: Int) throws {
        let queue = try QueueCluster(nodes: nodes)
        let lagging = queue.primaries[place]
        try queue.letFallBehind(lagging, through: queue.primaries[1])
        try expectJobsInOrder(queue)
        #expect(try queue.fitness(of: lagging, at: queue.primaries[1]) == .catchingUp)
    }

    @Test(arguments: [ConsistencyMode.ordered, .available], [0, 2])
    func `so does one that has no space to copy it`(mode: ConsistencyMode, place: Int) throws {
        let queue = try QueueCluster(nodes: 5) { $0.mode = mode }
        let full = queue.primaries[place]
        queue.setFull(full)
        try queue.push(20..<200, at: full)
        #expect(try queue.test.ask("LLEN q", at: full) == .integer(200))
        try expectJobsInOrder(queue)
    }

    /// Nothing announces that the first replica lags.
    @Test func `workers that race get different jobs from a lagging replica`() throws {
        let queue = try QueueCluster(nodes: 3) { $0.comparesTrees = false }
        try queue.letFallBehind(queue.primaries[0], through: queue.primaries[1])
        let workers = try queue.primaries.suffix(2).map {
            try queue.test.send("LPOP q", at: $0)
        }
        var jobs: [String] = []
        for _ in 0..<600 {
            queue.cluster.wait(ms: 1)
            for worker in workers where worker.openCount == 0 {
                jobs += worker.answered.flatMap(\.reply.strings)
                try queue.test.send("LPOP q", on: worker)
            }
        }
        #expect(jobs.count > 20 && Set(jobs).count == jobs.count)
    }

    @Test func `a node has caught up only once it has the queue`() throws {
        let queue = try QueueCluster(nodes: 3)
        try queue.letFallBehind(1, through: 2)
        queue.cluster.wait(ms: 3000)
        #expect(try queue.catchUp(of: 1).uncomparedSinceStart == 1)
        queue.cluster[1].fetchDelayMs = 0
        // The queue is never equal on two replicas for long.
        let worker = try queue.test.send("LMOVE q q LEFT RIGHT", at: 3)
        for _ in 0..<5000 where try queue.catchUp(of: 1).isCatchingUp {
            if worker.openCount == 0 { try queue.test.send("LMOVE q q LEFT RIGHT", on: worker) }
            queue.cluster.wait(ms: 1)
        }
        try queue.test.replies(worker)
        #expect(try queue.catchUp(of: 1) == CatchUpStatus())
        queue.cluster.drainAndStop(2)
        #expect(try !queue.test.ask("BRPOP q 1", at: 3).isError)
    }

    @Test func `a node does not wait for replicas that are gone`() throws {
        let queue = try QueueCluster(nodes: 3)
        for node in 1...3 { queue.cluster.crash(node, losesPower: false) }
        queue.cluster.start(1)
        queue.cluster.wait(ms: 500)
        #expect(try queue.catchUp(of: 1) == CatchUpStatus())
    }

    @Test func `a node that had no space catches up, but not as after a start`() throws {
        let queue = try QueueCluster(nodes: 3)
        queue.setFull(1)
        try queue.push(20..<200, at: 2)
        queue.cluster[1].fetchDelayMs = 300
        queue.setFull(1, false)
        queue.cluster.wait(ms: 1000)
        #expect(try queue.catchUp(of: 1) == CatchUpStatus(isCatchingUp: true))
        queue.cluster[1].fetchDelayMs = 0
        queue.cluster.wait(ms: 5000)
        #expect(try queue.fitness(of: 1, at: 2) == .serving)
    }

    @Test(arguments: [0, 2])
    func `pops that need a lagging replica fail or wait, and lose no job`(place: Int) throws {
        let queue = try QueueCluster(nodes: 3)
        let (lagging, stopped, healthy) = (place + 1, 2, 3 - place)
        try queue.letFallBehind(lagging, through: stopped)
        queue.cluster.drainAndStop(stopped)
        for pop in Self.pops[..<2] {
            #expect(try queue.test.ask(pop, at: healthy).isError, "\(pop)")
        }
        let blocked = try Self.pops[2...].map { try queue.test.send($0, at: healthy) }
        queue.cluster.wait(ms: 3000)
        #expect(blocked.map(\.openCount) == [1, 1])
        queue.cluster.start(stopped)
        for connection in blocked { #expect(try !queue.test.replies(connection)[0].isError) }
        #expect(try queue.test.ask("LLEN q", at: healthy) == .integer(198))
    }

    @Test func `a node whose disk hangs forwards its clients' commands`() throws {
        let queue = try QueueCluster(nodes: 3)
        queue.cluster[1].isDiskHeld = true
        try queue.test.ask("SET k 1", at: 2)
        queue.cluster.wait(ms: 8000)
        #expect(try queue.fitness(of: 1, at: 1) == .stalled)
        #expect(try queue.fitness(of: 1, at: 2) == .stalled)
        for _ in 0..<3 { try queue.test.ask("INCR warm", at: 1) }
        #expect(try queue.test.ask("INCR k", at: 1) == .integer(2))
    }
}
