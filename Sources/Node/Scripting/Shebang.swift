internal import MartletScriptInterface

/// The first line of a script or a library, such as `#!lua name=locks`.
struct Shebang {
    /// Far more than any valid line needs. It bounds the time for parsing one.
    private static let lineBytesMax = 4096

    /// The words of the line, the first with its `#!`.
    private let words: [String]
    /// The code after the line, beginning with the line end.
    let rest: ArraySlice<UInt8>

    static func isPresent(in code: [UInt8]) -> Bool { code.starts(with: "#!".utf8) }

    /// Returns nil if the line has no end or an unclosed quote.
    init?(_ code: [UInt8]) {
        guard let end = code.prefix(Self.lineBytesMax).firstIndex(of: UInt8(ascii: "\n"))
        else { return nil }
        var words: [[UInt8]] = [[]]
        var quote: UInt8?
        for byte in code[..<end] {
            if byte == quote {
                quote = nil
            } else if quote == nil, "\"'".utf8.contains(byte) {
                quote = byte
            } else if quote == nil, " \t\r".utf8.contains(byte) {
                words.append([])
            } else {
                words[words.count - 1].append(byte)
            }
        }
        guard quote == nil else { return nil }
        self.words = words.filter { !$0.isEmpty }.map { String(decoding: $0, as: UTF8.self) }
        rest = code[end...]
    }

    func scriptFlags() throws(ScriptError) -> ScriptFlags {
        guard words[0] == "#!lua" else {
            throw ScriptError("ERR Unexpected engine in script shebang: \(words[0])")
        }
        var flags: ScriptFlags = []
        for word in words.dropFirst() {
            guard word.hasPrefix("flags=") else {
                throw ScriptError("ERR Unknown lua shebang option: \(word)")
            }
            for name in word.dropFirst("flags=".count).split(separator: ",") {
                guard let flag = ScriptFlags(name: name) else {
                    throw ScriptError("ERR Unexpected flag in script shebang: \(name)")
                }
                flags.insert(flag)
            }
        }
        return flags
    }

    func libraryName() throws(ScriptError) -> String {
        var name: String?
        for word in words.dropFirst() {
            guard word.lowercased().hasPrefix("name=") else {
                throw ScriptError("ERR Invalid metadata value given: \(word)")
            }
            guard name == nil else {
                throw ScriptError(
                    "ERR Invalid metadata value, name argument was given multiple times")
            }
            name = String(word.dropFirst("name=".count))
        }
        guard let name else { throw ScriptError("ERR Library name was not given") }
        let isValid = name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "_") }
        guard isValid, !name.isEmpty else {
            throw ScriptError(
                "ERR Library names can only contain letters, numbers, or underscores(_) "
                    + "and must be at least one character long")
        }
        let engine = words[0].dropFirst("#!".count)
        guard engine.lowercased() == "lua" else {
            throw ScriptError("ERR Engine '\(engine)' not found")
        }
        return name
    }
}
