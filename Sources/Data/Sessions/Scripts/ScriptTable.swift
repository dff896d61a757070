internal import MartletEssentials
internal import MartletScriptInterface

/// The scripts of a node, by SHA-1: those of `SCRIPT LOAD`, which are also on its disk, and those
/// that were only seen in an `EVAL`. Each kind has its own bounds, and drops the least recently
/// used.
///
/// Timestamps are microseconds of the cluster clock.
///
/// Invariant: every script is newer than `flushStamp`.
public struct ScriptTable: Sendable {
    /// A script as it is stored and sent.
    ///
    ///     timestamp (8, big-endian), 1 if it is stored and else 0 (1), the body
    ///
    /// On disk. Never reorder or reuse.
    public struct Record: Sendable {
        var stamp: UInt64
        public var isStored: Bool
        let body: [UInt8]

        public var encoded: [UInt8] {
            var bytes: [UInt8] = []
            bytes.appendBigEndian(stamp)
            return bytes + [isStored ? 1 : 0] + body
        }
    }

    private struct Entry {
        var record: Record
        var compiled: Script?
        var lastUse: UInt64
    }

    private struct Usage {
        var count = 0
        var size = 0
    }

    static let shaLength = 40
    static let bodySizeMax = 4 << 20
    /// For each kind. All bodies are kept in memory.
    private static let countMax = 8192
    private static let sizeMax = 16 << 20
    /// Clients load their scripts whenever they connect, which should not cost an fsync each time.
    private static let rewriteIntervalUs: UInt64 = 60_000_000

    public private(set) var flushStamp: UInt64 = 0
    private var entries: [String: Entry] = [:]
    /// Of the cached scripts, and of the stored ones.
    private var usage = [Usage(), Usage()]
    private var uses: UInt64 = 0
    /// The scripts whose records on the disk are out of date.
    public var unsaved: Set<String> = []

    public init() {}

    public var count: Int { entries.count }
    public var size: Int { usage[0].size + usage[1].size }

    /// The text in lower case; nil if it has not the length of a SHA-1.
    static func sha(_ text: [UInt8]) -> String? {
        guard text.count == shaLength else { return nil }
        return String(
            decoding: text.map {
                (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains($0) ? $0 | 0x20 : $0
            }, as: UTF8.self)
    }

    public func record(_ sha: String) -> Record? { entries[sha]?.record }

    mutating func use(_ sha: String) -> (body: [UInt8], compiled: Script?)? {
        guard let index = entries.index(forKey: sha) else { return nil }
        uses += 1
        entries.values[index].lastUse = uses
        return (entries.values[index].record.body, entries.values[index].compiled)
    }

    mutating func noteCompiled(_ script: Script) { entries[script.sha]?.compiled = script }

    /// Adds a script that a client has sent, and returns its record.
    @discardableResult
    mutating func add(_ script: Script, isStored: Bool, nowUs: UInt64) -> Record {
        let stamp = max(nowUs, flushStamp + 1)
        let record = Record(stamp: stamp, isStored: isStored, body: script.body)
        merge(record, sha: script.sha)
        noteCompiled(script)
        return record
    }

    public mutating func merge(_ record: Record, sha: String) {
        guard record.stamp > flushStamp else { return }
        uses += 1
        let old = remove(sha)
        var entry = old ?? Entry(record: record, lastUse: uses)
        entry.lastUse = uses
        entry.record.stamp = max(entry.record.stamp, record.stamp)
        entry.record.isStored = entry.record.isStored || record.isStored
        let savedStamp = old?.record.isStored == true ? old?.record.stamp : nil
        let period = entry.record.stamp / Self.rewriteIntervalUs
        if entry.record.isStored, savedStamp.map({ $0 / Self.rewriteIntervalUs }) != period {
            unsaved.insert(sha)
        }
        entries[sha] = entry
        let kind = entry.record.isStored ? 1 : 0
        usage[kind].count += 1
        usage[kind].size += record.body.count
        if usage[kind].count > Self.countMax || usage[kind].size > Self.sizeMax { evict(kind) }
    }

    /// A timestamp for a flush that drops every script that this node knows.
    func nextFlushStamp(nowUs: UInt64) -> UInt64 {
        entries.values.reduce(max(nowUs, flushStamp + 1)) { max($0, $1.record.stamp) }
    }

    public mutating func flush(upTo stamp: UInt64) {
        guard stamp > flushStamp else { return }
        flushStamp = stamp
        for (sha, entry) in byLastUse {
            // The record of one that stays may have an older timestamp than the flush.
            if entry.record.isStored { unsaved.insert(sha) }
            if entry.record.stamp <= stamp { remove(sha) }
        }
    }

    private var byLastUse: [(key: String, value: Entry)] {
        entries.sorted { $0.value.lastUse < $1.value.lastUse }
    }

    /// Evicting a quarter at once spreads the cost of sorting.
    private mutating func evict(_ kind: Int) {
        for (sha, entry) in byLastUse where entry.record.isStored == (kind == 1) {
            let left = usage[kind]
            if left.count <= Self.countMax * 3 / 4, left.size <= Self.sizeMax * 3 / 4 { return }
            remove(sha)
            if kind == 1 { unsaved.insert(sha) }
        }
    }

    @discardableResult
    private mutating func remove(_ sha: String) -> Entry? {
        guard let entry = entries.removeValue(forKey: sha) else { return nil }
        let kind = entry.record.isStored ? 1 : 0
        usage[kind].count -= 1
        usage[kind].size -= entry.record.body.count
        return entry
    }
}

extension ScriptTable.Record {
    public init?(decoding bytes: [UInt8]) {
        var reader = ByteReader(bytes)
        guard let stamp = try? reader.readBigEndian(UInt64.self), let kind = try? reader.readByte(),
            stamp <= Int64.max
        else { return nil }
        self.init(stamp: stamp, isStored: kind == 1, body: Array(bytes[reader.offset...]))
    }
}
