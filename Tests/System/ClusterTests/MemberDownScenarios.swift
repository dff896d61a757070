import Foundation
import MartletEssentials
import MartletRESP
import Testing

extension ClusterScenarios {
    /// Topology changes while a member is down, has no disk space, or has lost its directory.
    @Suite struct MemberDownScenarios {}
}

extension ClusterScenarios.MemberDownScenarios {
    @Test func `a leave that would cost a quorum is refused, and a wiped node is itself`() throws {
        let cluster = try Cluster(nodes: 3)
        let ballast = try Ballast(bytes: 256 << 10, at: cluster[0])
        cluster[2].kill()
        try wait(for: "the dry run to show the refusal") {
            try cluster[0].order("leave", "--plan", "2").contains("would be refused: node 3")
        }
        #expect(try cluster[0].martletctl("leave", "2").errors.contains("lose their quorum"))
        #expect(try !cluster[0].isMoving())

        try FileManager.default.removeItem(atPath: cluster[2].dataDirectory)
        try cluster[2].start()
        #expect(try cluster[2].info("members") == "3")
        try wait(for: "its data to be back", within: .seconds(60)) { cluster[2].isReady }
        cluster[0].kill()
        #expect(try ballast.missing(at: cluster[2]) == [])
    }

    @Test func `a member without disk space counts as down for a leave`() throws {
        let cluster = try Cluster(nodes: 3)
        try cluster[0].call("SET", "key", "1")
        try cluster[2].call("CONFIG", "SET", "disk-floor", "1024gb")
        try wait(for: "the dry run to show the refusal") {
            try cluster[0].order("leave", "--plan", "2").contains("node 3 is below its")
        }
        #expect(try cluster[0].martletctl("leave", "2").errors.contains("'disk-floor'"))
        #expect(try !cluster[0].isMoving())
    }

    @Test func `the only copy is not given up unasked, and a new member can be asked for`() throws {
        let cluster = try Cluster(nodes: 3, ["n": "1"])
        _ = try Ballast(bytes: 256 << 10, at: cluster[0])
        cluster[2].kill()
        try FileManager.default.removeItem(atPath: cluster[2].dataDirectory)
        try cluster[2].launch()
        #expect(try cluster[2].process?.wait() == .exited(1))
        #expect(cluster[2].log.contains("'--recover 3'"))
        cluster[2].settings["join-as-new"] = "yes"
        try cluster[2].start()
        #expect(try cluster[2].info("members") == "4")
    }

    @Test func `all members say what a plan is waiting for`() throws {
        let cluster = try Cluster(nodes: 1)
        try cluster[0].call("SET", "key", "1")
        let full = try cluster.add(["disk-floor": "1024gb"])
        try wait(for: "the reason", every: 50_000) {
            try cluster[0].report("status")["waits"]?.elements.first?["reason"] == "disk_floor"
        }
        #expect(try cluster[0].order("transfers").contains("node 2 has less free disk space"))
        #expect(try full.get("/ready").body.contains("'disk-floor'"))
        // A joining node is not yet a second voter, so its death does not prevent the abort.
        full.kill()
        try cluster[0].order("abort")
        try wait(for: "the plan to end") { try cluster[0].report("transfers")["plan"] == .null }
        #expect(try cluster[0].call("SET", "key", "2") == .ok)
    }
}
