internal import MartletControlPlane
internal import MartletEngine
internal import MartletMembership

/// What the server's shell does about feature levels.
extension Governance {
    func raiseDirectory(to level: FeatureLevel, at index: Int) {
        cluster[index].process?.raising = level
        cluster.plan(
            .persisted(node: index, life: cluster[index].life),
            inNs: cluster.random.durationNs(
                upToMs: cluster.profile.syncMs * cluster[index].diskSlowness))
    }

    /// The directory's new level, if one was being written, has reached the disk.
    func finishRaising(_ index: Int) {
        guard let level = cluster[index].process?.raising else { return }
        cluster[index].process?.raising = nil
        cluster[index].disk.facts.directoryLevel = level
        cluster.observer?(.raisedDirectory(node: index, level))
    }

    /// Whether the handshake succeeds: each side must support the level that the other serves by.
    func acceptEachOther(_ one: Int, _ other: Int) -> Bool {
        cluster[one].servedLevel <= cluster[other].highestLevel
            && cluster[other].servedLevel <= cluster[one].highestLevel
    }

    /// Closes the connections to nodes that do not support the level that the node adopts.
    func adopt(level: FeatureLevel, at index: Int) {
        guard level > cluster[index].servedLevel else { return }
        cluster[index].servedLevel = level
        for other in cluster.nodes where other.highestLevel < level {
            cluster.mail.reconnect(index, other.index)
        }
    }

    /// Runs without upgrades leave announcements out.
    func noteHandshake(of index: Int, with other: Int) {
        guard cluster.options.builds != nil else { return }
        control(
            .connected(to: cluster[other].number, levels: .initial...cluster[other].highestLevel),
            at: index)
    }
}
