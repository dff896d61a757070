internal import MartletEssentials

/// Whether a node that answers is to be given work: not while it fails everything, and little by
/// little after that, or after a restart, when it has nothing in memory.
///
/// A node that is cut off from the others refuses at once, so by its latency it would get all
/// calls.
struct Health: Sendable {
    /// In a row: as Envoy's outlier detection has it.
    private static let failuresMax = 5
    /// How long it is avoided then, and twice as long each time that it goes on failing.
    private static let ejectionNs: UInt64 = 1_000_000_000
    private static let doublingsMax = 4
    /// From a tenth of its share to all of it.
    private static let warmingNs: UInt64 = 5_000_000_000
    /// What another node may well not say.
    private static let symptoms: [ClientError.Code] = [
        .noQuorum, .overloaded, .clock, .clusterDown,
    ]

    private var failures = 0
    private var ejections = 0
    private var ejectedUntilNs: UInt64 = 0
    private var warmAtNs: UInt64 = 0

    func isEjected(nowNs: UInt64) -> Bool { nowNs < ejectedUntilNs }

    /// Whether it is as good as any other for the next call.
    func isWarm(nowNs: UInt64, _ random: inout SeededRandom) -> Bool {
        guard nowNs < warmAtNs else { return true }
        let coldNs = min(warmAtNs - nowNs, Self.warmingNs - Self.warmingNs / 10)
        return UInt64.random(in: 0..<Self.warmingNs, using: &random) >= coldNs
    }

    /// The node can be used again, after it was lost.
    mutating func noteReturn(nowNs: UInt64) { warmAtNs = nowNs + Self.warmingNs }

    /// A call was answered; returns whether the node is avoided from now on.
    mutating func noteAnswer(error code: ClientError.Code?, nowNs: UInt64) -> Bool {
        guard let code, Self.symptoms.contains(code) else {
            (failures, ejections) = (0, 0)
            return false
        }
        // What was under way already says nothing new.
        guard !isEjected(nowNs: nowNs) else { return false }
        failures += 1
        guard failures >= Self.failuresMax else { return false }
        ejectedUntilNs = nowNs + Self.ejectionNs << min(ejections, Self.doublingsMax)
        (failures, ejections) = (0, ejections + 1)
        noteReturn(nowNs: ejectedUntilNs)
        return true
    }
}
