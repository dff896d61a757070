/// The paths of one command. A parsed path can take thirty times the memory of its text, so a long
/// list keeps only the texts, and parses each again when it is used.
public struct PathList: RandomAccessCollection, Sendable {
    private static let parsedSizeMax = 16 << 10

    private var parsed: [JSONPath] = []
    /// Of the paths after `parsed`.
    private var texts: [[UInt8]] = []
    private var size = 0
    public private(set) var areLegacy = true
    /// The top-level member of each path; nil if one depends on several.
    private var names: [[UInt8]]? = []

    public init() {}

    public var startIndex: Int { 0 }
    public var endIndex: Int { parsed.count + texts.count }

    /// The distinct top-level members that they depend on; nil if there may be others.
    public var members: [[UInt8]]? {
        var seen = Set<[UInt8]>()
        return count == 1 ? names : names?.filter { seen.insert($0).inserted }
    }

    public subscript(index: Int) -> JSONPath {
        guard index >= parsed.count else { return parsed[index] }
        guard let path = try? JSONPath(ofCommand: texts[index - parsed.count]) else {
            fatalError("a path cannot be parsed again")
        }
        return path
    }

    public mutating func append(_ path: JSONPath) {
        size += path.text.count
        areLegacy = areLegacy && path.isLegacy
        if let name = path.member { names?.append(name) } else { names = nil }
        if size <= Self.parsedSizeMax { parsed.append(path) } else { texts.append(path.text) }
    }
}
