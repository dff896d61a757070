internal import MartletDocuments
internal import MartletRESP

/// `JSON.*`, as in RedisJSON.
enum DocumentSpecs {
    static let all: [CommandSpec] = [
        write("set", -4, .update, "Set a value of a document", DocumentWrites.set),
        write("merge", 4, .update, "Apply a merge patch to a value", DocumentWrites.merge),
        read("get", -2, "Get values of a document as JSON", DocumentReads.get),
        CommandSpec(
            "json.mget", arity: -3, group: .json, since: "1.0.0", flags: [.readonly],
            categories: [.read, .json, .slow],
            keys: [KeySpec(from: 1, last: -2, step: 1, [.readOnly, .access])],
            complexity: "O(N) for N keys", summary: "Get one path of several documents",
            run: .plan(MultiDocumentGet.init)),
        CommandSpec(
            "json.mset", arity: -4, group: .json, since: "2.6.0", flags: [.write, .denyoom],
            categories: [.write, .json, .slow],
            keys: [KeySpec(from: 1, last: -1, step: 3, [.readWrite, .update])],
            complexity: "O(N) for N keys", summary: "Set values of several documents, all or none",
            run: .plan(MultiDocumentSet.init)),
        write("del", -2, upTo: 3, .delete, "Remove values, or the document", DocumentWrites.delete),
        write("forget", -2, upTo: 3, .delete, "The same as JSON.DEL", DocumentWrites.delete),
        write(
            "clear", -2, upTo: 3, .delete, "Empty containers and zero numbers", DocumentWrites.clear
        ),
        read("type", -2, upTo: 3, "Get the types of values", DocumentReads.type),
        write("numincrby", 4, [.access, .update], "Add to numbers", DocumentUpdates.increment),
        write("nummultby", 4, [.access, .update], "Multiply numbers", DocumentUpdates.multiply),
        write(
            "toggle", -2, upTo: 3, [.access, .update], "Negate Booleans", DocumentUpdates.toggle),
        write(
            "strappend", -3, upTo: 4, .insert, "Append to strings", DocumentUpdates.appendToString),
        read(
            "strlen", -2, upTo: 3, "Get the lengths of strings", DocumentReads.length(of: .string)),
        write("arrappend", -4, .insert, "Append elements to arrays", DocumentUpdates.append),
        write("arrinsert", -5, .insert, "Insert elements into arrays", DocumentUpdates.insert),
        write("arrpop", -2, [.access, .delete], "Pop elements from arrays", DocumentUpdates.pop),
        write(
            "arrtrim", 5, .delete, "Trim arrays to a range of elements", DocumentUpdates.trim),
        read("arrindex", -4, upTo: 6, "Find an element in arrays", DocumentReads.index),
        read(
            "arrlen", -2, upTo: 3, "Count the elements of arrays",
            DocumentReads.length(of: .array)),
        read("objkeys", -2, upTo: 3, "List the member names of objects", DocumentReads.keys),
        read(
            "objlen", -2, upTo: 3, "Count the members of objects", DocumentReads.length(of: .object)
        ),
        read("resp", -2, upTo: 3, "Get values of a document as RESP", DocumentReads.resp),
        CommandSpec(
            "json.debug", arity: -2, group: .json, since: "1.0.0", flags: [],
            categories: [.json, .slow], complexity: "Depends on subcommand.",
            summary: "A container for commands that inspect documents",
            subcommands: [
                read(
                    "debug|memory", -3, upTo: 4, key: 2, "Get the sizes of values",
                    DocumentReads.memory),
                CommandSpec(
                    "json.debug|help", arity: 2, group: .json, since: "1.0.0",
                    flags: [.loading, .stale], categories: [.json, .slow], complexity: "O(1)",
                    summary: "Show helpful text about the different subcommands",
                    run: .help("JSON.DEBUG", help)),
            ]),
        CommandSpec(
            "martlet.json", arity: -5, group: .json, since: "0.4.0", flags: [.write, .denyoom],
            categories: [.write], keys: [KeySpec(at: 1, [.readWrite, .update])],
            summary: "Check or set several values of a document", isInternal: true,
            run: run(DocumentWrites.setMany, pathsFrom: 3, every: 2)),
    ]

    private static let complexity =
        "O(N) in the size of the top-level members that the path reaches"

    private static func read(
        _ name: String, _ arity: Int, upTo countMax: Int = .max, key: Int = 1, _ summary: String,
        _ parser: @escaping CommandImplementation.KeyParser
    ) -> CommandSpec {
        CommandSpec(
            "json." + name, arity: arity, group: .json, since: "1.0.0", flags: [.readonly],
            categories: [.read, .json, .slow], keys: [KeySpec(at: key, [.readOnly, .access])],
            complexity: complexity, summary: summary,
            run: run(parser, upTo: countMax, pathsFrom: 2, every: 1))
    }

    private static func write(
        _ name: String, _ arity: Int, upTo countMax: Int = .max, _ access: KeyAccess,
        _ summary: String,
        _ parser: @escaping CommandImplementation.KeyParser
    ) -> CommandSpec {
        CommandSpec(
            "json." + name, arity: arity, group: .json, since: "1.0.0",
            flags: access.contains(.delete) ? [.write] : [.write, .denyoom],
            categories: [.write, .json, .slow], keys: [KeySpec(at: 1, access.union(.readWrite))],
            complexity: complexity, summary: summary,
            run: run(parser, upTo: countMax, pathsFrom: 2, every: .max))
    }

    /// Filters, recursion and unions make a command heavy, however small its reply is.
    ///
    /// - Parameter countMax: of the arguments. Redis ignores further ones, such as a second path.
    private static func run(
        _ parser: @escaping CommandImplementation.KeyParser, upTo countMax: Int = .max,
        pathsFrom first: Int, every step: Int
    ) -> CommandImplementation {
        .key { arguments throws(CommandFailure) in
            let count = arguments.argumentCount
            guard count <= countMax else {
                let name = String(decoding: arguments.argument(0), as: UTF8.self).lowercased()
                throw CommandFailure("ERR wrong number of arguments for '\(name)' command")
            }
            var operation = try parser(arguments)
            let paths = stride(from: first, to: count, by: min(step, count))
            if paths.contains(where: { maySearch(arguments.argument($0)) }) {
                operation.workload = .searchesDocument
                operation.traits.insert(.searchesCollection)
            }
            return operation
        }
    }

    private static func maySearch(_ path: [UInt8]) -> Bool {
        let dot = UInt8(ascii: ".")
        return path.contains { $0 == UInt8(ascii: "?") || $0 == UInt8(ascii: ",") }
            || zip(path, path.dropFirst()).contains { $0 == dot && $1 == dot }
    }

    private static let help = """
        MEMORY <key> [<path>]
            Return the size in bytes of the values at <path> as compact JSON.
        """
}
