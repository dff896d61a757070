/// Finds the values that paths select in one document, within a budget for all of them.
///
/// A short path can select each value many times, and filters multiply that work.
public struct PathEvaluator {
    public struct Match: Sendable {
        public let value: Range<Int>
        /// With its name, if it is a member.
        public let whole: Range<Int>
        /// The number of arrays and objects around it.
        public let depth: Int
    }

    public typealias Failure = JSONPath.Failure

    /// A match takes 40 bytes.
    public static let matchesMax = 1 << 20
    /// What visiting a value costs besides its bytes.
    private static let visitCost = 16
    private static let programCountMax = 16

    private let text: JSONText
    private var budget: PathBudget
    /// What `$` means in a filter. As in Redis, within a path from `@` it is that `@`.
    private var root: Match
    /// The values of filters' paths from the root, by their text. Looked up and never iterated.
    private var absolutes: [[UInt8]: [Value]] = [:]
    /// By their patterns. Looked up and never iterated.
    private var programs: [ArraySlice<UInt8>: RegexProgram] = [:]

    /// The bytes that it has read.
    public var spent: Int { budget.spent }

    /// The budget lets `..` read the document at each level. It follows the document's size, so
    /// that many small ones cost no more than a large one: at most half a second besides 16 reads.
    ///
    /// - Parameter sharers: the number of evaluators that one operation uses on the document.
    public init(_ text: JSONText, sharers: Int = 1) {
        let shared = min(64 << 20, (512 << 10) + 512 * text.bytes.count)
        budget = PathBudget(limit: shared / max(sharers, 1) + 16 * text.bytes.count)
        (self.text, root) = (text, Match(value: text.root, whole: text.root, depth: 0))
    }

    /// In the order of RFC 9535.
    public mutating func matches(of path: JSONPath) throws(Failure) -> [Match] {
        var current = [root]
        for step in path.steps {
            guard !current.isEmpty else { break }
            var found: [Match] = []
            for parent in current { try take(step, from: parent, into: &found) }
            current = found
        }
        return current
    }

    private mutating func spend(on value: Range<Int>) throws(Failure) {
        try budget.spend(value.count + Self.visitCost)
    }

    private mutating func take(_ step: JSONPath.Step, from parent: Match, into found: inout [Match])
        throws(Failure)
    {
        let kind = text.kind(of: parent.value)
        guard kind == .array || kind == .object, parent.depth < JSONText.depthMax else { return }
        try select(step.first, from: parent, isArray: kind == .array, into: &found)
        for selector in step.others {
            try select(selector, from: parent, isArray: kind == .array, into: &found)
        }
        guard step.isRecursive else { return }
        for child in text.children(of: parent.value) {
            try take(step, from: Match(child, of: parent), into: &found)
        }
    }

    private mutating func select(
        _ selector: JSONPath.Selector, from parent: Match, isArray: Bool, into found: inout [Match]
    ) throws(Failure) {
        try spend(on: parent.value)
        let children = text.children(of: parent.value)
        func add(_ child: JSONText.Child) throws(Failure) {
            guard found.count < Self.matchesMax else { throw .tooExpensive }
            found.append(Match(child, of: parent))
        }
        switch selector {
        case .name(let name):
            if let member = text.member(name, of: parent.value) { try add(member) }
        case .wildcard: for child in children { try add(child) }
        case .filter(let filter):
            for child in children where try holds(filter, for: Match(child, of: parent)) {
                try add(child)
            }
        case .index(let index):
            let place = index < 0 ? max(0, index + text.count(of: parent.value)) : index
            if let element = text.element(place, of: parent.value) { try add(element) }
        case .slice(let start, let end, let step):
            guard isArray, step != 0 else { return }
            let (count, first) = (text.count(of: parent.value), found.count)
            let bounds = step > 0 ? 0...count : -1...count - 1
            func place(_ index: Int) -> Int {
                min(max(index < 0 ? index + count : index, bounds.lowerBound), bounds.upperBound)
            }
            let from = start.map(place) ?? (step > 0 ? 0 : count - 1)
            let to = end.map(place) ?? (step > 0 ? count : -1)
            let selected = step > 0 ? from..<max(from, to) : min(from, to) + 1..<from + 1
            for (index, child) in children.enumerated()
            where selected.contains(index) && (index - from).isMultiple(of: step) {
                try add(child)
            }
            if step < 0 { found[first...].reverse() }
        }
    }

    // MARK: Filters

    private typealias Value = (text: JSONText, range: Range<Int>)

    private mutating func holds(_ filter: PathFilter, for current: Match) throws(Failure)
        -> Bool
    {
        try spend(on: 0..<4 * Self.visitCost)
        switch filter {
        case .any(let filters):
            for filter in filters where try holds(filter, for: current) { return true }
            return false
        case .all(let filters):
            for filter in filters where try !holds(filter, for: current) { return false }
            return true
        case .not(let filter): return try !holds(filter, for: current)
        case .exists(let operand): return try !values(of: operand, for: current).isEmpty
        case .compare(let left, let comparison, let right):
            let (left, right) = (
                try values(of: left, for: current), try values(of: right, for: current)
            )
            // As in Redis, one pair decides, and what does not exist differs from everything.
            for one in right.isEmpty ? [] : left {
                for other in right {
                    try spend(on: one.range)
                    try spend(on: other.range)
                    if try isMet(comparison, one, other) { return comparison != .unequal }
                }
            }
            return comparison == .unequal
        }
    }

    /// `!=` is met by an equal pair, which makes it false.
    private mutating func isMet(_ comparison: PathFilter.Comparison, _ left: Value, _ right: Value)
        throws(Failure) -> Bool
    {
        let isScalar = ![.array, .object].contains(left.text.kind(of: left.range))
        var isEqual: Bool {
            left.text.isEqual(left.range, to: right.range, of: right.text, convertsNumbers: true)
        }
        return switch comparison {
        case .equal, .unequal: isEqual
        case .less: Self.isLess(left, right)
        case .greater: Self.isLess(right, left)
        case .atMost: Self.isLess(left, right) || isScalar && isEqual
        case .atLeast: Self.isLess(right, left) || isScalar && isEqual
        case .matches: try isFound(right, in: left)
        }
    }

    private mutating func isFound(_ pattern: Value, in value: Value) throws(Failure) -> Bool {
        guard pattern.text.kind(of: pattern.range) == .string,
            let string = value.text.string(value.range)
        else { return false }
        let source = pattern.text.bytes[pattern.range]
        if let program = programs[source] { return try program.isFound(in: string, &budget) }
        if programs.count == Self.programCountMax { programs = [:] }
        let program = try RegexProgram(pattern.text.unescaped(pattern.range.inner), &budget)
        programs[source] = program
        return try program.isFound(in: string, &budget)
    }

    private mutating func values(of operand: PathFilter.Operand, for current: Match)
        throws(Failure) -> [Value]
    {
        switch operand {
        case .literal(let literal): return [(literal, literal.root)]
        case .path(let path, isAbsolute: false):
            let outer = exchange(&root, with: current)
            defer { root = outer }
            return try matches(of: path).map { (text, $0.value) }
        case .path(let path, isAbsolute: true) where root.depth > 0:
            return try matches(of: path).map { (text, $0.value) }
        case .path(let path, isAbsolute: true):
            try spend(on: path.text.indices)
            if let known = absolutes[path.text] { return known }
            let found: [Value] = try matches(of: path).map { (text, $0.value) }
            // Holding them counts as work, so that many such paths take bounded memory.
            try spend(on: 0..<found.count * MemoryLayout<Value>.stride)
            absolutes[path.text] = found
            return found
        }
    }

    private static func isLess(_ left: Value, _ right: Value) -> Bool {
        if left.text.kind(of: left.range) == .boolean, right.text.kind(of: right.range) == .boolean
        {
            return left.text.bytes[left.range.lowerBound] < right.text.bytes[right.range.lowerBound]
        }
        if let first = left.text.string(left.range), let second = right.text.string(right.range) {
            return first.lexicographicallyPrecedes(second)
        }
        guard let first = left.text.number(left.range), let second = right.text.number(right.range)
        else { return false }
        return first.isLess(than: second)
    }
}

extension PathEvaluator.Match {
    fileprivate init(_ child: JSONText.Child, of parent: Self) {
        self.init(value: child.value, whole: child.whole, depth: parent.depth + 1)
    }
}
