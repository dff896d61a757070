internal import MartletPlatform

/// Why a configuration was refused: always something that an admin can put right.
public enum ConfigurationError: Error, Equatable, CustomStringConvertible {
    case unknown(name: String, suggestion: String?)
    /// `text` is nil when the value is a secret.
    case invalidValue(name: String, rule: String, text: String?)
    /// A running server cannot take over a new value.
    case needsRestart(name: String)
    /// A name that only mirrors other settings, for tools made for Redis.
    case readOnly(name: String)
    /// A directive of redis.conf that maps to no setting.
    case redisOnly(name: String, advice: String)
    case repeated(name: String)
    /// Two values that cannot go together, or a set-up that would not be safe.
    case conflict(name: String, reason: String)
    /// A line or an argument that is no `name value`.
    case malformed(String)
    /// The file cannot be read or written; the text begins with its path.
    case file(String)
    /// The server was started without a file, so there is nothing to rewrite.
    case noFile
    /// One of the above at a line of a file or an argument of the command line.
    indirect case at(place: String, ConfigurationError)
    /// Two or more, none of them of this case.
    case several([ConfigurationError])

    /// Throws unless there is no problem.
    static func check(_ problems: [ConfigurationError]) throws(ConfigurationError) {
        let all = problems.flatMap(\.problems)
        if let first = all.first { throw all.count == 1 ? first : .several(all) }
    }

    public var problems: [ConfigurationError] {
        if case .several(let all) = self { all } else { [self] }
    }

    /// One line per problem, with its place. It quotes nothing that may be a secret.
    public var description: String {
        switch self {
        case .unknown(let name, let suggestion):
            "unknown setting" + (suggestion != nil || Self.isLikeName(name) ? " '\(name)'" : "")
                + (suggestion.map { " (did you mean '\($0)'?)" } ?? "")
        case .invalidValue(let name, let rule, let text):
            "'\(name)' must be \(rule)"
                + (text.map { $0.isEmpty ? "" : ", not '\(Secrets.redacted($0))'" } ?? "")
        case .redisOnly(let name, let advice):
            "'\(name)' is a Redis setting that Martlet does not have: \(advice)"
        case .needsRestart(let name): "'\(name)' cannot be changed while the server runs"
        case .readOnly(let name):
            "'\(name)' exists only for Redis compatibility and cannot be changed"
                + (RedisDirective.alternative(to: name).map { ": \($0)" } ?? "")
        case .repeated(let name): "'\(name)' is given more than once"
        case .conflict(_, let reason): reason
        case .malformed(let reason), .file(let reason): reason
        case .noFile: "the server was started without a configuration file"
        case .at(let place, let error): "\(place): \(error)"
        case .several(let all): all.map(\.description).joined(separator: "\n")
        }
    }

    /// Words in one case, joined by dashes or underscores.
    private static func isLikeName(_ text: String) -> Bool {
        text.allSatisfy { $0.isASCII && ($0.isLetter || "-_".contains($0)) }
            && (text == text.lowercased() || text == text.uppercased())
    }

    /// The setting that is at fault, where there is one.
    public var name: String? {
        switch self {
        case .unknown(let name, _), .invalidValue(let name, _, _), .needsRestart(let name),
            .readOnly(let name), .redisOnly(let name, _), .repeated(let name),
            .conflict(let name, _):
            name
        case .malformed, .file, .noFile: nil
        case .at(_, let error): error.name
        case .several(let all): all[0].name
        }
    }
}
