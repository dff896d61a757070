internal import MartletPlatform

/// Combines the configuration file, the environment and the command line, in rising precedence,
/// and reads secret files.
struct ConfigurationSources {
    /// A setting whose value CONFIG REWRITE must not copy into the file.
    struct External: Sendable {
        let name: String
        /// The variable or file that it comes from.
        let origin: String
        let texts: [String]
        /// Whether it stays out of the file even after CONFIG SET has changed it.
        let isSecret: Bool
    }

    /// These variables are also set for the client tools and by `martletctl autoscale`, where they
    /// may be meant for another cluster or node. So they yield to a value in the file.
    private static let sharedWithTools = ["password", "zone"]

    private(set) var configuration = Configuration()
    private(set) var externals: [External] = []
    private(set) var warnings: [String] = []

    init(
        path: String?, environment: [String: String], flags: [Assignment]
    ) throws(ConfigurationError) {
        var files = ConfigurationFile.Expansion()
        if let path { files = try ConfigurationFile(path: path).expanded() }
        let environment = try Environment(environment)
        warnings = environment.warnings
        let variables = try effective(environment.assignments, files.assignments, flags)
        let all = files.assignments + variables + flags
        warnings += try all.apply(to: &configuration)
        for variable in variables where !variable.setting.isSecret {
            noteExternal(variable.setting, from: variable.place, isSecret: false)
        }
        for secret in Setting.all where secret.isSecret {
            try resolve(secret, all, files)
            warnIfEmpty(secret, environment.blanks + all)
        }
        try configuration.check()
    }

    /// Leaves out overridden variables, whose values need not even be valid.
    private mutating func effective(
        _ variables: [Assignment], _ files: [Assignment], _ flags: [Assignment]
    ) throws(ConfigurationError) -> [Assignment] {
        var effective: [Assignment] = []
        for variable in variables {
            let setting = variable.setting
            let names = [setting.name, setting.name + "-file"]
            // Redis' `--port` changes only a part of `listen`.
            if flags.contains(where: { names.contains($0.name) }) { continue }
            let inFile = names.compactMap { name in files.last { $0.name == name } }
                .last { $0.texts != [$0.setting.defaultText] }
            if Self.sharedWithTools.contains(setting.name), let inFile {
                if !inFile.texts.isIdentical(to: variable.texts) {
                    warnings.append(
                        "\(variable.place) is ignored because \(inFile.place) sets '\(inFile.name)'"
                    )
                }
                continue
            }
            guard !variable.texts[0].unicodeScalars.contains("\u{FFFD}") else {
                throw .at(place: variable.place, .malformed("not valid UTF-8 text"))
            }
            effective.append(variable)
        }
        return effective
    }

    /// Of `NAME` and `NAME-file`, the one from the later source counts.
    private mutating func resolve(
        _ secret: Setting, _ all: [Assignment], _ files: ConfigurationFile.Expansion
    ) throws(ConfigurationError) {
        let file = try Setting.find(secret.name + "-file")
        let path = file.texts(in: configuration)[0]
        let given = all.filter {
            $0.name == secret.name || $0.name == file.name && !path.isEmpty
        }
        guard let source = given.last?.source else { return }
        let set = given.filter { $0.source == source && $0.texts != [""] }
        guard set.count <= 1 else {
            let reason = "'\(secret.name)' and '\(file.name)' are both set: remove one"
            throw .at(place: set[1].place, .conflict(name: secret.name, reason: reason))
        }
        let winner = set.first ?? given[given.count - 1]
        if winner.name == file.name {
            try read(secret, from: path, at: winner.place)
        } else if case .file = source {
            warn(
                of: winner.ambiguity.map { $0 + ": write the exact secret in single quotes" },
                secret, winner.place)
        } else {
            warn(of: Secret.ambiguity(of: winner.texts[0]), secret, winner.place)
        }
        if case .file(let index) = source, winner.name == secret.name, !set.isEmpty,
            FileSystem.isPublic(files.paths[index])
        {
            warnings.append(
                "every user of this machine can read '\(secret.name)' in \(files.paths[index])")
        }
        // Writing either setting next to the other would also make the file contradict itself.
        let isInMainFile = source == .file(0) || source == .commandLine || set.isEmpty
        guard !path.isEmpty || !isInMainFile else { return }
        noteExternal(secret, from: winner.name == file.name ? path : winner.place, isSecret: true)
        noteExternal(file, from: winner.place, isSecret: true)
    }

    private mutating func read(
        _ secret: Setting, from path: String, at place: String
    ) throws(ConfigurationError) {
        let lines: [String]
        do throws(PlatformError) {
            lines = try TextFile.lines(at: path)
        } catch {
            throw .at(place: place, .file(error.description))
        }
        // An empty secret would switch authentication off.
        guard let text = lines.first, !text.isEmpty else {
            throw .at(place: place, .file("\(path): the first line is empty"))
        }
        do throws(ConfigurationError) {
            if let warning = try secret.setAtStart([text], in: &configuration) {
                warnings.append(warning)
            }
        } catch {
            throw .at(place: path, error)
        }
        let hasMore = lines.dropFirst().contains { !$0.allSatisfy(\.isWhitespace) }
        warn(
            of: hasMore ? "is only the file's first line" : Secret.ambiguity(of: text), secret, path
        )
    }

    private mutating func warn(of ambiguity: String?, _ secret: Setting, _ place: String) {
        if let ambiguity { warnings.append("\(place): '\(secret.name)' \(ambiguity)") }
    }

    /// An undefined shell variable, or a later file of defaults, switches authentication off.
    private mutating func warnIfEmpty(_ secret: Setting, _ all: [Assignment]) {
        let given = all.filter { $0.name == secret.name || $0.name == secret.name + "-file" }
        guard secret.texts(in: configuration) == [""] else { return }
        let outside = given.last { $0.source == .environment || $0.source == .commandLine }
        let overriding = given.contains { $0.texts != [""] } ? given.last : nil
        guard let place = (overriding ?? outside)?.place else { return }
        warn(of: "is empty, so none is required", secret, place)
    }

    private mutating func noteExternal(_ setting: Setting, from origin: String, isSecret: Bool) {
        externals.append(
            External(
                name: setting.name, origin: origin, texts: setting.texts(in: configuration),
                isSecret: isSecret))
    }
}
