/// Finds where a declaration ends by matching braces, without a parser.
enum Declarations {
    /// The lines of the function, initialiser or property that is declared at `start`.
    static func body(from start: Int, in file: SourceFile) -> Slice<Lines> {
        let count = length(from: start, in: file.codeLines) ?? 1
        return file.codeLines[start..<start + count]
    }

    /// Nil for a declaration without a body.
    private static func length(from start: Int, in lines: Lines) -> Int? {
        var parentheses = 0
        var braces = 0
        for index in start..<lines.count {
            if index > start, braces == 0, parentheses == 0,
                lines[index].contains(/^ *(?:@?\w+ )*(?:func|var|let|init|case)\b/)
            {
                return nil
            }
            for character in lines[index] {
                switch character {
                case "(", "[": if braces == 0 { parentheses += 1 }
                case ")", "]": if braces == 0 { parentheses -= 1 }
                case "{" where parentheses == 0: braces += 1
                case "}" where parentheses == 0:
                    braces -= 1
                    if braces < 0 { return nil }
                    if braces == 0 { return index - start + 1 }
                default: break
                }
            }
        }
        return nil
    }
}
