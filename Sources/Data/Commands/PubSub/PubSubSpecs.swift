/// Where a command's channels are. They begin at its first argument.
public struct ChannelSpec: Sendable {
    public enum Kind: UInt8, Sendable, CaseIterable {
        case channel, pattern, shardChannel
    }

    public enum Action: Sendable { case publish, subscribe, unsubscribe }

    public let kind: Kind
    public let action: Action

    /// The indices of the channels or patterns that the user must be allowed.
    public func checkedIndices(argumentCount: Int) -> Range<Int> {
        switch action {
        case .publish: 1..<max(1, min(2, argumentCount))
        case .subscribe: 1..<max(1, argumentCount)
        case .unsubscribe: 1..<1
        }
    }

    /// What `COMMAND INFO` shows, so that cluster clients route a shard channel like a key.
    var routing: [KeySpec] {
        guard kind == .shardChannel else { return [] }
        return [KeySpec(from: 1, last: action == .publish ? 0 : -1, step: 1, .notKey)]
    }
}

/// Publishing, subscribing, and `PUBSUB`.
enum PubSubSpecs {
    static let all: [CommandSpec] = [
        spec("publish", .channel, .publish, "2.0.0", "Send a message to a channel's subscribers"),
        spec("subscribe", .channel, .subscribe, "2.0.0", "Receive the messages of channels"),
        spec("unsubscribe", .channel, .unsubscribe, "2.0.0", "Unsubscribe from channels"),
        spec(
            "psubscribe", .pattern, .subscribe, "2.0.0",
            "Receive the messages of all channels that match patterns"),
        spec("punsubscribe", .pattern, .unsubscribe, "2.0.0", "Unsubscribe from patterns"),
        spec(
            "spublish", .shardChannel, .publish, "7.0.0",
            "Send a message to a shard channel's subscribers"),
        spec(
            "ssubscribe", .shardChannel, .subscribe, "7.0.0",
            "Receive the messages of shard channels"),
        spec(
            "sunsubscribe", .shardChannel, .unsubscribe, "7.0.0",
            "Unsubscribe from shard channels"),
        CommandSpec(
            "pubsub", arity: -2, group: .pubsub, since: "2.8.0", flags: [], categories: [.slow],
            complexity: "Depends on subcommand.", summary: "A container for Pub/Sub commands",
            subcommands: [
                query("channels", arity: -2, "2.8.0", "List the channels that have subscribers"),
                query("numsub", arity: -2, "2.8.0", "Count the subscribers of channels"),
                query("numpat", arity: 2, "2.8.0", "Count the patterns that have subscribers"),
                query(
                    "shardchannels", arity: -2, "7.0.0",
                    "List the shard channels that have subscribers"),
                query("shardnumsub", arity: -2, "7.0.0", "Count the subscribers of shard channels"),
                CommandSpec(
                    "pubsub|help", arity: 2, group: .pubsub, since: "6.2.0",
                    flags: [.loading, .stale], categories: [.slow], complexity: "O(1)",
                    summary: "Show helpful text about the different subcommands",
                    run: .help("PUBSUB", help)),
            ]),
    ]

    private static func spec(
        _ name: String, _ kind: ChannelSpec.Kind, _ action: ChannelSpec.Action, _ since: String,
        _ summary: String
    ) -> CommandSpec {
        let publishes = action == .publish
        return CommandSpec(
            name, arity: publishes ? 3 : action == .subscribe ? -2 : -1, group: .pubsub,
            since: since, flags: [.pubsub, .loading, .stale, publishes ? .fast : .noscript],
            categories: [.pubsub, publishes ? .fast : .slow],
            channels: ChannelSpec(kind: kind, action: action),
            complexity: publishes ? "O(1) per node, pattern and receiver" : "O(1) per subscription",
            summary: summary, run: .sessionAlone)
    }

    private static func query(_ name: String, arity: Int, _ since: String, _ summary: String)
        -> CommandSpec
    {
        CommandSpec(
            "pubsub|" + name, arity: arity, group: .pubsub, since: since,
            flags: [.pubsub, .loading, .stale], categories: [.pubsub, .slow],
            complexity: "O(1) per node and channel", summary: summary)
    }

    private static let help = """
        CHANNELS [<pattern>]
            List the channels that have subscribers, or those that match <pattern>.
        NUMPAT
            Count the distinct patterns that have subscribers.
        NUMSUB [<channel> ...]
            Count the subscribers of each channel, without those of patterns.
        SHARDCHANNELS [<pattern>]
            Like CHANNELS, for shard channels.
        SHARDNUMSUB [<shardchannel> ...]
            Like NUMSUB, for shard channels.
        """
}

extension CommandID {
    public static let publish = CommandID(named: "publish")
    public static let subscribe = CommandID(named: "subscribe")
    public static let unsubscribe = CommandID(named: "unsubscribe")
    public static let patternSubscribe = CommandID(named: "psubscribe")
    public static let patternUnsubscribe = CommandID(named: "punsubscribe")
    public static let shardPublish = CommandID(named: "spublish")
    public static let shardSubscribe = CommandID(named: "ssubscribe")
    public static let shardUnsubscribe = CommandID(named: "sunsubscribe")
    public static let pubsubChannels = CommandID(named: "pubsub|channels")
    public static let pubsubNumSub = CommandID(named: "pubsub|numsub")
    public static let pubsubNumPat = CommandID(named: "pubsub|numpat")
    public static let pubsubShardChannels = CommandID(named: "pubsub|shardchannels")
    public static let pubsubShardNumSub = CommandID(named: "pubsub|shardnumsub")

    public var publishes: Bool { self == .publish || self == .shardPublish }

    /// Whether it subscribes or unsubscribes, and so has a reply for each channel.
    public var changesSubscriptions: Bool {
        CommandTable.spec(self).channels.map { $0.action != .publish } ?? false
    }
}
