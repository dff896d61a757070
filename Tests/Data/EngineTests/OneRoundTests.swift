import MartletRESP
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// A state-dependent write skips its locking round only where a collision is unlikely.
@Suite struct OneRoundTests {
    private let stage: StagedCluster

    init() throws { stage = try StagedCluster() }

    /// Of the commands, at node 1.
    private func lockRounds(_ commands: [String]) throws -> Int {
        let before = try stage.test.plane(1).counters.lockRounds
        try stage.test.ask(
            (["CLIENT PIPELINE-ORDER KEY"] + commands).joined(separator: "; "), at: 1)
        return Int(try stage.test.plane(1).counters.lockRounds - before)
    }

    @Test func `every key that another node has written in the last second is locked`() throws {
        let commands = (0..<600).map { "INCR k\($0)" }
        try stage.test.ask(commands.joined(separator: "; "), at: 2)
        #expect(try lockRounds(commands) == commands.count)
        stage.cluster.wait(ms: 1100)
        #expect(try lockRounds(commands) == 0)
    }

    @Test(arguments: [("SET k v", "GETDEL k"), ("RPUSH k a b", "LPOP k"), ("SADD k a b", "SPOP k")])
    func `a command that takes data needs no lock`(write: String, take: String) throws {
        #expect(try lockRounds([write]) == 0)
        stage.cluster.wait(ms: 10)
        #expect(try lockRounds([take]) == 0)
    }
}
