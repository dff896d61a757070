internal import MartletPlatform
internal import MartletRDB

/// The result of a first pass over Redis' files, which verifies them before anything is written.
struct RedisSurvey {
    /// Enough for the commands that matter here.
    private static let commandSizeMax = 1024

    private(set) var itemCount = 0
    private(set) var hasCommands = false
    /// The number of items up to the last flush of all databases, and of each imported one.
    private var allFlushedCount = 0
    private var flushedCounts: [UInt64: Int] = [:]
    private(set) var digest: UInt64 = 0

    static let swapFailure = Failure.failed(
        "the AOF contains SWAPDB, which cannot be replayed: run BGREWRITEAOF in Redis first")

    init(_ paths: [String], imports: (UInt64) -> Bool) throws {
        let files = try RedisFiles(paths, valueSizeMax: -1, commandSizeMax: Self.commandSizeMax)
        var swapped: Set<UInt64> = []
        while let item = try files.next() {
            itemCount += 1
            guard case .command(let command) = item else { continue }
            hasCommands = true
            if command.name == "flushall" { (allFlushedCount, swapped) = (itemCount, []) }
            if command.name == "flushdb", imports(command.database) {
                flushedCounts[command.database] = itemCount
                swapped.remove(command.database)
            }
            swapped.formUnion(command.swappedDatabases.filter(imports))
        }
        guard swapped.isEmpty else { throw Self.swapFailure }
        digest = files.digest
    }

    /// Whether the item with this number, from 1, is a flush of the database or precedes one.
    func isFlushed(item: Int, in database: UInt64) -> Bool {
        item <= max(allFlushedCount, flushedCounts[database] ?? 0)
    }
}

extension AOFCommand {
    /// Empty unless it is a `SWAPDB` of two different ones.
    var swappedDatabases: [UInt64] {
        guard name == "swapdb", integer(at: 1) != integer(at: 2) else { return [] }
        return [1, 2].compactMap { integer(at: $0).flatMap { UInt64(exactly: $0) } }
    }
}
