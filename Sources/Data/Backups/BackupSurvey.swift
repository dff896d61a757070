public import MartletEssentials

/// The backups that the current members can see in a directory, and who can read each of them.
///
/// On a shared disk every member sees every folder, including those of members that have left.
/// On disks of their own each sees one.
public struct BackupSurvey {
    private struct Sighting {
        let part: BackupPart
        let reader: Int
    }

    public let reports: [JSON]
    public let catalog: BackupCatalog
    /// Members of a release that lists only its own intact backups, and addresses them by name.
    let earlierReleases: [Int]
    private let sightings: [Sighting]

    /// - Parameter reports: every current member's answer to a listing.
    /// - Parameter cluster: the id of their cluster.
    /// - Parameter areSnapshots: each member removes those by itself, so a periodic one that half
    ///   of its members no longer have is gone, and not incomplete.
    init(_ reports: [JSON], cluster: String, areSnapshots: Bool = false) {
        self.reports = reports
        let done = reports.filter { $0["state"] == "done" }
        earlierReleases = done.filter { $0["parts"] == nil }.map(Self.node(of:))
        var all = done.flatMap { report in
            (report["parts"]?.elements ?? []).compactMap(BackupPart.init(json:)).map {
                Sighting(part: $0, reader: Self.node(of: report))
            }
        }
        // A member's view of its own folder counts; any other's only in place of it.
        let distinct = Set(all.map(\.part.folder))
        let folders = distinct.sorted()
        all = folders.flatMap { folder in
            let seen = all.filter { $0.part.folder == folder }
            let owner = BackupPart.node(ofFolder: folder)
            let reader = seen.first { $0.reader == owner }?.reader ?? seen[0].reader
            return seen.filter { $0.reader == reader }
        }
        let notes = all.compactMap(\.part.note)
        for report in done where report["parts"] == nil {
            let node = Self.node(of: report)
            guard !folders.contains(BackupPart.folder(ofNode: node)) else { continue }
            all += Self.parts(
                listedIn: report, notes: notes, cluster: cluster,
                members: reports.map(Self.node(of:))
            ).map { Sighting(part: $0, reader: node) }
        }
        sightings = all
        let listed = done.map(Self.node(of:))
        catalog = BackupCatalog(
            ordered: BackupCatalog(all.map(\.part)).sets.filter { set in
                let lacking = set.members.count { listed.contains($0) && set.part(of: $0) == nil }
                let isPeriodic =
                    set.name?.hasPrefix(SnapshotRetention.Kind.periodic.rawValue) == true
                return !areSnapshots || !isPeriodic || 2 * lacking < set.members.count
            })
    }

    private static func node(of report: JSON) -> Int { report["node"]?.integer ?? 0 }

    /// An earlier release does not report notes. They are taken from other parts of the same
    /// backup, or assumed to name the current members.
    private static func parts(
        listedIn report: JSON, notes: [BackupNote], cluster: String, members: [Int]
    ) -> [BackupPart] {
        let node = node(of: report)
        return (report["backups"]?.elements ?? []).enumerated().map { index, backup in
            let name = backup["name"]?.string ?? ""
            let epoch = UInt64(clamping: backup["epoch"]?.integer ?? 0)
            let other = notes.first { $0.name == name && $0.epoch == epoch }
            return BackupPart(
                folder: BackupPart.folder(ofNode: node), number: index + 1,
                time: backup["time"]?.integer ?? 0,
                note: BackupNote(
                    name: name, cluster: other?.cluster ?? cluster, node: node, epoch: epoch,
                    members: other?.members ?? members),
                files: backup["files"]?.integer ?? 0, bytes: backup["bytes"]?.integer ?? 0)
        }
    }

    /// Whether a member was making or removing a backup meanwhile.
    var mayChange: Bool { reports.contains { $0["concurrent_changes"] != nil } }

    /// The names of the backups that members are restoring or checking. An empty one stands for
    /// a backup that is still being chosen.
    var namesInUse: [String] {
        reports.flatMap { $0["in_use"]?.elements ?? [] }.compactMap(\.string)
    }

    /// The failed reports of members whose folders nobody else can see: what they hold is unknown.
    var blindSpots: [JSON] {
        reports.filter { report in
            let folder = BackupPart.folder(ofNode: Self.node(of: report))
            return report["state"] != "done" && !sightings.contains { $0.part.folder == folder }
        }
    }

    /// The member that can read a part of the catalog.
    public func reader(of part: BackupPart) -> Int {
        sightings.first { $0.part == part }?.reader ?? 0
    }

    /// The member to ask about a part of the catalog, and the fields of the request that select it.
    func address(of part: BackupPart) -> (reader: Int, fields: [JSON.Member]) {
        let reader = reader(of: part)
        let owner = BackupPart.node(ofFolder: part.folder) ?? reader
        guard !earlierReleases.contains(reader) else {
            return (reader, [JSON.Member("name", .string(part.note?.name ?? ""))])
        }
        return (
            reader,
            [JSON.Member("node", .integer(owner)), JSON.Member("number", .integer(part.number))]
        )
    }
}
