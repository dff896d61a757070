internal import MartletClient
internal import MartletFollowing
internal import MartletPlatform
internal import MartletRESP

/// A server's `SCAN` returns fewer keys than it has.
struct IncompleteScan: Error, CustomStringConvertible {
    let description: String
}

/// Finding a server's keys. Providers leave sections out of `INFO`, so it only adds to what the
/// server shows when it is asked directly.
extension SourceConnection {
    struct Database {
        let number: UInt64
        /// Nil if the server does not tell.
        let keyCount: Int?
    }

    /// Of the databases that are tried if `INFO` lists none.
    private static let probedCountMax: UInt64 = 1024
    /// Of the keys whose repetition in a scan is noticed.
    private static let distinctCountMax = 1 << 20

    /// Those that may have keys, ascending. Database 0 is always among them.
    func databases() throws -> [Database] {
        let listed = Dictionary(try info("keyspace").databases.map { ($0, $1) }) { $1 }
        var counts = listed.mapValues(Optional.some)
        // Some servers have one database, and accept any number for it.
        let hasOthers = try !selectIfAllowed(UInt64(Int32.max))
        let end = listed.isEmpty ? Self.probedCountMax : UInt64(KeySelection.databaseCount)
        for number in 0..<(hasOthers ? end : 1) {
            guard try selectIfAllowed(number) else { break }
            let count = try keyCount() ?? listed[number]
            if count != 0 || number < KeySelection.databaseCount { counts[number] = .some(count) }
        }
        try select(0)
        return counts.map(Database.init).sorted { $0.number < $1.number }
    }

    /// Why keys could be missed without notice.
    func blindSpots() throws -> [String] {
        var reasons: [String] = []
        try select(0)
        if try info("keyspace").databases.isEmpty && callUnlessLacking("SELECT", 0) == nil
            && !isCluster(info())
        {
            reasons.append("\(address) denies SELECT, so only its database 0 can be read")
        }
        if try keyCount() == nil {
            reasons.append(
                "\(address) denies DBSIZE, so nothing shows whether SCAN returns all keys")
        }
        return reasons
    }

    /// Of the selected database; nil if the server does not tell.
    private func keyCount() throws -> Int? { try callUnlessLacking("DBSIZE")?.integerValue }

    /// Those of the keys that the database lacks.
    func missing(among keys: [[UInt8]], in database: UInt64) throws -> [[UInt8]] {
        guard !keys.isEmpty else { return [] }
        try select(database)
        let replies = try ask(about: keys, { ["EXISTS", $0] }, receive: { try receive("EXISTS") })
        return zip(keys, replies).filter { $1 == .integer(0) }.map(\.0)
    }

    /// Passes the keys of a database to `body`, in pages. A key can occur twice.
    ///
    /// - Parameters:
    ///   - audit: decides whether a scan that gets to its end throws `IncompleteScan`.
    ///   - isEnough: ends it early.
    func scan(
        _ database: UInt64, audit: ScanAudit? = ScanAudit(isQuiet: false),
        until isEnough: () -> Bool = { false }, _ body: ([[UInt8]]) async throws -> Void
    ) async throws {
        var (audit, isFirst) = (audit, true)
        while true {
            try select(database)
            let before = audit == nil ? nil : try keyCount()
            var (cursor, count, found) = (DatabaseReader.firstCursor, ReadBudget.firstNameCount, 0)
            var hashes = Set<Int>()
            repeat {
                guard !isFirst || !isEnough() else { return }
                let names = try nextPage(after: &cursor, count: &count)
                if isFirst { try await body(names) }
                try select(database)
                for hash in names.map(\.hashValue) where before != nil && !hashes.contains(hash) {
                    found += 1
                    if hashes.count < Self.distinctCountMax { hashes.insert(hash) }
                }
            } while cursor != DatabaseReader.firstCursor
            guard let before, let after = try keyCount() else { return }
            switch audit?.note(found: found, before: before, after: after) {
            case .passed, nil: return
            case .scanAgain: isFirst = false
            case .failed:
                throw IncompleteScan(
                    description: "SCAN returns \(found) keys of database \(database) on "
                        + "\(address), but DBSIZE counts \(after)")
            }
        }
    }

    private func nextPage(after cursor: inout [UInt8], count: inout Int) throws -> [[UInt8]] {
        let parts = try call("SCAN", cursor, "COUNT", count).elements
        guard parts.count == 2, let next = parts[0].bulkBytes else {
            throw Failure.failed("\(address) sent an invalid reply to SCAN")
        }
        let names = parts[1].elements.compactMap(\.bulkBytes)
        count = try budget().nameCount(after: count, size: names.reduce(0) { $0 + $1.count })
        cursor = next
        return names
    }
}
