/// The definition of a command: the source of arity errors, `COMMAND` replies and ACL categories,
/// and how the command is parsed and run.
public struct CommandSpec: Sendable {
    /// Assigned by the command table.
    public internal(set) var id = CommandID(index: 0)
    /// In lower case; a subcommand's begins with its container's, as in `client|id`.
    public let name: String
    /// The number of arguments including the name; negative for a minimum.
    public let arity: Int
    public let group: CommandGroup
    /// The version of Redis that first had it; of Martlet for Martlet's own.
    public let since: String
    public let flags: CommandFlags
    public let categories: CommandCategories
    public let keys: [KeySpec]
    public let channels: ChannelSpec?
    /// Hints for clients and proxies, as Redis words them.
    public let tips: [String]
    public let complexity: String
    public let summary: String
    public let deprecation: Deprecation?
    public internal(set) var subcommands: [CommandSpec]
    /// Whether only nodes send it. Clients can neither run nor list it.
    let isInternal: Bool
    /// Set if options may follow the fields.
    let fieldOrder: FieldOrder?
    let implementation: CommandImplementation

    // Inlining it into the tables, which run once, makes them slow to compile.
    @inline(never)
    init(
        _ name: String, arity: Int, group: CommandGroup, since: String,
        flags: CommandFlags, categories: CommandCategories, keys: [KeySpec] = [],
        channels: ChannelSpec? = nil, tips: [String] = [], complexity: String = "", summary: String,
        deprecation: Deprecation? = nil, subcommands: [CommandSpec] = [],
        isInternal: Bool = false, fieldOrder: FieldOrder? = nil,
        run implementation: CommandImplementation = .session
    ) {
        self.name = name
        self.arity = arity
        self.group = group
        self.since = since
        self.flags = flags
        self.categories = categories
        self.keys = keys
        self.channels = channels
        self.tips = tips
        self.complexity = complexity
        self.summary = summary
        self.deprecation = deprecation
        self.subcommands = subcommands
        self.isInternal = isInternal
        self.fieldOrder = fieldOrder
        self.implementation = implementation
    }

    /// The index of the first key among the arguments; nil if the command names no key.
    var keyIndex: Int? { keys.first?.first }

    /// Whether a session runs it with none of the connection's other commands in flight.
    public var runsAlone: Bool { if case .sessionAlone = implementation { true } else { false } }

    public func accepts(argumentCount: Int) -> Bool {
        arity >= 0 ? argumentCount == arity : argumentCount >= -arity
    }

    /// Whether it writes to the keyspace without naming keys, as `FLUSHALL` does.
    public var writesEveryKey: Bool {
        keys.isEmpty && categories.contains(.keyspace) && categories.contains(.write)
    }

    /// Redis' answer to a wrong number of arguments.
    public var arityFailure: CommandFailure {
        CommandFailure("ERR wrong number of arguments for '\(name)' command")
    }
}

/// That a command should no longer be used, though it works.
public struct Deprecation: Sendable {
    /// The version of Redis that discouraged it first.
    public let since: String
    /// What Redis tells to use instead.
    public let replacement: String
}

/// What a command is about, in the words of `COMMAND DOCS`.
public enum CommandGroup: String, Sendable {
    case connection, server, generic, string, bitmap, cluster, transactions, pubsub, scripting
    case hash, set, list, hyperloglog, geo, stream
    case sortedSet = "sorted-set"
    case json, search
    case martlet
}

/// An option set of which the command tables have hundreds of literals.
public protocol SpecOptions: OptionSet {}

extension SpecOptions {
    /// The standard initializer is unrolled and folded at each literal, which is slow to compile.
    @inline(never)
    public init(arrayLiteral options: Self...) { self = options.reduce(Self()) { $0.union($1) } }
}

/// Flags in the order in which Redis lists them.
public struct CommandFlags: SpecOptions, Sendable {
    public let rawValue: UInt32
    public init(rawValue: UInt32) { self.rawValue = rawValue }

    public static let write = CommandFlags(rawValue: 1 << 0)
    public static let readonly = CommandFlags(rawValue: 1 << 1)
    /// Refused when memory is short.
    public static let denyoom = CommandFlags(rawValue: 1 << 2)
    public static let admin = CommandFlags(rawValue: 1 << 3)
    public static let pubsub = CommandFlags(rawValue: 1 << 4)
    public static let noscript = CommandFlags(rawValue: 1 << 5)
    public static let blocking = CommandFlags(rawValue: 1 << 6)
    public static let loading = CommandFlags(rawValue: 1 << 7)
    public static let stale = CommandFlags(rawValue: 1 << 8)
    /// Redis shows it to monitors in another way. Only `COMMAND INFO` looks at it.
    static let skipMonitor = CommandFlags(rawValue: 1 << 9)
    public static let fast = CommandFlags(rawValue: 1 << 10)
    /// Allowed before `AUTH`.
    public static let noAuth = CommandFlags(rawValue: 1 << 11)
    /// It may name no key.
    static let noMandatoryKeys = CommandFlags(rawValue: 1 << 12)
    public static let noMulti = CommandFlags(rawValue: 1 << 13)
    /// The positions of the keys depend on other arguments.
    public static let movableKeys = CommandFlags(rawValue: 1 << 14)
    public static let allowBusy = CommandFlags(rawValue: 1 << 15)
    public static let skipSlowlog = CommandFlags(rawValue: 1 << 16)

    public var accessesData: Bool { contains(.write) || contains(.readonly) }

    static let names = [
        "write", "readonly", "denyoom", "admin", "pubsub", "noscript", "blocking", "loading",
        "stale", "skip_monitor", "fast", "no_auth", "no_mandatory_keys", "no_multi", "movablekeys",
        "allow_busy", "skip_slowlog",
    ]
}

/// Categories of access control in the order in which Redis lists them.
public struct CommandCategories: SpecOptions, Sendable {
    public let rawValue: UInt32
    public init(rawValue: UInt32) { self.rawValue = rawValue }

    public static let keyspace = CommandCategories(rawValue: 1 << 0)
    public static let read = CommandCategories(rawValue: 1 << 1)
    public static let write = CommandCategories(rawValue: 1 << 2)
    public static let set = CommandCategories(rawValue: 1 << 3)
    public static let sortedSet = CommandCategories(rawValue: 1 << 4)
    public static let list = CommandCategories(rawValue: 1 << 5)
    public static let hash = CommandCategories(rawValue: 1 << 6)
    public static let string = CommandCategories(rawValue: 1 << 7)
    public static let bitmap = CommandCategories(rawValue: 1 << 8)
    public static let hyperLogLog = CommandCategories(rawValue: 1 << 9)
    public static let geo = CommandCategories(rawValue: 1 << 10)
    public static let stream = CommandCategories(rawValue: 1 << 11)
    public static let pubsub = CommandCategories(rawValue: 1 << 12)
    public static let admin = CommandCategories(rawValue: 1 << 13)
    public static let fast = CommandCategories(rawValue: 1 << 14)
    public static let slow = CommandCategories(rawValue: 1 << 15)
    public static let blocking = CommandCategories(rawValue: 1 << 16)
    public static let dangerous = CommandCategories(rawValue: 1 << 17)
    public static let connection = CommandCategories(rawValue: 1 << 18)
    public static let transaction = CommandCategories(rawValue: 1 << 19)
    public static let scripting = CommandCategories(rawValue: 1 << 20)
    public static let json = CommandCategories(rawValue: 1 << 21)
    public static let search = CommandCategories(rawValue: 1 << 22)

    public static let names = [
        "@keyspace", "@read", "@write", "@set", "@sortedset", "@list", "@hash", "@string",
        "@bitmap", "@hyperloglog", "@geo", "@stream", "@pubsub", "@admin", "@fast", "@slow",
        "@blocking", "@dangerous", "@connection", "@transaction", "@scripting", "@json", "@search",
    ]
}

/// What a command does to a key, in the order in which Redis lists it.
public struct KeyAccess: SpecOptions, Sendable {
    public let rawValue: UInt16
    public init(rawValue: UInt16) { self.rawValue = rawValue }

    public static let readOnly = KeyAccess(rawValue: 1 << 0)
    public static let readWrite = KeyAccess(rawValue: 1 << 1)
    public static let overwrite = KeyAccess(rawValue: 1 << 2)
    public static let remove = KeyAccess(rawValue: 1 << 3)
    public static let access = KeyAccess(rawValue: 1 << 4)
    public static let update = KeyAccess(rawValue: 1 << 5)
    public static let insert = KeyAccess(rawValue: 1 << 6)
    public static let delete = KeyAccess(rawValue: 1 << 7)
    /// What is done depends on the other arguments.
    public static let variable = KeyAccess(rawValue: 1 << 8)
    /// A shard channel, which clients route like a key.
    static let notKey = KeyAccess(rawValue: 1 << 9)

    public var writes: Bool { contains(.insert) || contains(.update) || contains(.delete) }

    static let names = [
        "RO", "RW", "OW", "RM", "access", "update", "insert", "delete", "variable_flags", "not_key",
    ]
}
