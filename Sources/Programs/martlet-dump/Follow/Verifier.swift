internal import MartletClient
internal import MartletEssentials
internal import MartletFollowing
internal import MartletPlatform
internal import MartletRDB
internal import MartletRESP

/// `martlet-dump verify`: compares the keys, function libraries and indexes of both sides.
final class Verifier {
    private struct Difference {
        /// Nil unless it is a key.
        let database: UInt64?
        let key: [UInt8]
        let reason: String
        var kind = "key"

        var text: String {
            "\(kind) \(key.quoted)\(database.map { " in database \($0)" } ?? ""): \(reason)"
        }

        var json: JSON {
            [
                "database": database.map(JSON.exact) ?? .null, "key": .string(key.percentEncoded),
                "reason": .string(reason), "kind": .string(kind),
            ]
        }
    }

    private static let fileName = "differences.json"
    /// Further differences are only counted.
    private static let listedMax = 1000
    /// The sample that a cut-over compares, for each database of either side: about so many keys,
    /// or as many as it gets to in this time.
    private static let (sampleCount, sampleNs): (Int, UInt64) = (1000, 5_000_000_000)
    private static let reportNs: UInt64 = 2_000_000_000

    private let migration: Migration
    private let target: Target
    private let primaries: [Migration.Primary]
    private let isFollowed: Bool
    /// By primary.
    private let infos: [SourceInfo]
    private var listed: [Difference] = []
    private var (keyCount, differenceCount) = (0, 0)
    /// Keys that were written too often to be compared, or could not be read.
    private var undecided = Omissions()
    private var warnings: Set<String> = []
    private var saidNs = SystemClock.monotonicNs()

    /// Returns the exit status.
    static func run(_ migration: Migration) async throws -> Int32 {
        let target = try await Target(migration.options, migration.state)
        let isFollowed = try await migration.isFollowed(target)
        let primaries = try await migration.primaries(awaitsFollower: isFollowed)
        return try await Verifier(migration, target, primaries, isFollowed: isFollowed).run()
    }

    init(
        _ migration: Migration, _ target: Target, _ primaries: [Migration.Primary],
        isFollowed: Bool
    ) throws {
        (self.migration, self.target, self.primaries) = (migration, target, primaries)
        self.isFollowed = isFollowed
        infos = try primaries.map { try $0.connection.info() }
    }

    private func run() async throws -> Int32 {
        try warnOfBlindSpots()
        for index in primaries.indices {
            try await compareKeys(ofPrimary: index, isSample: false)
            try await compareFunctions(ofPrimary: index)
        }
        try await findExtraKeys(isSample: false)
        try await compareIndexes()
        let differences = JSON.array(listed.map(\.json))
        try migration.spool.save(differences, as: Self.fileName)
        if migration.options.has("--json") {
            let json: JSON = [
                "keys": .integer(keyCount), "difference_count": .integer(differenceCount),
                "differences": differences, "not_compared": undecided.json,
            ]
            CommandLineTool.write(json.text + "\n")
        } else {
            let noun = differenceCount == 1 ? "difference" : "differences"
            let verdict = differenceCount == 0 ? "no difference" : "\(differenceCount) \(noun)"
            let lines =
                listed.map { "Different: \($0.text)\n" } + undecided.lines.map { $0 + "\n" }
            CommandLineTool.write(lines.joined() + "Compared \(keyCount) keys: \(verdict).\n")
        }
        return differenceCount > 0 ? 1 : undecided.isPartial ? 3 : 0
    }

    /// Throws if a key that the last `verify` has reported still differs.
    func recheck() async throws {
        for entry in try migration.spool.load(Self.fileName, \.elements) ?? [] {
            guard let key = entry["key"]?.string.flatMap({ [UInt8](percentEncoded: $0) }),
                let database = entry["database"]?.integer.flatMap({ UInt64(exactly: $0) }),
                let index = primaries.firstIndex(where: { $0.selection.includes(key) })
            else { continue }
            try await withComparison(index, database) { try await confirm([key], $0) }
            guard let difference = listed.first else { continue }
            throw Failure.failed(
                "'verify' found a difference that still exists: \(difference.text). Write "
                    + "the key again on the source, or run 'follow' with --exclude or --resync")
        }
    }

    /// Throws if a sample of the keys of either side differs. Returns how many the source gave.
    func compareSample() async throws -> Int {
        for index in primaries.indices { try await compareKeys(ofPrimary: index, isSample: true) }
        try await findExtraKeys(isSample: true)
        guard let difference = listed.first else { return keyCount }
        throw Failure.failed(
            "a sample of the keys differs, such as \(difference.text). Run 'verify' to list all "
                + "differences")
    }

    /// Throws if the cluster lacks an index of the source.
    func requireIndexes() async throws {
        try await compareIndexes()
        guard let difference = listed.first else { return }
        throw Failure.failed(
            "\(difference.text). Create an index of that name in the cluster, or drop it on the "
                + "source")
    }

    func warnOfBlindSpots() throws {
        for primary in primaries { try primary.connection.blindSpots().forEach(warn) }
    }

    private func warn(_ text: String) {
        if warnings.insert(text).inserted { Follower.say("Warning: \(text).") }
    }

    private func note(_ difference: Difference) {
        // A scan can return a key twice.
        guard
            !listed.contains(where: {
                ($0.kind, $0.database, $0.key)
                    == (difference.kind, difference.database, difference.key)
            })
        else { return }
        differenceCount += 1
        if listed.count < Self.listedMax { listed.append(difference) }
    }

    // MARK: Keys

    private func comparison(_ index: Int, _ database: UInt64, _ client: Martlet?) -> Comparison {
        Comparison(
            migration: migration, primary: primaries[index], database: database,
            cluster: target.reader(of: database, client),
            isFollowed: isFollowed)
    }

    private func withComparison(
        _ index: Int, _ database: UInt64, _ body: (Comparison) async throws -> Void
    ) async throws {
        guard database < KeySelection.databaseCount else {
            return try await body(comparison(index, database, nil))
        }
        try await target.withClient(of: Int(database)) {
            try await body(comparison(index, database, $0))
        }
    }

    private func confirm(_ suspects: [[UInt8]], _ comparison: Comparison) async throws {
        let outcome = try await comparison.examine(suspects)
        for (key, reason) in outcome.differences {
            if reason == SourceReader.noRoom {
                undecided.note(reason, name: key)
            } else {
                note(Difference(database: comparison.database, key: key, reason: reason))
            }
        }
        let scans = migration.state.scans
        for key in outcome.undecided {
            let reason = "written while it was compared" + (scans ? "; 'cutover' compares it" : "")
            undecided.note(reason, name: key, isIntended: scans)
        }
        guard SystemClock.monotonicNs() > saidNs + Self.reportNs else { return }
        saidNs = SystemClock.monotonicNs()
        Follower.say("\(keyCount) keys and \(differenceCount) differences so far")
    }

    private func compareKeys(ofPrimary index: Int, isSample: Bool) async throws {
        let primary = primaries[index]
        for database in try primary.connection.databases().map(\.number) {
            let endCount = keyCount + Self.sampleCount
            let endNs = SystemClock.monotonicNs() + Self.sampleNs
            try await withComparison(index, database) { comparison in
                try await primary.connection.scan(
                    database,
                    until: {
                        isSample && (keyCount >= endCount || SystemClock.monotonicNs() > endNs)
                    }
                ) { page in
                    try migration.checkDeadline()
                    let keys = page.filter(primary.selection.includes)
                    keyCount += keys.count
                    try await confirm(comparison.suspects(among: keys), comparison)
                }
            }
        }
    }

    private func findExtraKeys(isSample: Bool) async throws {
        for database in 0..<KeySelection.databaseCount {
            let countMax = isSample ? Self.sampleCount : .max
            try await target.scan(database, countMax: countMax) { page, client in
                for (index, primary) in primaries.enumerated() {
                    let missing = try primary.connection.missing(
                        among: page.filter(primary.selection.includes), in: UInt64(database))
                    try await confirm(missing, comparison(index, UInt64(database), client))
                }
            }
        }
    }

    // MARK: Functions

    private func compareFunctions(ofPrimary index: Int) async throws {
        guard !infos[index].isOlder(than: 7) else { return }
        let primary = primaries[index]
        func libraries(in payload: [UInt8]?) throws -> [[UInt8]] {
            try FunctionPayload.decode(payload ?? [], sizeMax: .max, countMax: .max)
        }
        guard let payload = try primary.connection.callIfAllowed("FUNCTION", "DUMP") else {
            return warn(
                "\(primary.shard.primary) denies FUNCTION DUMP, so its function libraries are not "
                    + "compared")
        }
        let before = try libraries(in: payload.bulkBytes)
        guard !before.isEmpty else { return }
        if isFollowed { try await migration.waitForFollower(of: primary) }
        let copies = try await migration.retry {
            try await libraries(in: target.client.command("FUNCTION", "DUMP", isRead: true).bytes)
        }
        let after = try libraries(in: primary.connection.call("FUNCTION", "DUMP").bulkBytes)
        for code in before where after.contains(code) && !copies.contains(code) {
            let head = Array(code.prefix { $0 != UInt8(ascii: "\n") })
            let reason = "missing or different in the cluster"
            note(Difference(database: nil, key: head, reason: reason, kind: "function library"))
        }
    }

    // MARK: Indexes

    private func compareIndexes() async throws {
        let (indexes, names) = try await migration.waitForIndexes(
            of: primaries[0], target, isFollowed: isFollowed)
        guard let indexes else {
            return warn("\(primaries[0].shard.primary) denies FT._LIST, so no index is copied")
        }
        for index in indexes {
            let copy = migration.state.indexes.first { $0.matches(index) }
            if !names.contains(index.name) {
                let reason = "only in the source" + (copy?.refusal.map { " (\($0))" } ?? "")
                note(Difference(database: nil, key: index.name, reason: reason, kind: "index"))
            } else if copy == nil || copy?.refusal != nil {
                warn(
                    "the cluster's index \(index.name.quoted) is not the follower's copy, so its "
                        + "definition may differ from the source's")
            }
        }
    }
}
