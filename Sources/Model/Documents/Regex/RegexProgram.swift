/// A regular expression as a nondeterministic automaton (Thompson, 1968).
///
/// A search follows all states at once, so it visits each at most once for each scalar of the text.
/// Compiling and searching count their steps in the path's budget.
struct RegexProgram {
    /// Each has the indices of the states that follow it.
    private enum State {
        case accept
        case scalar(ScalarClass, next: Int)
        case assertion(RegexSyntax.Assertion, next: Int)
        case fork(Int, Int)
    }

    /// The work for each byte of a pattern and each of its parts, in bytes read.
    private static let compilingCost = 32
    /// Visiting a state takes as long as reading so many bytes of a document.
    private static let visitingCost = 8
    /// They take 1.5 MB.
    private static let statesMax = 1 << 16

    private var states = [State.accept]
    private var start = 0

    init(_ pattern: [UInt8], _ budget: inout PathBudget) throws(JSONPath.Failure) {
        try budget.spend(pattern.count * Self.compilingCost)
        start = try compile(RegexSyntax(parsing: pattern), before: 0, &budget)
    }

    /// Adds the states of `syntax`, which lead to `next`, and returns the first.
    private mutating func compile(
        _ syntax: RegexSyntax, before next: Int, _ budget: inout PathBudget
    )
        throws(JSONPath.Failure) -> Int
    {
        try budget.spend(Self.compilingCost)
        guard states.count < Self.statesMax else { throw .tooExpensive }
        var first = next
        switch syntax {
        case .scalar(let scalars): first = add(.scalar(scalars, next: next))
        case .assertion(let assertion): first = add(.assertion(assertion, next: next))
        case .sequence(let items):
            for item in items.reversed() { first = try compile(item, before: first, &budget) }
        case .alternatives(let items):
            for (index, item) in items.enumerated() {
                let branch = try compile(item, before: next, &budget)
                first = index == 0 ? branch : add(.fork(branch, first))
            }
        case .repetition(let item, let min, let max):
            if max == nil {
                first = add(.accept)
                let body = try compile(item, before: first, &budget)
                states[first] = .fork(body, next)
            }
            for count in (0..<(max ?? min)).reversed() {
                first = try compile(item, before: first, &budget)
                if count >= min { first = add(.fork(first, next)) }
            }
        }
        return first
    }

    private mutating func add(_ state: State) -> Int {
        states.append(state)
        return states.count - 1
    }

    /// Whether it matches a part of the UTF-8 text.
    func isFound(in text: [UInt8], _ budget: inout PathBudget) throws(JSONPath.Failure) -> Bool {
        try budget.spend(states.count)
        var scalars = String(decoding: text, as: UTF8.self).unicodeScalars.makeIterator()
        // The last position at which each state was visited.
        var visits = [Int](repeating: -1, count: states.count)
        var (pending, following) = ([Int](), [Int]())
        var (position, previous) = (0, Unicode.Scalar?.none)
        repeat {
            let scalar = scalars.next()
            pending.append(start)
            while let index = pending.popLast() {
                guard visits[index] < position else { continue }
                visits[index] = position
                try budget.spend(Self.visitingCost)
                switch states[index] {
                case .accept: return true
                case .fork(let first, let second):
                    pending.append(first)
                    pending.append(second)
                case .assertion(let assertion, let next):
                    if try assertion.holds(between: previous, scalar, &budget) {
                        pending.append(next)
                    }
                case .scalar(let accepted, let next):
                    guard let scalar else { continue }
                    try budget.spend(accepted.cost(of: scalar))
                    if accepted.contains(scalar) { following.append(next) }
                }
            }
            swap(&pending, &following)
            (position, previous) = (position + 1, scalar)
        } while previous != nil
        return false
    }
}

extension RegexSyntax.Assertion {
    private static let word = ScalarClass(items: [.kind(.word, isNegated: false)])

    /// A scalar is nil beyond the ends of the text.
    fileprivate func holds(
        between before: Unicode.Scalar?, _ after: Unicode.Scalar?, _ budget: inout PathBudget
    ) throws(JSONPath.Failure) -> Bool {
        switch self {
        case .start: return before == nil
        case .end: return after == nil
        case .lineStart: return before ?? "\n" == "\n"
        case .lineEnd: return after ?? "\n" == "\n"
        case .wordBoundary, .noWordBoundary:
            let (before, after) = (before ?? " ", after ?? " ")
            try budget.spend(Self.word.cost(of: before) + Self.word.cost(of: after))
            let isBoundary = Self.word.contains(before) != Self.word.contains(after)
            return isBoundary == (self == .wordBoundary)
        }
    }
}
