/// A path into a document: JSONPath if it begins with `$`, and otherwise a *legacy* path such as
/// `.a.b`, whose commands reply with one value instead of an array of them.
///
/// Where RedisJSON and RFC 9535 disagree about what a path selects, it follows RedisJSON.
public struct JSONPath: Sendable {
    /// Why a path has no result for a document.
    public enum Failure: Error, CustomStringConvertible {
        case tooExpensive
        /// Names a feature of regular expressions.
        case unsupported(String)

        public var description: String {
            switch self {
            case .tooExpensive:
                "the path selects more than \(PathEvaluator.matchesMax) values, or is too "
                    + "expensive to evaluate"
            case .unsupported(let feature): "\(feature) is not supported in a regular expression"
            }
        }
    }

    public enum Selector: Sendable {
        /// As compact text has it between the quotes.
        case name(ArraySlice<UInt8>)
        case wildcard
        /// Negative from the end, where one before the start selects the first element.
        case index(Int)
        case slice(start: Int?, end: Int?, step: Int)
        case filter(PathFilter)
    }

    struct Step: Sendable {
        /// Whether it follows `..`, and so also applies to all descendants.
        var isRecursive = false
        let first: Selector
        var others: [Selector] = []

        /// Its selector, if that can match only one value.
        var single: Selector? {
            guard !isRecursive, others.isEmpty else { return nil }
            return switch first {
            case .name, .index: first
            case .wildcard, .slice, .filter: nil
            }
        }
    }

    public static let legacyRoot = JSONPath(text: [UInt8(ascii: ".")], steps: [], isLegacy: true)

    public let text: [UInt8]
    private(set) var steps: [Step]
    public internal(set) var isLegacy = false
    /// Whether a filter refers to `$`.
    public internal(set) var filtersByRoot = false
    /// Whether it has syntax that nodes below feature level 6 do not know.
    public internal(set) var needsSixthLevel = false

    public var isRoot: Bool { steps.isEmpty }
    /// Whether it has only names and indices, and so at most one match.
    public var isDefinite: Bool { steps.allSatisfy { $0.single != nil } }

    /// The only top-level member that it depends on; nil if there may be others.
    public var member: [UInt8]? {
        guard !filtersByRoot, case .name(let name) = steps.first?.single else { return nil }
        return Array(name)
    }

    /// For a path of names and indices alone: its last step, and the path before that.
    public var definiteEnd: (parent: JSONPath, last: Selector)? {
        guard let last = steps.last?.single, isDefinite else { return nil }
        var parent = self
        parent.steps.removeLast()
        return (parent, last)
    }
}

extension Collection<JSONPath> {
    /// The distinct top-level members that they depend on; nil if there may be others.
    public var members: [[UInt8]]? {
        var (names, seen) = ([[UInt8]](), Set<[UInt8]>())
        for path in self {
            guard let name = path.member else { return nil }
            if count == 1 || seen.insert(name).inserted { names.append(name) }
        }
        return names
    }
}

/// The condition in `[?(…)]`.
public indirect enum PathFilter: Sendable {
    public enum Operand: Sendable {
        case literal(JSONText)
        /// From `@`, or from `$` if `isAbsolute`.
        case path(JSONPath, isAbsolute: Bool)
    }

    public enum Comparison: String, CaseIterable, Sendable {
        case equal = "=="
        case unequal = "!="
        case atMost = "<="
        case atLeast = ">="
        case less = "<"
        case greater = ">"
        /// Whether a string contains a match of a regular expression.
        case matches = "=~"
    }

    case any([PathFilter])
    case all([PathFilter])
    case not(PathFilter)
    case exists(Operand)
    case compare(Operand, Comparison, Operand)
}
