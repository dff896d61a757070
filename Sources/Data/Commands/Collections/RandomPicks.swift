internal import MartletEssentials
internal import MartletRESP

/// The count of `SRANDMEMBER`, `HRANDFIELD`, `ZRANDMEMBER` or `SPOP`, and the choice of elements.
struct RandomPicks: Sendable {
    /// Limits for a negative count, whose reply the collection's size does not bound.
    static let repeatedCountMax = 250_000
    static let repeatedBytesMax = 64 << 20

    /// Negative if an element may be picked more than once.
    private let count: Int
    /// Whether `WITHVALUES` or `WITHSCORES` was given.
    private(set) var hasOption = false

    /// Up to `count` different elements.
    init(distinct count: Int) { self.count = count }

    /// Parses `key count [option]`; nil if there is no count.
    init?(_ arguments: ArgumentList, option: Keyword? = nil) throws(CommandFailure) {
        guard arguments.argumentCount > 2 else { return nil }
        if option == nil, arguments.argumentCount > 3 { throw .syntax }
        count = Int(try arguments.requiredInteger(2))
        guard count != .min else {
            throw CommandFailure(
                "ERR value is out of range, value must between \(-Int.max) and \(Int.max)")
        }
        guard arguments.argumentCount > 3 else { return }
        guard arguments.argumentCount == 4, arguments.keyword(3) == option else { throw .syntax }
        guard abs(count) <= Int.max / 2 else { throw CommandFailure("ERR value is out of range") }
        hasOption = true
    }

    /// The reply's size is bounded by the count, and not only by the collection's size.
    var workload: WorkEstimate {
        guard count < 0 else { return .readsValue }
        let picks = min(-count, Self.repeatedCountMax)
        var workload = WorkEstimate.readsElements(picks)
        workload.fixed = 64 * picks
        return workload
    }

    /// One index in `0..<size`; nil if `size` is 0.
    static func index(below size: Int, seed: UInt64) -> Int? {
        var random = SeededRandom(seed: seed)
        return (0..<size).randomElement(using: &random)
    }

    /// Picks from a collection of `size` elements. The cost follows the number of picks.
    ///
    /// - Parameter bytes: what an element adds to the reply.
    func elements<Element>(
        size: Int, _ input: EvaluationInput, at element: (Int) -> Element, bytes: (Element) -> Int
    ) throws(CommandFailure) -> [Element] {
        guard size > 0 else { return [] }
        var random = SeededRandom(seed: input.seed)
        guard min(count, size) <= 2 * Self.repeatedCountMax else {
            let most = 2 * Self.repeatedCountMax
            throw CommandFailure("ERR value is out of range, at most \(most) elements are returned")
        }
        guard count < 0 else {
            var budget = input.makeReplyBudget()
            return try distinctIndices(below: size, &random).map { index throws(CommandFailure) in
                let pick = element(index)
                try budget.spend(bytes: bytes(pick))
                return pick
            }
        }
        guard -count <= Self.repeatedCountMax else { throw Self.tooMany }
        var picks: [Element] = []
        var large: [Int: Element] = [:]
        var total = 0
        for _ in 0 ..< -count {
            guard total <= Self.repeatedBytesMax else { throw Self.tooMany }
            let index = Int.random(in: 0..<size, using: &random)
            let pick = large[index] ?? element(index)
            if bytes(pick) >= ReplyBudget.sharedSizeMin { large[index] = pick }
            total += bytes(pick)
            picks.append(pick)
        }
        return picks
    }

    private static let tooMany = CommandFailure(
        "ERR value is out of range, a negative count returns at most \(repeatedCountMax) elements"
            + " and \(repeatedBytesMax) bytes")

    /// A partial Fisher-Yates shuffle that stores only the places it has changed.
    private func distinctIndices(below size: Int, _ random: inout SeededRandom) -> [Int] {
        guard count < size else { return Array(0..<size) }
        var moved: [Int: Int] = [:]
        return (0..<count).map { place in
            let other = Int.random(in: place..<size, using: &random)
            let picked = moved[other] ?? other
            moved[other] = moved[place] ?? place
            return picked
        }
    }
}

extension EvaluationInput {
    /// The seed of this command's random picks.
    var seed: UInt64 {
        var random = makeRandom()
        return random.next()
    }
}
