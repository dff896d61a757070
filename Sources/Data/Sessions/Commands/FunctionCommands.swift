internal import MartletAccessControl
internal import MartletCommands
internal import MartletRDB
internal import MartletRESP
internal import MartletScriptInterface

/// `FUNCTION`: reads and changes the `FunctionCatalog`, after merging those of the members.
struct FunctionCommands: CommandHandler {
    let session: ClientSession

    static let handlers: Handlers = [
        .functionLoad: { $0.load($1) },
        .functionDelete: { $0.delete(text($1[2])) },
        .functionFlush: { $0.flush($1) },
        .functionRestore: { $0.restore($1) },
        .functionList: { $0.list($1) },
        .functionDump: { group, _ in
            group.read { .bulk(FunctionPayload.encode($0.libraries.map(\.code))) }
        },
        .functionStats: { group, _ in group.report() },
    ]

    private static func text(_ word: some Collection<UInt8>) -> String {
        String(decoding: word, as: UTF8.self)
    }

    private func refuseArguments(_ arguments: [[UInt8]]) {
        answer(
            .error(
                "ERR unknown subcommand or wrong number of arguments for "
                    + "'\(Self.text(arguments[1]))'. Try FUNCTION HELP."))
    }

    // MARK: Changes

    /// Makes a change on all reachable members, and then replies with `success`.
    private func change(
        _ sequence: UInt32, success: Reply = .ok,
        _ make:
            @escaping (FunctionCatalog, _ nowUs: UInt64) throws(ScriptFailure) ->
            FunctionCatalog
    ) {
        desk.scripts.exchange.synchronize {
            let nowUs = desk.node.clusterTimeUs
            do throws(ScriptFailure) {
                // Checked and applied in one step, since other loops change the catalog too.
                let change = try desk.shared.functions.withLock {
                    catalog throws(ScriptFailure) in
                    let change = try make(catalog, nowUs)
                    catalog.merge(change)
                    return change
                }
                desk.scripts.exchange.broadcast(.merge(flushStamp: 0, change)) {
                    complete(sequence, $0[0].isError ? $0[0] : success)
                }
            } catch {
                complete(sequence, error.reply)
            }
        }
    }

    private func load(_ arguments: [[UInt8]]) {
        let (options, code) = (arguments.dropFirst(2).dropLast(), arguments[arguments.count - 1])
        if let unknown = options.first(where: { Keyword($0) != "replace" }) {
            return answer(.error("ERR Unknown option given: \(Self.text(unknown.prefix(128)))"))
        }
        let sequence = session.deferReply(bytes: code.count)
        load(code, sequence) { library in
            add(
                [library], options.isEmpty ? .add : .replace, sequence, success: .bulk(library.name)
            )
        }
    }

    private func load(_ code: [UInt8], _ sequence: UInt32, then next: @escaping (Library) -> Void) {
        desk.scripts.libraries.load(code) { result in
            switch result {
            case .success(let library): next(library)
            case .failure(let error): complete(sequence, error.reply)
            }
        }
    }

    private func add(
        _ libraries: [Library], _ policy: FunctionCatalog.Policy, _ sequence: UInt32,
        success: Reply = .ok
    ) {
        change(sequence, success: success) { catalog, nowUs throws(ScriptFailure) in
            try catalog.loading(libraries, policy, mayRepeat: mayRepeat, nowUs: nowUs)
        }
    }

    /// A cluster client sends each change to every master, and expects all of them to succeed.
    private var mayRepeat: Bool { desk.configuration.isClusterMode }

    private func delete(_ name: String) {
        change(deferReply()) { catalog, nowUs throws(ScriptFailure) in
            try catalog.deleting(name, mayRepeat: mayRepeat, nowUs: nowUs)
        }
    }

    private func flush(_ arguments: [[UInt8]]) {
        guard arguments.count <= 3 else { return refuseArguments(arguments) }
        guard arguments.count == 2 || ["sync", "async"].contains(Keyword(arguments[2])) else {
            return answer(.error("ERR FUNCTION FLUSH only supports SYNC|ASYNC option"))
        }

        let sequence = deferReply()
        // In Redis no function is running when a flush returns.
        desk.scripts.exchange.broadcast(.kill(functions: true)) { _ in
            restore([], after: [], .flush, sequence)
        }
    }

    private func restore(_ arguments: [[UInt8]]) {
        guard arguments.count <= 4 else { return refuseArguments(arguments) }
        let policy: FunctionCatalog.Policy
        switch arguments.count == 4 ? Keyword(arguments[3]) : "append" {
        case "append": policy = .append
        case "replace": policy = .replace
        case "flush": policy = .flush
        default:
            let choices = "either FLUSH, APPEND or REPLACE."
            return answer(.error("ERR Wrong restore policy given, value should be \(choices)"))
        }
        do throws(DumpPayload.Failure) {
            let codes = try FunctionPayload.decode(
                arguments[2], sizeMax: FunctionCatalog.sizeMax,
                countMax: FunctionCatalog.librariesMax)
            restore(codes[...], after: [], policy, session.deferReply(bytes: arguments[2].count))
        } catch {
            switch error {
            case .versionOrChecksum:
                answer(.error("ERR DUMP payload version or checksum are wrong"))
            case .badFormat, .unsupported: answer(.error("ERR given type is not a function"))
            case .tooLarge, .elementTooLarge, .expandsTooFar: answer(FunctionCatalog.full.reply)
            }
        }
    }

    private func restore(
        _ codes: ArraySlice<[UInt8]>, after loaded: [Library], _ policy: FunctionCatalog.Policy,
        _ sequence: UInt32
    ) {
        guard loaded.reduce(0, { $0 + $1.size }) <= FunctionCatalog.sizeMax else {
            return complete(sequence, FunctionCatalog.full.reply)
        }
        guard let code = codes.first else { return add(loaded, policy, sequence) }
        load(code, sequence) { restore(codes.dropFirst(), after: loaded + [$0], policy, sequence) }
    }

    // MARK: Reading

    private func read(_ describe: @escaping (FunctionCatalog) -> Reply) {
        let sequence = deferReply()
        desk.scripts.exchange.synchronize {
            complete(sequence, describe(desk.shared.functions.withLock { $0 }))
        }
    }

    private func list(_ arguments: [[UInt8]]) {
        var (index, showsCode, pattern) = (2, false, Glob?.none)
        while index < arguments.count {
            switch Keyword(arguments[index]) {
            case "withcode" where !showsCode: showsCode = true
            case "libraryname" where pattern == nil:
                index += 1
                guard index < arguments.count else {
                    return answer(.error("ERR library name argument was not given"))
                }
                pattern = Glob(Array(Self.text(arguments[index]).lowercased().utf8))
            default:
                let shown = Self.text(arguments[index].prefix(128))
                return answer(.error("ERR Unknown argument \(shown)"))
            }
            index += 1
        }
        guard pattern?.isBounded ?? true else { return answer(.error(Glob.tooLong.text)) }
        read { catalog in
            .array(
                catalog.libraries
                    .filter { pattern?.matches(Array($0.name.lowercased().utf8)) ?? true }
                    .map { Self.describe($0, showsCode: showsCode) })
        }
    }

    private static func describe(_ library: FunctionCatalog.Entry, showsCode: Bool) -> Reply {
        let functions: [Reply] = library.functions.map { function in
            .map([
                .bulk("name"), .bulk(function.name),
                .bulk("description"), function.description.map { .bulk($0) } ?? .null,
                .bulk("flags"), .set(function.flags.names.map { .simple($0) }),
            ])
        }
        let fields: [Reply] = [
            .bulk("library_name"), .bulk(library.name), .bulk("engine"), .bulk("LUA"),
            .bulk("functions"), .array(functions),
        ]
        return .map(fields + (showsCode ? [.bulk("library_code"), .bulk(library.code)] : []))
    }

    private func report() {
        // The arguments may name keys that this user must not see.
        let showsArguments = session.user.keyFilter(for: .functionStats) == nil
        answerGathered({ $0.scripts.longestFunction }) { desk, longest in
            let catalog = desk.shared.functions.withLock { $0 }
            let running = longest.compactMap(\.self).max { $0.ns < $1.ns }.map { call, ns in
                let words = call.words.prefix(showsArguments ? .max : 2)
                return Reply.map([
                    .bulk("name"), .bulk(call.subject),
                    .bulk("command"), .array(words.map { .bulk($0) }),
                    .bulk("duration_ms"), .integer(Int64(ns / 1_000_000)),
                ])
            }
            let counts = Reply.map([
                .bulk("libraries_count"), .integer(Int64(catalog.libraries.count)),
                .bulk("functions_count"), .integer(Int64(catalog.functionCount)),
            ])
            return .map([
                .bulk("running_script"), running ?? .null,
                .bulk("engines"), .map([.bulk("LUA"), counts]),
            ])
        }
    }
}
