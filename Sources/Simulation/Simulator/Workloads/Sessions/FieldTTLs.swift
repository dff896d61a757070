internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP

/// Clients create hashes with three fields: `kept` has no TTL, `timed` expires, and `saved` has the
/// same TTL until a client removes or extends it. Others read the hashes around that deadline.
final class FieldTTLs: Routine {
    static let lifeMs: UInt64 = 150
    private static let gapNs: UInt64 = 80_000_000
    private static let groupsMax = 40

    private let writer: SessionClient
    private let clients: [SessionClient]
    private var groups: [KeyGroup] = []

    init(_ scene: Scene) {
        (writer, clients) = (SessionClient(scene), (0..<2).map { _ in SessionClient(scene) })
    }

    var isBusy: Bool { writer.isBusy || clients.contains(where: \.isBusy) }

    func step(
        nowNs: UInt64, _ random: inout SeededRandom, addGroup: (inout SeededRandom) -> KeyGroup
    ) {
        if nowNs >= (groups.last?.createdNs ?? 0) + Self.gapNs, groups.count < Self.groupsMax,
            writer.connect(&random)
        {
            let group = addGroup(&random)
            groups.append(group)
            let (key, ms) = (group.keys[0], Self.lifeMs)
            let text =
                random.oneIn(2)
                ? "HSET \(key) kept 1 timed 1 saved 1; HPEXPIRE \(key) \(ms) FIELDS 2 timed saved"
                : "HSET \(key) kept 1; HSETEX \(key) PX \(ms) FIELDS 2 timed 1 saved 1"
            writer.make(Call(.script, Text.commands(in: text), startNs: nowNs), in: group)
        }
        for client in clients where random.oneIn(2) && client.connect(&random) {
            if random.oneIn(8) {
                client.disconnect()
            } else if let group = groups.suffix(4).randomElement(using: &random),
                group.calls[0].isAcknowledged, !group.isFull
            {
                let key = group.keys[0]
                let renewal = random.oneIn(2) ? "HPERSIST \(key)" : "HEXPIRE \(key) 900000000"
                // A second write could remove `saved` at a replica that has missed the first.
                let renews = random.oneIn(3) && group.calls.dropFirst().allSatisfy(\.listsFields)
                let text = renews ? renewal + " FIELDS 1 saved" : "HKEYS \(key)"
                client.make(Call(.plain, Text.commands(in: text), startNs: nowNs), in: group)
            }
        }
    }
}

extension GroupChecker {
    /// A field is there until its deadline, and gone after it. The others stay.
    mutating func checkFields(_ group: KeyGroup, _ excuses: GroupExcuses) {
        guard let creation = group.calls.first, creation.isAcknowledged,
            let createdNs = creation.end?.ns
        else { return }
        let marginNs = UInt64(scene.cluster.clockErrors.spreadMs + 2) * 1_000_000
        let lifeNs = FieldTTLs.lifeMs * 1_000_000
        let renewal = group.calls.dropFirst().first { !$0.listsFields }
        let isRenewed = renewal?.end?.reply == .array([.integer(1)])
        for call in group.calls { call.isChecked = excuses.order(of: call) == nil }
        // The first reply that has shown `timed` as expired, if that binds later ones.
        var expiredTick = UInt64.max
        for read in group.calls where read.listsFields && read.isAcknowledged {
            guard let (endNs, reply) = read.end else { continue }
            let timed = ["timed"] + (isRenewed || renewal?.isUnknown == true ? [] : ["saved"])
            let isOver = read.startNs > createdNs + lifeNs + marginNs
            let gone = isOver ? timed : expiredTick < read.ticks.start ? ["timed"] : []
            cases.add(Rule.fieldsExpire.rawValue)
            if let field = gone.first(where: reply.strings.contains), isOver || read.isChecked {
                return scene.fail(.fieldsExpire, "\(read.text) shows \(field), which has expired")
            }
            if group.mode == .linearizable, !reply.strings.contains("timed") {
                expiredTick = min(expiredTick, read.ticks.end)
            }
            var present = ["kept"]
            if endNs + marginNs < creation.startNs + lifeNs { present += ["timed", "saved"] }
            if isRenewed, renewal?.ticks.end ?? 0 < read.ticks.start { present += ["saved"] }
            guard let field = present.first(where: { !reply.strings.contains($0) }) else {
                continue
            }
            // The last read is made when the replicas are equal.
            let reason =
                read === group.calls.last ? loss(of: creation, in: group) : excuses.order(of: read)
            guard !read.isChecked, let reason else {
                return scene.fail(.fieldsExpire, "\(read.text) lacks \(field)")
            }
            excuse(.fieldsExpire, reason)
        }
    }
}

extension Call {
    fileprivate var listsFields: Bool { commands[0][0] == "HKEYS" }
}
