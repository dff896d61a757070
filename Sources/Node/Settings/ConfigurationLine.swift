internal import MartletPlatform

/// One line of a configuration file: `name value`, `name=value` or `name: value`, with `#`
/// comments and Redis' quoting.
struct ConfigurationLine {
    /// The line as it stands in the file, without its end.
    let text: String
    /// The setting's name and its values; empty for a blank line or a comment.
    private(set) var words: [String] = []
    /// From the `#` on, when a comment follows the words.
    private(set) var comment = ""
    /// Why the value may not be what its author meant, if it is a secret.
    private(set) var ambiguity: String?

    /// Splits a line into words: bare ones, `"…"` with `\n \r \t \xHH \\ \"`, or `'…'` with `\'`.
    /// A `#` where a word could begin starts a comment.
    init(_ text: String) throws(ConfigurationError) {
        self.text = text
        let bytes = Array(text.utf8)
        var index = bytes.prefix(while: Self.isBlank).count
        let name = bytes[index...].prefix(while: Self.isOfName)
        // Directly after `name=`, a `#` belongs to the value.
        var valueStart: Int?
        if !name.isEmpty, let next = bytes[name.endIndex...].first, "=:".utf8.contains(next) {
            words = [String(decoding: name, as: UTF8.self)]
            index = name.endIndex + 1
            valueStart = index
        }
        var hasSeparator = valueStart != nil
        var isBare = true
        while true {
            index += bytes[index...].prefix(while: Self.isBlank).count
            guard index < bytes.count else { break }
            if bytes[index] == UInt8(ascii: "#"), index != valueStart {
                comment = String(decoding: bytes[index...], as: UTF8.self)
                if comment.dropFirst().first?.isWhitespace == false, isBare {
                    ambiguity = "ends before the '#', which starts a comment"
                }
                break
            }
            let start = index
            let word = try Self.readWord(bytes, &index)
            guard let word = String(validating: word, as: UTF8.self), !word.contains("\0") else {
                throw .malformed("not valid UTF-8 text")
            }
            isBare = !"\"'".utf8.contains(bytes[start])
            if isBare, words.count == 1, !hasSeparator, word == "=" || word == ":" {
                hasSeparator = true
                continue
            }
            if isBare {
                try check(bare: word)
                ambiguity = Secret.ambiguity(of: word)
            } else if Self.dropsBackslash(bytes[start..<index]) {
                ambiguity = "loses a backslash between double quotes"
            }
            words.append(word)
        }
        guard words.count == 1 else { return }
        let advice = comment.isEmpty ? "" : ", and quote one that begins with '#'"
        // Any other lone word may be a secret that slipped off its line.
        throw .malformed(
            Setting.isKnownName(words[0])
                ? "'\(words[0])' has no value (write \"\" for an empty one\(advice))"
                : "expected the name of a setting and a value")
    }

    /// Rejects an unquoted word that looks like something other than what it is.
    private func check(bare word: String) throws(ConfigurationError) {
        let setting = words.first.flatMap(Setting.named)
        // A list is split at any kind of space.
        guard setting?.isRepeatable != true else { return }
        let value = word.unicodeScalars.drop { $0 == "=" || $0 == ":" }
        let edges = [value.first, value.last, value.prefix { $0 != "#" }.last].compactMap(\.self)
        if let hidden = edges.first(where: \.isInvisible) {
            throw .malformed(
                "a word begins or ends with the invisible character \(hidden.notation): remove "
                    + "it, or quote the value if it belongs there")
        }
        guard setting?.isSecret == true, Secret.isInQuotes(String(value)) else { return }
        throw .malformed(
            "the quotation marks would be part of the secret: write \(words[0]) \"VALUE\", with "
                + "straight quotes")
    }

    /// Whether a quoted word has a backslash that starts no escape sequence.
    private static func dropsBackslash(_ word: ArraySlice<UInt8>) -> Bool {
        guard word.first == UInt8(ascii: "\"") else { return false }
        var isEscaped = false
        for byte in word {
            if isEscaped, !"nrtx\\\"".utf8.contains(byte) { return true }
            isEscaped = !isEscaped && byte == UInt8(ascii: "\\")
        }
        return false
    }

    private static func isBlank(_ byte: UInt8) -> Bool { byte == 0x20 || byte == 0x09 }

    private static func isOfName(_ byte: UInt8) -> Bool {
        let character = Character(Unicode.Scalar(byte))
        return character.isASCII && (character.isLetter || "-_".contains(character))
    }

    /// One line of a file, with quotes where the values need them.
    static func format(_ name: String, _ texts: [String], comment: String = "") -> String {
        let isSecret = Setting.named(name)?.isSecret == true
        let words = [name] + texts.map { quoted($0, isSecret: isSecret) }
        return (words + (comment.isEmpty ? [] : [comment])).joined(separator: " ")
    }

    private static func quoted(_ text: String, isSecret: Bool) -> String {
        let isPlain = text.utf8.allSatisfy { byte in
            byte > 0x20 && byte != 0x7F && byte != UInt8(ascii: "\"") && byte != UInt8(ascii: "'")
                && byte != UInt8(ascii: "\\")
        }
        let isAmbiguous =
            text.utf8.first.map { "#=:".utf8.contains($0) } ?? true
            || text.unicodeScalars.contains(where: \.isInvisible)
            || isSecret && Secret.ambiguity(of: text) != nil
        if isPlain, !isAmbiguous { return text }
        var out = "\""
        for scalar in text.unicodeScalars {
            switch scalar {
            case "\"", "\\": out += "\\\(scalar)"
            case "\n": out += "\\n"
            case "\r": out += "\\r"
            case "\t": out += "\\t"
            case "\u{0}"..."\u{1F}", "\u{7F}":
                let digits = String(scalar.value, radix: 16)
                out += "\\x" + (digits.count < 2 ? "0" : "") + digits
            default: out.unicodeScalars.append(scalar)
            }
        }
        return out + "\""
    }

    private static func readWord(
        _ bytes: [UInt8], _ index: inout Int
    ) throws(ConfigurationError) -> [UInt8] {
        let quote = bytes[index]
        guard quote == UInt8(ascii: "\"") || quote == UInt8(ascii: "'") else {
            let start = index
            while index < bytes.count, bytes[index] != 0x20, bytes[index] != 0x09 { index += 1 }
            return Array(bytes[start..<index])
        }
        index += 1
        var word: [UInt8] = []
        while index < bytes.count {
            let byte = bytes[index]
            index += 1
            if byte == quote {
                let isEnd = index == bytes.count || bytes[index] == 0x20 || bytes[index] == 0x09
                guard isEnd else { throw .malformed("no space after a closing quote") }
                return word
            }
            guard byte == UInt8(ascii: "\\"), index < bytes.count else {
                word.append(byte)
                continue
            }
            let escaped = bytes[index]
            if quote == UInt8(ascii: "'") {
                // Only a quote is escaped; any other backslash stands for itself.
                word.append(escaped == quote ? quote : byte)
                if escaped == quote { index += 1 }
                continue
            }
            index += 1
            switch escaped {
            case UInt8(ascii: "n"): word.append(0x0A)
            case UInt8(ascii: "r"): word.append(0x0D)
            case UInt8(ascii: "t"): word.append(0x09)
            case UInt8(ascii: "x"):
                let digits = String(decoding: bytes[index...].prefix(2), as: UTF8.self)
                guard digits.utf8.count == 2, digits.allSatisfy(\.isHexDigit),
                    let value = UInt8(digits, radix: 16)
                else {
                    throw .malformed("\\x needs two hexadecimal digits")
                }
                word.append(value)
                index += 2
            default: word.append(escaped)
            }
        }
        throw .malformed("a quote is not closed")
    }
}
