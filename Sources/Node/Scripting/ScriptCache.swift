internal import MartletScriptInterface

/// The most recently used scripts, by SHA-1.
struct ScriptCache {
    private static let countMax = 1024
    private static let bytesMax = 16 << 20

    private var entries: [String: (script: Script, lastUse: UInt64)] = [:]
    private var uses: UInt64 = 0
    private var size = 0

    var count: Int { entries.count }

    mutating func script(sha: String) -> Script? {
        guard let index = entries.index(forKey: sha) else { return nil }
        uses += 1
        entries.values[index].lastUse = uses
        return entries.values[index].script
    }

    /// Adds a script that is not in the cache.
    mutating func insert(_ script: Script) {
        uses += 1
        entries[script.sha] = (script, uses)
        size += script.body.count
        guard count > Self.countMax || size > Self.bytesMax else { return }
        // Evicting a quarter at once spreads the cost of sorting.
        for (evicted, _) in entries.values.sorted(by: { $0.lastUse < $1.lastUse }) {
            if count <= Self.countMax * 3 / 4, size <= Self.bytesMax * 3 / 4 { break }
            entries[evicted.sha] = nil
            size -= evicted.body.count
        }
    }
}
