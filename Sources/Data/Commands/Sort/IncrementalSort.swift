/// A stable merge sort of the indices `0..<count` that works in bounded steps.
struct IncrementalSort: Sendable {
    private static let movesPerStep = 65_536

    /// Sorted runs of `width`; the result once `advance` has returned true.
    private(set) var order: [Int]
    private var merged: [Int] = []
    private var width = 1
    /// How much has been taken from the first of the two runs that are being merged.
    private var taken = 0

    init(count: Int) { order = Array(0..<count) }

    /// Returns whether the sort is complete.
    mutating func advance(by precedes: (Int, Int) -> Bool) -> Bool {
        for _ in 0..<Self.movesPerStep {
            guard width < order.count else { return true }
            let done = merged.count % (2 * width)
            if done == 0 { taken = 0 }
            let start = merged.count - done
            let (left, right) = (start + taken, start + width + done - taken)
            let hasRight = right < min(start + 2 * width, order.count)
            if hasRight, taken == width || precedes(order[right], order[left]) {
                merged.append(order[right])
            } else {
                merged.append(order[left])
                taken += 1
            }
            if merged.count == order.count {
                swap(&order, &merged)
                merged.removeAll(keepingCapacity: true)
                width *= 2
            }
        }
        return false
    }
}
