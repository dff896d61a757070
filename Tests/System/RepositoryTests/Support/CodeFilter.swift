/// Replaces comments by spaces and strings by quotation marks, character for character.
///
/// Interpolations go with their string: no rule here looks into them.
struct CodeFilter {
    private static let quote = UInt8(ascii: "\"")
    private static let newline = UInt8(ascii: "\n")
    private static let backslash = UInt8(ascii: "\\")

    private let text: SearchableText
    private var bytes: [UInt8] { text.bytes }
    private var index = 0
    private var out: [UInt8] = []

    static func code(of text: String) -> String {
        var filter = CodeFilter(SearchableText(text))
        filter.run()
        return String(decoding: filter.out, as: UTF8.self)
    }

    private init(_ text: SearchableText) {
        self.text = text
        out.reserveCapacity(text.count)
    }

    private mutating func run() {
        while index < text.count {
            if isNext("//") {
                replace(upTo: text.offset(ofAny: "\n", from: index), by: " ")
            } else if let hashes = stringOpening() {
                skipString(hashes: hashes)
            } else {
                let end = text.offset(ofAny: "/#\"", from: index + 1)
                out += bytes[index..<end]
                index = end
            }
        }
    }

    private func isNext(_ word: String, at offset: Int = 0) -> Bool {
        let start = index + offset
        let end = start + word.utf8.count
        return end <= text.count && bytes[start..<end] == ArraySlice(word.utf8)
    }

    /// For a stretch without line breaks.
    private mutating func replace(upTo end: Int, by filler: Unicode.Scalar) {
        out += [UInt8](
            repeating: UInt8(ascii: filler), count: text[index..<end].unicodeScalars.count)
        index = end
    }

    private mutating func replace(by filler: Unicode.Scalar) {
        let byte = bytes[index]
        index += 1
        // A character of several bytes becomes one.
        guard byte & 0xC0 != 0x80 else { return }
        out.append(byte == Self.newline ? byte : UInt8(ascii: filler))
    }

    private mutating func skip(_ count: Int) {
        for _ in 0..<min(count, text.count - index) { replace(by: "\"") }
    }

    /// The number of `#` before the quotation mark of a string that begins here.
    private func stringOpening() -> Int? {
        var hashes = 0
        while index + hashes < text.count, bytes[index + hashes] == UInt8(ascii: "#") {
            hashes += 1
        }
        guard index + hashes < text.count, bytes[index + hashes] == Self.quote else { return nil }
        return hashes
    }

    private func hasHashes(_ count: Int, at offset: Int) -> Bool {
        let start = index + offset
        return start + count <= text.count
            && bytes[start..<start + count].allSatisfy { $0 == UInt8(ascii: "#") }
    }

    private mutating func skipString(hashes: Int) {
        let quotes = isNext("\"\"\"", at: hashes) ? 3 : 1
        skip(hashes + quotes)
        var depth = 0
        while index < text.count {
            let byte = bytes[index]
            if byte == Self.backslash, hasHashes(hashes, at: 1) {
                if isNext("(", at: 1 + hashes) { depth += 1 }
                skip(2 + hashes)
            } else if depth > 0, let inner = stringOpening() {
                skipString(hashes: inner)
            } else if depth == 0, byte == Self.quote, quotes == 1 || isNext("\"\"\""),
                hasHashes(hashes, at: quotes)
            {
                return skip(quotes + hashes)
            } else {
                if depth > 0, byte == UInt8(ascii: "(") { depth += 1 }
                if depth > 0, byte == UInt8(ascii: ")") { depth -= 1 }
                skip(1)
                // An ASCII byte ends a character, so the stretch after it is valid UTF-8.
                guard byte < 0x80 else { continue }
                replace(upTo: text.offset(ofAny: "\\\"#()\n", from: index), by: "\"")
            }
        }
    }
}
