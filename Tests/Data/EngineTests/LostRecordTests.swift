import MartletAntiEntropy
import MartletCausality
import MartletCommands
import MartletEssentials
import MartletMembership
import MartletObjects
import MartletPeerProtocol
import MartletPlacement
import MartletRecords
import Testing

@testable import MartletEngine

/// A record that the disk has lost while its object is still cached.
@Suite struct LostRecordTests {
    private let key = ObjectKey(Array("k".utf8))

    private func write(_ counter: UInt64, to replica: inout Replica) {
        var object = Object()
        let actor = Actor(node: NodeNumber(rawValue: 2), epochMs: 900)
        for number in 1...counter {
            object.write(
                .assign([UInt8(number)], deadline: .remove),
                dot: Dot(actor: actor, counter: number), stamp: Timestamp(rawValue: number),
                nowMs: 0)
        }
        replica.receive(
            .write(id: counter, key: PeerKey(key), wantsDurability: false, record: object.encoded())
        )
    }

    /// Answers the next scan, if one is requested.
    private func scan(finding records: [Record], _ replica: inout Replica) -> Bool {
        replica.wait(ms: 20)
        replica.commit()
        guard !replica.hintScans.isEmpty else { return false }
        replica.failHintScan(.chunk(records, next: nil))
        return true
    }

    @Test func `slots that are added during the walk do not end it early`() throws {
        let partitioning = try Replica().topology.partitioning
        var cache = ObjectCache(bytesMax: 1 << 20)
        var doubtful = StaleEntries()
        _ = cache.insert(key, Object(), writtenBatch: 0)
        doubtful.sweep(100, partitioning, &cache)
        doubtful.add(partitioning.partition(of: key.position), upTo: 1, cache)
        for index in 0..<1000 {
            _ = cache.insert(ObjectKey(Array("other\(index)".utf8)), Object(), writtenBatch: 0)
        }
        for _ in 0..<100 where !doubtful.isEmpty { doubtful.sweep(100, partitioning, &cache) }
        let slot = cache.find(key)
        #expect(doubtful.isEmpty && slot == nil)
    }

    /// A count has taken the record out of the tree; the write must not subtract it once more.
    @Test(arguments: [false, true])
    func `overwriting it leaves the tree equal to the disk`(isPinned: Bool) throws {
        var replica = try Replica()
        replica.openLinks()
        let partition = replica.topology.partitioning.partition(of: key.position)
        write(1, to: &replica)
        replica.load()
        replica.commit()
        if isPinned { replica.request("k", r: 2, timeoutMs: 1000) }
        replica.apply(.corruptionFound([partition], keys: []))
        let wasCounted = scan(finding: [], &replica)
        try #require(wasCounted)
        if isPinned { replica.wait(ms: 50) }
        write(2, to: &replica)
        replica.commit()
        try #require(replica.stored == 2)
        let record = Record(key: RecordKey.head(of: key), value: replica.records[1])
        for _ in 0..<3 { _ = scan(finding: [record], &replica) }
        var expected = KeySum.zero
        expected.replace(.none, with: Object.digest(of: record), at: key.position)
        #expect(replica.plane.store.trees[partition, nil]?.total == expected)
    }
}
