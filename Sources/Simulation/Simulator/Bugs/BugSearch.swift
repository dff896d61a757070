internal import MartletInjection

/// The search for one injected bug, which shows that the checkers would find such a bug.
public struct BugSearch: Sendable {
    /// How a bug was found.
    public struct Catch: Sendable {
        public var seed: UInt64
        /// The number of seeds that were run, including this one.
        public var seeds: Int
        public var finding: Finding
    }

    /// Without the bugs that have a directed test.
    public static let all = InjectedBug.allCases.map { BugSearch($0) }.filter { $0.row.test == nil }

    private let bug: InjectedBug
    private var row: InjectedBug.Row
    private var seedOffset: UInt64 = 0

    private init(_ bug: InjectedBug) { (self.bug, row) = (bug, bug.row) }

    public var name: String { "\(bug)" }
    public var summary: String { row.summary }
    public var seedsMax: Int { row.seedsMax }
    /// The checkers whose findings count.
    public var checkers: [String] { row.rules.map(\.rawValue) }

    /// Runs that have the bug.
    public var spec: RunSpec {
        var spec = row.spec
        spec.bug = bug
        return spec
    }

    /// The same search in runs that know nothing of the bug. It measures how well a soak finds
    /// bugs.
    public func unguided(_ spec: RunSpec, seedsMax: Int) -> BugSearch {
        var search = self
        (search.row.spec, search.row.kinds, search.row.seedsMax) = (
            spec, RunKind.allCases, seedsMax
        )
        // Each bug gets its own runs, so that one lucky seed does not decide the result.
        search.seedOffset = UInt64(InjectedBug.allCases.prefix { $0 != bug }.count * seedsMax)
        return search
    }

    /// Returns nil if none of `seedsMax` seeds finds the bug.
    ///
    /// - Parameters:
    ///   - firstSeed: where the search begins.
    ///   - kind: the only kind of seed to run; nil for those that are likely to find the bug.
    ///   - knownSeed: one that found the bug earlier. There is no search if it still does.
    public func run(
        firstSeed: UInt64, in kind: RunKind? = nil, tryingFirst knownSeed: UInt64? = nil
    ) throws -> Catch? {
        if let knownSeed, let finding = try finding(with: knownSeed) {
            return Catch(seed: knownSeed, seeds: 1, finding: finding)
        }
        let kinds = kind.map { [$0] } ?? row.kinds
        let seeds = sequence(first: firstSeed &+ seedOffset) { $0 &+ 1 }.lazy.filter {
            kinds.contains(RunKind(of: $0))
        }
        for (count, seed) in zip(1...seedsMax, seeds) {
            guard let finding = try finding(with: seed) else { continue }
            return Catch(seed: seed, seeds: count, finding: finding)
        }
        return nil
    }

    private func finding(with seed: UInt64) throws -> Finding? {
        guard let finding = firstCounted(among: try spec.run(seed).findings) else { return nil }
        // A run that also fails without the bug proves nothing.
        return try row.spec.run(seed).findings.isEmpty ? finding : nil
    }

    func firstCounted(among findings: [Finding]) -> Finding? {
        findings.first { checkers.contains($0.checker) }
    }
}
