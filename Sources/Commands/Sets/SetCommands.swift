/// Commands on sets.
enum SetCommands {
    static let all: [CommandSpec] = []
}
