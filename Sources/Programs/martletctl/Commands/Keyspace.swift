internal import MartletEssentials
internal import MartletPlatform

extension Subcommand {
    static let keyspace = Subcommand(
        name: "keyspace", synopsis: "keyspace list|set|unset|database",
        summary: "Set replicas, quorums, mode and size by prefix.",
        details: """
            keyspace list                      Prints all keyspaces, and the usage of size bounds.
            keyspace set PREFIX NAME=VALUE...  Creates a keyspace, or changes the named values.
            keyspace unset PREFIX              Removes a keyspace. No key is deleted.
            keyspace database N NAME=VALUE...  Sets size-max, evict, changes, or
                                               mode=linearizable|DEFAULT.

            A keyspace sets the quorums of all keys with its prefix: r and w, the replicas that must
            answer a read or store a write; pr and pw, how many of those must be primaries; dw, how
            many must fsync a write. A value is a number, ONE, QUORUM (a majority), ALL, or DEFAULT.
            CONSISTENCY, DCALL, DGET and DPUT can still override it.

            A key belongs to the keyspace with the longest matching prefix. Any value that a keyspace
            does not set, or sets to DEFAULT, is inherited from the keyspace that encloses it, and
            otherwise is the node's or the cluster's. 'keyspace list' shows inherited values in
            parentheses.

            n is the replication factor: 1 to 9, or DEFAULT. Changing it creates a
            plan that copies or drops keys online; 'martletctl transfers' shows the progress, and
            'abort' reverts it. QUORUM and ALL follow the current n. If set or unset leaves keys with
            fewer copies, it asks first on a terminal; with --plan it only shows what would move.

            mode is ordered (linearizable while a majority of a key's primaries takes part),
            available (no locks: cheaper, but two racing SET NX may both succeed), linearizable
            (always; a minority refuses commands, and n and the quorums do not apply), or DEFAULT
            (see the setting 'consistency-mode'). Keys enter and leave linearizable mode online, and
            'keyspace list' shows whether that is still in progress.

            atomicity says what an ordered key does while no majority of its primaries can be
            reached. majority refuses transactions and commands that depend on the value. strict
            also refuses GET and SET, and blocks that are too large to be atomic. available continues
            as in available mode. The empty prefix '' sets the cluster's.

            scope matters with several regions: local (a command waits only for its own region),
            global (quorums and locks span all regions), or DEFAULT (see 'martletctl
            help region'). It changes online, like the mode. w=EACH waits for a majority in every
            region.

            size-max bounds the keys and values of one copy, as in 10gb. With evict=lru the least
            recently used keys are evicted to fit it. With evict=none (the default) it is a quota:
            above it, writes that add data get an OOM error. Nested keyspaces share the bound, unless
            they have their own or size-max=none.

            changes journals the names of changed keys for DCHANGES, and says for how long, as in
            90s, 30m, 24h or 7d; none turns that off. It includes nested keyspaces, and the empty
            prefix '' turns it on for all keys.

              martletctl keyspace set cache: size-max=10gb evict=lru
              martletctl keyspace set user: changes=24h
              martletctl keyspace set lock: mode=linearizable
              martletctl keyspace set metrics: mode=available
              martletctl keyspace set cache: n=2 r=1 w=1
              martletctl keyspace set orders: n=5 w=QUORUM pr=QUORUM

            A change needs a majority of the voters (see 'martletctl status'). Reachable nodes apply
            it at once, the others when they return.
            """,
        run: { invocation throws(Failure) in
            let words = invocation.changeWords
            switch words.first {
            case "list" where words.count == 1 && !invocation.isDryRun:
                return try invocation.show("/v1/keyspaces", describe: KeyspaceText.describe)
            case "set" where words.count >= 3:
                return try KeyspaceText.set(words[1], words[2...], invocation)
            case "unset" where words.count == 2:
                return try KeyspaceText.unset(words[1], invocation)
            case "database" where words.count >= 3 && !invocation.isDryRun:
                return try KeyspaceText.setDatabase(words[1], words[2...], invocation)
            default:
                throw .usage(
                    "usage: martletctl keyspace list | set PREFIX NAME=VALUE... | unset PREFIX | "
                        + "database N NAME=VALUE...")
            }
        })
}

private enum KeyspaceText {
    private static let quorums = ["r", "w", "pr", "pw", "dw"]
    private static let names = quorums + ["n", "mode", "atomicity", "scope"]

    static func describe(_ report: JSON) -> String {
        let keyspaces = report["keyspaces"]?.elements ?? []
        let rest =
            text(ofSettings: report["settings"]) + databases(report) + modeChange(report)
            + defaultAtomicity(report) + defaultScope(report) + bounds(report)
            + ChangePolicyText.table(report)
        guard !keyspaces.isEmpty else { return "No keyspaces: all keys use " + rest }
        let hasScopes = ([report["default_scope"]] + keyspaces.map { $0["scope"] }).contains {
            $0?.string != nil
        }
        let names = names.filter { $0 != "scope" || hasScopes }
        var table = Table([("prefix", .left)] + names.map { ($0, .right) })
        for keyspace in keyspaces {
            let values = names.map { name in
                text(keyspace[name]).map { inherits(name, keyspace) ? "(\($0))" : $0 } ?? "-"
            }
            table.append([keyspace["prefix"]?.string ?? ""] + values)
        }
        let notes = keyspaces.map {
            sharedBound(of: $0) + doubt(of: $0, "'\($0["prefix"]?.string ?? "")': ")
        }
        return table.text + notes.joined() + "All other keys use " + rest
    }

    private static func inherits(_ name: String, _ keyspace: JSON?) -> Bool {
        keyspace?["inherits"]?.elements.contains(.string(name)) == true
    }

    private static func sharedBound(of keyspace: JSON?) -> String {
        guard let prefix = keyspace?["prefix"]?.string, let outer = keyspace?["bound"]?.string,
            outer != prefix
        else { return "" }
        return Table.printable(
            "The keys of '\(prefix)' count towards the size bound of '\(outer)', unless it has "
                + "size-max=none.") + "\n"
    }

    private static func defaultAtomicity(_ report: JSON) -> String {
        guard let atomicity = report["default_atomicity"]?.string else { return "" }
        return "The default atomicity is \(Table.printable(atomicity)).\n"
    }

    private static func defaultScope(_ report: JSON) -> String {
        guard let scope = report["default_scope"]?.string else { return "" }
        return "The default scope is \(Table.printable(scope)).\n"
    }

    private static func text(ofSettings settings: JSON?) -> String {
        guard let settings else { return "each node's settings.\n" }
        let numbers =
            quorums.map { "\($0) = \(settings[$0]?.integer ?? 0)" }
            + [settings["mode"]?.string.map { "mode = \($0)" }].compactMap(\.self)
        return "each node's settings (this node: \(numbers.joined(separator: ", "))).\n"
            + doubt(of: settings)
    }

    private static func doubt(of quorums: JSON, _ what: String = "") -> String {
        quorums["doubt"]?.string.map { "Note: \(Table.printable(what + $0)).\n" } ?? ""
    }

    private static func bounds(_ report: JSON) -> String {
        guard let bounds = report["bounds"]?.elements, !bounds.isEmpty else { return "" }
        let columns = ["size", "size-max", "used", "evict", "evictions", "state"]
        var table = Table([("bound", .left)] + columns.map { ($0, .right) })
        for bound in bounds {
            let size = Double(bound["size"]?.integer ?? 0)
            let sizeMax = Double(max(1, bound["size_max"]?.integer ?? 0))
            let name = bound["prefix"]?.string ?? "database \(bound["database"]?.integer ?? 0)"
            let state = bound["complete"] == .bool(true) ? "ok" : "counting"
            table.append([
                name, Figures.bytes(size), Figures.bytes(sizeMax), Figures.percent(size / sizeMax),
                bound["evict"]?.string ?? "", Figures.grouped(bound["evictions"]?.integer ?? 0),
                bound["full"] == .bool(true) ? "full" : state,
            ])
        }
        return "\n" + table.text
    }

    /// The values of the bound that has this value in `field`, if there is one.
    private static func bound(_ field: String, _ value: JSON, in report: JSON) -> [String] {
        guard let bound = report["bounds"]?.elements.first(where: { $0[field] == value }) else {
            return []
        }
        return [
            "size-max = \(Figures.bytes(Double(bound["size_max"]?.integer ?? 0)))",
            "evict = \(Table.printable(bound["evict"]?.string ?? ""))",
        ]
    }

    private static func values(_ words: ArraySlice<String>) throws(Failure) -> JSON {
        var members: [JSON.Member] = []
        for word in words {
            let sides = word.split(
                separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            guard sides.count == 2,
                (names + ["changes", "size-max", "evict"]).contains(String(sides[0]))
            else {
                throw .usage(
                    "expected n=, r=, w=, pr=, pw=, dw=, mode=, atomicity=, scope=, changes=, "
                        + "size-max= or "
                        + "evict=, not '\(word)'")
            }
            let name = sides[0] == "size-max" ? "size_max" : String(sides[0])
            guard !members.contains(where: { $0.name == name }) else {
                throw .usage("'\(sides[0])' is given twice")
            }
            members.append(JSON.Member(name, .string(String(sides[1]))))
        }
        return .object(members)
    }

    static func set(
        _ prefix: String, _ words: ArraySlice<String>, _ invocation: CommandInvocation
    ) throws(Failure) -> String {
        let body = try values(words)
        guard !prefix.isEmpty else { return try setForAllKeys(body, invocation) }
        return try invocation.change(
            method: "PUT", path(prefix), body: body,
            query: ["keyspace": prefix, "values": body.text]
        ) { report in
            let keyspace = report["keyspaces"]?.elements.first { $0["prefix"]?.string == prefix }
            var set = names.compactMap { name in
                text(keyspace?[name]).map {
                    "\(name) = \($0)" + (inherits(name, keyspace) ? " (inherited)" : "")
                }
            }
            set += bound("prefix", .string(prefix), in: report)
            set += [ChangePolicyText.value(prefix: .string(prefix), in: report)].compactMap(\.self)
            return "Keyspace '\(Table.printable(prefix))': "
                + (set.isEmpty ? "all values" : set.joined(separator: ", ") + "; other values")
                + " follow each node's settings\n"
                + sharedBound(of: keyspace) + nesting(of: prefix, in: report) + plan(report)
        }
    }

    private static func setForAllKeys(
        _ values: JSON, _ invocation: CommandInvocation
    ) throws(Failure) -> String {
        guard !invocation.isDryRun else { throw .usage("'--plan' needs a prefix") }
        return try invocation.show(invocation.client.send("PUT", path(""), body: values)) {
            report in
            guard values["atomicity"] == nil else { return defaultAtomicity(report) }
            return "All keys: \(ChangePolicyText.value(in: report) ?? "changes = none")\n"
        }
    }

    /// Names what a keyspace from before feature level 7 lacks of the enclosing one's values.
    private static func nesting(of prefix: String, in report: JSON) -> String {
        let enclosing = (report["keyspaces"]?.elements ?? [])
            .filter { prefix.utf8.starts(with: ($0["prefix"]?.string ?? "").utf8) }
        guard let inner = enclosing.last, let outer = enclosing.dropLast().last else { return "" }
        let dropped = names.filter {
            text(inner[$0]) == nil && text(outer[$0]) != nil && !inherits($0, inner)
        }
        guard !dropped.isEmpty else { return "" }
        let name = Table.printable(outer["prefix"]?.string ?? "")
        return "Note: it does not inherit the values of '\(name)': "
            + "add \(dropped.map { $0 + "=DEFAULT" }.joined(separator: " ")) if it should.\n"
    }

    static func unset(
        _ prefix: String, _ invocation: CommandInvocation
    ) throws(Failure) -> String {
        try invocation.change(
            method: "DELETE", path(prefix), body: [:], query: ["unset_keyspace": prefix]
        ) { report in
            "Keyspace '\(Table.printable(prefix))' removed\n" + plan(report)
        }
    }

    static func setDatabase(
        _ number: String, _ words: ArraySlice<String>, _ invocation: CommandInvocation
    )
        throws(Failure) -> String
    {
        let path = "/v1/keyspaces?database=" + AdminClient.encoded(number)
        let body = try invocation.client.send("PUT", path, body: values(words))
        return try invocation.show(body) { report in
            guard words.allSatisfy({ $0.hasPrefix("mode=") }) else {
                let set = bound("database", .integer(Int(number) ?? 0), in: report)
                let changes = ChangePolicyText.value(
                    database: .integer(Int(number) ?? 0), in: report)
                let text =
                    (set.isEmpty ? "no size bound" : set.joined(separator: ", "))
                    + (changes.map { ", " + $0 } ?? "")
                return "Database \(number): \(text)\n" + databases(report) + modeChange(report)
            }
            return
                (databases(report).isEmpty ? "No database is linearizable.\n" : databases(report))
                + modeChange(report)
        }
    }

    private static func databases(_ report: JSON) -> String {
        let numbers = report["linearizable_databases"]?.elements.compactMap(\.integer) ?? []
        guard !numbers.isEmpty else { return "" }
        return "Linearizable databases: \(numbers.map(String.init).joined(separator: ", ")).\n"
    }

    private static func modeChange(_ report: JSON) -> String {
        let scopes = RegionText.scopeChange(report)
        guard let stage = report["mode_change"]?.string else { return scopes }
        return scopes
            + "Keys are changing their mode (stage: \(Table.printable(stage))). This needs every "
            + "member, and is complete when 'martletctl keyspace list' no longer shows it.\n"
    }

    private static func plan(_ report: JSON) -> String {
        let moves = "Rebalancing is planned: 'martletctl transfers --watch' shows the progress.\n"
        return (report["moving"] == .bool(true) ? moves : "") + modeChange(report)
    }

    private static func path(_ prefix: String) -> String {
        "/v1/keyspaces?prefix=" + AdminClient.encoded(prefix)
    }

    /// Nil where each node's settings decide.
    private static func text(_ quorum: JSON?) -> String? {
        quorum?.integer.map(String.init) ?? quorum?.string
    }
}
