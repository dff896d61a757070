/// Searches for an order of concurrent operations on one object that respects real time and that a
/// sequential model accepts (Wing and Gong's algorithm, with Lowe's cache of visited states).
public struct Linearizability<State: Hashable> {
    public struct Operation {
        let startNs: UInt64
        /// Nil if the outcome is unknown: it may take effect at any later time, or never.
        let endNs: UInt64?
        /// The next state; nil if the operation's reply is impossible in this one.
        let apply: (State) -> State?
        /// The indices of operations that start earlier and must take effect first, although they
        /// overlap it.
        public var predecessors: [Int] = []

        public var isAcknowledged: Bool { endNs != nil }

        public init(startNs: UInt64, endNs: UInt64?, apply: @escaping (State) -> State?) {
            (self.startNs, self.endNs, self.apply) = (startNs, endNs, apply)
        }
    }

    public enum Verdict: Equatable {
        case linearizable
        /// The search got furthest before the operation with this index.
        case impossible(at: Int)
        /// There were too many states to visit.
        case undecided
    }

    private struct Point: Hashable {
        /// The operations that have started and are not ordered yet, by position in `byStart`.
        var open: [Int]
        /// The first position that has not started.
        var next: Int
        var state: State
    }

    private static var pointsMax: Int { 500_000 }

    private let operations: [Operation]
    private let byStart: [Int]

    public init(_ operations: [Operation]) {
        self.operations = operations
        byStart = operations.indices.sorted { operations[$0].startNs < operations[$1].startNs }
    }

    /// - Parameter spontaneous: the states that the object can reach by itself, as by an expiry.
    public func check(
        from initial: State, spontaneous: (State) -> [State] = { _ in [] }
    ) -> Verdict {
        // Looked up and never iterated.
        var visited: Set<Point> = []
        var stack = [Point(open: [], next: 0, state: initial)]
        var furthest = (done: -1, blocked: 0)
        while var point = stack.popLast() {
            // Whatever starts after an open operation has ended must follow it.
            while point.next < byStart.count,
                self[point.next].startNs <= firstEnding(in: point)?.endNs ?? .max
            {
                point.open.append(point.next)
                point.next += 1
            }
            guard let due = firstEnding(in: point) else { return .linearizable }
            guard visited.insert(point).inserted else { continue }
            guard visited.count < Self.pointsMax else { return .undecided }
            if point.next - point.open.count > furthest.done {
                furthest = (point.next - point.open.count, byStart[due.position])
            }
            for state in spontaneous(point.state) {
                stack.append(Point(open: point.open, next: point.next, state: state))
            }
            for position in point.open.reversed()
            where !self[position].predecessors.contains(where: { index in
                point.open.contains { byStart[$0] == index }
            }) {
                guard let state = self[position].apply(point.state) else { continue }
                let open = point.open.filter { $0 != position }
                stack.append(Point(open: open, next: point.next, state: state))
            }
        }
        return .impossible(at: furthest.blocked)
    }

    private subscript(position: Int) -> Operation { operations[byStart[position]] }

    private func firstEnding(in point: Point) -> (position: Int, endNs: UInt64)? {
        point.open.compactMap { position in self[position].endNs.map { (position, $0) } }
            .min { $0.1 < $1.1 }
    }
}
