internal import MartletCommands

/// How long the commands of each kind took, and how many of them failed.
public struct CommandLatencies: Sendable {
    /// Of one kind of command.
    public struct Figures: Sendable {
        public var histogram = LatencyHistogram()
        /// Answered by an error.
        public var failures: UInt64 = 0
        /// Not even begun.
        public var rejections: UInt64 = 0
    }

    /// By `CommandID`, and a last one for what is none.
    private var figures = [Figures](repeating: Figures(), count: CommandID.allCases.count + 1)

    public init() {}

    private static func place(of command: CommandID?) -> Int {
        command.map { Int($0.rawValue) } ?? CommandID.allCases.count
    }

    mutating func note(_ command: CommandID?, ns: UInt64, isError: Bool) {
        let place = Self.place(of: command)
        figures[place].histogram.note(ns: ns)
        if isError { figures[place].failures += 1 }
    }

    mutating func noteRejection(_ command: CommandID) {
        figures[Self.place(of: command)].rejections += 1
    }

    /// Commands answered.
    public var count: UInt64 { figures.reduce(0) { $0 + $1.histogram.count } }

    /// Of all kinds together.
    public var total: LatencyHistogram {
        figures.reduce(into: LatencyHistogram()) { $0.add($1.histogram) }
    }

    /// What clients have sent, in the order of the manual.
    public var all: [(name: String, figures: Figures)] {
        CommandTable.all.flatMap { [$0] + $0.subcommands }.compactMap { spec in
            let figures = figures[Self.place(of: spec.id)]
            guard figures.histogram.count + figures.rejections > 0 else { return nil }
            return (spec.name, figures)
        }
    }

    public mutating func add(_ other: CommandLatencies) {
        for place in figures.indices {
            figures[place].histogram.add(other.figures[place].histogram)
            figures[place].failures += other.figures[place].failures
            figures[place].rejections += other.figures[place].rejections
        }
    }

    /// Leaves what was counted since `earlier`.
    public mutating func subtract(_ earlier: CommandLatencies) {
        for place in figures.indices {
            figures[place].histogram.subtract(earlier.figures[place].histogram)
            figures[place].failures -= earlier.figures[place].failures
            figures[place].rejections -= earlier.figures[place].rejections
        }
    }
}
