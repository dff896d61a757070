import MartletCausality
import MartletEssentials
import MartletObjects
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Concurrent values under clients that do as they should not.
@Suite struct SiblingTests {
    private func context(_ reply: Reply?) -> [UInt8] {
        if case .bulk(let bytes)? = reply { return bytes }
        return []
    }

    private func put(_ value: String, _ context: [UInt8], at cluster: Cluster) -> Reply? {
        let words = [Array("DPUT".utf8), Array("k".utf8), context, Array(value.utf8)]
        let number = cluster.submit(words, at: 1)
        // Large ones have their turn later.
        cluster.wait(ms: 2)
        return cluster.clients[number].reply
    }

    @Test func `a blind writer is stopped at 128 siblings, and can go on after reading`() throws {
        let cluster = try Cluster()
        for index in 0..<128 {
            #expect(!context(put("v\(index)", [], at: cluster)).isEmpty)
        }
        let text = "ERR 128 siblings: read them with DGET and write with its context"
        #expect(put("more", [], at: cluster) == .error(text))
        guard case .array(let parts)? = cluster.ask("DGET k", at: 2) else {
            Issue.record("no answer")
            return
        }
        #expect(put("one", context(parts[0]), at: cluster)?.isError == false)
        #expect(cluster.ask("DGET k", at: 3) != nil)
        #expect(cluster.held(ObjectKey(Array("k".utf8)), by: 2)?.entries.count == 1)
        #expect(cluster.violations == [])
    }

    @Test func `siblings end at a bound in bytes, and one value may always be there`() throws {
        var options = Cluster.Options()
        options.cacheBytesMax = 256 << 20
        let cluster = try Cluster(options)
        let value = String(repeating: "v", count: 16 << 20)
        #expect(put(value, [], at: cluster)?.isError == false)
        #expect(put(value, [], at: cluster)?.isError == false)
        let text =
            "ERR \(32 << 20) bytes of siblings: read them with DGET and write with its context"
        #expect(put(value, [], at: cluster) == .error(text))
        guard case .array(let parts)? = cluster.ask("DGET k", at: 2) else {
            Issue.record("no answer")
            return
        }
        #expect(put(value, context(parts[0]), at: cluster)?.isError == false)
        #expect(cluster.violations == [])
    }

    /// A context as a client may make it up: events of one actor with gaps between them.
    private func madeUp(epochMs: UInt64, events: Int) -> [UInt8] {
        var seen = CausalContext()
        let actor = Actor(node: NodeNumber(rawValue: 7), epochMs: epochMs)
        for index in 1...events {
            seen.insert(Dot(actor: actor, counter: UInt64(2 * index)))
        }
        return ContextToken.encode(Sighting(seen), of: Array("k".utf8))
    }

    @Test func `contexts that are made up leave records that can be read`() throws {
        let cluster = try Cluster()
        let text =
            "ERR the causal context has too many gaps: read the key with DGET and write with "
        #expect(
            put("v", madeUp(epochMs: 1, events: 4096), at: cluster) == .error(text + "its context"))
        var taken = 0
        for epochMs in 1...100 as ClosedRange<UInt64> {
            let reply = put("v", madeUp(epochMs: epochMs, events: 100), at: cluster)
            if reply?.isError == false { taken += 1 }
        }
        #expect(taken > 0)
        for node in 1...3 {
            let object = try #require(cluster.held(ObjectKey(Array("k".utf8)), by: node))
            #expect(try Object(decoding: object.encoded()) == object)
            #expect(object.context.exceptions.count <= 256)
        }
        // Who reads what is there can go on from it.
        guard case .array(let parts)? = cluster.ask("DGET k", at: 2) else {
            Issue.record("no answer")
            return
        }
        #expect(put("last", context(parts[0]), at: cluster)?.isError == false)
        #expect(cluster.ask("GET k", at: 3) == .bulk("last"))
    }

    @Test func `a context that goes on beside an unread sibling stays small`() throws {
        let cluster = try Cluster()
        _ = put("unread", [], at: cluster)
        var latest: [UInt8] = []
        for index in 0..<200 {
            latest = context(put("v\(index)", latest, at: cluster))
            #expect(latest.count < 512)
        }
        let object = cluster.held(ObjectKey(Array("k".utf8)), by: 2)
        #expect(object?.entries.count == 2)
        #expect(cluster.ledger.violations == [])
    }
}
