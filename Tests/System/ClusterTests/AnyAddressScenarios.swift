import Foundation
import MartletRESP
import Testing

extension ClusterScenarios {
    /// The cluster looks like one server, whichever node a connection reaches.
    @Suite struct AnyAddressScenarios {}
}

extension ClusterScenarios.AnyAddressScenarios {
    @Test func `clients, subscribers and settings are those of the cluster`() throws {
        let cluster = try Cluster(nodes: 3)
        let clients = try cluster.nodes.map { try $0.connect() }
        let ids = try clients.map { "\(try $0.call("CLIENT", "ID").integer ?? 0)" }
        #expect(Set(ids).count == 3)

        _ = try clients[1].call("SUBSCRIBE", "__redis__:invalidate")
        #expect(try clients[0].call("CLIENT", "TRACKING", "ON", "REDIRECT", ids[1]) == .ok)
        _ = try clients[0].call("GET", "k")
        _ = try clients[2].call("SET", "k", "v")
        #expect(try clients[1].receive().items?.last == .array([.bulk("k")]))
        #expect(
            try clients[2].call("WAITAOF", "1", "1", "0") == .array([.integer(1), .integer(1)]))

        let script = "return {redis.call('publish', ARGV[1], 'x'), redis.call('blpop', 'l', 0)}"
        #expect(
            try clients[2].call("EVAL", script, "0", "__redis__:invalidate")
                == .array([.integer(1), .null]))
        try clients[2].send("BLPOP l 0\r\n")
        try wait(for: "the pop to block") {
            try cluster[0].call("CLIENT", "UNBLOCK", ids[2], "ERROR") == .integer(1)
        }
        #expect(try clients[2].receive().isError("UNBLOCKED"))
        #expect(try cluster[0].call("CLIENT", "KILL", "ID", ids[2]) == .integer(1))

        #expect(try cluster[0].call("CONFIG", "SET", "notify-keyspace-events", "Ex") == .ok)
        cluster[0].kill()
        // The tracking client's node may have had invalidations left to send.
        #expect(try [clients[1].receive(), clients[1].receive()].last?.items?.last == .null)
        try cluster[0].start()
        for node in cluster.nodes {
            #expect(
                try node.call("CONFIG", "GET", "notify-keyspace-events").items?.last?.text == "xE")
        }
    }

    @Test func `in cluster mode each master takes a library, and one has a key's events`() throws {
        let cluster = try Cluster(nodes: 3, ["cluster-mode": "yes"])
        let code = "#!lua name=a\nredis.register_function('f', function() return 1 end)"
        for (verb, argument) in [("LOAD", code), ("DELETE", "a")] {
            for isRepeated in [false, true] {
                for node in cluster.nodes {
                    #expect(try node.call("FUNCTION", verb, argument).isError == isRepeated)
                }
            }
        }
        _ = try cluster[0].call("CONFIG", "SET", "notify-keyspace-events", "E$")
        let listeners = try cluster.nodes.map { try $0.connect() }
        for listener in listeners { _ = try listener.call("SUBSCRIBE", "__keyevent@0__:set") }
        let keys = (10..<40).map(String.init)
        for key in keys { _ = try cluster[0].call("SET", key, "v") }
        var heard: [String] = []
        try wait(for: "the events") {
            for listener in listeners {
                try listener.send("PING\r\n")
                while let items = try listener.receive().items, items.count == 3 {
                    heard.append(items[2].text ?? "")
                }
            }
            return Set(heard).count == keys.count
        }
        #expect(heard.sorted() == keys)
    }

    @Test func `a node that is cut off sends no Sentinel client to itself`() throws {
        let cluster = try Cluster(nodes: 3)
        let last = cluster[2]
        /// Outlasts the timer that publishes changes.
        func waitForTick() throws {
            func uptime() throws -> Int { Int(try last.info("uptime_in_seconds") ?? "") ?? 0 }
            let end = try uptime() + 3
            try wait(for: "the timer") { try uptime() >= end }
        }
        cluster[1].kill()
        try waitForTick()
        let listener = try last.connect()
        _ = try listener.call("SUBSCRIBE", "+switch-master")
        cluster[0].kill()
        try wait(for: "no master") {
            try last.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster").items == nil
        }
        try waitForTick()
        #expect(try listener.call("PING").items?.first == .bulk("pong"))
        try cluster[1].start()
        // With a quorum again, it may name itself while the restarted node catches up.
        var master = "127.0.0.1 \(cluster[0].port)"
        try wait(for: "a switch to the restarted node") {
            let event = try #require(try listener.receive().items?.last?.text)
            try #require(event.hasPrefix("mymaster \(master) "), "\(event)")
            master = event.split(separator: " ").suffix(2).joined(separator: " ")
            return master == "127.0.0.1 \(cluster[1].port)"
        }
    }

    @Test func `an ACL file is imported whole or not at all`() throws {
        let (cluster, folder) = (try Cluster(nodes: 1), try TemporaryFolder())
        let arguments = [
            "import-users", folder.path("acl"), "--node", cluster[0].place.client.text,
        ]
        for (rule, isValid) in [("-debgu", false), ("-debug", true)] {
            try "user a on >p alldbs +get (~x +set)\nuser b on +@all \(rule)\n".write(
                toFile: folder.path("acl"), atomically: false, encoding: .utf8)
            #expect(try Certificates.run("martlet-dump", arguments).isSuccess == isValid)
            #expect(try cluster[0].call("ACL", "USERS").items?.count == (isValid ? 3 : 1))
        }
        #expect(try cluster[0].connect().call("AUTH", "a", "p") == .ok)

        let login = ["MARTLET_USER=a", "MARTLET_PASSWORD=p ", Server.program + "-dump"]
        let errors = try Run("env", login + arguments).errors
        #expect(errors.contains("the password begins or ends with a space"))
    }
}
