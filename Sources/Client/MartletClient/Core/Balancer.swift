internal import MartletEssentials

/// Chooses by one of the strategies.
struct Balancer: Sendable {
    /// What is known of a connection that could take the next call.
    struct Load: Sendable {
        var outstanding: Int
        var latencyNs: UInt64
        /// See `SlotTable.weights`.
        var weight = 1.0
        /// Where the node stands among the key's replicas; nil where it is none, or there is no
        /// key.
        var preference: Int?
        /// Nil where nobody has asked.
        var zone: String?

        /// How long the next call has to wait for its answer, about.
        var cost: UInt64 { max(latencyNs, 1).multipliedClamping(by: UInt64(outstanding) + 1) }
    }

    /// No node answers sooner: one of which nothing is known does not get everything for that.
    private static let fastNs: UInt64 = 100_000

    private let strategy: Balancing
    private var random: SeededRandom
    private var turn = 0

    init(_ strategy: Balancing, seed: UInt64) {
        self.strategy = strategy
        random = SeededRandom(seed: seed)
    }

    /// The place of one of `loads`.
    ///
    /// - Precondition: there is one.
    mutating func choose(_ loads: [Load]) -> Int {
        invariant(!loads.isEmpty, "nobody to choose from")
        return switch strategy {
        case .powerOfTwoChoices: betterOfTwo(loads, among: loads.indices)
        case .leastOutstanding: least(loads) { $0.outstanding }
        case .lowestLatency: least(loads) { $0.latencyNs }
        case .roundRobin: next(loads.count)
        case .random: Int.random(in: loads.indices, using: &random)
        case .weighted: draw(loads) { $0.weight }
        case .dynamicWeights: draw(loads) { $0.weight / Double(max($0.latencyNs, Self.fastNs)) }
        case .hash: least(loads) { $0.preference ?? .max }
        case .boundedHash: preferredWithRoom(loads)
        case .zoneFirst(let zone): nearest(loads, to: zone)
        }
    }

    private mutating func betterOfTwo(
        _ loads: [Load], among places: some RandomAccessCollection<Int>
    ) -> Int {
        func place(_ offset: Int) -> Int {
            places[places.index(places.startIndex, offsetBy: offset % places.count)]
        }
        guard places.count > 1 else { return place(0) }
        let offset = Int.random(in: 0..<places.count, using: &random)
        let step = Int.random(in: 1..<places.count, using: &random)
        let (first, second) = (place(offset), place(offset + step))
        return loads[second].cost < loads[first].cost ? second : first
    }

    private mutating func nearest(_ loads: [Load], to zone: String) -> Int {
        let near = loads.indices.filter { loads[$0].zone == zone }
        return betterOfTwo(loads, among: near.isEmpty ? Array(loads.indices) : near)
    }

    /// Those that are equal take turns.
    private mutating func least(_ loads: [Load], by measure: (Load) -> some Comparable) -> Int {
        let start = next(loads.count)
        let order = loads.indices.lazy.map { (start + $0) % loads.count }
        return order.min { measure(loads[$0]) < measure(loads[$1]) } ?? start
    }

    /// - Parameter weight: above 0.
    private mutating func draw(_ loads: [Load], by weight: (Load) -> Double) -> Int {
        var left = Double.random(in: 0..<loads.reduce(0) { $0 + weight($1) }, using: &random)
        for place in loads.indices {
            left -= weight(loads[place])
            if left < 0 { return place }
        }
        return loads.count - 1
    }

    private mutating func preferredWithRoom(_ loads: [Load]) -> Int {
        // With this call. Some one is always below the average.
        let all = loads.reduce(1) { $0 + $1.outstanding }
        return least(loads) {
            4 * $0.outstanding * loads.count < 5 * all ? $0.preference ?? .max - 1 : .max
        }
    }

    private mutating func next(_ count: Int) -> Int {
        // Who is alone uses up nobody's turn.
        guard count > 1 else { return 0 }
        turn = (turn + 1) % count
        return turn
    }
}

extension UInt64 {
    fileprivate func multipliedClamping(by other: UInt64) -> UInt64 {
        let (product, overflow) = multipliedReportingOverflow(by: other)
        return overflow ? .max : product
    }
}
