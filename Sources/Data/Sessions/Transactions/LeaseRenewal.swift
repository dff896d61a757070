internal import MartletEngineInterface
internal import MartletEssentials

/// Tells every shard that a transaction is still running.
///
/// It is sent once a second and only for slow transactions, so its cost does not depend on the
/// number of their keys.
struct LeaseRenewal: Sendable {
    static let ageNsMin: UInt64 = 500_000_000
    // On the wire: this word, and the ID followed by the lease (4 bytes, little-endian).
    private static let word = Array("martlet.renew".utf8)

    let id: TransactionID
    let ms: UInt32

    func broadcast(from desk: ClientDesk) {
        var bytes: [UInt8] = []
        id.encode(into: &bytes)
        bytes.appendLittleEndian(ms)
        desk.askMembers([Self.word, bytes], otherRegions: .notified) { _ in }
        apply(on: desk.node)
    }

    func apply(on node: any ClientServices) {
        for loop in 0..<node.shardCount {
            node.onDesk(loop) { $0.host.instruct(.leaseRenewed(id, ms: ms)) }
        }
    }
}

extension LeaseRenewal {
    /// Nil for any other request of a peer.
    init?(words: [[UInt8]]) {
        guard words.count == 2, words[0] == Self.word else { return nil }
        var reader = ByteReader(words[1])
        guard let id = try? TransactionID(from: &reader),
            let ms = try? reader.readLittleEndian(UInt32.self)
        else { return nil }
        self.init(id: id, ms: ms)
    }
}
