import MartletCausality
import MartletEssentials
import MartletMembership
import MartletObjects
import MartletPeerProtocol
import MartletPlacement
import MartletRecords
import Testing

@testable import MartletEngine

/// Three hints arrive, and the disk has not yet returned their keys' local copies.
@Suite struct ReadAheadTests {
    private var replica: Replica
    private let keys = (0..<3).map { ObjectKey(Array("{a}\($0)".utf8)) }
        .sorted { $0.position < $1.position }

    private static func record(by node: UInt16, size: Int = 1) -> [UInt8] {
        let actor = MartletCausality.Actor(node: NodeNumber(rawValue: node), epochMs: 1)
        var object = Object()
        object.write(
            .assign(Array(repeating: 1, count: size), deadline: .remove),
            dot: Dot(actor: actor, counter: 1), stamp: .zero, nowMs: 0)
        return object.encoded()
    }

    init() throws {
        replica = try Replica()
        let entries = keys.map { HandoffEntry(key: PeerKey($0), record: Self.record(by: 2)) }
        replica.receive(.handoff(id: 7, entries: entries))
        try #require(replica.loads.count == 1)
    }

    @Test mutating func `one read serves the whole chunk`() throws {
        replica.load(all: [nil, Self.record(by: 3), nil])
        #expect(replica.loads.isEmpty)
        #expect(try replica.records.map { try Object(decoding: $0).entries.count } == [1, 2, 1])
        replica.commit()
        #expect(replica.plane.store.cache.count == 0)
    }

    @Test(arguments: [[nil], [nil, [0], nil]] as [[[UInt8]?]])
    mutating func `a key that is left out or corrupt is loaded alone`(values: [[UInt8]?]) {
        replica.load(all: values)
        #expect(replica.stored == 1)
        #expect(replica.loads.map(\.key) == [keys[1]])
    }

    @Test mutating func `a failed read proves no absence`() {
        replica.failLoad()
        #expect(replica.stored == 0)
        #expect(replica.loads.map(\.key) == [keys[0]])
    }

    @Test mutating func `a key that was written and evicted meanwhile is read again`() {
        replica.receive(
            .write(
                id: 1, key: PeerKey(keys[0]), wantsDurability: false,
                record: Self.record(by: 3, size: 2 << 20), patienceMs: 1000))
        replica.load(all: [nil], at: 1)
        replica.commit()
        replica.wait(ms: 50)
        #expect(replica.plane.store.cache.count == 0)
        replica.load(all: [nil, nil, nil])
        #expect(replica.stored == 1)
        #expect(replica.loads.map(\.key) == [keys[0]])
    }

    @Test mutating func `records that were read before a flush are not cached`() throws {
        try replica.adopt(.flush(stamp: 1 << 16))
        replica.commit()
        replica.load(all: keys.map { _ in Self.record(by: 3) })
        #expect(replica.plane.store.cache.count == 0)
    }
}
