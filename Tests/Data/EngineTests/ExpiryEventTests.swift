import MartletEssentials
import MartletMembership
import MartletObjects
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletCommands
@testable import MartletEngine
@testable import MartletSimulator

/// `expired` is published for the keys that have expired, and for no others.
@Suite struct ExpiryEventTests {
    enum Absence: CaseIterable { case stopped, paused, cutOff }

    /// Runs commands without the key's home, which returns after 10 s.
    private func run(_ commands: [String], whileHomeIs absence: Absence, _ one: OneKeyCluster) {
        let (cluster, others) = (one.cluster, [one.second, one.third])
        cluster.wait(ms: 300)
        switch absence {
        case .stopped: cluster.stop(one.home)
        case .paused: cluster.pause(one.home)
        case .cutOff: for node in others { cluster.mail.cut(one.home, node) }
        }
        cluster.wait(ms: 5000)
        for command in commands { #expect(one.call(command)?.isError == false) }
        cluster.wait(ms: 5000)
        switch absence {
        case .stopped: cluster.start(one.home)
        case .paused: cluster.resume(one.home)
        case .cutOff: for node in others { cluster.mail.heal(one.home, node) }
        }
        one.enableEvents(on: one.home)
        one.sweep(seconds: 4)
    }

    @Test(arguments: Absence.allCases, ["PERSIST k", "DEL k", "SET k new"])
    func `a home that has missed a write publishes nothing`(absence: Absence, command: String)
        throws
    {
        let one = try OneKeyCluster()
        one.call("SET k v EX 9")
        run([command], whileHomeIs: absence, one)
        #expect(one.expiredCount == 0)
    }

    @Test(arguments: Absence.allCases, [false, true])
    func `an extended TTL is published at its new time`(absence: Absence, isLinearizable: Bool)
        throws
    {
        let one = try OneKeyCluster(isLinearizable: isLinearizable)
        one.call("SET k v EX 9")
        run(["EXPIRE k 12"], whileHomeIs: absence, one)
        #expect(one.expiredCount == 0)
        one.sweep(seconds: 5)
        #expect(one.expiredCount == 1)
    }

    /// Timestamps run ahead of the clocks then.
    @Test(arguments: 1...3)
    func `a late renewal after a flush averts the event`(node: Int) throws {
        let one = try OneKeyCluster()
        one.cluster.governance.flush(at: 1)
        one.cluster.wait(ms: 300)
        #expect(one.cluster.ask("SET k v PX 500", at: node) == .ok)
        one.cluster.wait(ms: 460)
        #expect(one.cluster.ask("PERSIST k", at: node) == .integer(1))
        one.sweep(seconds: 2)
        #expect(one.expiredCount == 0)
    }

    @Test func `a renewal that only a log has averts the event`() throws {
        let one = try OneKeyCluster(isLinearizable: true)
        one.call("SET k v EX 2")
        one.cluster.wait(ms: 1000)
        one.cluster.network.withoutLogMessages = [one.second]
        let renewal = one.cluster.submit("PERSIST k", at: one.home)
        one.cluster.listeners[renewal] = { _ in one.cluster.network.withoutLogMessages = [1, 2, 3] }
        one.cluster.wait(ms: 20)
        #expect(one.cluster.clients[renewal].reply == .integer(1))
        one.cluster.crash(one.home, losesPower: false)
        one.sweep(seconds: 2)
        one.cluster.network.withoutLogMessages = []
        one.sweep(seconds: 3)
        #expect(one.call("GET k") == .bulk("v") && one.expiredCount == 0)
    }

    @Test func `a hash whose last field was persisted is not published`() throws {
        let one = try OneKeyCluster()
        one.call("HSET k f v")
        one.call("HEXPIRE k 9 FIELDS 1 f")
        run(["HPERSIST k FIELDS 1 f"], whileHomeIs: .stopped, one)
        #expect(one.expiredCount == 0)
    }

    @Test func `an expiry is published without the home, and waits for a majority`() throws {
        let one = try OneKeyCluster()
        one.call("SET k v EX 1")
        one.cluster.stop(one.home)
        one.cluster.wait(ms: 1050)
        #expect(one.expiredCount == 1)
        one.call("SET k v EX 1")
        one.cluster.stop(one.third)
        one.cluster.wait(ms: 5000)
        #expect(one.expiredCount == 1)
        one.cluster.start(one.third)
        one.cluster.wait(ms: 3000)
        #expect(one.expiredCount == 2)
    }

    @Test(arguments: [false, true])
    func `a key that is written right after its expiry is published once`(isLinearizable: Bool)
        throws
    {
        let one = try OneKeyCluster(isLinearizable: isLinearizable)
        for round in 0..<15 {
            one.call("SET k v PX 100")
            one.cluster.wait(ms: 101 + UInt64(round))
            for command in ["SET k again", "DEL k"] {
                one.cluster.submit(command, at: 1 + round % 3)
            }
            one.cluster.wait(ms: 200)
            #expect(one.expiredCount == round + 1)
        }
    }

    @Test(
        arguments: [false, true],
        [
            (name: "PERSIST", commits: true, events: 0), (name: "DEL", commits: true, events: 0),
            (name: "PERSIST", commits: false, events: 1), (name: "INCR", commits: true, events: 1),
        ])
    func `no key expires while a transaction holds it`(
        isLinearizable: Bool, write: (name: String, commits: Bool, events: Int)
    ) throws {
        let one = try OneKeyCluster(isLinearizable: isLinearizable)
        one.call("SET k 1 PX 500")
        one.begin(Operation(write.name))
        one.sweep(seconds: 2)
        #expect(one.expiredCount == 0)
        #expect(
            one.step(write.commits ? .commit(record: nil) : .release(mayCommit: false))
                == .integer(1))
        one.sweep(seconds: 1)
        #expect(one.expiredCount == write.events)
    }
}
