internal import MartletCommands
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// An `EVAL`, `EVALSHA` or `FCALL`, or a read-only form of one.
struct ScriptCall: Sendable {
    enum Source { case body, sha, function }

    let words: [[UInt8]]
    let source: Source
    let isReadOnly: Bool
    let database: Database
    private let keyCount: Int

    init(_ id: CommandID, _ words: [[UInt8]], in database: Database) throws(ScriptFailure) {
        source =
            id == .eval || id == .evalReadOnly
            ? .body : id == .evalSHA || id == .evalSHAReadOnly ? .sha : .function
        guard source != .sha || words[1].count == ScriptTable.shaLength else { throw .noScript }
        guard let count = Int64(decimal: words[2]) else {
            throw ScriptFailure(
                source == .function
                    ? "ERR Bad number of keys provided"
                    : "ERR value is not an integer or out of range")
        }
        guard count <= words.count - 3 else {
            throw ScriptFailure("ERR Number of keys can't be greater than number of args")
        }
        guard count >= 0 else { throw ScriptFailure("ERR Number of keys can't be negative") }
        isReadOnly = id == .evalReadOnly || id == .evalSHAReadOnly || id == .functionCallReadOnly
        (self.words, self.database, keyCount) = (words, database, Int(count))
    }

    /// The body, the SHA-1 or the function's name.
    var subject: [UInt8] { words[1] }
    var keys: [[UInt8]] { Array(words[3..<3 + keyCount]) }
    var arguments: [[UInt8]] { Array(words[(3 + keyCount)...]) }
    var declaredKeys: [ObjectKey] { words[3..<3 + keyCount].map { ObjectKey($0, in: database) } }
}

/// Why a command about scripts or functions was refused.
struct ScriptFailure: Error {
    static let noScript = ScriptFailure("NOSCRIPT No matching script. Please use EVAL.")
    static let noFunction = ScriptFailure("ERR Function not found")

    let reply: Reply

    /// The text may quote the client's code.
    init(_ text: String) { reply = .error(ErrorLine.defusing(text)) }
}
