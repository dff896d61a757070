internal import MartletPlatform
internal import MartletRDB

/// The result of a first pass over Redis' files, which verifies them before anything is written.
struct RedisSurvey {
    /// Enough for the commands that matter here.
    private static let commandSizeMax = 1024

    private(set) var itemCount = 0
    private(set) var hasCommands = false
    /// The number of items up to the last flush of the database, which makes them irrelevant.
    private(set) var flushedCount = 0
    private(set) var digest: UInt64 = 0

    static let swapFailure = Failure.failed(
        "the AOF contains SWAPDB, which cannot be replayed: run BGREWRITEAOF in Redis first")

    init(_ paths: [String], database: UInt64) throws {
        let files = try RedisFiles(paths, valueSizeMax: -1, commandSizeMax: Self.commandSizeMax)
        var isSwapped = false
        while let item = try files.next() {
            itemCount += 1
            guard case .command(let command) = item else { continue }
            hasCommands = true
            if command.flushes(database) { (flushedCount, isSwapped) = (itemCount, false) }
            if command.swaps(database) { isSwapped = true }
        }
        guard !isSwapped else { throw Self.swapFailure }
        digest = files.digest
    }
}

extension AOFCommand {
    func flushes(_ number: UInt64) -> Bool {
        name == "flushall" || name == "flushdb" && database == number
    }

    func swaps(_ number: UInt64) -> Bool {
        name == "swapdb" && (integer(at: 1) == Int64(number)) != (integer(at: 2) == Int64(number))
    }

    /// The database to which a `MOVE` or a `COPY` writes, if it names one.
    var destinationDatabase: UInt64? {
        guard name == "move" || name == "copy" else { return nil }
        let option = arguments.indices.dropFirst(3).first { keyword(at: $0) == "db" }
        let index = name == "move" ? 2 : option.map { $0 + 1 }
        return index.flatMap(integer(at:)).flatMap { UInt64(exactly: $0) }
    }
}
