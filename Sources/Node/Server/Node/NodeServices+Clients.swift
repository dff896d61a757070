internal import MartletEngine
internal import MartletLogging
internal import MartletPlatform
internal import MartletRESP

extension NodeServices: ClientServices {
    var clusterTimeUs: UInt64 { clock.nowUs() }

    func answer(_ number: UInt64, _ reply: Reply) {
        mailboxes[RequestNumber(rawValue: number).loop].send(.reply(number, reply))
    }

    func onDesk(_ loop: Int, _ work: @escaping @Sendable (ClientDesk) -> Void) {
        mailboxes[loop].send(.call { host in if let shard = host.shard { work(shard.clients) } })
    }

    func gather<Part: Sendable>(
        origin: Int, _ collect: @escaping @Sendable (ClientDesk) -> Part,
        done: @escaping @Sendable (ClientDesk, [Part]) -> Void
    ) {
        gather(origin: origin, { (shard: Shard) in collect(shard.clients) }) { host, parts in
            if let shard = host.shard { done(shard.clients, parts) }
        }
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
