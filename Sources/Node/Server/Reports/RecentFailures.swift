internal import MartletEngine
internal import MartletEssentials
internal import MartletPlatform
internal import MartletSessions

/// Which of a shard's counts of failures have grown lately. Confined to its loop.
struct RecentFailures {
    /// Names, sorted.
    struct Reading: Equatable, Sendable {
        var fallbacks: [String] = []
        var errors: [String] = []
    }

    /// A fallback may have left data inconsistent, so it stays for long enough to be noticed.
    static let fallbackNs: UInt64 = 600_000_000_000
    /// Clients see errors themselves.
    static let errorNs: UInt64 = 30_000_000_000

    /// By reason or code. Looked up and never iterated.
    private var seen: [String: (count: UInt64, atNs: UInt64)] = [:]

    /// To be called about once a second, since growth is dated by the call that finds it.
    mutating func note(
        fallbacks: [(reason: String, count: UInt64)], errors: [String: UInt64], nowNs: UInt64
    ) -> Reading {
        func isRecent(_ name: String, _ count: UInt64, _ windowNs: UInt64) -> Bool {
            if count > seen[name]?.count ?? 0 { seen[name] = (count, nowNs) }
            return seen[name].map { nowNs < $0.atNs + windowNs } ?? false
        }
        return Reading(
            fallbacks: fallbacks.filter { isRecent($0.reason, $0.count, Self.fallbackNs) }
                .map(\.reason).sorted(),
            errors: ErrorCodes.failures.sorted().filter {
                isRecent($0, errors[$0] ?? 0, Self.errorNs)
            })
    }
}

extension ShardCounters {
    /// All fallbacks from atomicity: those of the sessions, and the engine's own.
    func fallbacks(with sessions: [AtomicityFallback: UInt64]) -> [(reason: String, count: UInt64)]
    {
        AtomicityFallback.allCases.map { ($0.rawValue, sessions[$0] ?? 0) }
            + [("in_doubt", bypassedIntents), ("no_majority", sloppyCommands)]
    }
}

extension Shard {
    @discardableResult
    func noteFailures() -> RecentFailures.Reading {
        recentFailures.note(
            fallbacks: dataPlane.counters.fallbacks(with: clients.statistics.fallbacks),
            errors: clients.statistics.errors, nowNs: loop.now.monotonicNs)
    }
}
