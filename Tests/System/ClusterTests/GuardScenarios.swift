import Foundation
import MartletEssentials
import MartletRESP
import Testing

extension ClusterScenarios {
    /// What operators are told before a change, and while something is wrong.
    @Suite struct GuardScenarios {}
}

extension Server {
    fileprivate func problems() throws -> [String] {
        try report("status")["problems"]?.elements.compactMap { $0["kind"]?.string } ?? []
    }

    /// Runs `martletctl` on a pseudo-terminal, and types one line.
    fileprivate func martletctl(_ command: String, typing answer: String) throws -> Run {
        let line = "\(Self.program)ctl --admin \(place.admin.text) \(command)"
        return try Run("sh", ["-c", #"echo "$0" | script -qec "$1" /dev/null"#, answer, line])
    }
}

extension ClusterScenarios.GuardScenarios {
    @Test func `a forget that loses keys says how many, and asks`() throws {
        let cluster = try Cluster(nodes: 3, ["n": "1"])
        for index in 0..<90 { try cluster[0].call("SET", "key:\(index)", "1") }
        try cluster[2].stop()
        try wait(for: "the dry run to show the loss") {
            try cluster[0].order("forget", "--plan", "3").contains("This change loses data.")
        }
        let declined = try cluster[0].martletctl("forget 3", typing: "n")
        #expect(declined.ending == .exited(1))
        #expect(declined.output.contains(/% of all keys \(about \d\d, in 2\d of 64 partitions\)/))
        #expect(declined.output.contains("node 3 was still reachable"))
        #expect(try cluster[0].report("status")["members"]?.elements[2]["liveness"] != "lost")

        try cluster[0].order("zone", "2", "b")
        let plan = try cluster[0].order("replace", "--plan", "3", "2")
        #expect(plan.contains("those keys are lost"))
        #expect(plan.contains("node 2 is in zone 'b', but node 3 was in zone 'default'"))
        #expect(try cluster[0].martletctl("forget 3", typing: "y").isSuccess)
    }

    @Test func `a script is warned of fewer copies, and the status shows them`() throws {
        let cluster = try Cluster(nodes: 3, ["flush": "yes"])
        try cluster[1].call("SET", "key", "1")
        #expect(try cluster[1].call("FLUSHDB") == .ok)
        try cluster[0].call("SET", "key", "1")
        #expect(try cluster[0].order("events").contains("FLUSHDB at node 2 deleted all keys"))
        let keyspace = try cluster[0].order("keyspace", "set", "a:", "n=2", "--plan")
        #expect(keyspace.contains("the keys of 'a:' go from 3 copies to 2"))

        let leave = try cluster[0].martletctl("leave", "2", "3")
        #expect(leave.isSuccess)
        #expect(leave.errors.hasPrefix("martletctl: warning: all keys go from 3 copies to 1"))
        try wait(for: "the status to show one copy") {
            try cluster[0].order("status").contains("Warning: keys have only 1 of their 3 replicas")
        }
        #expect(try cluster[0].get("/metrics").body.contains(#"problems{kind="replicas""#))
        #expect(try cluster[0].order("events").contains("node 3 leaves"))
    }

    @Test func `the status shows a lost quorum, a fallback and who came back`() throws {
        let cluster = try Cluster(nodes: 4)
        try cluster[0].order("keyspace", "set", "n:", "atomicity=available")
        for index in 2...3 { cluster[index].kill() }
        try wait(for: "a fallback from atomicity") {
            // Keys that differ only in their last character may all have the same replicas.
            for index in 0..<16 { try cluster[0].call("SET", "n:\(index * 7919)", "1", "NX") }
            return try cluster[1].problems().contains("atomicity")
        }
        let status = try cluster[0].order("status")
        #expect(status.contains(/Critical: \d+ of 64 partitions lack a quorum/))
        #expect(!status.contains("is ready"))
        try cluster[2].start()
        try wait(for: "the events") {
            let events = try cluster[0].order("events")
            return ["went down", "is back", "started after a crash"].allSatisfy {
                events.contains("node 3 " + $0)
            }
        }
    }

    @Test func `a dry run says that the voters have no majority`() throws {
        let cluster = try Cluster(nodes: 3)
        try cluster.waitForVoters(3)
        for index in 1...2 { cluster[index].kill() }
        try wait(for: "the obstacle") {
            try [
                cluster[0].order("forget", "--plan", "2", "3"),
                cluster[0].order("keyspace", "set", "--plan", "a:", "r=1"),
            ].allSatisfy { $0.contains("no majority of the voters") }
        }
    }

    @Test func `after a power loss no clock is blamed`() throws {
        let cluster = try Cluster(nodes: 3)
        for node in cluster.nodes { node.kill() }
        for node in cluster.nodes { try node.launch() }
        var errors: [Reply] = []
        try wait(for: "all nodes to serve", every: 1000) {
            let replies = cluster.nodes.map { try? $0.call("SET", "key", "1") }
            errors += replies.compactMap(\.self).filter { $0.isError("CLOCK") }
            return replies.allSatisfy { $0 == .ok }
        }
        #expect(errors.allSatisfy { "\($0)".contains("waiting for the other members") })
        for node in cluster.nodes {
            #expect(try node.metric("martlet_clock_refusals_total") == 0)
            #expect(try !node.problems().contains("clock"))
        }
    }

    @Test func `the cluster secret is rotated while nodes restart`() throws {
        let cluster = try Cluster(nodes: 2, ["cluster-secret": "old"])
        func set(_ node: Server, _ secret: String, alternate: String) throws {
            let settings = ["cluster-secret": secret, "cluster-secret-alternate": alternate]
            node.settings.merge(settings) { $1 }
            #expect(
                try node.call(
                    ["CONFIG", "SET"].map { Array($0.utf8) }
                        + settings.flatMap { [Array($0.utf8), Array($1.utf8)] }) == .ok)
        }
        // A restart makes the connections of both directions anew.
        func reconnect() throws {
            try cluster[1].restart()
            try cluster.waitUntilReady()
        }
        try set(cluster[0], "old", alternate: "new")
        try set(cluster[1], "old", alternate: "new")
        try set(cluster[0], "new", alternate: "old")
        try reconnect()
        try set(cluster[1], "new", alternate: "old")
        try set(cluster[0], "new", alternate: "")
        try reconnect()

        cluster[1].settings.merge(["cluster-secret": "old", "cluster-secret-alternate": ""]) { $1 }
        try cluster[1].restart()
        for node in cluster.nodes {
            try wait(for: "the cause") { try node.get("/ready").body.contains("'cluster-secret'") }
            #expect(try !node.get("/ready").body.contains("forget"))
            #expect(try node.problems().contains("refused"))
        }
    }
}
