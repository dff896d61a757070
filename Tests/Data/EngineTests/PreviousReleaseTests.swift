import MartletEngine
import MartletEssentials
import MartletMembership
import MartletPlacement
import MartletRESP
import MartletSessions
import Testing

@testable import MartletPeerProtocol
@testable import MartletSimulator

/// What only a node of release 0.4.0 sends.
@Suite struct PreviousReleaseTests {
    @Test(
        arguments: [([9, 1, 0], true), ([25, 1, 0, 2, 0], true), ([8, 1, 0], false)]
            as [([UInt8], Bool)])
    func `an arbiter's lock is an ordinary one`(bytes: [UInt8], isExclusive: Bool) throws {
        var reader = ByteReader(bytes)
        #expect(try LockMode(from: &reader) == (isExclusive ? .plain(sinceNs: .max) : .shared(nil)))
        #expect(reader.isAtEnd)
    }

    @Test func `before finalization a watched block with DGET runs in parts`() throws {
        let test = try SessionCluster { $0.featureLevel = .lowest }
        #expect(try test.ask("WATCH k; MULTI; SET k 1; DGET k; EXEC").strings.last == "1")
        #expect(try test.statistics().fallbacks == [.splitBlock: 1])
    }

    @Test(arguments: [ConsistencyMode.available, .ordered], ["0", "1 k 7"])
    func `a forwarded block runs, unless a watched key has changed`(
        mode: ConsistencyMode, watches: String
    ) throws {
        let test = try SessionCluster { $0.mode = mode }
        let quorums = Quorums.Name.allCases.map { _ in Quorum.default.code }
        let words = { (text: String) in text.split(separator: " ").map { Array($0.utf8) } }
        let increment = [quorums] + words("2 INCR k")
        let consistency = PeerConsistency(r: 2, w: 2, pr: 0, pw: 0, dw: 0, timeoutMs: 1000)
        test.cluster.mail.send(
            .forward(
                id: 1, consistency: consistency,
                arguments: words("martlet.exec k " + watches) + increment + increment),
            from: 1, shard: 0, to: 2)
        test.cluster.wait(ms: 500)
        #expect(try test.ask("GET k") == (watches == "0" ? .bulk("2") : .null))
    }
}
