internal import MartletCommands
internal import MartletRESP

/// A channel, pattern or shard channel that a client listens to.
struct Subscription: Hashable, Sendable {
    let kind: ChannelSpec.Kind
    let name: [UInt8]
    /// The sentinel port has channels of its own, so that `*` matches no message of an application.
    var isOnSentinelPort = false

    /// About the memory that it takes in the session, its loop and the node. A parsed pattern
    /// is much larger than its text.
    var size: Int { name.count * (kind == .pattern ? 32 : 1) + 256 }

    /// What a subscriber is sent.
    func push(of message: ChannelMessage) -> Reply {
        let body: [Reply] = [.bulk(message.channel.name), .bulk(message.payload)]
        return switch kind {
        case .channel: .push([.bulk("message")] + body)
        case .pattern: .push([.bulk("pmessage"), .bulk(name)] + body)
        case .shardChannel: .push([.bulk("smessage")] + body)
        }
    }
}

struct ChannelMessage: Sendable {
    /// Never a pattern.
    let channel: Subscription
    let payload: [UInt8]
}

/// One client's subscriptions.
struct SessionSubscriptions {
    static let countMax = 1 << 16

    private(set) var all: Set<Subscription> = []
    private var counts = [0, 0, 0]
    private(set) var bytes = 0
    /// Since when the client has had any.
    var sinceNs: UInt64 = 0

    var isEmpty: Bool { all.isEmpty }

    func count(of kind: ChannelSpec.Kind) -> Int { counts[Int(kind.rawValue)] }

    /// The number in a confirmation. As in Redis, shard channels are counted apart.
    func confirmedCount(for kind: ChannelSpec.Kind) -> Int {
        kind == .shardChannel ? count(of: kind) : count(of: .channel) + count(of: .pattern)
    }

    /// Returns whether it is new.
    mutating func insert(_ subscription: Subscription) -> Bool {
        guard all.insert(subscription).inserted else { return false }
        counts[Int(subscription.kind.rawValue)] += 1
        bytes += subscription.size
        return true
    }

    /// Returns whether it was there.
    mutating func remove(_ subscription: Subscription) -> Bool {
        guard all.remove(subscription) != nil else { return false }
        counts[Int(subscription.kind.rawValue)] -= 1
        bytes -= subscription.size
        return true
    }
}
