internal import Essentials
internal import Platform

/// Counts keys, and says every few seconds how many they are.
struct Progress {
    private static let pauseNs: UInt64 = 2_000_000_000

    private var keys = 0
    private var bytes = 0
    private var saidNs = SystemClock.monotonicNs()

    var text: String { "\(keys) \(keys == 1 ? "key" : "keys"), \(bytes) bytes of values" }
    var json: JSON { ["keys": .integer(keys), "value_bytes": .integer(bytes)] }

    mutating func note(_ page: DumpPage) {
        keys += page.keys.count
        for value in page.keys.lazy.flatMap(\.siblings) { bytes += value.count }
        let nowNs = SystemClock.monotonicNs()
        guard nowNs >= saidNs + Self.pauseNs else { return }
        saidNs = nowNs
        CommandLineTool.write(text + " so far\n", to: .error)
    }
}
