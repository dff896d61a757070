internal import MartletEssentials

/// A JSON value as compact text: no white space, distinct member names, and one spelling of each
/// string.
///
/// Documents are read and changed in this form, and a value within one is a range of its bytes. A
/// tree would take ten times the memory, and Swift's strings would equate distinct names.
///
/// Reading never fails. On other bytes, as a corrupt page yields, its results are meaningless.
public struct JSONText: Sendable, Equatable {
    public enum Kind: Sendable { case null, boolean, number, string, array, object }

    /// A member of an object or an element of an array.
    public struct Child: Sendable {
        /// Between the quotes; for an element, empty and at its start.
        public let name: Range<Int>
        public let value: Range<Int>

        /// With the name.
        public var whole: Range<Int> {
            let start = name.lowerBound == value.lowerBound ? name.lowerBound : name.lowerBound - 1
            return start..<value.upperBound
        }
    }

    /// The most arrays and objects that may enclose each other, as in Redis.
    public static let depthMax = 128

    public let bytes: [UInt8]

    public init(compact bytes: [UInt8]) { self.bytes = bytes }

    public var root: Range<Int> { bytes.indices }

    public subscript(range: Range<Int>) -> [UInt8] {
        range == root ? bytes : Array(bytes[range])
    }

    public func kind(of value: Range<Int>) -> Kind {
        guard !value.isEmpty else { return .null }
        return switch bytes[value.lowerBound] {
        case UInt8(ascii: "{") where value.count > 1: .object
        case UInt8(ascii: "[") where value.count > 1: .array
        case UInt8(ascii: "\"") where value.count > 1: .string
        case UInt8(ascii: "t"), UInt8(ascii: "f"): .boolean
        case UInt8(ascii: "-"), UInt8(ascii: "0")...UInt8(ascii: "9"): .number
        default: .null
        }
    }

    // MARK: Containers

    public struct Children: Sequence, IteratorProtocol {
        fileprivate let text: JSONText
        fileprivate let areNamed: Bool
        fileprivate var rest: Range<Int>

        public mutating func next() -> Child? {
            guard !rest.isEmpty else { return nil }
            var (name, start) = (rest.lowerBound..<rest.lowerBound, rest.lowerBound)
            if areNamed {
                start = text.end(ofFirstIn: rest) + 1
                guard start - 2 > rest.lowerBound, start < rest.upperBound else { return nil }
                name = rest.lowerBound + 1..<start - 2
            }
            let end = text.end(ofFirstIn: start..<rest.upperBound)
            rest = Swift.min(end + 1, rest.upperBound)..<rest.upperBound
            return Child(name: name, value: start..<end)
        }
    }

    /// None for a scalar.
    public func children(of value: Range<Int>) -> Children {
        let kind = kind(of: value)
        let inner = kind == .object || kind == .array ? value.inner : 0..<0
        return Children(text: self, areNamed: kind == .object, rest: inner)
    }

    public func count(of value: Range<Int>) -> Int { children(of: value).count { _ in true } }

    public func member(_ name: ArraySlice<UInt8>, of value: Range<Int>) -> Child? {
        guard kind(of: value) == .object else { return nil }
        return children(of: value).first { $0.name.count == name.count && bytes[$0.name] == name }
    }

    public func element(_ index: Int, of value: Range<Int>) -> Child? {
        kind(of: value) == .array ? children(of: value).dropFirst(index).first { _ in true } : nil
    }

    /// The value that the same names and indices lead to as to `value` in `other`.
    public func counterpart(of value: Range<Int>, in other: JSONText) -> Range<Int>? {
        var (mine, theirs) = (root, other.root)
        while theirs != value {
            let children = other.children(of: theirs).enumerated()
            guard
                let (index, child) = children.first(where: { $1.value.contains(value.lowerBound) }),
                let next = other.kind(of: theirs) == .object
                    ? member(other.bytes[child.name], of: mine) : element(index, of: mine)
            else { return nil }
            (mine, theirs) = (next.value, child.value)
        }
        return mine
    }

    /// Where the name or value that `range` begins with ends.
    private func end(ofFirstIn range: Range<Int>) -> Int {
        let bytes = bytes.span
        var (index, depth) = (range.lowerBound, 0)
        while index < range.upperBound {
            switch bytes[index] {
            case UInt8(ascii: "\""):
                index += 1
                while index < range.upperBound, bytes[index] != UInt8(ascii: "\"") {
                    index += bytes[index] == UInt8(ascii: "\\") ? 2 : 1
                }
            case UInt8(ascii: "{"), UInt8(ascii: "["): depth += 1
            case UInt8(ascii: "}"), UInt8(ascii: "]"): depth -= 1
            case UInt8(ascii: ","), UInt8(ascii: ":"): if depth == 0 { return index }
            default:
                // Skips the ASCII range `-` to `9`, since long arrays of numbers are common. In a
                // nested value it also skips the neighbours of that range, `,` and `:`.
                let (first, count): (UInt8, UInt8) = depth == 0 ? (0x2D, 13) : (0x2C, 15)
                repeat {
                    index &+= 1
                } while index < range.upperBound && bytes[index] &- first < count
                continue
            }
            index += 1
        }
        return range.upperBound
    }

    // MARK: Scalars

    /// The UTF-8 of a string, or of a name.
    ///
    /// - Parameter contents: without the quotes.
    public func unescaped(_ contents: Range<Int>) -> [UInt8] {
        guard bytes[contents].contains(UInt8(ascii: "\\")) else { return Array(bytes[contents]) }
        var scanner = JSONScanner(bytes, at: contents.lowerBound - 1)
        return (try? scanner.readString()) ?? []
    }

    /// Nil for another kind.
    public func string(_ value: Range<Int>) -> [UInt8]? {
        kind(of: value) == .string ? unescaped(value.inner) : nil
    }

    /// Nil for another kind.
    public func number(_ value: Range<Int>) -> JSONNumber? {
        kind(of: value) == .number ? JSONNumber(bytes, in: value) : nil
    }

    /// Whether two values are the same, in any order of their members.
    ///
    /// - Parameter convertsNumbers: whether `1` equals `1.0`.
    public func isEqual(
        _ value: Range<Int>, to theirs: Range<Int>, of other: JSONText,
        convertsNumbers: Bool = false
    ) -> Bool {
        let kind = kind(of: value)
        // Equal values differ in length only by their numbers, so the shorter bounds the work.
        let factor = convertsNumbers ? 8 : 2
        guard kind == other.kind(of: theirs), value.count <= factor * theirs.count,
            theirs.count <= factor * value.count
        else { return false }
        if bytes[value] == other.bytes[theirs] { return true }
        switch kind {
        case .null, .boolean, .string: return false
        case .number:
            guard let left = number(value), let right = other.number(theirs) else { return false }
            return convertsNumbers
                ? !left.isLess(than: right) && !right.isLess(than: left) : left == right
        case .array, .object:
            guard count(of: value) == other.count(of: theirs) else { return false }
            return zip(sortedChildren(of: value), other.sortedChildren(of: theirs)).allSatisfy {
                bytes[$0.name] == other.bytes[$1.name]
                    && isEqual($0.value, to: $1.value, of: other, convertsNumbers: convertsNumbers)
            }
        }
    }

    /// Members by name; elements in their order.
    public func sortedChildren(of value: Range<Int>) -> [Child] {
        children(of: value).sorted { bytes[$0.name].lexicographicallyPrecedes(bytes[$1.name]) }
    }
}

extension Range<Int> {
    /// Of a string, an array or an object: what is between its quotes or brackets.
    public var inner: Range<Int> { lowerBound + 1..<upperBound - 1 }
}
