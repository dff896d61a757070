/// Commands on hashes.
enum HashCommands {
    static let all: [CommandSpec] = []
}
