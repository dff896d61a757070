/// An estimate of the round trip to a member of another region, which extends its probes' timeouts.
///
/// It rises at once and falls slowly, so that it covers the jitter of a lossy link.
struct RoundTrip: Sendable {
    /// Before the first measurement: more than between any two continents.
    private static let assumedNs: UInt64 = 500_000_000
    /// Bounds the time that it takes to detect a failure.
    private static let nsMax: UInt64 = 1_000_000_000

    private var ns = Self.assumedNs

    /// What each phase of a probe gets in addition. A helper's path may be twice as long.
    var allowanceNs: UInt64 { 2 * ns }

    mutating func measure(_ sampleNs: UInt64) {
        let sampleNs = min(sampleNs, Self.nsMax)
        ns = max(sampleNs, (3 * ns + sampleNs) / 4)
    }

    /// A probe has failed. Its response may only be late, and then would never be measured.
    mutating func backOff() { ns = min(max(2 * ns, Self.assumedNs), Self.nsMax) }
}
