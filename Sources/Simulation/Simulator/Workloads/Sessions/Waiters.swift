internal import MartletEssentials

/// Clients block on one list, one after another, and a producer then pushes a few elements at a
/// time.
final class Waiters: Routine {
    /// More waiters are served in a batch, which has no order within itself.
    static let orderedMax = 8

    private let consumers: [SessionClient]
    private let producer: SessionClient
    /// Long enough for a client to find its list empty and to join the line.
    private let gapNs: UInt64
    private var group: KeyGroup?
    private var (wanted, blocked, pushed) = (0, 0, 0)
    private var dueNs: UInt64 = 0
    /// Whether the oldest client is about to disconnect, perhaps just as its turn comes.
    private var isQuitting = false

    init(_ scene: Scene) {
        (consumers, producer) = ((0..<12).map { _ in SessionClient(scene) }, SessionClient(scene))
        let profile = scene.cluster.options.profile
        let hopMs =
            profile.messageMs + profile.passMs + profile.loadMs
            + (scene.cluster.wideArea?.delayMs ?? 0)
        gapNs = UInt64(10 * hopMs + profile.syncMs + 5) * 1_000_000
    }

    var isBusy: Bool { producer.isBusy || consumers.contains(where: \.isBusy) }

    func step(
        nowNs: UInt64, _ random: inout SeededRandom, addGroup: (inout SeededRandom) -> KeyGroup
    ) {
        if exchange(&isQuitting, with: false) { consumers[0].disconnect() }
        guard nowNs >= dueNs else { return }
        guard let group, pushed < wanted else {
            guard !isBusy else { return }
            group = addGroup(&random)
            wanted = random.oneIn(10) ? consumers.count : Int.random(in: 1...5, using: &random)
            return (blocked, pushed) = (0, 0)
        }
        if blocked < wanted {
            guard consumers[blocked].connect(&random) else { return }
            let keys = group.keys.prefix(random.oneIn(3) ? 2 : 1).reversed()
            consumers[blocked].make(
                Call(.plain, [["BLPOP"] + keys + ["6"]], startNs: nowNs), in: group)
            blocked += 1
            // A longer pause lets the list move to another node.
            dueNs = nowNs + gapNs + (blocked == wanted ? random.durationNs(upToMs: 400) : 0)
        } else if consumers.count(where: \.isBusy) <= wanted - pushed, producer.connect(&random) {
            let end = Int.random(in: pushed + 1...wanted, using: &random)
            let words = ["RPUSH", group.keys[0]] + (pushed..<end).map { "e\($0)" }
            producer.make(Call(.plain, [words], startNs: nowNs), in: group)
            (isQuitting, pushed) = (pushed == 0 && random.oneIn(3), end)
        }
    }
}
