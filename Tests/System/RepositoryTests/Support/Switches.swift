/// Finds `switch` statements by their indentation.
enum Switches {
    struct Found {
        /// Of the `default`, from 1.
        var line: Int
        /// The line that begins it, trimmed.
        var subject: String
        /// The lines of its cases, trimmed, first to last.
        var patterns: [String]
    }

    static func withDefault(in file: SourceFile) -> [Found] {
        file.codeLines.indices(containing: ["default:"]).compactMap { index in
            guard let match = file.codeLines[index].firstMatch(of: /^( *)default:/) else {
                return nil
            }
            let margin = match.1
            var patterns: [String] = []
            for line in file.codeLines[..<index].reversed()
            where line.hasPrefix(margin) && !line.hasPrefix(margin + " ") {
                let text = Violation.trimmed(line)
                if text.hasPrefix("case ") {
                    patterns.insert(text, at: 0)
                } else if text.contains("switch ") {
                    return Found(line: index + 1, subject: text, patterns: patterns)
                }
            }
            return nil
        }
    }
}
