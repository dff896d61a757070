internal import MartletEssentials

/// Clients create lists with a short TTL and remove the TTL a little later, now and then in a
/// script that runs past it. Another listens for `expired` events.
final class Leases: Routine {
    static let lifeMs: UInt64 = 500
    /// Between two new lists, before a renewal, and between two sweeps for expired keys.
    private static let (gapNs, ageNs, sweepNs): (UInt64, UInt64, UInt64) = (
        80_000_000, 250_000_000, 200_000_000
    )

    private unowned let cluster: Cluster
    private let creator, renewer, sleeper, subscriber: SessionClient
    private var groups: [KeyGroup] = []
    private var renewedCount = 0
    private var sweptNs: UInt64 = 0

    init(_ scene: Scene) {
        cluster = scene.cluster
        (creator, renewer) = (SessionClient(scene), SessionClient(scene))
        (sleeper, subscriber) = (SessionClient(scene), SessionClient(scene))
    }

    var isBusy: Bool { creator.isBusy || renewer.isBusy || sleeper.isBusy }

    func finish(_ random: inout SeededRandom) { listen(&random) }

    private func listen(_ random: inout SeededRandom) {
        if cluster.timeNs >= sweptNs + Self.sweepNs {
            sweptNs = cluster.timeNs
            _ = cluster.sweepExpired()
        }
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
        if nowNs >= (groups.last?.createdNs ?? 0) + Self.gapNs, creator.connect(&random) {
            let group = addGroup(&random)
            groups.append(group)
            let commands = [
                ["RPUSH", group.keys[0], "a", "b", "c"],
                ["PEXPIRE", group.keys[0], "\(Self.lifeMs)"],
            ]
            creator.make(Call(.script, commands, startNs: nowNs), in: group)
        }
        let sleeps = sleeper.connect(&random) && random.oneIn(3)
        guard renewer.connect(&random), let group = groups[renewedCount...].first,
            nowNs >= group.createdNs + Self.ageNs
        else { return }
        renewedCount += 1
        guard group.calls[0].isAcknowledged else { return }
        let commands = [["PERSIST", group.keys[0]], ["SLEEP", sleeps ? "4500" : "0"]]
        (sleeps ? sleeper : renewer).make(Call(.script, commands, startNs: nowNs), in: group)
    }
}
