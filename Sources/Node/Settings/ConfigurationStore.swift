internal import MartletCommands
internal import Synchronization

/// The configuration of a running server, behind CONFIG GET, SET and REWRITE.
///
/// May be used from any thread. Threads that look at settings for every request keep a copy and
/// take a new one from `onChange`.
public final class ConfigurationStore: Sendable {
    private struct State {
        var configuration: Configuration
        var observers: [@Sendable (Configuration) -> Void] = []
        var checks: [(prefix: String, run: Check)] = []
    }

    /// Gets the settings before and after a change, and returns what speaks against it.
    public typealias Check = @Sendable (Configuration, Configuration) -> ConfigurationError?

    /// The file that was given at the start, and that CONFIG REWRITE writes.
    public let path: String?

    /// What was accepted at the start but may not be what the operator meant; one line each.
    public let warnings: [String]

    private let externals: [ConfigurationSources.External]
    private let state: Mutex<State>
    /// Held from a change until every observer has heard of it, so that they hear of changes in the
    /// order in which these were made.
    private let change = Mutex(())
    /// Held while the file is written: longer than a loop may wait.
    private let file = Mutex(())

    public init(_ configuration: Configuration, path: String? = nil) {
        self.path = path
        (warnings, externals) = ([], [])
        state = Mutex(State(configuration: configuration))
    }

    init(_ sources: ConfigurationSources, path: String?) {
        self.path = path
        (warnings, externals) = (sources.warnings, sources.externals)
        state = Mutex(State(configuration: sources.configuration))
    }

    public var current: Configuration { state.withLock { $0.configuration } }

    /// Calls `observer` after every change, on the thread that made it. It must not change
    /// settings.
    public func onChange(_ observer: @escaping @Sendable (Configuration) -> Void) {
        state.withLock { $0.observers.append(observer) }
    }

    /// Asks `check` before every change, for what only the running server knows.
    ///
    /// - Parameter prefix: ask only when a setting whose name begins so is set, to whatever value.
    public func onCheck(prefix: String = "", _ check: @escaping Check) {
        state.withLock { $0.checks.append((prefix, check)) }
    }

    /// CONFIG GET: the settings whose names match one of the glob patterns, in the table's order,
    /// then what Redis' tools ask for. Secrets only say whether they are set.
    public func get(_ patterns: [String]) -> [(name: String, value: String)] {
        let configuration = current
        // All names are in lower case.
        let globs = patterns.map { Glob($0.lowercased()) }
        func isWanted(_ name: String) -> Bool {
            let name = Array(name.utf8)
            return globs.contains { $0.matches(name) }
        }
        var found: [(name: String, value: String)] = []
        for setting in Setting.all {
            for name in [setting.name] + setting.aliases where isWanted(name) {
                found.append((name, setting.shown(in: configuration)))
            }
        }
        for setting in RedisSetting.all where isWanted(setting.name) {
            found.append((setting.name, setting.value(configuration)))
        }
        return found
    }

    /// CONFIG SET: changes all of the settings, or none and throws.
    public func set(
        _ assignments: [(name: String, value: String)]
    ) throws(ConfigurationError) {
        // The lock is taken with a result, since `withLock` does not pass typed errors through a
        // closure that also calls out.
        let outcome = change.withLock { _ -> Result<Void, ConfigurationError> in
            do throws(ConfigurationError) {
                let changed = try prepare(assignments)
                let observers = state.withLock { state in
                    state.configuration = changed
                    return state.observers
                }
                for observer in observers { observer(changed) }
                return .success(())
            } catch {
                return .failure(error)
            }
        }
        try outcome.get()
    }

    private func prepare(
        _ assignments: [(name: String, value: String)]
    ) throws(ConfigurationError) -> Configuration {
        var configuration = current
        var names: [String] = []
        for (name, value) in assignments {
            let mirrored = RedisSetting.named(name)
            let setting = mirrored == nil ? try Setting.find(name) : nil
            let known = mirrored?.name ?? setting?.name ?? name
            guard !names.contains(known) else { throw .repeated(name: known) }
            names.append(known)
            guard let setting else {
                // Tools switch off what Redis has and Martlet has not: no change, hence fine.
                guard mirrored?.accepts(value, in: configuration) ?? false else {
                    throw .readOnly(name: known)
                }
                continue
            }
            // A tool that writes back what it has read changes nothing, least of all a password.
            if value == setting.shown(in: configuration), !value.isEmpty { continue }
            let before = setting.texts(in: configuration)
            try setting.set([value], in: &configuration)
            guard setting.isChangeable || setting.texts(in: configuration) == before else {
                throw .needsRestart(name: setting.name)
            }
        }
        try configuration.check()
        let state = state.withLock { $0 }
        for check in state.checks where names.contains(where: { $0.hasPrefix(check.prefix) }) {
            if let reason = check.run(state.configuration, configuration) { throw reason }
        }
        return configuration
    }

    /// Saved in the file, these would bootstrap a second cluster after the loss of a directory, or
    /// leave a disabled user enabled.
    private static let forOneStart = [
        "found", "recover", "restore", "restore-keys", "join-as-new", "acl-recovery",
    ]

    /// CONFIG REWRITE: makes the file say what the server does. The file is replaced as a whole, so
    /// a crash leaves the old one or the new one.
    ///
    /// Values from the environment are left out unless CONFIG SET has changed them. Secrets from
    /// the environment or from other files are always left out, and so are the settings that are
    /// meant for one start.
    ///
    /// - Returns: a warning for each change that a restart will undo all the same.
    @discardableResult
    public func rewrite() throws(ConfigurationError) -> [String] {
        guard let path else { throw .noFile }
        let outcome = file.withLock { _ -> Result<[String], ConfigurationError> in
            do throws(ConfigurationError) {
                return .success(try rewrite(path, with: current))
            } catch {
                return .failure(error)
            }
        }
        return try outcome.get()
    }

    private func rewrite(
        _ path: String, with configuration: Configuration
    ) throws(ConfigurationError) -> [String] {
        var skipped = Self.forOneStart
        var warnings: [String] = []
        for external in externals {
            let texts = try Setting.find(external.name).texts(in: configuration)
            let isChanged = !texts.isIdentical(to: external.texts)
            if external.isSecret || !isChanged { skipped.append(external.name) }
            guard isChanged else { continue }
            warnings.append(
                "the next start takes '\(external.name)' from \(external.origin): change it there")
        }
        let contents = Array(
            try ConfigurationFile(path: path).rewritten(with: configuration, skipping: skipped).utf8
        )
        let hasSecret = try ConfigurationFile(path: path, contents: contents).lines.contains {
            Setting.named($0.words.first ?? "")?.isSecret == true && $0.words.last != ""
        }
        try FileAccess.replace(path, with: contents, isSecret: hasSecret)
        return warnings
    }
}
