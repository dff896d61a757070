internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// `OBJECT`: how a value is stored.
enum ObjectCommands {
    static let all: [CommandSpec] = [
        CommandSpec(
            "object", arity: -2, group: .generic, since: "2.2.3",
            flags: [],
            categories: [.slow],
            complexity: "Depends on subcommand.",
            summary: "A container for object introspection commands",
            subcommands: [
                CommandSpec(
                    "object|encoding", arity: 3, group: .generic, since: "2.2.3",
                    flags: [.readonly],
                    categories: [.keyspace, .read, .slow],
                    keys: [KeySpec(from: 2, last: 0, step: 1, [.readOnly])],
                    tips: ["nondeterministic_output"],
                    complexity: "O(1)",
                    summary: "Inspect the internal encoding of a Redis object",
                    run: .key(encoding)),
                CommandSpec(
                    "object|refcount", arity: 3, group: .generic, since: "2.2.3",
                    flags: [.readonly],
                    categories: [.keyspace, .read, .slow],
                    keys: [KeySpec(from: 2, last: 0, step: 1, [.readOnly])],
                    tips: ["nondeterministic_output"],
                    complexity: "O(1)",
                    summary: "Get the number of references to the value of the key",
                    run: .key(referenceCount)),
                CommandSpec(
                    "object|idletime", arity: 3, group: .generic, since: "2.2.3",
                    flags: [.readonly],
                    categories: [.keyspace, .read, .slow],
                    keys: [KeySpec(from: 2, last: 0, step: 1, [.readOnly])],
                    tips: ["nondeterministic_output"],
                    complexity: "O(1)",
                    summary: "Get the time since a Redis object was last accessed",
                    run: .key(idleTime)),
                CommandSpec(
                    "object|freq", arity: 3, group: .generic, since: "4.0.0",
                    flags: [.readonly],
                    categories: [.keyspace, .read, .slow],
                    keys: [KeySpec(from: 2, last: 0, step: 1, [.readOnly])],
                    tips: ["nondeterministic_output"],
                    complexity: "O(1)",
                    summary: "Get the logarithmic access frequency counter of a Redis object",
                    run: .key(frequency)),
                CommandSpec(
                    "object|help", arity: 2, group: .generic, since: "6.2.0",
                    flags: [.loading, .stale],
                    categories: [.keyspace, .slow],
                    complexity: "O(1)",
                    summary: "Show helpful text about the different subcommands",
                    run: .help("OBJECT", objectHelp)),
            ])
    ]

    /// An operation that replies null if the key does not exist, and does not count as an access.
    static func inspection(_ evaluate: @escaping KeyOperation.Evaluator) -> KeyOperation {
        KeyOperation(.read, workload: .constant, traits: .noAccess) {
            input throws(CommandFailure) in
            guard input.exists else { return Outcome(.null) }
            return try evaluate(input)
        }
    }

    /// The encoding that Redis would choose for a newly set value.
    private static func encoding(_: ArgumentList) -> KeyOperation {
        inspection { input in Outcome(input.contents.map { .bulk(encoding(of: $0)) } ?? .null) }
    }

    /// By the default thresholds of Redis.
    private static func encoding(of contents: KeyView.Contents) -> String {
        let (listpackCountMax, listpackElementSizeMax) = (128, 64)
        switch contents {
        case .string(let bytes):
            if Int64(decimal: bytes) != nil { return "int" }
            // Redis embeds a string that fits one cache line together with its headers.
            return bytes.count <= 44 ? "embstr" : "raw"
        case .hash(let hash):
            let isCompact =
                hash.count <= 4 * listpackCountMax
                && (0..<hash.count).lazy.map(hash.indexed.field(at:)).allSatisfy {
                    max($0.name.count, $0.value.count) <= listpackElementSizeMax
                }
            return isCompact ? "listpack" : "hashtable"
        case .set(let set):
            if set.isSmallIntegerSet { return "intset" }
            let isCompact =
                set.count <= listpackCountMax
                && (0..<set.count).allSatisfy { set.member(at: $0).count <= listpackElementSizeMax }
            return isCompact ? "listpack" : "hashtable"
        case .sortedSet(let set):
            let isCompact =
                set.count <= listpackCountMax
                && set.members(in: 0..<set.count).allSatisfy {
                    $0.member.count <= listpackElementSizeMax
                }
            return isCompact ? "listpack" : "skiplist"
        case .list(let list):
            // One node of 8 KiB, in which an element takes at least two bytes more.
            let room = 8 << 10 - 2 * list.count
            return room > 0 && contents.size < room ? "listpack" : "quicklist"
        case .stream: return "stream"
        case .pagedString, .document: return "raw"
        }
    }

    private static func referenceCount(_: ArgumentList) -> KeyOperation {
        inspection { _ in Outcome(.integer(1)) }
    }

    /// Only the engine knows when a key was accessed; without it the idle time is zero.
    private static func idleTime(_: ArgumentList) -> KeyOperation {
        var operation = inspection { _ in Outcome(.integer(0)) }
        operation.engineOperation = .idleTime
        return operation
    }

    private static func frequency(_: ArgumentList) -> KeyOperation {
        inspection { _ throws(CommandFailure) in
            throw CommandFailure(
                """
                ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please \
                note that when switching between policies at runtime LRU and LFU data will take \
                some time to adjust.
                """)
        }
    }
}

private let objectHelp =
    """
    ENCODING <key>
        Return the kind of internal representation used in order to store the value
        associated with a <key>.
    FREQ <key>
        Return the access frequency index of the <key>. The returned integer is
        proportional to the logarithm of the recent access frequency of the key.
    IDLETIME <key>
        Return the idle time of the <key>, that is the approximated number of
        seconds elapsed since the last access to the key.
    REFCOUNT <key>
        Return the number of references of the value associated with the specified
        <key>.
    """

extension CommandID {
    public static let object = CommandID(named: "object")
}
