internal import MartletPlatform

extension Subcommand {
    static let help = Subcommand(
        name: "help", synopsis: "help [COMMAND]",
        summary: "Show this text, or the help of a command.",
        details: "Prints the list of commands, or how to use one of them.",
        run: { invocation throws(Failure) in
            guard let name = try invocation.words(0...1).first else { return Help.text }
            guard let command = all.first(where: { $0.name == name }) else {
                throw .usage("unknown command '\(name)'")
            }
            return command.help
        })
}
