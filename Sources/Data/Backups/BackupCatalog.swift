/// All backups in a directory, grouped into sets and ordered by age.
///
/// Damaged and incomplete backups keep their place in the order, so that an older one is never
/// mistaken for the newest.
public struct BackupCatalog: Equatable, Sendable {
    private static let readingsMax = 5

    /// Oldest first.
    public private(set) var sets: [BackupSet]

    public init(_ parts: [BackupPart]) {
        let parts = parts.sorted { ($0.folder, $0.number) < ($1.folder, $1.number) }
        var named: [BackupSet] = []
        for part in parts {
            guard let note = part.note else { continue }
            let index = named.firstIndex {
                $0.note?.isOfSameSet(as: note) == true && $0.number(in: part.folder) == nil
            }
            if let index { named[index].found.append(part) } else { named.append(BackupSet(part)) }
        }
        sets = Self.ordered(named)
        for part in parts where part.note == nil { place(unnamed: part) }
    }

    init(ordered sets: [BackupSet]) { self.sets = sets }

    /// Reads the parts again while they show defects that change. Folders are listed one after
    /// another, so a backup that is committed or pruned meanwhile seems to lack parts.
    public static func settled<Failure: Error>(
        _ read: () throws(Failure) -> (catalog: BackupCatalog, mayChange: Bool)
    ) throws(Failure) -> BackupCatalog {
        var (readings, earlier) = (1, [String]())
        while true {
            let (catalog, mayChange) = try read()
            let defects = catalog.sets.filter { !$0.isPending }.compactMap(\.defect)
            if !mayChange || defects.allSatisfy(earlier.contains) || readings == readingsMax {
                return catalog
            }
            (readings, earlier) = (readings + 1, defects)
        }
    }

    /// Clocks may be wrong and times are whole seconds, so the numbers within a folder decide.
    /// Times only order sets that have no folder in common.
    private static func ordered(_ sets: [BackupSet]) -> [BackupSet] {
        let sets = sets.sorted { ($0.time, $0.note?.epoch ?? 0) < ($1.time, $1.note?.epoch ?? 0) }
        let places = sets.indices.flatMap { index in
            sets[index].found.map { (folder: $0.folder, number: $0.number, set: index) }
        }.sorted { ($0.folder, $0.number) < ($1.folder, $1.number) }
        var predecessors = [[Int]](repeating: [], count: sets.count)
        for (earlier, later) in zip(places, places.dropFirst()) where earlier.folder == later.folder
        {
            predecessors[later.set].append(earlier.set)
        }
        var isPlaced = [Bool](repeating: false, count: sets.count)
        var ordered: [BackupSet] = []
        while let oldest = isPlaced.firstIndex(of: false) {
            // Folders contradict each other only if their files were renamed.
            let next =
                sets.indices[oldest...].first { index in
                    !isPlaced[index] && predecessors[index].allSatisfy { isPlaced[$0] }
                } ?? oldest
            isPlaced[next] = true
            ordered.append(sets[next])
        }
        return ordered
    }

    /// A part without a note belongs to a set that lacks its member and lies between its
    /// neighbours in the folder. If there is none, it is a set of its own.
    private mutating func place(unnamed part: BackupPart) {
        let before = sets.lastIndex { $0.number(in: part.folder).map { $0 < part.number } ?? false }
        let start = before.map { $0 + 1 } ?? 0
        let end = sets[start...].firstIndex { $0.number(in: part.folder) != nil } ?? sets.count
        if let node = part.node,
            let index = sets[start..<end].firstIndex(where: {
                $0.members.contains(node) && $0.part(of: node) == nil
            })
        {
            return sets[index].found.append(part)
        }
        let index = sets[start..<end].firstIndex { $0.time > part.time } ?? end
        sets.insert(BackupSet(part), at: index)
    }
}
