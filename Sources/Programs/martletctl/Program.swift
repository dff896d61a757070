internal import MartletEssentials
internal import MartletPlatform

typealias Failure = CommandLineTool.Failure
typealias ExitStatus = CommandLineTool.ExitStatus

/// The whole program but for its input and output.
enum Program {
    struct Outcome: Equatable {
        var status: ExitStatus
        /// For the standard output.
        var output = ""
        /// For the standard error.
        var complaint = ""
        /// Whether the same is to be asked again in a while.
        var isWatched = false
    }

    /// - Parameter password: `MARTLET_PASSWORD`, when it is set.
    /// - Parameter passwordFile: `MARTLET_PASSWORD_FILE`, when it is set.
    /// - Parameter ask: shows a question and returns the answer; nil without a terminal.
    static func run(
        _ arguments: [String], password: String?, passwordFile: String? = nil,
        ask: ((String) -> String?)? = nil
    ) -> Outcome {
        do throws(Failure) {
            return try perform(arguments, password: password, passwordFile: passwordFile, ask: ask)
        } catch {
            // It may have words of the server's, and of others behind that.
            let shown: Failure =
                switch error {
                case .usage(let reason): .usage(reason.printable)
                case .failed(let reason): .failed(reason.printable)
                }
            let (status, complaint) = CommandLineTool.outcome(
                of: shown, in: "martletctl", help: "martletctl help")
            return Outcome(status: status, complaint: complaint)
        }
    }

    private static func perform(
        _ arguments: [String], password: String?, passwordFile: String?,
        ask: ((String) -> String?)?
    ) throws(Failure) -> Outcome {
        // This is what bytes have become that are no text: another key, or password, is meant.
        for text in arguments + [password ?? ""] where text.unicodeScalars.contains("\u{FFFD}") {
            throw .usage(
                text == password
                    ? "MARTLET_PASSWORD is not valid UTF-8" : "'\(text)' is not valid UTF-8")
        }
        let options = try Options(arguments)
        if options.wantsVersion { return Outcome(status: .done, output: Subcommand.versionLine) }
        guard let name = options.words.first else {
            if options.wantsHelp { return Outcome(status: .done, output: Help.text) }
            throw .usage("no command given")
        }
        guard !name.hasPrefix("-") else { throw .usage("unknown option '\(name)'") }
        guard let command = Subcommand.all.first(where: { $0.name == name }) else {
            throw .usage("unknown command '\(name)'")
        }
        if options.wantsHelp { return Outcome(status: .done, output: command.help) }
        let words = Array(options.words.dropFirst())
        guard !options.wantsWatch || command.onlyLooks(words) else {
            throw .usage("'--watch' works only with commands that report status")
        }
        var client: AdminClient
        do throws(PlatformError) {
            let password = try Secrets.clientPassword(
                file: options.passwordFile, variable: password, fileVariable: passwordFile)
            client = AdminClient(
                address: options.admin, password: password, user: Secrets.clientUser(options.user))
        } catch {
            throw .failed(error.description)
        }
        // `tls init` creates the files that the environment may already name.
        if command.name != Subcommand.tls.name {
            var tls = options.tls
            try tls.complete(from: ProgramEnvironment.all)
            client.tls = try tls.makeClient()
        }
        var warnings = ""
        var confirmation = Confirmation.unattended { warnings += "martletctl: warning: \($0)\n" }
        if let ask { confirmation = .terminal(ask: ask) }
        let invocation = CommandInvocation(
            command: command, words: words, client: client, wantsJSON: options.wantsJSON,
            confirmation: options.isConfirmed ? .given : confirmation)
        let output = try command.run(invocation)
        return Outcome(
            status: .done, output: output, complaint: warnings,
            isWatched: options.wantsWatch && !command.isLast(output))
    }
}
