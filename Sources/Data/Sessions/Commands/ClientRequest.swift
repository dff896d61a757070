internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletRESP

/// A request about one client, which may be another node's. The response is 1 if it was carried
/// out, and 0 if there is no such client. Between nodes from feature level 4 on.
struct ClientRequest: Sendable {
    /// On the wire.
    enum Action: String, Sendable {
        /// The arguments are a whole `CLIENT KILL`.
        case kill
        /// The same for all clients that match. The ID is the sender's, and the response a count.
        case killMatching
        /// With the error that is its argument, or else as by a timeout.
        case unblock
        /// A tracking client redirects to it. The response has its loop and its index.
        case attach
        /// The arguments are that loop and index, and the keys; none for all keys.
        case invalidate
    }

    // On the wire: this word, the action, the ID in decimal, and the arguments.
    private static let word = Array("martlet.client".utf8)

    let action: Action
    let id: Int64
    var arguments: [[UInt8]] = []

    var words: [[UInt8]] {
        [Self.word, Array(action.rawValue.utf8), [UInt8](decimal: id)] + arguments
    }

    /// Carries it out on the client's node.
    func send(from desk: ClientDesk, done: @escaping (Reply) -> Void) {
        guard let node = desk.otherNode(ofClient: id) else {
            return serve(on: desk, isRemote: false, done: done)
        }
        desk.ask(node, words, timeoutMs: UInt64(desk.configuration.requestTimeoutMs)) {
            done(
                $0
                    ?? .error(
                        "ERR", .unknown, "node \(node), which has that client, is not responding"))
        }
    }

    func serve(on desk: ClientDesk, isRemote: Bool, done: @escaping (Reply) -> Void) {
        let done = desk.resuming(done)
        guard action != .killMatching else { return killMatching(on: desk, done: done) }
        desk.node.gather(origin: desk.index) { desk in
            client(on: desk).flatMap { apply(to: $0, isRemote: isRemote) }
        } done: { _, replies in
            done(replies.compactMap(\.self).first ?? .integer(0))
        }
    }

    private func killMatching(on desk: ClientDesk, done: @escaping @Sendable (Reply) -> Void) {
        // A node that does not know the user has none of its clients.
        guard let filter = try? ClientFilter(killArguments: arguments, own: id, users: desk.users)
        else { return done(.integer(0)) }
        desk.node.gather(origin: desk.index, { $0.sessions.close(filter, except: id) }) {
            done(.integer(Int64($1.reduce(0, +))))
        }
    }

    private func client(on desk: ClientDesk) -> ClientSession? {
        guard action == .invalidate else { return desk.sessions.all.first { $0.info.id == id } }
        let place = arguments.prefix(2).compactMap {
            Int64(decimal: $0).flatMap(UInt32.init(exactly:))
        }
        guard place.count == 2, place[0] == desk.index else { return nil }
        return desk.session(
            at: SessionTracking.Target(id: id, loop: desk.index, index: Int(place[1])))
    }

    private func apply(to session: ClientSession, isRemote: Bool) -> Reply? {
        switch action {
        case .kill, .killMatching:
            let filter = try? ClientFilter(
                killArguments: arguments, own: 0, users: session.desk.users)
            guard filter?.matches(session) == true else { return nil }
            session.close()
        case .unblock:
            let error = arguments.first.map { Reply.error(String(decoding: $0, as: UTF8.self)) }
            if let read = session.changeRead, read.isWaiting {
                read.unblock(error: error)
            } else {
                guard let blocked = session.blocked else { return nil }
                blocked.stop(with: error ?? .nullArray)
            }
        case .attach:
            if isRemote { session.isRemoteRedirectTarget = true }
            return .array([session.desk.index, session.index].map { .integer(Int64($0)) })
        case .invalidate:
            // After a restart, the ID may be another client's.
            guard session.isRemoteRedirectTarget else { return nil }
            let keys = arguments.dropFirst(2).map { Reply.bulk($0) }
            session.push(invalidating: [keys.isEmpty ? .null : .array(keys)], isRedirected: true)
        }
        return .integer(1)
    }
}

extension ClientRequest {
    /// Nil for any other request of a peer.
    init?(words: [[UInt8]]) {
        guard words.count >= 3, words[0] == Self.word, let id = Int64(decimal: words[2]),
            let action = Action(rawValue: String(decoding: words[1], as: UTF8.self))
        else { return nil }
        self.init(action: action, id: id, arguments: Array(words[3...]))
    }
}

extension ClientDesk {
    /// Nil unless the ID belongs to another member that can be asked about it.
    func otherNode(ofClient id: Int64) -> NodeNumber? {
        guard let node = ClientID.node(of: id), node != host.number,
            host.topology.member(node) != nil
        else { return nil }
        return node
    }
}
