import MartletCausality
import MartletCommands
import MartletMembership
import MartletObjects
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Paged collections on five simulated nodes, with pages of a few cells.
@Suite struct PagedReplicaTests {
    private let key = ObjectKey(Array("big".utf8))
    private let cluster: Cluster
    private let primaries: [Int]

    init() throws {
        var options = Cluster.Options()
        (options.nodes, options.mode, options.bounds.inlineCells) = (5, .ordered, 4)
        (options.comparesTrees, options.purgeRestMs, options.cacheBytesMax) = (true, 2000, 8 << 10)
        options.atomicity = .available
        cluster = try Cluster(options)
        primaries = cluster.replicas(of: key)
    }

    @discardableResult
    private func ask(_ text: String, at place: Int) -> Reply? {
        let number = cluster.submit(text, at: primaries[place])
        for _ in 0..<100 where cluster.clients[number].reply == nil { cluster.wait(ms: 20) }
        return cluster.clients[number].reply
    }

    private func fill(_ count: Int) {
        let jobs = (0..<count).map { "job\($0)" }.joined(separator: " ")
        #expect(ask("RPUSH big " + jobs, at: 0) == .integer(Int64(count)))
        cluster.wait(ms: 100)
    }

    private func stop(_ places: Int...) {
        for place in places { cluster.crash(primaries[place], losesPower: false) }
        cluster.wait(ms: 200)
    }

    private func start(_ places: Int...) {
        for place in places { cluster.start(primaries[place]) }
        cluster.wait(ms: 3000)
    }

    private func held(_ place: Int) -> Object? { cluster.held(key, by: primaries[place]) }

    @Test(arguments: [false, true])
    func `a primary that returns alone gets a long queue's writes from hints`(
        restartsFallbacks: Bool
    ) {
        fill(100)
        stop(2)
        for _ in 0..<10 { ask("LPOP big", at: 0) }
        #expect(ask("RPUSH big last", at: 1) == .integer(91))
        cluster.wait(ms: 100)
        for node in 1...5 where restartsFallbacks && !primaries.contains(node) {
            cluster.crash(node, losesPower: false)
            cluster.wait(ms: 200)
            cluster.start(node)
            cluster.wait(ms: 3000)
        }
        stop(0, 1)
        // The delivery of hints is slower than the first command.
        cluster.profile.loadMs = 100
        cluster.start(primaries[2])
        let lengths = (0..<20).map { _ in ask("LLEN big", at: 2) }
        #expect(lengths.allSatisfy { $0 == .integer(91) || $0?.isError == true }, "\(lengths)")
        #expect(ask("LPOP big", at: 2) == .bulk(Array("job10".utf8)))
        #expect(ask("RPOP big", at: 2) == .bulk(Array("last".utf8)))
    }

    @Test func `with two primaries down, hints cost what has changed`() {
        fill(1000)
        stop(1, 2)
        #expect(ask("RPUSH big last", at: 0) == .integer(1001))
        let bytes = cluster.nodes.flatMap(\.disk.hints.values).reduce(0) { $0 + $1.count }
        #expect((100..<1000).contains(bytes))
        start(1, 2)
        #expect(held(1) == held(0) && held(2) == held(0))
        #expect(!cluster.nodes.contains { $0.disk.hasHints })
    }

    @Test func `a wiped replica copies a collection while it is written`() {
        fill(500)
        stop(2)
        cluster.wipe(primaries[2])
        cluster.start(primaries[2])
        for job in 0..<60 { #expect(ask("LPOP big", at: 0) == .bulk(Array("job\(job)".utf8))) }
        cluster.wait(ms: 10_000)
        #expect(held(2)?.cellCount == 440)
    }

    @Test func `a start deletes the pages of a copy that a crash has interrupted`() throws {
        func pages() -> [[UInt8]] {
            cluster[primaries[2]].disk.records.cells.names(ofHead: RecordKey.head(of: key))
        }
        fill(300)
        stop(2)
        cluster.wipe(primaries[2])
        cluster.profile.messageMs = 4
        cluster.start(primaries[2])
        for _ in 0..<20_000 where pages().isEmpty { cluster.wait(ms: 1) }
        cluster.crash(primaries[2], losesPower: false)
        try #require(!pages().isEmpty && cluster[primaries[2]].disk.records[key] == nil)
        cluster.start(primaries[2])
        #expect(pages().isEmpty)
    }

    @Test func `a marker never deletes the pages of a stored head`() throws {
        fill(100)
        let head = RecordKey.head(of: key)
        let record = try #require(held(0)).outline(generation: 7, deltaCount: 0)
        for (generation, deletesPages) in [(UInt64(7), false), (8, true)] {
            let marker = CopyMarker.key(of: RecordKey.cells(ofHead: head, generation: generation))
            #expect(CopyMarker.cleanup(of: marker) { _ in record }.count == (deletesPages ? 2 : 1))
            #expect(CopyMarker.cleanup(of: marker) { _ in Object.invalidRecord }.count == 1)
        }
    }

    @Test(arguments: [0, 1, 40])
    func `a lost page is repaired, and is not taken for a removal`(place: Int) {
        fill(300)
        stop(2)
        cluster[primaries[2]].disk.loseCell(of: key, at: place)
        start(2)
        let first = ask("LPOS big job299", at: 2)
        #expect(first == .integer(299) || first?.isError == true)
        cluster.wait(ms: 10_000)
        #expect(held(2)?.cellCount == 300)
        #expect(ask("LPOS big job299", at: 2) == .integer(299))
    }

    @Test func `a read that meets many expired fields has them removed`() {
        let fields = (0..<50).map { "f\($0)" }
        ask("HSET big live 1 " + fields.map { $0 + " v" }.joined(separator: " "), at: 0)
        ask("HPEXPIRE big 100 FIELDS 50 " + fields.joined(separator: " "), at: 0)
        cluster.wait(ms: 1000)
        #expect(ask("HLEN big", at: 1) == .integer(1))
        cluster.wait(ms: 200)
        #expect((0..<3).map { held($0)?.cellCount } == [1, 1, 1])
    }

    @Test func `a read removes no field whose renewal only one primary has`() {
        let fields = (0..<50).map { "f\($0)" }
        ask("HSET big live 1 " + fields.map { $0 + " v" }.joined(separator: " "), at: 0)
        ask("HPEXPIRE big 30000 FIELDS 50 " + fields.joined(separator: " "), at: 0)
        stop(1, 2)
        cluster.wait(ms: 20_000)
        #expect(ask("HPERSIST big FIELDS 1 f0", at: 0) == .array([.integer(1)]))
        let informed = (1...5).filter { !primaries[1...].contains($0) }
        for node in informed { cluster.stop(node) }
        start(1, 2)
        cluster.wait(ms: 10_000)
        #expect(ask("HLEN big", at: 1) == .integer(1))
        cluster.wait(ms: 200)
        for node in informed { cluster.start(node) }
        cluster.wait(ms: 5000)
        #expect(ask("HGET big f0", at: 1) == .bulk(Array("v".utf8)))
    }

    @Test func `a deleted collection leaves no page`() {
        for count in [20, 300] {
            fill(count)
            for _ in 0..<15 { ask("LPOP big", at: 1) }
            #expect(ask("DEL big", at: 0) == .integer(1))
            cluster.wait(ms: 100)
            #expect(
                cluster.nodes.allSatisfy {
                    $0.disk.records.cells.names(ofHead: RecordKey.head(of: key)).isEmpty
                })
        }
    }

    @Test func `the actors of earlier runs are retired, but not while a replica is down`() {
        for _ in 0..<4 {
            for place in 0..<3 {
                stop(place)
                start(place)
                ask("HINCRBY big n 1", at: place)
            }
        }
        stop(0, 2)
        start(0)
        ask("HINCRBY big n 1", at: 0)
        let actors = held(0)?.context.actorCount
        cluster.wait(ms: 20_000)
        ask("HINCRBY big n 1", at: 0)
        #expect(held(0)?.context.actorCount == actors)
        start(2)
        for _ in 0..<3 {
            for place in 0..<3 { ask("HINCRBY big n 1", at: place) }
            cluster.wait(ms: 20_000)
        }
        #expect(ask("HINCRBY big n 0", at: 1) == .integer(23))
        #expect(held(1)?.context.actorCount == 3)
    }
}
