internal import MartletEssentials
internal import MartletRESP

/// What nodes ask each other about scripts and functions.
enum ScriptRequest {
    /// Store this script. The response is OK once it is durable.
    case store(ScriptTable.Record)
    /// The response lists the records of those that the node has.
    case find(shas: [String])
    /// Apply a `SCRIPT FLUSH` and a change of the functions. The response is OK once it is durable.
    case merge(flushStamp: UInt64, FunctionCatalog)
    /// The response is OK if the node has the same, and otherwise the arguments of a `merge` with
    /// all that it has.
    case compare(flushStamp: UInt64, digest: UInt64)
    /// The response is the number of runs that were aborted.
    case kill(functions: Bool)

    // On the wire: this word, the case's name, and its values. Numbers are 8 bytes, big-endian.
    private static let word = Array("martlet.scripts".utf8)

    /// The arguments of an `execute` message.
    var words: [[UInt8]] {
        let (name, rest): (String, [[UInt8]]) =
            switch self {
            case .store(let record): ("store", [record.encoded])
            case .find(let shas): ("find", shas.map { Array($0.utf8) })
            case .merge(let stamp, let catalog): ("merge", [Self.word(stamp), catalog.encoded])
            case .compare(let stamp, let digest): ("compare", [stamp, digest].map(Self.word))
            case .kill(let functions): ("kill", [[functions ? 1 : 0]])
            }
        return [Self.word, Array(name.utf8)] + rest
    }

    /// Nil for any other request of a peer.
    init?(words: [[UInt8]]) {
        guard words.count >= 3, words[0] == Self.word else { return nil }
        let stamp = Self.number(words[2]).map { min($0, UInt64(Int64.max)) }
        switch Keyword(words[1]) {
        case "store":
            guard let record = ScriptTable.Record(decoding: words[2]) else { return nil }
            self = .store(record)
        case "find": self = .find(shas: words[2...].compactMap(ScriptTable.sha))
        case "merge" where words.count == 4:
            guard let stamp, let catalog = try? FunctionCatalog(decoding: words[3]) else {
                return nil
            }
            self = .merge(flushStamp: stamp, catalog)
        case "compare" where words.count == 4:
            guard let stamp, let digest = Self.number(words[3]) else { return nil }
            self = .compare(flushStamp: stamp, digest: digest)
        case "kill": self = .kill(functions: words[2] == [1])
        default: return nil
        }
    }

    private static func word(_ number: UInt64) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendBigEndian(number)
        return bytes
    }

    private static func number(_ bytes: [UInt8]) -> UInt64? {
        bytes.count == 8 ? bytes.reduce(0) { $0 << 8 | UInt64($1) } : nil
    }
}
