internal import MartletEssentials
internal import MartletPlatform

/// Counts keys and commands, and prints the counts every few seconds.
struct Progress {
    private static let pauseNs: UInt64 = 2_000_000_000

    var omissions = Omissions()
    /// Keys of an RDB file that had expired.
    var expiredKeys = 0
    /// How much of the input has been read; nil if its size is not known.
    var percent: Int?
    /// Of an export as an RDB file.
    var rdbVersion: Int?
    private var keys = 0
    private var bytes = 0
    private var commands = 0
    /// Keys that this run of an import has left under other dots than they had; nil in an export.
    private var newContexts: Int?
    private var saidNs = SystemClock.monotonicNs()

    var text: String {
        var parts = ["\(keys) \(keys == 1 ? "key" : "keys")", "\(bytes) bytes of values"]
        if commands > 0 { parts.append("\(commands) \(commands == 1 ? "command" : "commands")") }
        if expiredKeys > 0 { parts.append("\(expiredKeys) expired and not imported") }
        if let newContexts, newContexts > 0 {
            parts.append("\(newContexts) with new contexts (see --help)")
        }
        if let rdbVersion { parts.append("RDB version \(rdbVersion)") }
        return parts.joined(separator: ", ")
    }

    var summary: String {
        let head = "\(omissions.isPartial ? "Partial" : "Done"): \(text)."
        return ([head] + omissions.lines).joined(separator: "\n")
    }

    var json: JSON {
        [
            "keys": .integer(keys), "value_bytes": .integer(bytes),
            "new_contexts": newContexts.map(JSON.integer) ?? .null,
            "commands": .integer(commands), "expired_keys": .integer(expiredKeys),
            "partial": .bool(omissions.isPartial), "skipped": omissions.json,
            "rdb_version": rdbVersion.map(JSON.integer) ?? .null,
        ]
    }

    mutating func note(newContexts count: Int) { newContexts = (newContexts ?? 0) + count }

    mutating func note(_ page: DumpPage) {
        for key in page.keys {
            bytes += key.valueSize
            if let part = key.part {
                guard part.isLast else { continue }
                let isLeftOut = key.collection == nil
                omissions.note(part.gap, of: key.name, isLeftOut: isLeftOut)
                if isLeftOut { continue }
            }
            keys += 1
        }
        printIfDue()
    }

    mutating func note(_ tally: OrderedWrites.Write.Tally) {
        switch tally {
        case .key(let valueSize): (keys, bytes) = (keys + 1, bytes + valueSize)
        case .command: commands += 1
        case .nothing: break
        }
        printIfDue()
    }

    mutating func printIfDue(_ detail: String = "") {
        let nowNs = SystemClock.monotonicNs()
        guard nowNs >= saidNs + Self.pauseNs else { return }
        saidNs = nowNs
        let share = percent.map { " (\($0)%)" } ?? ""
        CommandLineTool.write("\(text) so far\(share)\(detail)\n", to: .error)
    }
}
