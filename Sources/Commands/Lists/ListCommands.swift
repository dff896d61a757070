/// Commands on lists.
enum ListCommands {
    static let all: [CommandSpec] = []
}
