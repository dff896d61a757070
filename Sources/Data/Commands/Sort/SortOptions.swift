internal import MartletRESP

/// The arguments of `SORT`.
struct SortOptions: Sendable {
    let source: [UInt8]
    let replySizeMax: Int
    private(set) var destination: [UInt8]?
    private(set) var isDescending = false
    private(set) var isAlphabetic = false
    /// False after a `BY` without a star.
    private(set) var sorts = true
    private(set) var weights = SortPattern.element
    private(set) var outputs: [SortPattern] = []
    private var offset = 0
    /// Negative for all.
    private var limit = -1

    init(_ arguments: some RequestArguments, mayStore: Bool) throws(CommandFailure) {
        source = arguments.argument(1)
        replySizeMax = arguments.replySizeMax
        for index in Self.indices(in: arguments, at: 0) {
            let option = arguments.keyword(index)
            guard index + Self.valueCount(of: option) < arguments.argumentCount else {
                throw .syntax
            }
            switch option {
            case "asc": isDescending = false
            case "desc": isDescending = true
            case "alpha": isAlphabetic = true
            case "limit":
                offset = Int(try arguments.requiredInteger(index + 1))
                limit = Int(try arguments.requiredInteger(index + 2))
            case "store" where mayStore: destination = arguments.argument(index + 1)
            case "by":
                weights = SortPattern(arguments.argument(index + 1))
                sorts = sorts && weights.readsKeys
            case .get: outputs.append(SortPattern(arguments.argument(index + 1)))
            default: throw .syntax
            }
        }
        if outputs.isEmpty { outputs = [.element] }
    }

    /// The indices of the option names. The parser and access control both go by these.
    static func indices(in arguments: some RequestArguments, at start: Int) -> [Int] {
        var indices: [Int] = []
        var index = start + 2
        while index < arguments.argumentCount {
            indices.append(index)
            index += 1 + valueCount(of: arguments.keyword(index))
        }
        return indices
    }

    private static func valueCount(of option: Keyword) -> Int {
        switch option {
        case "limit": 2
        case "store", "by", .get: 1
        default: 0
        }
    }

    /// The part of `count` sorted elements that `LIMIT` selects.
    func window(of count: Int) -> Range<Int> {
        let start = min(max(offset, 0), count)
        return start..<(limit < 0 ? count : start + min(limit, count - start))
    }

    /// A set has no order of its own, so it is stored alphabetically even if `BY` says not to sort.
    /// A script gets it in that order too.
    mutating func adaptToSet(isInScript: Bool) {
        guard !sorts, destination != nil || isInScript else { return }
        (sorts, isAlphabetic, weights) = (true, true, .element)
    }
}

/// The value of `BY` or `GET`: where to find a value for an element.
enum SortPattern: Sendable {
    /// `#`.
    case element
    /// A pattern without a star.
    case nothing
    /// The element replaces the first star. After that, `->` introduces a hash field.
    case lookup(prefix: [UInt8], suffix: [UInt8], read: Operation)

    init(_ pattern: [UInt8]) {
        guard let star = pattern.firstIndex(of: UInt8(ascii: "*")) else {
            self = pattern == [UInt8(ascii: "#")] ? .element : .nothing
            return
        }
        let arrow = (star..<pattern.count).dropLast(2).first {
            pattern[$0...].starts(with: "->".utf8)
        }
        self = .lookup(
            prefix: Array(pattern[..<star]),
            suffix: Array(pattern[(star + 1)..<(arrow ?? pattern.count)]),
            read: arrow.map { Operation("HGET", arguments: [Array(pattern[($0 + 2)...])]) } ?? .get)
    }

    var readsKeys: Bool { if case .lookup = self { true } else { false } }
}
