public import MartletRESP

// `COMMAND` and the `HELP` of every container: what is answered from the table alone.

extension CommandTable {
    /// The reply to `COMMAND` and its subcommands and to any `HELP`; nil for all other commands. In
    /// the form of the newest protocol, from which the encoder derives the older one.
    public static func reply(to id: CommandID, _ arguments: [[UInt8]]) -> Reply? {
        guard case .reply(let reply) = spec(id).implementation else { return nil }
        return reply(arguments)
    }

    /// Commands and subcommands in one row.
    public static var flat: [CommandSpec] { all.flatMap { [$0] + $0.subcommands } }

    // MARK: Info

    static func infoReply(_ arguments: [[UInt8]]) -> Reply {
        guard arguments.count > 2 else { return .array(all.map(info)) }
        return .array(arguments.dropFirst(2).map { find($0).map(info) ?? .null })
    }

    private static func info(_ spec: CommandSpec) -> Reply {
        let keys = spec.channels?.routing ?? spec.keys
        let first = keys.first(where: \.isFixed)
        let last = keys.last(where: \.isFixed)
        return .array([
            .bulk(spec.name),
            .integer(Int64(spec.arity)),
            .set(statuses(spec.flags.rawValue, CommandFlags.names)),
            .integer(Int64(first?.first ?? 0)),
            // The old form of key places knows one range: from the first key to the last one.
            .integer(Int64(last.map { $0.last < 0 ? $0.last : $0.first + $0.last } ?? 0)),
            .integer(Int64(first?.step ?? 0)),
            .set(statuses(spec.categories.rawValue, CommandCategories.names)),
            .set(spec.tips.map { .bulk($0) }),
            .set(keys.map(keySpec)),
            .set(spec.subcommands.map(info)),
        ])
    }

    private static func statuses(_ bits: some BinaryInteger, _ names: [String]) -> [Reply] {
        names.indices.filter { (bits >> $0) & 1 == 1 }.map { .simple(names[$0]) }
    }

    private static func keySpec(_ keys: KeySpec) -> Reply {
        let notes: [Reply] = keys.notes.map { [.bulk("notes"), .bulk($0)] } ?? []
        let search: [Reply] =
            keys.isCounted
            ? [
                .bulk("keynumidx"), .integer(0), .bulk("firstkey"), .integer(1),
                .bulk("keystep"), .integer(Int64(keys.step)),
            ]
            : [
                .bulk("lastkey"), .integer(Int64(keys.last)),
                .bulk("keystep"), .integer(Int64(keys.step)),
                .bulk("limit"), .integer(keys.isHalved ? 2 : 0),
            ]
        func step(_ type: String, _ spec: [Reply]) -> Reply {
            .map([.bulk("type"), .bulk(type), .bulk("spec"), .map(spec)])
        }
        let start = Reply.integer(Int64(keys.isCounted ? keys.first - 1 : keys.first))
        var begin = step("index", [.bulk("index"), start])
        var find = step(keys.isCounted ? "keynum" : "range", search)
        if let keyword = keys.search?.keyword {
            begin = step("keyword", [.bulk("keyword"), .bulk(keyword), .bulk("startfrom"), start])
        } else if keys.search != nil {
            (begin, find) = (step("unknown", []), step("unknown", []))
        }
        return .map(
            notes + [
                .bulk("flags"), .set(statuses(keys.access.rawValue, KeyAccess.names)),
                .bulk("begin_search"), begin, .bulk("find_keys"), find,
            ])
    }

    // MARK: Docs

    static func docsReply(_ arguments: [[UInt8]]) -> Reply {
        let specs = arguments.count == 2 ? all : arguments.dropFirst(2).compactMap(find)
        return .map(specs.flatMap(namedDocs))
    }

    private static func namedDocs(of spec: CommandSpec) -> [Reply] {
        [.bulk(spec.name), docs(of: spec)]
    }

    private static func docs(of spec: CommandSpec) -> Reply {
        var parts: [Reply] = [
            .bulk("summary"), .bulk(spec.summary),
            .bulk("since"), .bulk(spec.since),
            .bulk("group"), .bulk(spec.group.rawValue),
        ]
        if !spec.complexity.isEmpty { parts += [.bulk("complexity"), .bulk(spec.complexity)] }
        if let deprecation = spec.deprecation {
            parts += [
                .bulk("doc_flags"), .set([.simple("deprecated")]),
                .bulk("deprecated_since"), .bulk(deprecation.since),
                .bulk("replaced_by"), .bulk(deprecation.replacement),
            ]
        }
        if !spec.subcommands.isEmpty {
            parts += [.bulk("subcommands"), .map(spec.subcommands.flatMap(namedDocs))]
        }
        return .map(parts)
    }

    // MARK: List

    static func listReply(_ arguments: [[UInt8]]) -> Reply {
        guard arguments.count > 2 else { return .array(flat.map { .bulk($0.name) }) }
        guard arguments.count == 5, Keyword(arguments[2]) == .filterBy else {
            return .error(CommandFailure.syntax.text)
        }
        let wanted = arguments[4]
        let matches: [CommandSpec]
        switch Keyword(arguments[3]) {
        // There are no modules.
        case .module: matches = []
        case .aclCategory:
            let name = "@" + String(decoding: wanted, as: UTF8.self).lowercased()
            matches = flat.filter { $0.categories.isNamed(name) }
        case .pattern:
            let glob = Glob(wanted)
            matches = flat.filter { glob.matches(Array($0.name.utf8)) }
        default: return .error(CommandFailure.syntax.text)
        }
        return .array(matches.map { .bulk($0.name) })
    }

    // MARK: Keys

    static func keysReply(_ arguments: [[UInt8]], withAccess: Bool) -> Reply {
        let command = Array(arguments.dropFirst(2))
        guard let use = CommandUse(in: ArgumentList(command)) else {
            return .error("ERR Invalid command specified")
        }
        let spec = use.spec
        guard !spec.keys.isEmpty else {
            return .error("ERR The command has no key arguments")
        }
        guard spec.accepts(argumentCount: command.count) else {
            return .error("ERR Invalid number of arguments specified for command")
        }
        return .array(
            use.keys(in: ArgumentList(command)).map { key in
                let name = Reply.bulk(command[key.index])
                guard withAccess else { return name }
                return .array([name, .set(statuses(key.access.rawValue, KeyAccess.names))])
            })
    }
}

extension CommandCategories {
    /// - Parameter name: such as `@read`.
    public func isNamed(_ name: String) -> Bool {
        Self.names.firstIndex(of: name).map { rawValue & 1 << UInt32($0) != 0 } ?? false
    }
}
