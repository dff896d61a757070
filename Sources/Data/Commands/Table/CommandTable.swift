internal import MartletRESP

/// Every command that Martlet supports. Any other gets Redis' unknown-command error.
public enum CommandTable {
    /// One entry per folder or subject, in the order of the manual.
    private static let groups: [[CommandSpec]] = [
        ConnectionSpecs.all,
        ServerSpecs.all,
        KeyCommands.all,
        SortCommands.all,
        StringCommands.all,
        BitmapCommands.all,
        HashCommands.all,
        SetCommands.all,
        SortedSetCommands.all,
        BlockingCommands.onSortedSets,
        ListCommands.all,
        BlockingCommands.onLists, Reinsertion.all,
        HyperLogLogCommands.all,
        GeoCommands.all,
        StreamCommands.all,
        DocumentSpecs.all,
        SearchSpecs.all,
        ClusterSpecs.all,
        TransactionSpecs.all,
        ToolSpecs.all,
        PubSubSpecs.all,
        ScriptSpecs.all,
        AccessSpecs.all,
        DynamoCommands.all,
        FollowingSpecs.all,
        JobSpecs.all,
    ]

    /// Includes the internal commands, which only nodes send.
    static let peerIndex = CommandIndex(groups.flatMap { $0 })
    static let clientIndex = CommandIndex(groups.flatMap { $0 }, hidesInternal: true)

    /// The commands that clients can send; containers hold their subcommands.
    public static let all = peerIndex.specs.filter { !$0.isInternal && !$0.isSubcommand }

    /// The spec of a command or a subcommand.
    public static func spec(_ id: CommandID) -> CommandSpec { peerIndex.specs[Int(id.rawValue)] }

    /// Finds `get`, or `client|id`.
    public static func find(_ name: [UInt8]) -> CommandSpec? {
        let parts = name.split(separator: UInt8(ascii: "|"), omittingEmptySubsequences: false)
        guard parts.count <= 2, let found = find(ArgumentList([Array(parts[0])]), at: 0) else {
            return nil
        }
        return parts.count == 2 ? found.subcommand(Keyword(Array(parts[1]))) : found
    }

    /// Finds the client command whose name is the argument at `index`.
    static func find(_ arguments: some RequestArguments, at index: Int) -> CommandSpec? {
        clientIndex.find(arguments, at: index).map { spec($0.id) }
    }

    /// The keys that a command names, in order. If arguments are missing, those that are present.
    public static func keys(in arguments: [[UInt8]]) -> [[UInt8]] {
        let list = ArgumentList(arguments)
        guard let use = CommandUse(in: list) else { return [] }
        return use.spec.keys.flatMap { $0.indices(in: list).map { arguments[$0] } }
    }
}

extension CommandSpec {
    func subcommand(_ name: Keyword) -> CommandSpec? {
        subcommands.first { Keyword(stringLiteral: $0.lastName) == name }
    }

    /// The name without its container's.
    var lastName: String { name.split(separator: "|").last.map(String.init) ?? name }

    var isSubcommand: Bool { name.utf8.contains(UInt8(ascii: "|")) }
}
