/// The paths of one command. A parsed path can take a hundred times the memory of its text, so a
/// long list keeps only the texts, and parses each again when it is used.
public struct PathList: RandomAccessCollection, Sendable {
    private static let parsedSizeMax = 16 << 10

    private var parsed: [JSONPath] = []
    /// Of the paths after `parsed`.
    private var texts: [[UInt8]] = []
    private var size = 0
    public private(set) var areLegacy = true

    public init() {}

    public var startIndex: Int { 0 }
    public var endIndex: Int { parsed.count + texts.count }

    public subscript(index: Int) -> JSONPath {
        guard index >= parsed.count else { return parsed[index] }
        guard let path = try? JSONPath(parsing: texts[index - parsed.count]) else {
            fatalError("a path cannot be parsed again")
        }
        return path
    }

    public mutating func append(_ path: JSONPath) {
        size += path.text.count
        areLegacy = areLegacy && path.isLegacy
        if size <= Self.parsedSizeMax { parsed.append(path) } else { texts.append(path.text) }
    }
}
