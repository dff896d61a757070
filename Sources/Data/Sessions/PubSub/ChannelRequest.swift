internal import MartletCommands
internal import MartletEssentials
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
    /// That node has missed messages, the last of them so long ago. From feature level 7 on.
    case gap(MessageGap, NodeNumber, ageNs: UInt64)

    // On the wire: this word, the case's name, the kind's number as one byte, and the rest. A gap
    // has the node (2), the age (8; both little-endian) and flags (1 for all channels, 2 for
    // keyspace notifications) in one word, and then each channel's kind and name in one.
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
            case .gap(let gap, let node, let ageNs):
                ("gap", .channel, Self.words(of: gap, node, ageNs: ageNs))
            }
        return [Self.word, Array(name.utf8), [kind.rawValue]] + rest
    }

    private static func words(of gap: MessageGap, _ node: NodeNumber, ageNs: UInt64) -> [[UInt8]] {
        var head: [UInt8] = []
        head.appendLittleEndian(node.rawValue)
        head.appendLittleEndian(ageNs)
        head.append((gap.channels == nil ? 1 : 0) | (gap.hasKeyEvents ? 2 : 0))
        return [head] + (gap.channels ?? []).map { [$0.kind.rawValue] + $0.name }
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
        case "gap" where words.count > 3:
            var head = ByteReader(words[3])
            guard let node = try? head.readLittleEndian(UInt16.self),
                let ageNs = try? head.readLittleEndian(UInt64.self),
                let flags = try? head.readByte()
            else { return nil }
            let channels = words.dropFirst(4).compactMap { word in
                word.first.flatMap(ChannelSpec.Kind.init).map {
                    Subscription(kind: $0, name: Array(word.dropFirst()))
                }
            }
            let gap = MessageGap(
                channels: flags & 1 == 0 ? channels : nil, hasKeyEvents: flags & 2 != 0)
            self = .gap(gap, NodeNumber(rawValue: node), ageNs: ageNs)
        default: return nil
        }
    }
}
