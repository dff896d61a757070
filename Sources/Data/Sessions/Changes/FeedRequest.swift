internal import MartletCommands
internal import MartletEngineInterface
internal import MartletRESP

/// What nodes exchange for keyspace notifications and client tracking.
enum FeedRequest {
    /// A `KeyChange` as other nodes get it.
    struct Change {
        let key: [UInt8]
        let database: UInt8
        let events: [[UInt8]]
    }

    /// The sender's lease. The response is 1 if it has been sent every invalidation, and else 0.
    case interest(FeedInterest)
    /// The classes say on which kinds of channel the events are published.
    case changes(KeyEventClasses, [Change])
    /// The sender begins to delete a database.
    case flush

    // On the wire: this word, the case's name, and the classes in two bytes, low first, with a
    // third that is 1 for tracking. Each change adds its key, and its database's number as one byte
    // followed by its events with spaces between them.
    private static let word = Array("martlet.feed".utf8)
    private static let space = UInt8(ascii: " ")

    /// The arguments of an `execute` message.
    var words: [[UInt8]] {
        func head(_ name: String, _ classes: KeyEventClasses, tracks: Bool = false) -> [[UInt8]] {
            let bits = classes.rawValue
            let flags = [UInt8(bits & 0xFF), UInt8(bits >> 8), tracks ? 1 : 0]
            return [Self.word, Array(name.utf8), flags]
        }
        switch self {
        case .interest(let interest):
            return head("interest", interest.events, tracks: interest.tracks)
        case .flush: return head("flush", [])
        case .changes(let classes, let changes):
            return head("changes", classes)
                + changes.flatMap {
                    [$0.key, [$0.database] + $0.events.joined(separator: [Self.space])]
                }
        }
    }

    /// Nil for any other request of a peer.
    init?(words: [[UInt8]]) {
        guard words.count >= 3, words[0] == Self.word, words[2].count >= 3 else { return nil }
        let classes = KeyEventClasses(rawValue: UInt16(words[2][0]) | UInt16(words[2][1]) << 8)
        switch Keyword(words[1]) {
        case "interest": self = .interest(FeedInterest(events: classes, tracks: words[2][2] == 1))
        case "flush": self = .flush
        case "changes":
            var changes: [Change] = []
            for index in stride(from: 4, to: words.count, by: 2) {
                guard let database = words[index].first else { return nil }
                let events = words[index].dropFirst().split(separator: Self.space).map(Array.init)
                changes.append(Change(key: words[index - 1], database: database, events: events))
            }
            self = .changes(classes, changes)
        default: return nil
        }
    }
}
