/// Commands on HyperLogLogs.
enum HyperLogLogCommands {
    static let all: [CommandSpec] = []
}
