import Foundation
import MartletEssentials
import MartletHistories
import MartletRESP
import Synchronization
import Testing

extension ClusterScenarios {
    /// Nodes that `martletctl autoscale` has come and go.
    @Suite struct AutoscaleScenarios {}
}

extension ClusterScenarios.AutoscaleScenarios {
    /// Nodes that a program starts on this machine, one at each call, as an operator's would. They
    /// are nobody's children.
    private final class Provider {
        let servers: [Server]
        private let folder: TemporaryFolder

        init(_ names: [String]) throws {
            servers = try names.map { try Server($0) }
            folder = try TemporaryFolder()
            let starts = servers.map { server in
                """
                if [ ! -e \(server.folder.path("pid")) ]; then
                    \(Server.program) \(server.arguments.joined(separator: " ")) $joins \\
                        >\(server.folder.path("log")) 2>&1 &
                    echo $! >\(server.folder.path("pid"))
                    exit 0
                fi
                """
            }
            let script = """
                #!/bin/sh
                # Called as "add PEER..." and "remove PEER ID".
                echo "$@" >>\(folder.path("calls"))
                [ "$1" = add ] || exit 0
                shift
                joins=
                for peer; do joins="$joins --join $peer"; done
                \(starts.joined(separator: "\n"))
                exit 1

                """
            try script.write(toFile: folder.path("text"), atomically: true, encoding: .utf8)
            // A file that this process had open for writing may still be open in a child that
            // another test is about to start, and cannot be run as long.
            guard try Run("install", [folder.path("text"), program]).isSuccess else {
                throw Failure("the program cannot be made")
            }
            for server in servers { Scenario.keepLog(of: server.name, server.folder, "log") }
        }

        deinit { for pid in processes { kill(pid, SIGKILL) } }

        var program: String { folder.path("provide") }
        var calls: [Substring] { folder.text("calls").split(separator: "\n") }

        /// Those that run. One that has ended and that nobody has waited for has no program.
        var processes: [Int32] {
            servers.compactMap { Int32($0.folder.text("pid").prefix { $0.isNumber }) }.filter {
                (try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/\($0)/exe"))
                    != nil
            }
        }
    }

    /// A client that reads up to 10,000 keys a second, until it is stopped. Any thread.
    private final class Rush: Sendable {
        private let isStopped = Atomic(false)
        private let thread = Mutex<Background<[String]>?>(nil)

        init(at endpoint: Endpoint, keys: [String]) {
            let background = Background { [self] () -> [String] in
                do {
                    let connection = try RedisConnection(to: endpoint)
                    let bytes = keys.flatMap {
                        RedisConnection.encode([Array("GET".utf8), Array($0.utf8)])
                    }
                    while !isStopped.load(ordering: .relaxed) {
                        try connection.send(bytes)
                        let replies = try keys.map { _ in try connection.receive() }
                        let wrong = replies.filter { $0 != .bulk("1") }
                        guard wrong.isEmpty else { return wrong.map { "\($0)" } }
                        usleep(UInt32(100 * keys.count))
                    }
                    return []
                } catch {
                    return ["\(error)"]
                }
            }
            thread.withLock { $0 = background }
        }

        /// Returns what went wrong.
        func stop() -> [String] {
            isStopped.store(true, ordering: .relaxed)
            return thread.withLock { $0 }?.join() ?? []
        }
    }

    /// By requests, which mean the same on every machine, as processor time does not. The steady
    /// clients cannot ask a member for more than 200 a second; the rush is thousands for each.
    @Test func `three nodes become five when the load rises, and three when it falls`() throws {
        let cluster = try Cluster(nodes: 3)
        let provider = try Provider(["node 4", "node 5"])
        let load = Load(on: cluster.nodes, Load.Plan(clients: 2, seed: 1, pauseUs: 20_000))
        let keys = (0..<200).map { "key:\($0)" }
        for key in keys { #expect(try cluster[0].call("SET", key, "1") == .ok) }
        let autoscaler = try cluster[0].launchMartletctl(
            "autoscale", "--nodes", "3-5", "--requests", "600", "--command", provider.program,
            "--period", "0.2", "--rest", "0.5", "--patience", "60")
        Scenario.keepLog(of: "the autoscaler", cluster[0].folder, "admin.out")
        var said: String { cluster[0].folder.text("admin.out") }
        try wait(for: "it to be content") { said.contains("no change needed") }
        #expect(provider.calls == [])

        let rush = Rush(at: cluster[1].place.client, keys: keys)
        try wait(for: "it to want a sixth", within: .seconds(120), every: 50_000) {
            said.contains("the node limit is 5 (5 nodes")
        }
        let five = cluster.nodes + provider.servers
        let held = try five.map { try $0.metric("martlet_partitions_held") }
        #expect(held.sorted() == [38, 38, 38, 39, 39])
        let peers = five.map(\.peerAddress)
        #expect(provider.calls == [3, 4].map { "add \(peers[..<$0].joined(separator: " "))" })
        #expect(rush.stop() == [])

        try wait(for: "both to be cleaned up after", within: .seconds(120)) {
            provider.calls.count == 4
        }
        #expect(provider.calls[2].hasPrefix("remove \(peers[4]) "))
        #expect(provider.calls[3].hasPrefix("remove \(peers[3]) "))
        try wait(for: "their processes to end") { provider.processes.isEmpty }
        try cluster.waitForRest()
        #expect(try cluster.partitionsHeld() == [64, 64, 64])
        #expect(autoscaler.poll() == nil)
        print(
            said.split(separator: "\n").filter { !$0.contains("waiting") }.joined(separator: "\n"))
        let record = load.stop()
        #expect(record.troubles.map(\.description) == [])
        #expect(try cluster.defects(in: record, load.plan, .regular, after: .reads) == [])
        for key in keys { #expect(try cluster[2].call("GET", key) == .bulk("1")) }
    }
}
