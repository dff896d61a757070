/// A path into a document: JSONPath (RFC 9535) if it begins with `$`, and otherwise a *legacy*
/// path such as `.a.b`, whose commands reply with one value instead of an array of them.
public struct JSONPath: Sendable {
    public enum Selector: Sendable {
        /// As compact text has it between the quotes.
        case name([UInt8])
        case wildcard
        /// Negative from the end.
        case index(Int)
        case slice(start: Int?, end: Int?, step: Int)
        case filter(PathFilter)
    }

    struct Step: Sendable {
        /// Whether it follows `..`, and so also applies to all descendants.
        var isRecursive = false
        var selectors: [Selector]

        /// Its selector, if that can match only one value.
        var single: Selector? {
            guard !isRecursive, selectors.count == 1 else { return nil }
            return switch selectors[0] {
            case .name, .index: selectors[0]
            case .wildcard, .slice, .filter: nil
            }
        }
    }

    public static let legacyRoot = JSONPath(text: [UInt8(ascii: ".")], steps: [])

    public let text: [UInt8]
    private(set) var steps: [Step]
    /// Whether a filter refers to `$`.
    public internal(set) var filtersByRoot = false

    public var isLegacy: Bool { text.first != UInt8(ascii: "$") }
    public var isRoot: Bool { steps.isEmpty }
    /// Whether it has only names and indices, and so at most one match.
    public var isDefinite: Bool { steps.allSatisfy { $0.single != nil } }

    /// The only top-level member that it depends on; nil if there may be others.
    public var member: [UInt8]? {
        guard !filtersByRoot, case .name(let name) = steps.first?.single else { return nil }
        return name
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
    }

    case any([PathFilter])
    case all([PathFilter])
    case not(PathFilter)
    case exists(Operand)
    case compare(Operand, Comparison, Operand)
}
