internal import MartletEssentials
internal import MartletMembership
internal import MartletPlatform
internal import MartletRESP
internal import MartletSessions
internal import MartletSettings
internal import MartletStorage

/// What a command needs of every node's process. The response is OK or an error. Between nodes from
/// feature level 4 on.
enum NodeRequest: Sendable {
    /// Syncs the write-ahead log.
    case sync
    /// Sets and stores `notify-keyspace-events`.
    case keyEvents(String)

    // On the wire: one of these words, and the value if there is one.
    private static let syncWord = Array("martlet.sync".utf8)
    private static let keyEventsWord = Array("martlet.events".utf8)

    private var words: [[UInt8]] {
        switch self {
        case .sync: [Self.syncWord]
        case .keyEvents(let letters): [Self.keyEventsWord, Array(letters.utf8)]
        }
    }

    /// Nil for any other request of a peer.
    init?(words: [[UInt8]]) {
        switch words.first {
        case Self.syncWord: self = .sync
        case Self.keyEventsWord where words.count == 2:
            self = .keyEvents(String(decoding: words[1], as: UTF8.self))
        default: return nil
        }
    }

    /// Has this node and then all reachable members carry it out. Its own response comes first.
    func broadcast(from desk: ClientDesk, _ node: NodeServices, done: @escaping ([Reply]) -> Void) {
        serve(on: desk, node) { own in

            desk.askMembers(words) { done([own] + $0.replies) }
        }
    }

    func serve(on desk: ClientDesk, _ node: NodeServices, done: @escaping (Reply) -> Void) {
        let finish = desk.resuming { reply in
            guard case .keyEvents = self else { return done(reply) }
            desk.announcer.refreshLoops { done(reply) }
        }
        // It has one thread, so an older value never overwrites a newer one.
        guard !node.scriptWriter.submit({ finish(perform(on: node)) }) else { return }
        finish(.error("OVERLOADED", .notDone, "the disk I/O queue is full"))
    }

    private func perform(on node: NodeServices) -> Reply {
        switch self {
        case .sync:
            do { try node.storage.sync() } catch { node.fail(error.description) }
        case .keyEvents(let letters):
            do {
                try node.configuration.set([(KeyEventSetting.name, letters)])
                try node.keyEvents.save()
            } catch {
                return .error("ERR", .partlyDone, "the setting was not stored: \(error)")
            }
        }
        return .ok
    }
}
