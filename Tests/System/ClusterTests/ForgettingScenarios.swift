import Foundation
import MartletRESP
import Synchronization
import Testing

extension ClusterScenarios {
    /// Members that are forgotten while clients write.
    @Suite struct ForgettingScenarios {}
}

extension ClusterScenarios.ForgettingScenarios {
    /// Writes new keys from several clients at once, until it is told to stop.
    private final class Writers: Sendable {
        private let isOver = Atomic(false)
        private let isBegun = Atomic(false)
        private let threads = Mutex<[Background<Result<[String], any Error>>]>([])

        init(_ name: String, at nodes: [Server]) {
            let ports = nodes.map(\.port)
            let begun = (0..<2 * ports.count).map { thread in
                Background { [self] in
                    Result { try write("\(name):\(thread)", at: ports[thread % ports.count]) }
                }
            }
            threads.withLock { $0 = begun }
        }

        /// Clients connect before, and write from now on.
        func begin() { isBegun.store(true, ordering: .relaxed) }

        /// Returns the keys whose writes were acknowledged.
        func end() throws -> [String] {
            begin()
            isOver.store(true, ordering: .relaxed)
            return try threads.withLock { $0 }.flatMap { try $0.join().get() }
        }

        private func write(_ name: String, at port: UInt16) throws -> [String] {
            let client = try RedisConnection(port: port)
            var written: [String] = []
            var count = 0
            while !isBegun.load(ordering: .relaxed) { usleep(1000) }
            // A few more when the change is decided.
            var more = 20
            while more > 0 {
                if isOver.load(ordering: .relaxed) { more -= 1 }
                count += 1
                let key = "\(name):\(count)"
                let reply = try client.call("SET", key, key)
                if reply == .ok { written.append(key) }
            }
            return written
        }
    }

    /// One attempt of an admin while clients write: from before it, or from a moment after its
    /// beginning. Whatever becomes of it, all that was acknowledged is there, at every member that
    /// is left. Returns whether the member is forgotten.
    private func forget(_ lost: Int, _ left: [Server], attempt: Int) throws -> Bool {
        // It says that the lost one has not confirmed it.
        _ = try left[0].call("FLUSHALL")
        let writers = Writers("of \(lost):\(attempt)", at: left)
        if attempt == 0 { writers.begin() }
        let admin = try left[attempt % left.count].launchMartletctl("forget", "\(lost)")
        usleep(UInt32(attempt * 20_000))
        writers.begin()
        let ending = try admin.wait()
        let written = try writers.end()
        #expect(!written.isEmpty)
        for node in left {
            let client = try node.connect()
            for first in stride(from: 0, to: written.count, by: 500) {
                let keys = written[first..<min(first + 500, written.count)]
                let replies = try client.pipeline(keys.map { ["GET", $0] })
                for (key, reply) in zip(keys, replies) where reply != .bulk(Array(key.utf8)) {
                    Issue.record("\(key) at \(node.name) is \(reply), \(ending)")
                }
            }
        }
        return ending == .exited(0)
    }

    @Test func `what clients write while a member is forgotten is there`() throws {
        let cluster = try Cluster(nodes: 5, ["flush": "yes"])
        for lost in [5, 4] {
            cluster[lost - 1].kill()
            let left = Array(cluster.nodes[..<(lost - 1)])
            var attempt = 0
            // Later each time, so that the admin comes first in the end.
            try wait(for: "node \(lost) to be forgotten", within: .seconds(120)) {
                defer { attempt += 1 }
                return try forget(lost, left, attempt: attempt)
            }
            try wait(for: "\(lost - 1) members", within: .seconds(120)) {
                try left.allSatisfy { try $0.info("members") == "\(lost - 1)" }
            }
        }
    }
}
