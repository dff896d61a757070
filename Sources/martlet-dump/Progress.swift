internal import MartletEssentials
internal import MartletPlatform

/// Counts keys, and says every few seconds how many they are.
struct Progress {
    private static let pauseNs: UInt64 = 2_000_000_000

    private var keys = 0
    private var bytes = 0
    /// Keys that this run of an import has left under other dots than they had; nil in an export.
    private var newContexts: Int?
    private var saidNs = SystemClock.monotonicNs()

    var text: String {
        let counts = "\(keys) \(keys == 1 ? "key" : "keys"), \(bytes) bytes of values"
        guard let newContexts, newContexts > 0 else { return counts }
        return counts + ", \(newContexts) with new contexts (see --help)"
    }

    var json: JSON {
        [
            "keys": .integer(keys), "value_bytes": .integer(bytes),
            "new_contexts": newContexts.map(JSON.integer) ?? .null,
        ]
    }

    mutating func note(newContexts count: Int) { newContexts = (newContexts ?? 0) + count }

    mutating func note(_ page: DumpPage) {
        keys += page.keys.count
        for value in page.keys.lazy.flatMap(\.siblings) { bytes += value.count }
        let nowNs = SystemClock.monotonicNs()
        guard nowNs >= saidNs + Self.pauseNs else { return }
        saidNs = nowNs
        CommandLineTool.write(text + " so far\n", to: .error)
    }
}
