internal import MartletEssentials

/// Why no backup can be restored or checked as asked.
public struct BackupRefusal: Error, Equatable, Sendable {
    public let reason: String
    /// Whether a lenient restore would proceed with the parts that are left.
    public let isPartlyRestorable: Bool
}

/// The parts that a restore reads.
public struct BackupChoice: Equatable, Sendable {
    public let name: String
    public let cluster: String
    /// Intact as far as the catalog knows; never empty.
    public let parts: [BackupPart]
    /// All that took part in the backup.
    public let members: [Int]
    /// What is missing from the set, if the restore proceeds without it.
    public let defect: String?
    /// A clause for an error message that names the same cluster's newest other intact backup.
    public let alternative: String
    /// Set if the newest backup was taken by default, and looks like one from after a flush.
    public internal(set) var warning: String?

    init(_ set: BackupSet, parts: [BackupPart], defect: String?, alternative: String) {
        (name, cluster, members) = (set.name ?? "", set.note?.cluster ?? "", set.members)
        (self.parts, self.defect, self.alternative) = (parts, defect, alternative)
    }
}

/// Restore and check take the newest backup or the named one. Neither ever falls back to an older
/// one: that loses writes, so the operator has to ask for it by name. Nor do they choose between
/// clusters.
extension BackupCatalog {
    /// The backup of all members, to restore as a new cluster or to check.
    ///
    /// - Parameter cluster: the beginning of its ID. Needed if several have backups that match.
    /// - Parameter isLenient: whether to accept a set that lacks some members.
    public func chooseForCluster(
        named name: String?, of cluster: String? = nil, isLenient: Bool = false
    ) throws(BackupRefusal) -> BackupChoice {
        try ofOneCluster(cluster, where: selector(name)).chooseSet(
            named: name, isLenient: isLenient)
    }

    private func chooseSet(named name: String?, isLenient: Bool) throws(BackupRefusal)
        -> BackupChoice
    {
        guard let set = sets.last(where: selector(name)) else {
            throw Self.absence(of: name)
        }
        let parts = set.intactParts
        if let defect = set.defect, !isLenient || parts.isEmpty {
            throw BackupRefusal(
                reason: defect + alternative(to: set.name), isPartlyRestorable: !parts.isEmpty)
        }
        var choice = BackupChoice(
            set, parts: parts, defect: set.defect, alternative: alternative(to: set.name))
        if name == nil, let keys = set.keys,
            let fuller = sets.last(where: { $0.defect == nil && $0.keys ?? 0 > 2 * keys })
        {
            choice.warning =
                "the newest backup has up to \(keys) keys on a node, but \(fuller.title) has "
                + "\(fuller.keys ?? 0): LOCATION@NAME selects another one"
        }
        return choice
    }

    /// The backup in one member's folder.
    ///
    /// Members that are restored together must use the same backup, or keys deleted between two
    /// backups return. So the newest is also refused if it is missing from another member's folder
    /// in the catalog, unless it is named or `isLenient` is set. Folders that are not in the
    /// catalog may be on other machines.
    public func chooseForMember(
        in folder: String, named name: String?, of cluster: String? = nil, isLenient: Bool = false
    ) throws(BackupRefusal) -> BackupChoice {
        let owner = self.cluster(ofFolder: folder)
        if let cluster, let owner, !owner.hasPrefix(cluster) {
            throw BackupRefusal(
                reason: "\(folder) belongs to cluster \(owner), not to '\(cluster)'",
                isPartlyRestorable: false)
        }
        return try restricted(to: owner).choosePart(in: folder, named: name, isLenient: isLenient)
    }

    private func choosePart(in folder: String, named name: String?, isLenient: Bool)
        throws(BackupRefusal) -> BackupChoice
    {
        let own = sets.flatMap(\.found).filter { $0.folder == folder }
        guard let node = own.compactMap(\.note).last?.node ?? BackupPart.node(ofFolder: folder)
        else { throw Self.absence(of: name) }
        let cluster = self.cluster(ofFolder: folder)
        // Its own newest backup is of another instant than the one that the others would take.
        if let set = sets.last(where: selector(name)), set.note?.cut != nil,
            set.note?.cluster == cluster, !set.members.contains(node)
        {
            throw BackupRefusal(
                reason: "\(set.title) was made without node \(node): restore it as a new cluster"
                    + alternative(to: set.name, in: folder), isPartlyRestorable: false)
        }
        let isSelected = selector(name)
        let newest = sets.last { set in
            // A copy under another name is expected to lag behind the member's own folder.
            let isOwed =
                folder == BackupPart.folder(ofNode: node) && set.note != nil
                && set.note?.cluster == cluster && set.members.contains(node)
            return (set.number(in: folder) != nil || isOwed) && isSelected(set)
        }
        guard let set = newest else { throw Self.absence(of: name) }
        let part = set.found.first { $0.folder == folder }
        guard let part, part.damage == nil else {
            let defect = part?.damage.map { "is corrupt in \(folder): \($0)" }
            throw BackupRefusal(
                reason: "\(set.title) \(defect ?? "is missing from \(folder)")"
                    + alternative(to: set.name, in: folder),
                isPartlyRestorable: false)
        }
        let visible = sets.flatMap(\.found).compactMap(\.node)
        let isLackingElsewhere = set.members.contains { member in
            visible.contains(member) && !set.intactParts.contains { $0.node == member }
        }
        let defect = isLackingElsewhere ? set.defect : nil
        if let defect, name == nil, !isLenient {
            throw BackupRefusal(
                reason: defect + alternative(to: set.name), isPartlyRestorable: true)
        }
        return BackupChoice(
            set, parts: [part], defect: defect, alternative: alternative(to: set.name, in: folder))
    }

    /// A clause for an error message that names the newest other backup without known damage.
    ///
    /// - Parameter folder: if given, only the part in this folder has to be intact.
    private func alternative(to name: String?, in folder: String? = nil) -> String {
        let usable = sets.indices.filter { index in
            let set = sets[index]

            guard set.name != name, !set.isPending else { return false }
            guard let folder else { return set.defect == nil }
            return set.found.contains { $0.folder == folder && $0.damage == nil }
        }
        guard let newest = usable.last.flatMap({ sets[$0].name }) else {
            return "; there is no other complete backup"
        }
        let clause =
            "; the newest other complete backup is '\(newest)', which is used only if named"
        // A later one may show the mistake that is to be undone.
        let place = sets.lastIndex { $0.name == name } ?? 0
        guard let earlier = usable.last(where: { $0 < place }).flatMap({ sets[$0].name }),
            earlier != newest
        else { return clause }
        return clause + ", and the last one before it is '\(earlier)'"
    }

    /// Accepts the backups of that name, or from that time or before.
    private func selector(_ name: String?) -> (BackupSet) -> Bool {
        guard let name else { return { !$0.isPending } }
        guard let time = BackupTime.seconds(in: name) else {
            return { !$0.isPending && $0.name == name }
        }
        return { !$0.isPending && $0.time <= time }
    }

    private static func absence(of name: String?) -> BackupRefusal {
        if let name, name.contains(":"), BackupTime.seconds(in: name) == nil {
            return BackupRefusal(
                reason: "'\(name)' is not a valid UTC time, such as 2026-12-30T14:05",
                isPartlyRestorable: false)
        }
        return BackupRefusal(
            reason: name.map {
                "it has no backup \(BackupTime.seconds(in: $0) == nil ? "" : "up to ")'\($0)'"
            } ?? "it holds no backup",
            isPartlyRestorable: false)
    }

    /// What to remove, oldest first, so that a cluster's newest `count` complete backups remain.
    ///
    /// Incomplete backups do not count, and stay until they are older than all that are kept.
    /// Backups of other clusters and copies of folders are left alone.
    ///
    /// - Parameter spared: the names of backups that are being read.
    /// - Precondition: `count` is at least 1.
    public func obsoleteParts(keeping count: Int, of cluster: String, sparing spared: [String] = [])
        -> [BackupPart]
    {
        invariant(count > 0, "at least one backup is kept")
        let complete = sets.indices.filter {
            sets[$0].note?.cluster == cluster && sets[$0].defect == nil
        }
        guard complete.count >= count else { return [] }
        let folders = Set(
            sets.filter { $0.note?.cluster == cluster }.flatMap(\.found).map(\.folder))
        let older = sets[..<complete[complete.count - count]]
        return older.filter { !spared.contains($0.name ?? "") }.flatMap(\.found).filter { part in
            let isOfCluster =
                part.note.map { $0.cluster == cluster } ?? folders.contains(part.folder)
            return isOfCluster && BackupPart.node(ofFolder: part.folder) != nil
        }
    }
}
