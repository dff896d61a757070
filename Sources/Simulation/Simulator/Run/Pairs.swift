/// For every two kinds of fault or action: the number of runs in which both happened.
public struct Pairs: Sendable, Equatable {
    /// Two kinds, and how many runs had both.
    public struct Pair: Sendable, Equatable {
        public let first: String
        public let second: String
        public let runs: Int
    }

    /// Every kind of fault and action. Joins and leaves count the same in all kinds of runs.
    public static let kinds =
        Fault.allCases.map(\.name)
        + RaftFault.allCases.filter { $0 != .join && $0 != .leave }.map(\.name)
        + Reshaping.Wish.allCases.map(\.rawValue) + Activity.allCases.map(\.rawValue)

    /// A square table by the order of `kinds`; the diagonal counts the runs with one kind.
    private var runs = [Int](repeating: 0, count: kinds.count * kinds.count)

    public init() {}

    /// The pairs of one run in which these kinds happened.
    init(happened: Set<String>) {
        let places = Self.kinds.indices.filter { happened.contains(Self.kinds[$0]) }
        for first in places {
            for second in places { runs[first * Self.kinds.count + second] = 1 }
        }
    }

    /// In how many runs each kind happened.
    public var happened: Tally {
        var tally = Tally()
        for (place, kind) in Self.kinds.enumerated() {
            tally.add(kind, runs[place * Self.kinds.count + place])
        }
        return tally
    }

    /// Every pair of two different kinds, once.
    public var all: [Pair] {
        let count = Self.kinds.count
        return (0..<count).flatMap { first in
            (first + 1..<count).map { second in
                Pair(
                    first: Self.kinds[first], second: Self.kinds[second],
                    runs: runs[first * count + second])
            }
        }
    }

    public var neverExercised: [Pair] { all.filter { $0.runs == 0 } }

    public mutating func add(_ other: Pairs) {
        for place in runs.indices { runs[place] += other.runs[place] }
    }
}
