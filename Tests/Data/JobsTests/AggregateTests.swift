import MartletCommands
import MartletEssentials
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletJobs

private func spec(_ text: String, user: JobUser = JobUser(name: [])) throws -> JobSpec {
    let words = text.split(separator: " ").map { Array($0.utf8) }
    return try JobSpec(words, by: user, in: .zero, startMs: 1000)
}

private func row(_ key: String, size: Int) throws -> JobPage.Row {
    let facts = KeyFacts(.array([.bulk("string"), .integer(Int64(size)), .null, .null]))
    return JobPage.Row(key: ObjectKey(Array(key.utf8)), facts: try #require(facts))
}

@Suite struct AggregateTests {
    @Test(arguments: [10, 20_000])
    func `parts add up to the whole in any order`(prefixes: Int) throws {
        var random = SeededRandom(seed: 1)
        let spec = try spec("AGGREGATE TOP 20 GROUP :")
        let rows = try (0..<12_000).map {
            try row(
                "\(Int.random(in: 0..<prefixes, using: &random)):\($0)",
                size: Int.random(in: 0..<500, using: &random))
        }
        let whole = Aggregate(rows, spec)
        var sum = Aggregate()
        for start in stride(from: 0, to: rows.count, by: 3000).shuffled(using: &random) {
            var page = PageResult(next: nil)
            page.aggregate = Aggregate(rows[start..<start + 3000], spec)
            guard case .bulk(let bytes) = page.reply else { throw DecodingError.invalid("reply") }
            sum.add(try PageResult(decoding: bytes).aggregate, spec)
        }
        #expect(sum == whole)
        #expect(
            whole.top.map { Int($0.value) } == Array(rows.map(\.facts.size).sorted(by: >)[..<20]))
        #expect(whole.prefixes.all.count <= Groups.countMax)
        #expect(whole.prefixes.nameSize == (prefixes == 10 ? 128 : 3))
        #expect(whole.prefixes.all.reduce(0) { $0 + $1.totals.keys } == rows.count)
    }

    @Test func `a prefix ends at a delimiter`() {
        let prefixes = ["a:b:c:d", "a:b", "ab", ":"].map {
            String(
                decoding: Groups.prefix(of: Array($0.utf8), delimiter: 0x3A, depth: 2),
                as: UTF8.self)
        }
        #expect(prefixes == ["a:b:", "a:", "", ":"])
    }

    @Test(arguments: [
        "AGGREGATE TOP 1001", "AGGREGATE TYPE blob", "AGGREGATE GROUP ab", "AGGREGATE MINTTL -1",
        "AGGREGATE DB 16", "AGGREGATE MATCH", "AGGREGATE DRYRUN", "DELETE * FAST",
        "DELETE * MATCH a",
        "EXPIRE * 0", "EXPIRE * 99999999999999999", "MAPREDUCE a",
    ])
    func `bad arguments are refused`(text: String) {
        #expect(throws: CommandFailure.self) { try spec(text) }
    }

    @Test func `a request keeps its user's limits, and a damaged one does not crash`() throws {
        let user = JobUser(name: [], keys: [Glob("a*")], commands: ["get"])
        let check = PageRequest.Check(share: 7, digests: Array(1...64))
        let positions = Position(rawValue: 1)...Position(rawValue: 9)
        let words = PageRequest(try spec("AGGREGATE", user: user), positions, check: check).words
        let request = try PageRequest(words: words)
        #expect(request.spec.user == user && request.positions == positions)
        #expect(request.check?.digests == check.digests)
        for size in words[2].indices {
            var cut = words
            cut[2].removeSubrange(size...)
            #expect(throws: DecodingError.self) { try PageRequest(words: cut) }
        }
    }
}

@Suite struct HotKeySketchTests {
    @Test func `it finds the few hot keys among many, and forgets them`() throws {
        var (sketch, random) = (HotKeySketch(seed: 1), SeededRandom(seed: 2))
        let (read, write) = (Operation("GET"), Operation("INCR"))
        var samples = 0
        for _ in 0..<20 {
            for _ in 0..<50_000 where sketch.isDue() {
                let draw = Int.random(in: 0..<100, using: &random)
                let name = draw < 10 ? "read" : draw < 14 ? "written" : "\(random.next())"
                sketch.sample(
                    draw < 10 || draw > 50 ? read : write, on: ObjectKey(Array(name.utf8)))
                samples += 1
            }
            sketch.secondPassed()
        }
        let hot = try #require(HotKeys(response: sketch.hotKeys.response)).entries
        #expect(hot.prefix(2).map(\.key.bytes) == [Array("read".utf8), Array("written".utf8)])
        #expect(hot.prefix(2).map(\.isWrite) == [false, true])
        #expect(3500...6000 ~= hot[0].rate && 1200...2500 ~= hot[1].rate)
        #expect(samples < 10_000)
        for _ in 0..<300 { sketch.secondPassed() }
        #expect(sketch.hotKeys.entries == [])
    }
}
