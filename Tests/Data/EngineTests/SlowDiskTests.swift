import MartletMembership
import MartletRESP
import Testing

@testable import MartletSimulator

/// Node 1, where locking rounds begin, takes 400 ms for each fsync. A client of each node uses the
/// same keys.
@Suite struct SlowDiskTests {
    private static let commands = [
        "SET a 1", "GET a", "INCR counter", "LPUSH queue 1", "RPOP queue",
        "MULTI; INCR limit; INCR limit; EXEC",
        "MSET a 2 b 2", "MGET a b", "MULTI; INCR x; INCR y; EXEC",
    ]

    @Test(arguments: 0..<4) func `no command waits for a slow disk`(pauseMs: Int) throws {
        let test = try SessionCluster {
            ($0.featureLevel, $0.profile.messageMs, $0.profile.passMs) = (.highest, 1, 0)
        }
        var clients = try (1...3).map {
            (connection: try test.send("PING", at: $0), turn: 0, waitedMs: 0, idleMs: 0)
        }
        var late: [String] = []
        for ms in 0..<2500 {
            if ms == 300 { test.cluster[1].syncDelayMs = 400 }
            test.cluster.wait(ms: 1)
            for index in clients.indices {
                let client = clients[index]
                guard client.connection.openCount == 0 else {
                    clients[index].waitedMs += 1
                    if client.waitedMs == 350 {
                        late.append(
                            "\(test.cluster.timeNs / 1_000_000) \(Self.commands[client.turn]) at \(index + 1)"
                        )
                    }
                    continue
                }
                clients[index].idleMs += 1
                guard client.idleMs >= 3 * pauseMs else { continue }
                let turn = (client.turn + 1) % Self.commands.count
                clients[index] = (client.connection, turn, 0, 0)
                try test.send(Self.commands[turn], on: client.connection)
            }
        }
        #expect(late == [])
        #expect(!clients.flatMap(\.connection.answered).contains { $0.reply.isError })
    }
}
