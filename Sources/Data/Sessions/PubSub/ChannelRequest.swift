internal import MartletCommands
internal import MartletRESP

/// What a pub/sub command asks of each node.
///
/// Nodes know only their own subscribers, so every message goes to all of them. A subscription then
/// needs no registration that could be late or lost.
enum ChannelRequest {
    /// The response is the number of receivers.
    case publish(ChannelMessage)
    /// The same without a message. From feature level 4 on.
    case receivers(Subscription)
    /// The response lists those that have subscribers, and match the pattern if there is one.
    case names(ChannelSpec.Kind, pattern: [UInt8]?)
    /// The response has the number of subscribers for each.
    case counts(ChannelSpec.Kind, [[UInt8]])

    // On the wire: this word, the case's name, the kind's number as one byte, and the rest.
    private static let word = Array("martlet.channels".utf8)

    /// The arguments of an `execute` message.
    var words: [[UInt8]] {
        let (name, kind, rest): (String, ChannelSpec.Kind, [[UInt8]]) =
            switch self {
            case .publish(let message):
                ("publish", message.channel.kind, [message.channel.name, message.payload])
            case .receivers(let channel): ("receivers", channel.kind, [channel.name])
            case .names(let kind, let pattern): ("names", kind, pattern.map { [$0] } ?? [])
            case .counts(let kind, let names): ("counts", kind, names)
            }
        return [Self.word, Array(name.utf8), [kind.rawValue]] + rest
    }

    /// Nil for any other request of a peer.
    init?(words: [[UInt8]]) {
        guard words.count >= 3, words[0] == Self.word,
            let kind = words[2].first.flatMap(ChannelSpec.Kind.init)
        else { return nil }
        switch Keyword(words[1]) {
        case "publish" where words.count == 5 && kind != .pattern:
            let channel = Subscription(kind: kind, name: words[3])
            self = .publish(ChannelMessage(channel: channel, payload: words[4]))
        case "receivers" where words.count == 4:
            self = .receivers(Subscription(kind: kind, name: words[3]))
        case "names": self = .names(kind, pattern: words.dropFirst(3).first)
        case "counts": self = .counts(kind, Array(words.dropFirst(3)))
        default: return nil
        }
    }
}
