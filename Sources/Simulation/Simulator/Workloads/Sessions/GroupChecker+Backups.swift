internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP

extension GroupChecker {
    /// A backup has every write that was acknowledged before it began, and whole transactions.
    mutating func check(
        _ backup: ClusterBackups.Restored, _ group: KeyGroup, _ excuses: GroupExcuses
    ) {
        let calls = group.calls.filter { $0.startNs <= backup.endNs }
        guard [.transfers, .pairs, .queues].contains(group.feature), let first = calls.first else {
            return
        }
        if let reason = loss(of: first, in: group) ?? loss(in: backup, group) {
            return excuse(.backupsWhole, reason)
        }
        cases.add(Rule.backupsWhole.rawValue)
        let contents = group.keys.map { backup.contents[$0] ?? [] }
        let title =
            "the backup at \(backup.startNs / 1_000_000) ms has \(Array(zip(group.keys, contents)))"
        let popped = calls.filter { $0.commands[0][0].hasSuffix("POP") }.flatMap {
            $0.end?.reply.strings ?? []
        }
        let missing = calls.filter { call in
            guard let token = call.token, call.isAcknowledged(beforeNs: backup.startNs) else {
                return false
            }
            return (contents + [popped]).count { $0.contains(token) }
                < (group.feature == .pairs ? 2 : 1)
        }
        // A member that takes no part is not kept from moving an element key by key.
        let mayBeMoving = backup.lacksMembers && group.mode != .linearizable
        let unknown = calls.count {
            $0.token == nil && !RedisModel.onlyReads($0)
                && ($0.isUnknown || mayBeMoving && !$0.isAcknowledged(beforeNs: backup.startNs))
        }
        excuse(.backupsWhole, .unknownOutcome, count: min(missing.count, unknown))
        if missing.count > unknown {
            scene.fail(.backupsWhole, "\(title), without \(missing[0].text)")
        }
        let isWhole =
            group.feature == .transfers
            ? contents.joined().compactMap { Int($0) }.reduce(0, +) == 0
            : group.feature == .queues || contents[0].sorted() == contents[1].sorted()
        guard !isWhole else { return }
        if group.mode == .available, group.feature == .transfers {
            excuse(.backupsWhole, .availableMode)
        } else if let reason = excuses.tearing(atNs: backup.endNs) {
            excuse(.backupsWhole, reason)
        } else {
            scene.fail(.backupsWhole, "\(title), which is a part of a transaction")
        }
    }

    /// Why the only copies of an acknowledged write may be outside the backup.
    private func loss(in backup: ClusterBackups.Restored, _ group: KeyGroup) -> Excuse? {
        guard backup.lacksMembers || backup.hasCorruption else { return nil }
        let isDurable = scene.cluster.options.acknowledgesDurable
        if group.objectKeys.contains(where: {
            scene.damage.nodeCount($0, sinceNs: 0, durableOnly: isDurable) > 0
        }) {
            return .copiesLost
        }
        let isSloppy = group.objectKeys.contains {
            scene.fallbacks.contains($0, from: 0, to: backup.endNs)
        }
        return isSloppy && backup.lacksMembers ? .weakQuorum : nil
    }
}
