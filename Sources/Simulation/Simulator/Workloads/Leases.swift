internal import MartletEssentials

/// A client that creates a list with a short TTL and then removes the TTL, now and then in a script
/// that runs past it. Another listens for `expired` events.
final class Leases: Routine {
    static let lifeMs: UInt64 = 700

    private let client: SessionClient
    private let subscriber: SessionClient
    private var groups: [KeyGroup] = []

    init(_ scene: Scene) { (client, subscriber) = (SessionClient(scene), SessionClient(scene)) }

    var isBusy: Bool { client.isBusy }

    func finish(_ random: inout SeededRandom) { listen(&random) }

    private func listen(_ random: inout SeededRandom) {
        guard subscriber.connect(&random) else { return }
        subscriber.subscribe(to: "__keyevent@\(KeyGroup.database)__:expired") {
            [unowned self] key in
            groups.first { $0.keys[0] == key }?.hasExpiredEvent = true
        }
    }

    func step(
        nowNs: UInt64, _ random: inout SeededRandom, addGroup: (inout SeededRandom) -> KeyGroup
    ) {
        listen(&random)
        guard client.connect(&random), random.oneIn(4) else { return }
        guard let group = groups.last, group.calls.count == 1, group.calls[0].isAcknowledged else {
            let group = addGroup(&random)
            groups.append(group)
            let commands = [
                ["RPUSH", group.keys[0], "a", "b", "c"],
                ["PEXPIRE", group.keys[0], "\(Self.lifeMs)"],
            ]
            return client.make(Call(.script, commands, startNs: nowNs), in: group)
        }
        let commands = [["PERSIST", group.keys[0]], ["SLEEP", random.oneIn(12) ? "4500" : "0"]]
        client.make(Call(.script, commands, startNs: nowNs), in: group)
    }
}
