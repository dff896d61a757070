/// Commands on sorted sets.
enum SortedSetCommands {
    static let all: [CommandSpec] = []
}
