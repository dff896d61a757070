public import MartletCommands

/// The ACL categories, and their commands according to the command table.
public enum CommandCategory {
    /// All of Redis' categories, in its order, so that rules written for Redis are accepted. Those
    /// of data types that Martlet lacks are empty.
    public static let names = CommandCategories.names.map { String($0.dropFirst()) }

    private static let members: [[CommandID]] = names.map { name in
        CommandTable.flat.filter { $0.categories.isNamed("@" + name) }.map(\.id)
    }

    /// The commands and subcommands of a category; nil if there is no category of that name.
    public static func commands(in name: [UInt8]) -> [CommandID]? {
        names.firstIndex(of: name.asciiLowercased.text).map { members[$0] }
    }
}
