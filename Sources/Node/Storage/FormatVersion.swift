internal import MartletEssentials
public import MartletRecords

/// The version of everything Martlet itself encodes in a database: keys, records, facts.
///
///     key "format-version" in `.meta` → version (4, big-endian)
///
/// It equals the highest feature level that the node has committed to. It stays at the
/// previous release's, which can therefore open the directory, until the upgrade is finalized.
///
/// On disk. The record's place and shape never change, so that any build can say which it is.
public enum FormatVersion {
    /// The version of a new directory.
    static let first: UInt32 = 1
    /// The highest version that this build opens.
    public static let current: UInt32 = 7
    /// The first version whose SST files have partitioned indexes and filters.
    private static let partitioned: UInt32 = 6
    static let key = NodeFactKey.formatVersion

    /// Writes the version into a new database; refuses a database of a newer build.
    package static func check(
        _ engine: some StorageEngine, directory: String
    ) throws(StorageError) {
        switch try engine.read(key, from: .meta, mayBlock: true) {
        case .found(let bytes):
            let version = try decode(bytes)
            guard version <= current else {
                throw .unknownFormat(
                    directory: directory,
                    reason: "its format version is \(version), this build supports up to \(current)"
                )
            }
            if version >= partitioned { engine.partitionIndexes() }
        case .absent, .notInMemory:
            var batch = WriteBatch()
            put(first, into: &batch)
            try engine.writeOrThrow(batch)
            try engine.sync()
        }
    }

    /// The version of an open database.
    public static func read(_ engine: some StorageEngine) throws(StorageError) -> UInt32 {
        guard case .found(let bytes) = try engine.read(key, from: .meta, mayBlock: true) else {
            return first
        }
        return try decode(bytes)
    }

    /// Adds the change to `batch`, unless the database has this version or a higher one already.
    public static func raise(
        _ engine: some StorageEngine, to version: UInt32, in batch: inout WriteBatch
    ) throws(StorageError) {
        guard try read(engine) < version else { return }
        put(version, into: &batch)
        if version >= partitioned { engine.partitionIndexes() }
    }

    private static func put(_ version: UInt32, into batch: inout WriteBatch) {
        var value: [UInt8] = []
        value.appendBigEndian(version)
        batch.put(key, value, in: .meta)
    }

    public static func decode(_ bytes: [UInt8]) throws(StorageError) -> UInt32 {
        do throws(DecodingError) {
            var reader = ByteReader(bytes)
            let version = try reader.readBigEndian(UInt32.self)
            try reader.finish()
            return version
        } catch {
            throw .corrupt(reason: "the format version record cannot be read: \(error)")
        }
    }
}
