internal import MartletPeerProtocol

/// The first message on a connection of a node with several shards: which of them has opened it.
/// The other side moves the connection to the loop that has that shard's keys, which saves every
/// request two hand-overs between threads.
///
/// On the wire, as a `PeerMessage.control` of three bytes: 42, which shares the space of
/// `ControlMessage`'s kinds, the shard, and the number of shards.
struct ShardNotice {
    private static let kind: UInt8 = 42

    let shard: Int
    let shardCount: Int

    init(shard: Int, of shardCount: Int) {
        self.shard = shard
        self.shardCount = shardCount
    }

    init?(_ bytes: [UInt8]) {
        guard bytes.count == 3, bytes[0] == Self.kind, bytes[1] < bytes[2] else { return nil }
        self.init(shard: Int(bytes[1]), of: Int(bytes[2]))
    }

    var frame: [UInt8] {
        var writer = PeerFrameWriter()
        writer.append(.control([Self.kind, UInt8(shard), UInt8(shardCount)]))
        return writer.take(header: PeerFrameHeader(epoch: 0))
    }

    /// Which of so many shards has most of the sender's keys: see `Partitioning.shard`. It has all
    /// of them if their number divides the sender's.
    func counterpart(among count: Int) -> Int { shard % count }
}
