import MartletRESP
import Testing

@testable import MartletClient

/// Exclusive connections, in virtual time. Node 2 is the first replica of every key.
@Suite struct LeaseTests {
    private func ready(leasesMax: Int = 16) -> Stage {
        Stage.ready([2, 1, 3]) { $0.pool.exclusiveConnectionsPerNode = leasesMax }
    }

    private func command(_ name: String, _ lease: Lease, _ role: Lease.Role? = nil) -> Command {
        var command = Command([name.storedBytes], key: [1], isRead: name != "EXEC")
        command.lease = lease
        command.lease?.role = role ?? lease.role
        return command
    }

    @Test func `a watch has a connection of its own at the first replica, which is reused`() {
        var stage = ready()
        let lease = Lease(.first)
        _ = stage.call(command("WATCH", lease))
        stage.greetAll()
        let connection = stage.connection(of: "WATCH")
        #expect(stage.nodes(of: "WATCH") == [Cluster.node(2)])
        stage.answer("WATCH", .ok)
        for _ in 0..<9 { _ = stage.call("INCR", "a") }
        _ = stage.call(command("GET", lease, .later))
        #expect(stage.sent.filter { $0.connection == connection }.map(\.words) == [["GET"]])
        stage.answer("GET", .null)
        stage.apply(.released(lease.id))
        _ = stage.call(command("EXEC", Lease(.only)))
        let words = stage.sent.filter { $0.connection == connection }.map(\.words)
        #expect(words == [["UNWATCH"], ["EXEC"]])
    }

    @Test func `after its connection is lost a watch executes nothing`() throws {
        var stage = ready()
        let lease = Lease(.first)
        _ = stage.call(command("WATCH", lease))
        stage.greetAll()
        let connection = try #require(stage.connection(of: "WATCH"))
        stage.answer("WATCH", .ok)
        stage.apply(.lost(connection, "closed"))
        let exec = stage.call(command("EXEC", lease, .later))
        #expect(stage.error(exec)?.outcome == .notDone)
        #expect(stage.error(exec)?.isRetryable == true)
        #expect(stage.connection(of: "EXEC") == nil)
    }

    @Test func `leases beyond the bound wait, and other quorums get another connection`() {
        var stage = ready(leasesMax: 1)
        _ = stage.call(command("EXEC", Lease(.only)))
        _ = stage.call(command("EXEC", Lease(.only, consistency: ["W", "ALL"].map(\.storedBytes))))
        stage.greetAll()
        #expect(stage.nodes(of: "EXEC").count == 1)
        stage.answer("EXEC", .ok)
        #expect(stage.dialled.count == 4)
        stage.greetAll()
        #expect(stage.connection(of: "EXEC") == nil)
        #expect(stage.commands(at: 2) == ["CONSISTENCY W ALL"])
        stage.answer("CONSISTENCY", .ok)
        #expect(stage.commands(at: 2) == ["EXEC"])
    }

    @Test(arguments: [false, true])
    func `a watch moves to the next replica if the first does not serve it`(isSilent: Bool) {
        var stage = ready()
        _ = stage.call(command("WATCH", Lease(.first)))
        if isSilent {
            stage.greetAll()
            stage.pass(ms: 2001)
        } else {
            stage.lose(2)
        }
        stage.greetAll()
        #expect(stage.nodes(of: "WATCH") == [Cluster.node(1)])
        #expect(stage.faults == [])
    }

    @Test func `a transaction waits for the slot table, and a cancelled one closes its connection`()
    {
        var stage = Stage([1])
        let call = stage.call(command("EXEC", Lease(.only)))
        stage.greet(1)
        #expect(stage.dialled.count == 1)
        stage.tellSlots(Cluster.shared(by: [2, 1]))
        stage.greetAll()
        #expect(stage.nodes(of: "EXEC") == [Cluster.node(2)])
        stage.apply(.cancelled(call))
        #expect(stage.error(call)?.outcome == .unknown)
        #expect(stage.dialled.count == 2)
    }

    @Test func `an unused exclusive connection is closed`() {
        var stage = Stage.ready([1]) { $0.pool.checkNs = 1000 * Stage.ms }
        _ = stage.call(command("EXEC", Lease(.only)))
        stage.greetAll()
        stage.answer("EXEC", .ok)
        #expect(stage.dialled.count == 2)
        stage.pass(ms: 1001)
        #expect(stage.dialled.count == 1)
        #expect(stage.faults == [])
    }
}
