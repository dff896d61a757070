internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletRESP
internal import MartletRecords

/// Commands on keys that the shard itself has carried out, as a client would.
///
/// Their time-outs are those of all commands, so each is answered. Confined to its shard.
final class OwnRequests {
    private var waiting: [UInt32: (Reply) -> Void] = [:]
    private var lastSequence: UInt32 = 0

    func start(
        _ operation: MartletCommands.Operation, on key: ObjectKey,
        _ consistency: Consistency, _ desk: ClientDesk, done: @escaping (Reply) -> Void
    ) {
        lastSequence &+= 1
        let number = RequestNumber(
            loop: desk.index, session: RequestNumber.ownSession, sequence: lastSequence)
        waiting[lastSequence] = done
        desk.host.submit(
            Request(
                origin: .client(number.rawValue), key: key, operation: operation,
                consistency: consistency))
    }

    func complete(_ number: RequestNumber, _ reply: Reply) {
        waiting.removeValue(forKey: number.sequence)?(reply)
    }
}
