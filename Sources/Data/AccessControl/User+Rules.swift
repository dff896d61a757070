internal import MartletCommands

// The rules of `ACL SETUSER`.

/// Computes SHA-256, which a pure target cannot do itself.
public typealias PasswordDigest = ([UInt8]) -> [UInt8]

extension User {
    /// Applies all rules in order, or none.
    func applying(_ rules: [[UInt8]], digest: PasswordDigest) throws(CommandFailure) -> User {
        var user = self
        for rule in try Self.joinSelectors(rules) {
            do {
                try user.apply(rule, isStored: false, digest: digest)
            } catch {
                throw CommandFailure(
                    "ERR Error in ACL SETUSER modifier '\(Self.shown(rule))': \(error.rawValue)")
            }
        }
        return user
    }

    mutating func apply(_ rule: [UInt8], isStored: Bool, digest: PasswordDigest) throws(RuleError) {
        let keyword = rule.asciiLowercased.text
        switch keyword {
        case "": break
        case "on", "off": isEnabled = keyword == "on"
        case "nopass", "resetpass": (acceptsAnyPassword, passwordHashes) = (keyword == "nopass", [])
        case "sanitize-payload", "skip-sanitize-payload": payloadFlag = keyword
        case "clearselectors": selectors = [selectors[0]]
        case "reset":
            self = User(name: name)
            payloadFlag = "sanitize-payload"
        default: try apply(prefixed: rule, isStored: isStored, digest: digest)
        }
    }

    private mutating func apply(
        prefixed rule: [UInt8], isStored: Bool, digest: PasswordDigest
    ) throws(RuleError) {
        let rest = Array(rule.dropFirst())
        switch rule[0].character {
        case ">": addPassword(hash: digest(rest).hexadecimal)
        case "#": addPassword(hash: try Self.validated(hash: rest))
        case "<": try removePassword(hash: digest(rest).hexadecimal)
        case "!": try removePassword(hash: try Self.validated(hash: rest))
        case "(" where rest.last?.character == ")":
            var selector = Selector()
            for word in rest.dropLast().split(whereSeparator: \.isSpace) {
                try selector.apply(Array(word), isStored: isStored)
            }
            selectors.append(selector)
        default: try selectors[0].apply(rule, isStored: isStored)
        }
    }

    mutating func addPassword(hash: [UInt8]) {
        acceptsAnyPassword = false
        if !passwordHashes.contains(hash) { passwordHashes.append(hash) }
    }

    private mutating func removePassword(hash: [UInt8]) throws(RuleError) {
        guard let index = passwordHashes.firstIndex(of: hash) else { throw .noSuchPassword }
        passwordHashes.remove(at: index)
    }

    private static func validated(hash: [UInt8]) throws(RuleError) -> [UInt8] {
        let digits = [UInt8]("0123456789abcdef")
        guard hash.count == 64, hash.allSatisfy(digits.contains) else { throw .malformedHash }
        return hash
    }

    /// A selector may be one argument, or spread over several.
    private static func joinSelectors(_ rules: [[UInt8]]) throws(CommandFailure) -> [[UInt8]] {
        var joined: [[UInt8]] = []
        var open: [[UInt8]] = []
        for rule in rules {
            guard !open.isEmpty || rule.first?.character == "(" else {
                joined.append(rule)
                continue
            }
            open.append(rule)
            guard rule.last?.character == ")" else { continue }
            joined.append(open.joinedBySpaces)
            open = []
        }
        guard let first = open.first else { return joined }
        throw CommandFailure(
            "ERR Unmatched parenthesis in acl selector starting at '\(shown(first))'.")
    }

    /// A rule for an error message: cut off where a password begins.
    private static func shown(_ rule: [UInt8]) -> String {
        let start = rule.indices.first { index in
            "<>".utf8.contains(rule[index])
                && (index == 0 || rule[index - 1].isSpace || rule[index - 1].character == "(")
        }
        return start.map { Array(rule[...$0]).text + "(redacted)" } ?? rule.text
    }

    /// Whether an argument of `ACL SETUSER` is a valid rule that holds neither a password nor a
    /// hash, or part of a selector. Anything else may be a mistyped password.
    static func isPublic(rule: [UInt8]) -> Bool {
        let inner = rule.drop { $0.character == "(" }
        let words = (inner.last?.character == ")" ? inner.dropLast() : inner)
            .split(whereSeparator: \.isSpace)
        return words.allSatisfy { word in
            guard let first = word.first, !"<>#!(".utf8.contains(first) else { return false }
            var scratch = User(name: [])
            return (try? scratch.apply(Array(word), isStored: false) { $0 }) != nil
        }
    }
}
