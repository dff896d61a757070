import MartletCommands
import MartletEssentials
import MartletPlacement
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSessions
@testable import MartletSimulator

/// A page of a scan does not read where no key is live.
@Suite struct ScanSkipsTests {
    private static let ring = Position(rawValue: 0)...Position(rawValue: .max)
    private static let names = (0..<600).map { "k\($0)" }

    private func cluster() throws -> Cluster {
        var options = Cluster.Options()
        (options.nodes, options.shards) = (1, 2)
        (options.comparesTrees, options.purgeRestMs) = (true, 2000)
        return try Cluster(options)
    }

    /// The names at whose positions the first page would read.
    private func read(_ cluster: Cluster, recordsMax: Int = 100) -> [String] {
        let scan = PageScan(positions: Self.ring, recordsMax: recordsMax)
        let parts = cluster[1].process?.shards.map { $0.plane.skips(of: scan) } ?? []
        let ranges = ScanSkips(joining: parts).remainder(of: Self.ring)
        return Self.names.filter { name in
            let position = Position(of: Array(name.utf8))
            return ranges.contains { $0.contains(position) }
        }
    }

    @Test func `expired keys are skipped before the sweep, after it, and after the purge`() throws {
        let cluster = try cluster()
        for name in Self.names { cluster.submit("SET \(name) v PX 200", at: 1) }
        cluster.wait(ms: 100)
        #expect(read(cluster) == Self.names)
        cluster.wait(ms: 200)
        #expect(read(cluster) == [])
        cluster.sweep(1)
        cluster.wait(ms: 10)
        #expect(read(cluster) == [])
        cluster.wait(ms: 6000)
        #expect(cluster[1].disk.keys.isEmpty)
        #expect(read(cluster) == [])
    }

    @Test func `live keys among tombstones are read`() throws {
        let cluster = try cluster()
        let live = ["k7", "k300", "k599"]
        for name in Self.names {
            cluster.submit("SET \(name) v", at: 1)
            if !live.contains(name) { cluster.submit("DEL \(name)", at: 1) }
        }
        cluster.wait(ms: 10)
        #expect(read(cluster) == live)
        #expect(Set(read(cluster, recordsMax: 1)).isSuperset(of: live))
    }

    @Test(arguments: [1, 7, 1000])
    func `pages across skipped runs show every live key once`(count: Int) throws {
        let cluster = try cluster()
        let live = Self.names.enumerated().filter { $0.offset % 9 == 0 }.map(\.element)
        for name in Self.names {
            cluster.submit("SET \(name) v", at: 1)
            if !live.contains(name) { cluster.submit("DEL \(name)", at: 1) }
        }
        cluster.wait(ms: 10)
        let reader = try #require(cluster[1].process).sessions.hosts[0].desk.keyReader
        var (shown, start) = ([String](), Optional(Self.ring.lowerBound))
        for _ in 0..<200 {
            guard let from = start.take() else { break }
            let scan = PageScan(positions: from...Self.ring.upperBound, recordsMax: count)
            reader.readHeld(scan) { answer in
                guard case .page(let page) = answer else { return }
                #expect(page.keys.count <= count)
                shown += page.keys.map { String(decoding: $0, as: UTF8.self) }
                start = page.next?.position
            }
            cluster.settle()
        }
        #expect(shown.sorted() == live.sorted())
    }

    @Test(arguments: ["PERSIST k7", "PEXPIRE k7 9000", "SET k7 v"])
    func `a key that outlives the others is read`(command: String) throws {
        let cluster = try cluster()
        for name in Self.names { cluster.submit("SET \(name) v PX 200", at: 1) }
        cluster.submit(command, at: 1)
        cluster.wait(ms: 300)
        #expect(read(cluster).contains("k7"))
        #expect(read(cluster).count < 30)
    }

    @Test(arguments: [Disk.lostInBlock, [1, 2, 3]])
    func `an unreadable record is read after every restart, until it is gone`(damage: [UInt8])
        throws
    {
        let cluster = try cluster()
        let key = ObjectKey(Array("k7".utf8))
        for command in ["SET k7 v", "SET {k7}x v", "DEL {k7}x"] { cluster.submit(command, at: 1) }
        func restart() {
            cluster.stop(1)
            cluster.start(1)
            cluster.wait(ms: 1000)
        }
        cluster.wait(ms: 10)
        restart()
        cluster[1].disk.tamper(key) { $0 = damage }
        cluster.post(
            .corruptionFound([cluster.partitioning.partition(of: key.position)], keys: []), to: 1,
            shard: cluster.sharding(of: 1).shard(of: key.position))
        cluster.wait(ms: 1000)
        for _ in 0..<3 {
            #expect(read(cluster).contains("k7"))
            restart()
        }
        cluster[1].disk.tamper(key) { $0 = nil }
        restart()
        #expect(!read(cluster).contains("k7"))
    }

    /// Nothing in memory tells the deadlines of what an earlier run has written.
    @Test func `so is one from before a restart`() throws {
        let cluster = try cluster()
        cluster.submit("SET k7 v", at: 1)
        cluster.wait(ms: 10)
        cluster.stop(1)
        cluster.start(1)
        for name in Self.names where name != "k7" { cluster.submit("SET \(name) v PX 20", at: 1) }
        cluster.wait(ms: 300)
        #expect(read(cluster).contains("k7"))
    }
}
