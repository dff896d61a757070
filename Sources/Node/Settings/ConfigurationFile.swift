internal import MartletPlatform

/// A configuration file. It keeps every line as it was, so that a rewrite changes only what
/// changed.
struct ConfigurationFile {
    /// A file together with all that it includes.
    struct Expansion {
        var assignments: [Assignment] = []
        /// Indexed by the number in `Assignment.Source.file`.
        var paths: [String] = []
        var problems: [ConfigurationError] = []
    }

    private static let filesMax = 256

    let path: String
    private(set) var lines: [ConfigurationLine] = []
    /// By line. They are blank in `lines`, and `expanded` reports them with all other problems.
    private var syntaxErrors: [Int: ConfigurationError] = [:]

    init(path: String) throws(ConfigurationError) {
        try self.init(path: path, contents: try FileAccess.read(path))
    }

    init(path: String, contents: [UInt8]) throws(ConfigurationError) {
        self.path = path
        guard let texts = TextFile.lines(of: contents) else {
            throw .file("\(path): not valid UTF-8 text")
        }
        for (index, text) in texts.enumerated() {
            do throws(ConfigurationError) {
                lines.append(try ConfigurationLine(text))
            } catch {
                syntaxErrors[index] = error
                lines.append(try ConfigurationLine(""))
            }
        }
    }

    /// The file's assignments, with those of each included file in the place of its `include`.
    func expanded(ignoringUnknown: Bool = false) throws(ConfigurationError) -> Expansion {
        var expansion = Expansion()
        try expand(into: &expansion, within: [], ignoringUnknown: ignoringUnknown)
        if !expansion.problems.isEmpty {
            // The same start also names the invalid values of the other lines.
            var scratch = Configuration()
            do { try expansion.assignments.apply(to: &scratch) } catch {
                expansion.problems.append(error)
            }
        }
        try ConfigurationError.check(expansion.problems)
        return expansion
    }

    /// - Parameter outer: the canonical paths of the files that include this one.
    private func expand(
        into expansion: inout Expansion, within outer: [String], ignoringUnknown: Bool
    ) throws(ConfigurationError) {
        let canonical = FileAccess.canonical(path) ?? path
        guard !outer.contains(canonical) else { throw .file("\(path): includes itself") }
        guard expansion.paths.count < Self.filesMax else {
            throw .file("\(path): more than \(Self.filesMax) files are included")
        }
        let source = Assignment.Source.file(expansion.paths.count)
        expansion.paths.append(path)
        for (index, line) in lines.enumerated() {
            let (texts, place) = (Array(line.words.dropFirst()), "\(path):\(index + 1)")
            if let error = syntaxErrors[index] {
                expansion.problems.append(.at(place: place, error))
            }
            guard let name = line.words.first else { continue }
            let isInclude = name.lowercased() == "include"
            let earlierCount = expansion.problems.count
            do throws(ConfigurationError) {
                if isInclude {
                    for included in try includedPaths(texts) {
                        try ConfigurationFile(path: included).expand(
                            into: &expansion, within: outer + [canonical],
                            ignoringUnknown: ignoringUnknown)
                    }
                } else if var assignment = try Assignment(name, texts, from: source, at: place) {
                    assignment.ambiguity = line.ambiguity
                    expansion.assignments.append(assignment)
                }
            } catch {
                if !ignoringUnknown || isInclude { expansion.problems += error.problems }
            }
            for new in earlierCount..<expansion.problems.count {
                expansion.problems[new] = .at(place: place, expansion.problems[new])
            }
        }
    }

    /// A relative path starts at this file's directory. A pattern may match nothing.
    private func includedPaths(_ texts: [String]) throws(ConfigurationError) -> [String] {
        guard texts.count == 1, let pattern = texts.first, !pattern.isEmpty else {
            throw .malformed("'include' takes one path (quote it if it has spaces)")
        }
        let own = path.lastIndex(of: "/").map { String(path[...$0]) } ?? ""
        let directory = pattern.hasPrefix("/") ? "" : own
        guard pattern.contains(where: "*?[".contains) else { return [directory + pattern] }
        return try FileAccess.paths(matching: pattern, in: directory)
    }
}
