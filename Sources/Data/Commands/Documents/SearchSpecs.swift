internal import MartletObjects
public import MartletRESP

/// `FT.*`, as in RediSearch. Sessions run them.
enum SearchSpecs {
    static let all: [CommandSpec] = [
        spec("create", -5, writes: true, "O(1)", "Create an index of hashes or documents"),
        spec("search", -3, "O(N) for N candidates", "Find the keys that match a query"),
        spec(
            "aggregate", -3, "O(N) for N candidates", "Transform and group the matches of a query"),
        CommandSpec(
            "ft.cursor", arity: -2, group: .search, since: "1.1.0", flags: [], categories: [.slow],
            summary: "A container for the cursors of aggregations",
            subcommands: [
                spec(
                    "cursor|read", -4, "O(N) for N candidates",
                    "Get the next rows of an aggregation"),
                spec("cursor|del", 4, "O(1)", "End an aggregation"),
            ]),
        spec("info", 2, "O(N) for N keys in the index", "Describe an index"),
        spec("_list", 1, "O(N) for N indexes", "List the indexes"),
        spec("dropindex", -2, writes: true, "O(1) without DD", "Drop an index"),
        CommandSpec(
            "martlet.fields", arity: -4, group: .search, since: "0.4.0", flags: [.readonly],
            categories: [.read], keys: [KeySpec(at: 1, [.readOnly, .access])],
            summary: "Get what a query needs of a key", isInternal: true, run: .key(fields)),
    ]

    private static func spec(
        _ name: String, _ arity: Int, writes: Bool = false, _ complexity: String, _ summary: String
    ) -> CommandSpec {
        CommandSpec(
            "ft." + name, arity: arity, group: .search, since: "1.0.0",
            flags: [writes ? .write : .readonly, .noscript, .noMulti],
            categories: [writes ? .write : .read, .search, .slow], complexity: complexity,
            summary: summary, run: .sessionAlone)
    }

    /// See `Operation.fields`.
    private static func fields(_ arguments: ArgumentList) -> KeyOperation {
        let isJSON = arguments.keyword(2) == "json"
        let names = arguments.keyword(3) == "only" ? arguments.arguments(from: 4) : nil
        return KeyOperation(.read) { input throws(CommandFailure) in
            guard let object = input.collectionObject else { return Outcome(.null) }
            var items = [Reply.integer(Int64(truncatingIfNeeded: object.lastingFingerprint))]
            if isJSON, case .document(let document) = input.contents {
                items.append(.bulk(document.text(of: names)))
            } else if !isJSON, case .hash(let hash) = input.contents {
                if names == nil { try input.checkReply(elements: hash.count) }
                for field in names?.compactMap(hash.field(named:)) ?? hash.allFields() {
                    items += [.bulk(field.name), .bulk(field.value)]
                }
            } else {
                return Outcome(.null)
            }
            return Outcome(.array(items))
        }
    }
}

extension Operation {
    /// Replies with the key's `lastingFingerprint`, and then a document's text or a hash's names
    /// and values. It is null for a key of another type.
    ///
    /// - Parameter names: distinct fields or top-level members; nil for all.
    public static func fields(_ names: [[UInt8]]?, ofDocument isJSON: Bool) -> Operation {
        let options = [isJSON ? "JSON" : "HASH", names == nil ? "ALL" : "ONLY"]
        return Operation(
            "martlet.fields", arguments: options.map { Array($0.utf8) } + (names ?? []))
    }
}

extension Reply {
    /// The modules whose commands are built in, and the versions they follow.
    public static let moduleVersions = [("search", Int64(21_000)), ("ReJSON", 20_800)]
    /// For `MODULE LIST`.
    public static let modules = Reply.array(
        moduleVersions.map { name, version in
            .map([
                .bulk("name"), .bulk(name), .bulk("ver"), .integer(version), .bulk("path"),
                .bulk(""), .bulk("args"), .array([]),
            ])
        })
}

extension CommandID {
    public static let indexCreate = CommandID(named: "ft.create")
    public static let indexSearch = CommandID(named: "ft.search")
    public static let indexAggregate = CommandID(named: "ft.aggregate")
    public static let cursorRead = CommandID(named: "ft.cursor|read")
    public static let cursorDelete = CommandID(named: "ft.cursor|del")
    public static let indexInfo = CommandID(named: "ft.info")
    public static let indexList = CommandID(named: "ft._list")
    public static let indexDrop = CommandID(named: "ft.dropindex")
}
