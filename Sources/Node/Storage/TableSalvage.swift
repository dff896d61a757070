internal import MartletRecords

/// Writes what the SST files in "set-aside" hold of one family into the recovered database.
///
/// A record may have been deleted or replaced in any other file, so all files of the family are
/// merged in key order, those that the database still lists included. What a key's history means is
/// the caller's decision.
///
/// Files that the merge has passed are removed on the way, so that little extra space is needed. A
/// progress file tells a later attempt where to resume: before that key some files are gone, and
/// the rest would tell a wrong history.
struct TableSalvage {
    typealias Resolve = (KeyHistory, _ current: [UInt8]?) throws(StorageError) -> [UInt8]?

    private static let batchBytes = 1 << 20

    private let storage: RocksDBStorage
    private let family: Family
    private let folder: String
    /// Those that are still in the folder.
    private var sources: [SalvageSource]
    private var batch = WriteBatch()
    private var losses: [String] = []

    private var progressName: String { Self.progressName(of: family) }

    private static func progressName(of family: Family) -> String { "progress-" + family.name }

    /// To be called before files are set aside that may hold what an earlier attempt has written.
    static func forgetProgress(in directory: String) throws(StorageError) {
        let folder = DatabaseRecovery.asidePath(directory)
        for family in Family.allCases {
            try DataDirectory.remove(folder + "/" + progressName(of: family))
        }
    }

    /// Returns what could not be read.
    static func run(_ storage: RocksDBStorage, _ resolve: Resolve) throws(StorageError) -> [String]
    {
        let directory = storage.options.directory
        let folder = DatabaseRecovery.asidePath(directory)
        let sources = DataDirectory.files(folder, suffix: ".sst").map(\.name).sorted().map {
            SalvageSource($0, in: folder, isListed: false)
        }
        let lost = DatabaseRecovery.lostPath(directory)
        var losses = sources.filter { $0.family == nil }.map {
            "\($0.name) cannot be read, and is kept in \(lost)"
        }
        for family in [.meta] + Family.allCases.filter({ $0 != .meta }) {
            var salvage = TableSalvage(storage, family, sources.filter { $0.family == family })
            try salvage.merge(resolve)
            losses += salvage.losses
        }
        return losses
    }

    private init(_ storage: RocksDBStorage, _ family: Family, _ sources: [SalvageSource]) {
        self.storage = storage
        self.family = family
        self.sources = sources
        folder = DatabaseRecovery.asidePath(storage.options.directory)
    }

    private mutating func merge(_ resolve: Resolve) throws(StorageError) {
        guard !sources.isEmpty else { return }
        let progress = UInt128(DataDirectory.text(of: folder + "/" + progressName), radix: 16) ?? 0
        let listed = storage.handles.tables().filter { $0.family == family }.map {
            SalvageSource($0.name, in: storage.options.directory, isListed: true)
        }
        var merge = TableMerge(sources + listed, family)
        while let history = merge.next() {
            guard history.events.contains(where: { !$0.table.isListed }),
                progress == 0 || KeyNumber(history.key).value >= progress
            else { continue }
            try apply(history, resolve)
            guard batch.byteCount > Self.batchBytes else { continue }
            try write()
            try retire(before: KeyNumber(history.key).value)
        }
        try write()
        try retire(before: nil)
    }

    private mutating func apply(_ history: KeyHistory, _ resolve: Resolve) throws(StorageError) {
        var current: [UInt8]?
        if case .found(let value) = try storage.read(history.key, from: family, mayBlock: true) {
            current = value
        }
        let value = try resolve(history, current)
        guard value != current else { return }
        if let value {
            batch.put(history.key, value, in: family)
        } else {
            batch.delete(history.key, in: family)
        }
    }

    private mutating func write() throws(StorageError) {
        if !batch.isEmpty { try storage.writeOrThrow(batch) }
        batch = WriteBatch()
    }

    /// Removes the files that lie wholly before this key; nil for all.
    private mutating func retire(before progress: UInt128?) throws(StorageError) {
        let done = sources.filter { source in
            progress.map { source.isExhausted && KeyNumber(source.lastKey).value < $0 } ?? true
        }
        guard !done.isEmpty else { return }
        try storage.sync()
        try DataDirectory.write(
            String(progress ?? .max, radix: 16) + "\n", to: progressName, in: folder)
        let directory = storage.options.directory
        for source in done {
            if source.isWhole {
                try DataDirectory.remove(folder + "/" + source.name)
            } else {
                try DatabaseRecovery.keep(source.name, of: folder, in: directory)
                losses.append(
                    "\(source.name) is corrupt: its readable records were salvaged, and it is "
                        + "kept in \(DatabaseRecovery.lostPath(directory))")
            }
        }
        sources.removeAll { source in done.contains { $0 === source } }
    }
}
