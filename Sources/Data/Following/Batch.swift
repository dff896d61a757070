internal import MartletCommands
internal import MartletEssentials

/// The commands of one `DAPPLY`.
public struct Batch: Sendable, Equatable {
    /// One command, and the progress that it makes.
    public struct Step: Sendable, Equatable {
        /// Empty if only the position changes.
        public let words: [[UInt8]]
        public let database: UInt64
        /// Where to continue once it is committed.
        public let position: Checkpoint.Position
        /// The end of the source's command that it comes from; 0 outside the stream.
        public let endOffset: Int
        /// Whether the source has shown the state after it, so that a batch should end here.
        public let isBoundary: Bool
        /// Whether it is the source's own command, rather than a part of a value that is copied.
        public var isReplayed = false

        public init(
            _ words: [[UInt8]] = [], in database: UInt64 = 0, then position: Checkpoint.Position,
            endOffset: Int = 0, isBoundary: Bool = true
        ) {
            (self.words, self.database, self.position) = (words, database, position)
            (self.endOffset, self.isBoundary) = (endOffset, isBoundary)
        }

        public var keys: [[UInt8]] { words.isEmpty ? [] : CommandTable.keys(in: words) }
    }

    public let steps: [Step]

    /// - Precondition: there is a step.
    public init(_ steps: some Sequence<Step>) {
        self.steps = Array(steps)
        invariant(!self.steps.isEmpty, "a batch is empty")
    }

    public var position: Checkpoint.Position { steps[steps.count - 1].position }

    public var commandCount: Int { steps.count { !$0.words.isEmpty } }

    /// What follows the checkpoints in `DAPPLY`.
    public var arguments: [[UInt8]] {
        var (all, database) = ([[UInt8]](), UInt64(0))
        for step in steps where !step.words.isEmpty {
            if step.database != database {
                database = step.database
                all += ["2", "SELECT", String(database)].map { Array($0.utf8) }
            }
            all.append([UInt8](decimal: Int64(step.words.count)))
            all += step.words
        }
        return all
    }

    /// A batch that changes nothing, and can commit only after this one's keys are written.
    public var barrier: Batch {
        Batch(
            steps.map { step in
                let keys = step.keys
                let words = keys.isEmpty ? [] : [Array("EXISTS".utf8)] + keys
                return Step(words, in: step.database, then: position)
            })
    }

    /// Two batches, divided at the boundary nearest to the middle; nil if there is none.
    ///
    /// - Parameter anywhere: whether to divide a source's transaction if it is the only one.
    public func halves(anywhere: Bool) -> (Batch, Batch)? {
        let (middle, ends) = (steps.count / 2, 1..<steps.count)
        let boundary = ends.filter { steps[$0 - 1].isBoundary }
            .min { abs($0 - middle) < abs($1 - middle) }
        guard let end = boundary ?? (anywhere && middle > 0 ? middle : nil) else { return nil }
        return (Batch(steps[..<end]), Batch(steps[end...]))
    }

    /// The number of its first steps that do not pass `offset`.
    public func countOfSteps(upTo offset: Int) -> Int {
        steps.firstIndex { $0.endOffset > offset } ?? steps.count
    }
}

/// Collects steps into batches. A source's transaction stays in one batch unless it is too large.
public struct BatchQueue: Sendable {
    private struct Load {
        /// What `DAPPLY` adds to a command at most: its count, and a `SELECT`.
        private static let extraCount = 4
        private static let argumentOverhead = 16

        var (commands, arguments, size) = (0, 0, 0)

        mutating func add(_ step: Batch.Step) {
            let count = step.words.count + Self.extraCount
            (commands, arguments) = (commands + 1, arguments + count)
            size = step.words.reduce(size + count * Self.argumentOverhead) { $0 + $1.count }
        }
    }

    /// Below a transaction's number of keys, and a command's number of arguments.
    private static let argumentCountMax = 130_000

    private static let sizeGoal = 4 << 20

    public var goal = BatchGoal()
    private let sizeMax: Int
    private var steps: [Batch.Step] = []
    private var load = Load()
    /// Whether a batch can be taken without dividing a source's transaction.
    public private(set) var hasBoundary = false

    /// - Parameter sizeMax: of a batch of more than one step.
    public init(sizeMax: Int) { self.sizeMax = sizeMax }

    /// Whether a batch must be taken before the next step is added.
    public var isFull: Bool {
        hasBoundary && (load.commands >= goal.count || load.size >= Self.sizeGoal)
            || exceedsLimits(load)
    }

    public var isEmpty: Bool { steps.isEmpty }

    private func exceedsLimits(_ load: Load) -> Bool {
        load.arguments > Self.argumentCountMax || load.size > sizeMax
    }

    public mutating func add(_ step: Batch.Step) {
        steps.append(step)
        load.add(step)
        hasBoundary = hasBoundary || step.isBoundary
    }

    /// The steps up to the last boundary within the limits, or else as many as those allow.
    ///
    /// - Precondition: it is not empty.
    public mutating func take() -> Batch {
        invariant(!isEmpty, "there is no step")
        var (taken, count, boundary) = (Load(), 0, Int?.none)
        for step in steps {
            taken.add(step)
            if count > 0, exceedsLimits(taken) { break }
            count += 1
            if step.isBoundary { boundary = count }
        }
        let (all, end) = (steps, boundary ?? count)
        (steps, load, hasBoundary) = ([], Load(), false)
        for step in all[end...] { add(step) }
        return Batch(all[..<end])
    }
}

/// How many steps a batch should have.
///
/// Commands on one key share its lock and its write, so larger batches are cheaper. But a cut-over
/// waits for the last batch, and a busy cluster cannot commit a large one within its timeouts.
public struct BatchGoal: Sendable {
    private static let counts = 32...8192
    /// The goal grows while batches take less than this, and shrinks above twice as much.
    private static let durationMs = 1000

    public private(set) var count = 256

    public init() {}

    /// Takes the duration of an attempt to commit a batch.
    public mutating func note(stepCount: Int, ms: Int) {
        if ms > 2 * Self.durationMs {
            count = max(Self.counts.lowerBound, min(count, stepCount / 2))
        } else if ms < Self.durationMs, stepCount >= count {
            count = min(Self.counts.upperBound, 2 * count)
        }
    }
}
