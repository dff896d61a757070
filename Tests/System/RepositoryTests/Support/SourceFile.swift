/// A Swift file: its text, and its code without the words in comments and strings.
struct SourceFile {
    let path: String
    /// The target that the file belongs to: the folder below its group.
    let target: String
    let lines: Lines
    /// The lines with comments blanked out and strings filled with quotation marks, so that a rule
    /// about code does not trip over prose.
    let codeLines: Lines
    /// The modules that the file imports. Ours are named by their folders, as in Package.swift.
    let imports: [(module: String, line: Int)]

    init(path: String) { self.init(path: path, text: Repository.text(path)) }

    init(path: String, text: String) {
        self.path = path
        target = String(path.split(separator: "/").dropFirst(2).first ?? "")
        lines = Lines(text)
        codeLines = Lines(CodeFilter.code(of: text))
        imports = Self.imports(in: codeLines)
    }

    /// Whether it is the `Mutex` that only builds with ThreadSanitizer have.
    var isSanitizerLock: Bool { path.hasSuffix("/SeenMutex.swift") }

    private static func imports(in lines: Lines) -> [(module: String, line: Int)] {
        let pattern = /^(?:@?[a-z_]+ )*import (?:struct )?(\w+)/
        return lines.indices(containing: ["import "]).compactMap { index in
            guard let match = lines[index].firstMatch(of: pattern) else { return nil }
            return (folder(ofModule: String(match.1)), index + 1)
        }
    }

    private static let folders = Set(["Sources", "Tests"].flatMap(Repository.targets(in:)))

    private static func folder(ofModule module: String) -> String {
        folders.contains(module) ? module : String(module.trimmingPrefix("Martlet"))
    }

    /// Lines of code that `pattern` matches.
    ///
    /// - Parameter words: every match must contain one of these. Only lines that do are matched,
    ///   because `Regex` is slow.
    func code(containing words: [String], matching pattern: Regex<some Any>) -> [Violation] {
        codeLines.indices(containing: words).filter { codeLines[$0].contains(pattern) }
            .map(violation(at:))
    }

    func violation(at index: Int) -> Violation {
        Violation(path: path, line: index + 1, text: Violation.trimmed(lines[index]))
    }
}

extension [SourceFile] {
    func code(containing words: [String], matching pattern: Regex<some Any>) -> [Violation] {
        flatMap { $0.code(containing: words, matching: pattern) }
    }

    /// Lines of code that contain one of `words` as a whole word.
    func code(naming words: [String]) throws -> [Violation] {
        code(containing: words, matching: try Regex("\\b(?:\(words.joined(separator: "|")))\\b"))
    }

    /// Lines of code that contain one of `words`, also as part of a longer word.
    func code(containing words: [String]) -> [Violation] {
        flatMap { $0.codeLines.indices(containing: words).map($0.violation(at:)) }
    }
}
