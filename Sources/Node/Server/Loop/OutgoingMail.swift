internal import MartletPlatform

/// Gathers a pass's requests and responses for other shards, so that a shard costs one lock and
/// one wake-up instead of one per message.
///
/// Messages for one shard keep their order. What is sent straight to its mailbox may overtake them.
/// Confined to its loop.
struct OutgoingMail {
    /// So many are sent at once, so that the other shard can work during a long pass.
    private static let batchMax = 256

    private let mailboxes: [Mailbox<ShardMessage>]
    private var gathered: [[ShardMessage]]
    /// The shards with gathered messages; some more than once.
    private var targets: [Int] = []
    private(set) var sentCount: UInt64 = 0

    init(_ mailboxes: [Mailbox<ShardMessage>]) {
        self.mailboxes = mailboxes
        gathered = mailboxes.map { _ in [] }
    }

    /// Messages that wait for a shard, here and in its mailbox.
    mutating func backlog(of shard: Int) -> Int { gathered[shard].count + mailboxes[shard].count }

    mutating func send(_ message: consuming ShardMessage, to shard: Int) {
        sentCount += 1
        if gathered[shard].isEmpty { targets.append(shard) }
        gathered[shard].append(message)
        if gathered[shard].count >= Self.batchMax { mailboxes[shard].send(all: &gathered[shard]) }
    }

    mutating func flush() {
        while let shard = targets.popLast() { mailboxes[shard].send(all: &gathered[shard]) }
    }
}
