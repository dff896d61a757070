import MartletEssentials
import MartletPeerProtocol
import MartletPlacement
import Testing

@testable import MartletEngine

@Suite struct LogReplicaTests {
    private var log: LogFixture

    init() throws {
        log = try LogFixture()
        log.append(10, 20, 10)
    }

    @Test mutating func `only committed entries are applied, each once`() {
        #expect(log.apply() == [])
        log.replica.commit(through: 2)
        log.replica.commit(through: 1)
        #expect(log.apply() == [1, 2])
        log.replica.commit(through: .max)
        #expect(log.apply() == [3])
        #expect(log.replica.commit == 3 && log.replica.applied == 3)
    }

    @Test mutating func `a failed entry holds the applied index back until its retry`() {
        log.replica.commit(through: 3)
        log.apply(failing: 2)
        #expect(log.replica.applied == 1)
        log.replica.retry()
        #expect(log.apply() == [2])
        #expect(log.replica.applied == 3)
    }

    @Test mutating func `a late result of an earlier ballot applies nothing`() {
        log.replica.restart(under: LogFixture.ballot(2), &log.context)
        log.append(30)
        log.replica.commit(through: 1)
        let isKnown = log.replica.finish(1, of: LogFixture.ballot(1), isApplied: true)
        #expect(!isKnown && log.replica.applied == 0)
    }

    @Test mutating func `a replica skips entries that have left the log without it`() {
        log.replica.drop(through: 7, &log.context)
        #expect(log.replica.applied == 7 && log.replica.bytes == 0)
        #expect(log.context.logSkips == [NodeNumber(rawValue: 1): 1])
        log.append(30)
        #expect(log.replica.last == 8)
    }

    @Test mutating func `the writes of a repaired key are applied again`() {
        log.replica.commit(through: 3)
        log.apply()
        #expect(log.replica.reapply(LogFixture.key(10)) == 3)
        #expect(log.replica.applied == 0)
        #expect(log.apply() == [1, 3])
    }

    @Test mutating func `a restart keeps ballots and indices, and forgets commits`() {
        log.replica.append(.empty, sinceNs: 0, &log.context)
        log.append(30)
        log.replica.commit(through: 5)
        log.replica.drop(through: 2, &log.context)
        log.replica.promise(LogFixture.ballot(2), &log.context)
        log.reopen()
        #expect(log.replica.promised.round == 2 && log.replica.accepted.round == 1)
        #expect(log.replica.commit == 2)
        #expect(
            log.replica.entries(after: 2) == [LogFixture.write(10), .empty, LogFixture.write(30)])
    }

    @Test mutating func `after a split it does not wait for entries of the other half`() {
        log.replica.commit(through: 3)
        _ = log.replica.takeDue()
        log.replica.narrow(to: Position(rawValue: 16)...Position(rawValue: 31))
        #expect(log.apply() == [2])
        #expect(log.replica.applied == 3)
    }
}
