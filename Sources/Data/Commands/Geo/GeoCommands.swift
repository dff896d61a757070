internal import MartletObjects
internal import MartletRESP

/// Commands on geospatial indexes: sorted sets whose scores encode a `GeoPoint`.
enum GeoCommands {
    private static let type = (group: CommandGroup.geo, category: CommandCategories.geo)
    private static let cost = "O(log N + M log M) for M members in or near the area"

    static let all: [CommandSpec] = [
        CommandSpec(
            "geoadd", arity: -5, type: type, since: "3.2.0", flags: [.write, .denyoom],
            keys: [KeySpec(at: 1, [.readWrite, .update])],
            complexity: "O(log N) per member",
            summary: "Set the positions of members, adding those that are new",
            run: .key(add)),
        CommandSpec(
            "geopos", arity: -2, type: type, since: "3.2.0", flags: [.readonly],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: "O(log N) per member",
            summary: "Get the longitudes and latitudes of members",
            run: .key(positions)),
        CommandSpec(
            "geohash", arity: -2, type: type, since: "3.2.0", flags: [.readonly],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: "O(log N) per member",
            summary: "Get the positions of members as geohashes",
            run: .key(hashes)),
        CommandSpec(
            "geodist", arity: -4, type: type, since: "3.2.0", flags: [.readonly],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: "O(log N)",
            summary: "Get the distance between two members",
            run: .key(distance)),
        CommandSpec(
            "geosearch", arity: -7, type: type, since: "6.2.0", flags: [.readonly],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: cost,
            summary: "Find the members in a circle or a box",
            run: .key { search($0, .search) }),
        CommandSpec(
            "geosearchstore", arity: -8, type: type, since: "6.2.0", flags: [.write, .denyoom],
            keys: [KeySpec(at: 1, [.overwrite, .update]), KeySpec(at: 2, [.readOnly, .access])],
            complexity: cost,
            summary: "Store the members that are in a circle or a box",
            run: .plan { store($0, .searchStore, source: 2, destination: 1) }),
        CommandSpec(
            "georadius", arity: -6, type: type, since: "3.2.0",
            flags: [.write, .denyoom, .movableKeys],
            keys: keys(.radius),
            complexity: cost,
            summary: "Find or store the members within a distance of a point",
            deprecation: Deprecation(
                since: "6.2.0", replacement: "`GEOSEARCH` or `GEOSEARCHSTORE`"),
            run: searchOrStore(.radius)),
        CommandSpec(
            "georadius_ro", arity: -6, type: type, since: "3.2.10", flags: [.readonly],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: cost,
            summary: "Find the members within a distance of a point",
            deprecation: Deprecation(since: "6.2.0", replacement: "`GEOSEARCH`"),
            run: .key { search($0, .radiusReadOnly) }),
        CommandSpec(
            "georadiusbymember", arity: -5, type: type, since: "3.2.0",
            flags: [.write, .denyoom, .movableKeys],
            keys: keys(.byMember),
            complexity: cost,
            summary: "Find or store the members within a distance of a member",
            deprecation: Deprecation(
                since: "6.2.0", replacement: "`GEOSEARCH` or `GEOSEARCHSTORE`"),
            run: searchOrStore(.byMember)),
        CommandSpec(
            "georadiusbymember_ro", arity: -5, type: type, since: "3.2.10", flags: [.readonly],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: cost,
            summary: "Find the members within a distance of a member",
            deprecation: Deprecation(since: "6.2.0", replacement: "`GEOSEARCH`"),
            run: .key { search($0, .byMemberReadOnly) }),
        CommandSpec(
            "martlet.geo", arity: -8, type: type, since: "0.2.0", flags: [.readonly],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            summary: "Get the members and scores that a geo search stores",
            isInternal: true,
            run: .key(searchForStore)),
    ]

    private static func keys(_ form: GeoSearch.Form) -> [KeySpec] {
        let destinations = ["STORE", "STOREDIST"].map { option in
            KeySpec(after: option, from: form.firstOption, [.overwrite, .update]) {
                arguments, start in
                GeoSearch.destination(
                    after: [Keyword(stringLiteral: option)], form, in: arguments, at: start)
            }
        }
        return [KeySpec(at: 1, [.readOnly, .access])] + destinations
    }

    private static func add(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let options: [Keyword] = [.nx, .xx, "ch"]
        var update = ScoreUpdate()
        var first = 2
        while first < arguments.argumentCount, options.contains(arguments.keyword(first)),
            update.take(arguments.keyword(first))
        {
            first += 1
        }
        let rest = arguments.argumentCount - first
        guard rest > 0, rest.isMultiple(of: 3), !(update.onlyNew && update.onlyExisting) else {
            throw .syntax
        }
        var members: [ScoredMember] = []
        for index in stride(from: first, to: arguments.argumentCount, by: 3) {
            let score = try GeoPoint(arguments, at: index).score
            members.append(ScoredMember(member: arguments.argument(index + 2), score: score))
        }
        return update.operation(members)
    }

    private static func positions(_ arguments: ArgumentList) -> KeyOperation {
        SortedSetCommands.lookUp(arguments) { $0.map { GeoPoint(score: $0).reply } ?? .nullArray }
    }

    private static func hashes(_ arguments: ArgumentList) -> KeyOperation {
        SortedSetCommands.lookUp(arguments) {
            $0.map { .bulk(GeoPoint(score: $0).geohash) } ?? .null
        }
    }

    private static func distance(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        guard arguments.argumentCount <= 5 else { throw .syntax }
        let unit = arguments.argumentCount == 5 ? try GeoUnit(arguments.argument(4)) : .meter
        return KeyOperation(.read, workload: .constant) { input throws(CommandFailure) in
            guard let set = try input.sortedSet(), let from = set.score(of: arguments.argument(2)),
                let to = set.score(of: arguments.argument(3))
            else { return Outcome(.null) }
            return Outcome(
                unit.reply(meters: GeoPoint(score: from).distance(to: GeoPoint(score: to))))
        }
    }

    private static func search(_ arguments: ArgumentList, _ form: GeoSearch.Form) -> KeyOperation {
        // Computing a member's distance costs several times as much as reading it.
        KeyOperation(.read, workload: WorkEstimate(perValueByte: 8)) {
            input throws(CommandFailure) in
            Outcome(
                try GeoSearch(arguments, form, in: input.sortedSet()).reply(
                    within: input.makeReplyBudget()))
        }.processing { try GeoSearch(arguments, form, in: $0.sortedSet()).candidateCount }
    }

    private static func searchOrStore(_ form: GeoSearch.Form) -> CommandImplementation {
        .keyOrPlan(
            { search($0, form) },
            { arguments in
                GeoSearch.destination(after: ["store", "storedist"], form, in: arguments).map {
                    store(arguments, form, source: 1, destination: $0)
                }
            })
    }

    private static func store(
        _ arguments: any RequestArguments, _ form: GeoSearch.Form, source: Int, destination: Int
    ) -> any MultiKeyCommand {
        let query = Operation(
            "martlet.geo", arguments: [Array(form.rawValue.utf8)] + arguments.arguments(from: 0))
        return SortedSetStore(
            KeyRequest(key: arguments.argument(source), operation: query),
            at: arguments.argument(destination))
    }

    /// `martlet.geo source form command...`
    private static func searchForStore(_ arguments: ArgumentList) throws(CommandFailure)
        -> KeyOperation
    {
        let command = ArgumentList(arguments.arguments(from: 3))
        guard
            let form = GeoSearch.Form(
                rawValue: String(decoding: arguments.argument(2), as: UTF8.self)),
            command.argumentCount >= form.firstOption
        else { throw .syntax }
        return search(command, form)
    }
}
