internal import MartletCommands
internal import MartletEngine
internal import MartletLogging
internal import MartletMembership
internal import MartletPlatform
internal import MartletRESP
internal import MartletSessions
internal import MartletSettings

extension NodeServices: ClientServices {
    var clusterTimeUs: UInt64 { clock.nowUs() }
    /// The time that TTLs are compared with: see `Topology.follower`.
    var ttlClockMs: UInt64 { reachability.current.topology.isFollowing ? 0 : clock.nowMs() }

    var sessionState: SharedSessionState { access.sessionState }
    var clientTotals: any ClientTotals { clients }
    var keyEventClasses: KeyEventClasses { configuration.current.keyEventClasses }

    func onDesk(_ loop: Int, _ work: @escaping @Sendable (ClientDesk) -> Void) {
        mailboxes[loop].send(.call { host in if let shard = host.shard { work(shard.clients) } })
    }

    func saveScripts(done: @escaping @Sendable (Bool) -> Void) { scripts.save(done: done) }

    func passwordDigest(_ password: [UInt8]) -> [UInt8] { Cryptography.sha256(password) }

    func secureRandomBytes(count: Int) -> [UInt8] { Cryptography.secureRandomBytes(count: count) }

    func loginPauseSeconds(for address: String, nowNs: UInt64) -> UInt64? {
        logins.pauseSeconds(for: address, nowNs: nowNs)
    }

    func noteWrongLogin(_ guess: [UInt8], from address: String, nowNs: UInt64) -> UInt64 {
        logins.noteWrong(guess, from: address, nowNs: nowNs)
    }

    private static let tooManyClients = Array("-ERR max number of clients reached\r\n".utf8)

    /// A place for who connects, before anything is made for him; nil when he had to be sent away.
    func seat(for socket: AcceptedSocket) -> ClientSeat? {
        let clientsMax = descriptors.clientsMax
        if let seat = clients.add(max: clientsMax) { return seat }
        socket.refuse(Self.tooManyClients)
        log.warn(
            "connection refused: maxclients reached",
            ["clients_max": .integer(clientsMax)])
        return nil
    }
}
