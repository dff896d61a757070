internal import MartletEssentials
internal import MartletPlatform

/// The options that every command takes, wherever they stand, and the words between them.
struct Options {
    static let adminDefault = SocketAddress(host: "127.0.0.1", port: 7381)

    private(set) var admin = Self.adminDefault
    private(set) var user: String?
    private(set) var wantsJSON = false
    private(set) var wantsHelp = false
    private(set) var wantsVersion = false
    private(set) var wantsWatch = false
    private(set) var isConfirmed = false
    private(set) var passwordFile: String?
    private(set) var tls = ToolTLSOptions()
    /// The command and its arguments. Options of a command itself stay among them.
    private(set) var words: [String] = []

    init(_ arguments: [String]) throws(Failure) {
        var index = 0
        while index < arguments.count {
            let argument = arguments[index]
            index += 1
            let parts = argument.split(separator: "=", maxSplits: 1)
            let name = parts.first.map(String.init) ?? ""
            // After `repair`, `--key` is that command's own option.
            if let option = ToolTLSOptions.named(name), name != "--key" || words.first != "repair" {
                let takesValue = option.placeholder != nil
                guard takesValue || argument == name else {
                    throw .usage("'\(name)' takes no value")
                }
                tls.set(name, to: takesValue ? try Self.value(of: argument, arguments, &index) : "")
                continue
            }
            switch name {
            case "--json" where argument != name, "--watch" where argument != name,
                "--yes" where argument != name:
                throw .usage("'\(name)' takes no value")
            case "--json": wantsJSON = true
            case "--help", "-h": wantsHelp = true
            case "--version": wantsVersion = true
            case "--watch": wantsWatch = true
            case "--yes": isConfirmed = true
            case "--admin":
                let text = try Self.value(of: argument, arguments, &index)
                guard let address = SocketAddress(text), address.port > 0, !address.host.isEmpty
                else { throw .usage("'--admin' must be HOST:PORT, not '\(text)'") }
                admin = address
            case "--user": user = try Self.value(of: argument, arguments, &index)
            case "--password-file":
                passwordFile = try Self.value(of: argument, arguments, &index)
            case "--":
                // What follows is meant as it is: `martletctl explain -- --json`.
                words += arguments[index...]
                return
            default: words.append(argument)
            }
        }
    }

    private static func value(
        of argument: String, _ arguments: [String], _ index: inout Int
    ) throws(Failure) -> String {
        if let equals = argument.firstIndex(of: "=") {
            return String(argument[argument.index(after: equals)...])
        }
        guard index < arguments.count else { throw .usage("'\(argument)' needs a value") }
        index += 1
        return arguments[index - 1]
    }
}
