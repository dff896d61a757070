/// Several clusters can share a location: one that was restored as a new cluster has a new ID and
/// new member numbers, and so folders of its own. The order of their backups means nothing, since
/// the newest may be of a cluster that is still empty.
extension BackupCatalog {
    /// The IDs of the clusters that have backups here, in the order of their first ones.
    public var clusters: [String] { clusters(of: sets) }

    /// Nil if neither the set nor another backup in its folder has a readable note.
    public func cluster(of set: BackupSet) -> String? {
        set.note?.cluster ?? cluster(ofFolder: set.found[0].folder)
    }

    func cluster(ofFolder folder: String) -> String? {
        sets.last { $0.note != nil && $0.number(in: folder) != nil }?.note?.cluster
    }

    private func clusters(of sets: [BackupSet]) -> [String] {
        sets.compactMap(cluster(of:)).reduce(into: []) { if !$0.contains($1) { $0.append($1) } }
    }

    /// Without the backups that are known to belong to other clusters.
    func restricted(to cluster: String?) -> BackupCatalog {
        guard let cluster else { return self }
        return BackupCatalog(ordered: sets.filter { self.cluster(of: $0) ?? cluster == cluster })
    }

    /// The backups of the one cluster that has selected backups.
    ///
    /// - Parameter wanted: the beginning of a cluster's ID; nil for any.
    func ofOneCluster(_ wanted: String?, where isSelected: (BackupSet) -> Bool)
        throws(BackupRefusal) -> BackupCatalog
    {
        let matching = clusters.filter { $0.hasPrefix(wanted ?? "") }
        if let wanted, matching.isEmpty {
            throw BackupRefusal(
                reason: "it has no backup of cluster '\(wanted)'"
                    + (clusters.isEmpty ? "" : ", only of " + clusters.joined(separator: ", ")),
                isPartlyRestorable: false)
        }
        let selected = sets.filter(isSelected)
        let candidates = clusters(of: selected).filter(matching.contains)
        guard candidates.count > 1 else {
            return restricted(to: candidates.first ?? matching.first)
        }
        let choices = candidates.map { id in
            "\(id), whose latest is " + (selected.last { cluster(of: $0) == id }?.title ?? "")
        }
        throw BackupRefusal(
            reason: "it has backups of \(candidates.count) clusters: "
                + choices.joined(separator: "; ")
                + "; select a backup with LOCATION@NAME, or a cluster with martletctl's "
                + "'--cluster ID' or a node's 'restore-cluster'",
            isPartlyRestorable: false)
    }
}
