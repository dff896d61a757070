import MartletClient
import MartletRESP
import Testing

extension ClusterScenarios {
    /// Blocking commands and pub/sub under load and faults.
    @Suite struct MessagingScenarios {}
}

extension ClusterScenarios.MessagingScenarios {
    private func waitForBlocked(_ count: Double, in cluster: Cluster) throws {
        try wait(for: "\(count) blocked clients") {
            try cluster.running.reduce(0) { try $0 + $1.metric("martlet_blocked_clients") } == count
        }
    }

    @Test func `a subscriber that has missed messages is closed, and no other`() throws {
        let cluster = try Cluster(nodes: 3, ["request-timeout-ms": "300"])
        #expect(try cluster[0].call("CONFIG", "SET", "notify-keyspace-events", "E$") == .ok)
        let commands = [
            ["SUBSCRIBE", "news"], ["PSUBSCRIBE", "n*"], ["SUBSCRIBE", "__keyevent@0__:set"],
            ["SUBSCRIBE", "other"],
        ]
        let subscribers = try commands.map { command in
            let connection = try cluster[2].connect()
            _ = try connection.call(command)
            return connection
        }
        cluster[2].pause()
        try wait(for: "the paused node to be left out") {
            try measure { _ = try cluster[0].call("PUBLISH", "news", "a") } < .milliseconds(250)
        }
        #expect(try cluster[0].call("SET", "key", "1") == .ok)
        // The third node reports the gap.
        try cluster[0].stop()
        cluster[2].resume()
        for subscriber in subscribers.dropLast() { _ = try subscriber.receiveToEnd() }
        #expect(try subscribers[3].call("PING") == .array([.bulk("pong"), .bulk("")]))
    }

    @Test func `every job reaches a worker, and every message a subscriber, in order`() throws {
        let cluster = try Cluster(nodes: 3)
        let (ports, count) = (cluster.ports, 300)
        let listener = try cluster[2].connect()
        _ = try listener.call("PSUBSCRIBE", "log.*")
        let counted = try cluster[1].connect()
        _ = try counted.call("SUBSCRIBE", "news")
        for words in [
            ["PUBSUB", "NUMSUB", "news"], ["PUBSUB", "CHANNELS"], ["PUBSUB", "NUMPAT"],
            ["PUBSUB", "SHARDNUMSUB", "news"], ["CLUSTER", "KEYSLOT", "news"],
            ["COMMAND", "COUNT"],
        ] {
            let script = ["EVAL", "return redis.call(unpack(ARGV))", "0"]
            let replies = try cluster[0].connect().pipeline([words, script + words])
            #expect(replies[0] == replies[1])
        }
        let results = try concurrently(6) { client -> [Reply] in
            let connection = try RedisConnection(port: ports[client % 3])
            guard client > 0 else {
                for job in 0..<count {
                    _ = try connection.pipeline([
                        ["RPUSH", "jobs\(job % 2)", "\(job)"],
                        ["PUBLISH", "log.\(job % 7)", "\(job)"],
                    ])
                }
                return []
            }
            return try (0..<count / 5).map { _ in
                try connection.call("BLPOP", "jobs0", "jobs1", "0")
            }
        }
        let jobs = results.joined().map { reply in
            if case .array(let parts) = reply { "\(parts[1])" } else { "\(reply)" }
        }
        #expect(Set(jobs) == Set((0..<count).map { "\(Reply.bulk("\($0)"))" }))
        for job in 0..<count {
            let message = ["pmessage", "log.*", "log.\(job % 7)", "\(job)"].map { Reply.bulk($0) }
            try #require(try listener.receive() == .array(message))
        }
    }

    @Test(arguments: [true, false])
    func `waiters are served after their keys' home has died or hung`(isKilled: Bool) throws {
        let cluster = try Cluster(nodes: 3)
        // The first node is the home of about a third of the keys, and has older waiters on all.
        let keys = (0..<12).map { "queue\($0)" }
        let lost = try keys.map { key in
            let connection = try cluster[0].connect()
            try connection.send("BLPOP \(key) 0\r\n")
            return connection
        }
        try waitForBlocked(12, in: cluster)
        let workers = try keys.map { key in
            let connection = try cluster[1].connect()
            try connection.send("BLPOP \(key) 0\r\n")
            return connection
        }
        try waitForBlocked(24, in: cluster)
        if isKilled { cluster[0].kill() } else { cluster[0].pause() }
        _ = try cluster[2].connect().pipeline(keys.map { ["RPUSH", $0, "job"] })
        for (key, worker) in zip(keys, workers) {
            #expect(try worker.receive() == .array([.bulk(key), .bulk("job")]))
        }
        withExtendedLifetime(lost) {}
    }

    @Test func `the client library waits, subscribes, and reports a lost subscription`()
        async throws
    {
        let cluster = try Cluster(nodes: 1)
        var configuration = Martlet.Configuration(nodes: ["127.0.0.1:\(cluster.ports[0])"])
        configuration.transactionsPerNode = 1
        let client = try Martlet(configuration)
        let workers = (0..<3).map { _ in Task { try await client.blpop(["jobs"], timeout: nil) } }
        while try cluster[0].metric("martlet_blocked_clients") < 3 {
            try await Task.sleep(for: .milliseconds(10))
        }
        workers[0].cancel()
        await #expect(throws: ClientError.self) { try await workers[0].value }
        try waitForBlocked(2, in: cluster)
        try await client.rpush("jobs", "a", "b")
        #expect(
            try await Set([workers[1].value?.element, workers[2].value?.element]) == ["a", "b"])
        #expect(try await client.bzpopmin(["none"], timeout: .milliseconds(10)) == nil)

        var news = try await client.subscribe("news", "more").makeAsyncIterator()
        var all = try await client.psubscribe("n*").makeAsyncIterator()
        #expect(try await client.publish("hello", to: "news") == 2)
        #expect(try await news.next()?.text == "hello")
        #expect(try await all.next()?.pattern == "n*")
        _ = try await client.ssubscribe("dropped")
        try wait(for: "the dropped stream") {
            try cluster[0].metric("martlet_subscribed_clients") == 2
        }
        #expect(try cluster[0].call("CLIENT", "KILL", "TYPE", "pubsub") == .integer(2))
        await #expect(throws: ClientError.self) { try await news.next() }
        await #expect(throws: ClientError.self) { try await all.next() }

        let stream = try await client.subscribe("news")
        let reader = Task { try await stream.reduce(0) { count, _ in count + 1 } }
        await client.close()
        #expect(try await reader.value == 0)
    }

    @Test func `a node that stops ends a cluster client's wait with a refusal`() throws {
        let cluster = try Cluster(nodes: 1)
        let worker = try cluster[0].connect()
        _ = try worker.call("CLUSTER", "SLOTS")
        try worker.send("BLPOP jobs 0\r\n")
        try waitForBlocked(1, in: cluster)
        _ = try cluster[0].stop()
        #expect(try worker.receive().errorLine?.outcome == .notDone)
    }
}
