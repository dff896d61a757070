/// Splits text into the terms of a `TEXT` field, as RediSearch does.
///
/// Terms are not stemmed. A query finds the other forms of its words itself, so no record depends
/// on the version of the stemmer.
struct Tokenizer: Sendable {
    static let english = Tokenizer(
        stopWords: """
            a is the an and are as at be but by for if in into it no not of on or such that their
            then there these they this to was will with
            """.split(whereSeparator: \.isWhitespace).map { Array($0.utf8) })

    /// The term of an empty text in a field with `INDEXEMPTY`.
    static let emptyText: [UInt8] = [0]

    /// Looked up and never iterated.
    private let stopWords: Set<[UInt8]>
    private let stopWordSizeMax: Int

    init(stopWords words: [[UInt8]]) {
        stopWords = Set(words)
        stopWordSizeMax = words.reduce(0) { max($0, $1.count) }
    }

    /// Letters, digits, `_` and all that is not ASCII. A backslash makes any other byte one.
    static func isInWord(_ byte: UInt8) -> Bool {
        (byte | 0x20) &- UInt8(ascii: "a") < 26 || byte &- UInt8(ascii: "0") < 10
            || byte == UInt8(ascii: "_") || byte >= 0x80
    }

    static func lowercased(_ text: ArraySlice<UInt8>) -> [UInt8] {
        if text.contains(where: { $0 >= 0x80 }),
            let string = String(validating: text, as: UTF8.self)
        {
            // The final sigma has no capital of its own.
            let scalars = string.lowercased().unicodeScalars.map { $0 == "ς" ? "σ" : $0 }
            return Array(String(String.UnicodeScalarView(scalars)).utf8)
        }
        return text.map(lowercased)
    }

    private static func lowercased(_ byte: UInt8) -> UInt8 {
        byte &- UInt8(ascii: "A") < 26 ? byte | 0x20 : byte
    }

    func isStopWord(_ term: [UInt8]) -> Bool {
        term.count <= stopWordSizeMax && stopWords.contains(term)
    }

    /// The words between a query's quotes, with their escapes.
    static func words(ofPhrase text: ArraySlice<UInt8>) -> [ArraySlice<UInt8>] {
        var isEscaped = false
        return text.split { byte in
            defer { isEscaped = !isEscaped && byte == UInt8(ascii: "\\") }
            return !isEscaped && !isInWord(byte) && !isControl(byte) && !"$\\".utf8.contains(byte)
        }
    }

    /// Redis drops these, so even a line break does not end a word.
    private static func isControl(_ byte: UInt8) -> Bool {
        byte < 0x20 && byte != 0x09 || byte == 0x7F
    }

    /// Visits the terms in lower case, without the stop words.
    func forEachTerm(in text: [UInt8], _ format: IndexSchema.Format, _ body: ([UInt8]) -> Void) {
        var (term, allBits, isEscaped): ([UInt8], UInt8, Bool) = ([], 0, false)
        func endTerm() {
            guard !term.isEmpty else { return }
            if allBits >= 0x80 { term = Self.lowercased(term[...]) }
            if !isStopWord(term) { body(term) }
            term.removeAll(keepingCapacity: true)
            allBits = 0
        }
        for byte in text {
            if format > .first, Self.isControl(byte) || isEscaped && byte == 0x09 {
                guard byte != 0 || format > .second else { break }
                isEscaped = false
            } else if isEscaped || Self.isInWord(byte) {
                term.append(Self.lowercased(byte))
                (allBits, isEscaped) = (allBits | byte, false)
            } else if byte == UInt8(ascii: "\\") {
                isEscaped = true
            } else {
                endTerm()
            }
        }
        endTerm()
    }
}
