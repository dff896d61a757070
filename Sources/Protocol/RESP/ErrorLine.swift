/// An error reply as data: its code, the outcome of its command, and a message for people.
///
/// On the wire:
///
///     CODE message [outcome=OUTCOME]
///     CODE message                      for `refusalCodes`: not done
///
/// The second form keeps the errors that Redis also has byte-identical to Redis'. In one message
/// the token stands before the last clause: see `LegacyErrorPhrases.lateSuffix`.
public struct ErrorLine: Sendable, Equatable {
    /// The first word, such as `NOQUORUM`.
    public let code: String
    public let outcome: ErrorOutcome
    /// Without the code and the token.
    public let message: String

    /// Codes that mean "not done" unless a token says otherwise.
    private static let refusalCodes = [
        "ERR", "NOAUTH", "WRONGPASS", "NOPERM", "NOPROTO", "BUSYKEY", "EXECABORT", "WRONGTYPE",
        "INVALIDOBJ", "NOGROUP", "BUSYGROUP", "NOSCRIPT", "UNBLOCKED",
        // Of "Index already exists".
        "Index",
    ]
    private static let tokenPrefix = "[outcome="

    public init(_ code: String, _ outcome: ErrorOutcome, _ message: String) {
        self.code = code
        self.outcome = outcome
        self.message = message
    }

    /// Parses a line without its leading `-`. What cannot be interpreted has the outcome `unknown`.
    public init(_ text: String) {
        code = String(text.prefix { $0 != " " })
        let rest = text.dropFirst(code.count).drop { $0 == " " }
        if let token = Self.splitToken(rest) {
            message = token.message
            outcome = LegacyErrorPhrases.outcome(ofWrapper: rest) ?? token.outcome
        } else {
            message = String(rest)
            outcome =
                LegacyErrorPhrases.outcome(code: code, message: rest)
                ?? (Self.refusalCodes.contains(code) ? .notDone : .unknown)
        }
    }

    /// The line without its leading `-`.
    public var text: String {
        if outcome == .notDone, Self.refusalCodes.contains(code) { return "\(code) \(message)" }
        let late = LegacyErrorPhrases.lateSuffix
        let tail = message.hasSuffix(late) ? late : ""
        let head = message.dropLast(tail.count)
        return "\(code) \(head) \(Self.tokenPrefix)\(outcome.rawValue)]\(tail)"
    }

    /// For a refusal that may quote a client's text: alters whatever in it looks like a token.
    /// Errors with other codes have a token of their own after any such text, and stay as they are.
    public static func defusing(_ text: String) -> String {
        guard text.utf8.contains(UInt8(ascii: "[")),
            refusalCodes.contains(String(text.prefix { $0 != " " }))
        else { return text }
        // By bytes: a combining mark must not hide a token from this and show it to a client.
        let prefix = Array(tokenPrefix.utf8)
        var bytes = Array(text.utf8)
        for index in bytes.indices where bytes[index...].starts(with: prefix) {
            bytes[index + prefix.count - 1] = UInt8(ascii: ":")
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    private static func splitToken(_ text: Substring) -> (outcome: ErrorOutcome, message: String)? {
        let late = LegacyErrorPhrases.lateSuffix
        let tail = text.hasSuffix(late) ? late : ""
        let head = text.dropLast(tail.count)
        guard head.hasSuffix("]"), let start = head.lastIndex(of: "["),
            head[start...].hasPrefix(tokenPrefix)
        else { return nil }
        let name = String(head[start...].dropFirst(tokenPrefix.count).dropLast())
        return (ErrorOutcome(rawValue: name) ?? .unknown, String(head[..<start].dropLast()) + tail)
    }
}

extension Reply {
    /// An error that states the outcome of its command.
    public static func error(_ code: String, _ outcome: ErrorOutcome, _ message: String) -> Reply {
        .error(ErrorLine(code, outcome, message).text)
    }

    /// Nil for a reply that is no error.
    public var errorLine: ErrorLine? {
        if case .error(let text) = self { ErrorLine(text) } else { nil }
    }

    /// The same reply with outcome tokens in its errors, which a peer of release fe9185f omits.
    public var withOutcomes: Reply {
        if case .error(let text) = self { return .error(ErrorLine(text).text) }
        guard case .array(let items) = self, items.contains(where: \.isError) else { return self }
        return .array(items.map(\.withOutcomes))
    }
}
