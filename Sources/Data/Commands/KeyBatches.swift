internal import MartletRESP

/// The keys of a multi-key command, in batches: a million requests at once would stall the loop.
struct KeyBatches: Sendable {
    private static let batchSize = 8192

    let arguments: PackedArguments
    private let step: Int
    private var start = 0
    private let count: Int

    /// - Parameter step: 2 if each key is followed by a value.
    init(_ arguments: any RequestArguments, from first: Int, step: Int = 1, keyCount: Int? = nil) {
        self.arguments = PackedArguments(arguments, from: first)
        self.step = step
        count = keyCount.map { $0 * step } ?? arguments.argumentCount - first
    }

    /// The indices in `arguments` of the next batch's keys; nil after the last batch.
    mutating func nextIndices() -> StrideTo<Int>? {
        guard start < count else { return nil }
        let end = min(count, start + step * Self.batchSize)
        defer { start = end }
        return stride(from: start, to: end, by: step)
    }

    mutating func next() -> [[UInt8]]? {
        guard let indices = nextIndices() else { return nil }
        return indices.map { arguments[$0] }
    }
}
