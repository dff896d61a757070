/// One `name value` from a configuration file, the environment or the command line.
struct Assignment {
    enum Source: Equatable {
        /// Files are numbered in the order in which they are read; the main file is 0.
        case file(Int)
        case environment
        case commandLine
    }

    let setting: Setting
    /// Set when the name is one of Redis' that maps to `setting`.
    let directive: RedisDirective?
    var texts: [String]
    let source: Source
    /// For messages: `FILE:LINE`, the variable's name, or `command line`.
    let place: String
    /// For a line of a file: see `ConfigurationLine.ambiguity`.
    var ambiguity: String?

    /// The name as it was given, without regard to case and aliases.
    var name: String { directive?.name ?? setting.name }

    var isRepeatable: Bool { directive == nil && setting.isRepeatable }

    /// Nil for a Redis directive that asks for what Martlet does anyway.
    init?(
        _ name: String, _ texts: [String], from source: Source, at place: String
    ) throws(ConfigurationError) {
        directive = RedisDirective.named(name)
        if let setting = Setting.named(directive?.setting ?? name) {
            self.setting = setting
        } else if RedisDirective.isRedundant(name, texts) {
            return nil
        } else if let advice = RedisDirective.advice(for: name) {
            throw .redisOnly(name: name.lowercased(), advice: advice)
        } else {
            throw .unknown(name: name, suggestion: Setting.suggestion(for: name))
        }
        self.texts = texts
        self.source = source
        self.place = place
    }

    /// Returns a warning if the value is accepted only because an earlier release accepted it.
    fileprivate func apply(
        to configuration: inout Configuration
    ) throws(ConfigurationError) -> String? {
        let texts = try directive?.translated(texts, configuration) ?? texts
        return try setting.setAtStart(texts, in: &configuration)
    }
}

extension [Assignment] {
    /// Applies the assignments in order, and returns warnings. Within one source a list collects
    /// its values; a later source replaces it.
    @discardableResult
    func apply(to configuration: inout Configuration) throws(ConfigurationError) -> [String] {
        var warnings: [String: String] = [:]
        var applied: [Assignment] = []
        var problems: [ConfigurationError] = []
        for var assignment in self {
            do throws(ConfigurationError) {
                let same = applied.firstIndex {
                    $0.source == assignment.source && $0.name == assignment.name
                }
                if let same {
                    guard assignment.isRepeatable else { throw .repeated(name: assignment.name) }
                    assignment.texts = applied.remove(at: same).texts + assignment.texts
                }
                applied.append(assignment)
                warnings[assignment.setting.name] = try assignment.apply(to: &configuration)
            } catch {
                problems.append(.at(place: assignment.place, error))
            }
        }
        try ConfigurationError.check(problems)
        return warnings.values.sorted()
    }

    /// The value that these assignments give `setting`; nil if one of them is invalid.
    func value(of setting: Setting) -> [String]? {
        var configuration = Configuration.defaults
        let own = filter { $0.setting.name == setting.name }
        guard (try? own.apply(to: &configuration)) != nil else { return nil }
        return setting.texts(in: configuration)
    }
}

extension [String] {
    /// Compares bytes: Swift takes some strings for equal that are different passwords.
    func isIdentical(to other: [String]) -> Bool {
        elementsEqual(other) { $0.utf8.elementsEqual($1.utf8) }
    }
}
