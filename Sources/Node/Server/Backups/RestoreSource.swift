internal import MartletAdmin
internal import MartletBackupStore
internal import MartletBackups
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletSettings
internal import MartletStorage

/// The backup that a restore into the running cluster reads, from this node's location and from
/// the members that see other folders there. For one thread.
final class RestoreSource {
    let choice: BackupChoice
    private let task: BackupTask
    private let cache: ChunkCache
    private let transport: PeerBackupTransport
    private let local: BackupCatalog
    /// Nil if all members see the same, or cannot serve their folders yet.
    private let survey: BackupSurvey?
    /// What the operator should know of the choice.
    private(set) var warnings: [String]
    /// Of the backup's files, since the caller has last taken it.
    var readBytes = 0

    init(_ selection: BackupOrder.Selection, _ task: BackupTask) throws(StorageError) {
        let (topology, configuration) = (task.topology, task.services.configuration.current)
        (self.task, transport) = (task, PeerBackupTransport(keeper: task.keeper))
        local = try MemberFolder.catalog(in: task.store)
        let reachable = task.services.reachability.current.reachable
        let nodes = topology.activeMembers.map(\.number).filter {
            $0.rawValue == task.keeper.node || reachable.contains($0)
        }
        let run = BackupRun(
            task.order.directory, cluster: topology.clusterID.description,
            nodes: nodes.map { Int($0.rawValue) }, transport)
        survey = task.store.directory != nil && topology.featureLevel >= .sixth ? run.look() : nil
        let catalog = survey?.catalog ?? local
        do throws(BackupRefusal) {
            choice = try catalog.chooseForCluster(
                named: selection.name, of: selection.cluster, isLenient: true)
        } catch {
            throw .refused(reason: "\(task.order.directory): \(error.reason)")
        }
        warnings = [choice.warning].compactMap(\.self)
        cache = try ChunkCache(
            in: configuration.dataDirectory + "/backup-chunks",
            freeBytesMin: configuration.diskFloorBytes)
    }

    /// A majority of each key's replicas has every write that a majority has acknowledged, so the
    /// other parts may be missing.
    func open() throws(StorageError) -> BackupReader {
        var defects = [choice.defect].compactMap(\.self)
        let reader = try BackupReader(
            choice, open: files,
            skip: { error throws(StorageError) in
                try task.pause(ns: 0)
                defects.append(error.reason)
            }, tolerate: { error throws(StorageError) in throw error })
        guard !defects.isEmpty else { return reader }
        func numbers(_ nodes: [Int]) -> [NodeNumber] {
            nodes.map { NodeNumber(rawValue: UInt16(clamping: $0)) }
        }
        let regions = numbers(choice.members).compactMap { reader.topology.member($0)?.region }
        let absent = reader.topology.absentReplicas(
            leavingNoMajority: Set(numbers(reader.nodes)), in: Array(Set(regions)))
        let defect = defects.joined(separator: "; ")
        guard absent.isEmpty else {
            throw .corrupt(
                reason:
                    "\(defect); without \(absent.named), some keys lack a majority of their replicas; "
                    + "an empty node can still '--restore' the rest with '--recover yes'"
            )
        }
        warnings.append(
            "\(defect); a majority of each key's replicas is left, so only writes that no "
                + "majority has acknowledged may be missing")
        return reader
    }

    private func files(of part: BackupPart) throws(StorageError) -> BackupFiles {
        var files: BackupFiles
        if let survey, !local.sets.contains(where: { $0.found.contains(part) }),
            survey.reader(of: part) != task.keeper.node
        {
            files = try BackupFiles(
                of: part, in: task.order.directory, at: survey.reader(of: part), transport)
        } else {
            let folder = MemberFolder(part.folder, in: task.store)
            try folder.verifyEarlier(part.number, task.noteRead)
            files = try folder.files(part.number, cache)
        }
        let read = files.read
        files.read = { [unowned self] name, range throws(StorageError) in
            readBytes += range.count
            return try read(name, range)
        }
        return files
    }

    func close() throws(StorageError) { try cache.clear() }
}
