internal import MartletEssentials

/// The number of one run of a node.
///
/// It is also the run's trust horizon: no actor of an earlier run is continued. Nothing proves that
/// a directory is its node's newest state, since it may have been restored, even after a clean
/// stop. So every start begins new actors. That costs a key one context entry for each start after
/// which this node writes it.
public enum Incarnation {
    /// The range of a random offset, so that two runs from the same directory state and clock
    /// differ.
    public static let spreadMs: UInt64 = 1 << 16
    /// How far ahead of the clock a genuine number can be. Each start adds up to two minutes, so a
    /// crash loop gets far, but not ten years.
    static let aheadMsMax: UInt64 = 10 * 365 * 86_400_000

    public static func isPlausible(_ incarnation: UInt64, wallMs: UInt64) -> Bool {
        incarnation <= wallMs + aheadMsMax
    }

    /// A new incarnation, above every earlier one and every actor epoch that the directory records.
    ///
    /// - Parameter usedMs: no epoch that the directory knows of is greater.
    public static func begin(
        wallMs: UInt64, usedMs: UInt64, using random: inout some RandomNumberGenerator
    ) -> UInt64 {
        let spreadMs = UInt64.random(in: 0..<spreadMs, using: &random)
        return max(min(wallMs, latestMs), min(usedMs, latestMs)) + 1 + spreadMs
    }

    /// Leaves room below the maximum epoch.
    private static let latestMs: UInt64 = 1 << 47
}
