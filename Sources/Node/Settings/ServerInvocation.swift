internal import MartletBuild
internal import MartletPlatform

/// What `martlet` was asked to do: `martlet [FILE] [--NAME VALUE]…`.
public enum ServerInvocation: Sendable {
    /// Run the server.
    case serve(ConfigurationStore)
    /// Print this and be done: `--help`, `--version`, `--print-config`.
    case show(String)

    /// Reads the arguments, without the program's name, and the file that they mention.
    ///
    /// The command line overrides the environment, which overrides the file.
    public static func parse(
        _ arguments: [String], environment: [String: String] = [:]
    ) throws(ConfigurationError) -> ServerInvocation {
        var path: String?
        var flags: [Assignment] = []
        if let place = arguments.firstIndex(where: { $0.unicodeScalars.contains("\u{FFFD}") }) {
            // This is what bytes have become that are no text: a password would be another.
            throw .at(
                place: "command line", .malformed("argument \(place + 1) is not valid UTF-8"))
        }
        var index = 0
        while index < arguments.count {
            let argument = arguments[index]
            index += 1
            switch argument {
            case "--help", "-h": return .show(Manual.help)
            case "--version", "-v": return .show(Build.versionLine(of: "martlet"))
            case "--print-config": return .show(Manual.file)
            default: break
            }
            guard argument.hasPrefix("--") else {
                // It may be the rest of a secret that the shell has split, or `password=…`.
                let isAfterSecret = flags.contains { $0.setting.isSecret }
                let shown = isAfterSecret ? "\(index)" : "'\(Secrets.redacted(argument))'"
                let isQuotable = shown == "'\(argument)'"
                guard !argument.hasPrefix("-"), path == nil,
                    isQuotable || FileSystem.exists(argument)
                else {
                    let hint = path == nil && !argument.hasPrefix("-") ? ": no such file" : ""
                    throw .malformed("unexpected argument \(shown)\(hint) (see martlet --help)")
                }
                path = argument
                continue
            }
            do throws(ConfigurationError) {
                if let flag = try readFlag(argument, arguments, &index) { flags.append(flag) }
            } catch {
                throw .at(place: "command line", error)
            }
        }
        let sources = try ConfigurationSources(path: path, environment: environment, flags: flags)
        return .serve(ConfigurationStore(sources, path: path))
    }

    /// Reads `--NAME VALUE` or `--NAME=VALUE`.
    private static func readFlag(
        _ argument: String, _ arguments: [String], _ index: inout Int
    ) throws(ConfigurationError) -> Assignment? {
        let parts = argument.dropFirst(2).split(
            separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        let name = String(parts[0])
        if let first = name.split(separator: " ").first, first != name,
            Setting.isKnownName(String(first))
        {
            throw .malformed("'--\(first)' and its value must be two arguments, or joined by '='")
        }
        guard name != "include" else { throw .malformed("'include' works only in a file") }
        var texts = parts.dropFirst().map(String.init)
        if texts.isEmpty, index < arguments.count, !arguments[index].hasPrefix("--") {
            texts = [arguments[index]]
            index += 1
        }
        let flag = try Assignment(name, texts, from: .commandLine, at: "command line")
        guard let flag, texts.isEmpty else { return flag }
        let placeholder = flag.directive == nil ? ": \(flag.setting.placeholder)" : ""
        throw .malformed("'--\(flag.name)' needs a value\(placeholder)")
    }
}
