import MartletEssentials
import MartletRESP

/// What one Redis would do with commands on one key, written apart from the engine.
struct RaceModel: Hashable {
    private enum Value: Hashable {
        case string(String)
        case list([String])
        /// Ascending.
        case set([String])
    }

    static let wrongType = Reply.error("WRONGTYPE")
    static let notANumber = Reply.error("ERR")

    private var value: Value?
    private var expires = false

    /// The string value, if that is what the key has.
    var string: String? { if case .string(let text) = value { text } else { nil } }

    /// Runs a command, given without its key. Errors are reduced to their code, and a positive
    /// `PTTL` to 1.
    mutating func run(_ words: [String]) -> Reply {
        defer { if value == nil { expires = false } }
        switch words[0] {
        case "SET" where words.last == "NX" && value != nil: return .null
        case "SET" where words.last == "XX" && value == nil: return .null
        case "SET":
            (value, expires) = (.string(words[1]), words.contains("EX"))
            return .ok
        case "DEL": return .integer(value.take() == nil ? 0 : 1)
        case "EXISTS": return .integer(value == nil ? 0 : 1)
        case "EXPIRE":
            expires = true
            return .integer(value == nil ? 0 : 1)
        case "PERSIST": return .integer(exchange(&expires, with: false) ? 1 : 0)
        case "PTTL": return .integer(value == nil ? -2 : expires ? 1 : -1)
        case "RPUSH", "LPOP", "LLEN": return runOnList(words)
        case "SADD", "SREM", "SCARD": return runOnSet(words)
        default: return value == nil || string != nil ? runOnString(words) : Self.wrongType
        }
    }

    private mutating func runOnString(_ words: [String]) -> Reply {
        let old = string.map { Reply.bulk(Array($0.utf8)) } ?? .null
        switch words[0] {
        case "GET": break
        case "GETDEL": value = nil
        case "GETSET": (value, expires) = (.string(words[1]), false)
        case "APPEND":
            let text = (string ?? "") + words[1]
            value = .string(text)
            return .integer(Int64(text.utf8.count))
        case "INCRBY":
            guard let number = Int64(string ?? "0"), let amount = Int64(words[1]),
                case (let sum, false) = number.addingReportingOverflow(amount)
            else { return Self.notANumber }
            value = .string(String(sum))
            return .integer(sum)
        default: fatalError("the model does not know \(words[0])")
        }
        return old
    }

    private mutating func runOnList(_ words: [String]) -> Reply {
        guard case .list(var elements) = value ?? .list([]) else { return Self.wrongType }
        defer { value = elements.isEmpty ? nil : .list(elements) }
        if words[0] == "LPOP" {
            return elements.isEmpty ? .null : .bulk(Array(elements.removeFirst().utf8))
        }
        elements += words.dropFirst()
        return .integer(Int64(elements.count))
    }

    private mutating func runOnSet(_ words: [String]) -> Reply {
        guard case .set(let members) = value ?? .set([]) else { return Self.wrongType }
        guard words[0] != "SCARD" else { return .integer(Int64(members.count)) }
        let next = members.filter { $0 != words[1] } + (words[0] == "SADD" ? [words[1]] : [])
        value = next.isEmpty ? nil : .set(next.sorted())
        return .integer(next.count == members.count ? 0 : 1)
    }
}

extension RaceModel {
    /// A real reply in the form that `run` returns. The inner value is nil if the outcome is
    /// unknown, and the outer one if the command has certainly had no effect.
    static func comparable(_ reply: Reply?, of command: String) -> Reply?? {
        if case .integer(1...) = reply, command == "PTTL" { return .some(.integer(1)) }
        guard case .error(let text) = reply else { return .some(reply) }
        let code = Reply.error(String(text.prefix { $0 != " " }))
        if code == wrongType || code == notANumber { return .some(code) }
        return ErrorLine(text).outcome == .notDone ? .none : .some(nil)
    }
}
