internal import MartletCommands
internal import MartletRESP
internal import MartletScriptInterface

/// `EVAL`, `FCALL` and their variants, `SCRIPT`, and `FUNCTION KILL`.
struct ScriptCommands: CommandHandler {
    let session: ClientSession

    static let handlers: Handlers = [
        .eval: { $0.session.runScript(.eval, $1) },
        .evalReadOnly: { $0.session.runScript(.evalReadOnly, $1) },
        .evalSHA: { $0.session.runScript(.evalSHA, $1) },
        .evalSHAReadOnly: { $0.session.runScript(.evalSHAReadOnly, $1) },
        .functionCall: { $0.session.runScript(.functionCall, $1) },
        .functionCallReadOnly: { $0.session.runScript(.functionCallReadOnly, $1) },
        .scriptLoad: { $0.load($1[2]) },
        .scriptExists: { $0.exists($1.dropFirst(2).map(ScriptTable.sha)) },
        .scriptFlush: { $0.flush($1) },
        .scriptKill: { group, _ in group.kill(functions: false) },
        .functionKill: { group, _ in group.kill(functions: true) },
        .scriptDebug: { group, arguments in
            let isOff = Keyword(arguments[2]) == "no"
            group.answer(isOff ? .ok : .error("ERR the Lua debugger is not supported"))
        },
    ]

    private var store: SharedSessionState { desk.shared }

    private func load(_ body: [UInt8]) {
        do throws(ScriptFailure) {
            let (script, nowUs) = (try desk.scripts.compile(body), desk.node.clusterTimeUs)
            let record = store.scripts.withLock { $0.add(script, isStored: true, nowUs: nowUs) }
            let sequence = session.deferReply(bytes: body.count)
            desk.scripts.exchange.broadcast(.store(record)) {
                complete(sequence, $0[0].isError ? $0[0] : .bulk(script.sha))
            }
        } catch {
            answer(error.reply)
        }
    }

    private func exists(_ shas: [String?]) {
        func has(_ sha: String) -> Bool { store.scripts.withLock { $0.record(sha) != nil } }
        let sequence = deferReply()
        desk.scripts.exchange.fetch(shas.compactMap(\.self).filter { !has($0) }) {
            complete(sequence, .array(shas.map { .integer($0.map(has) == true ? 1 : 0) }))
        }
    }

    private func flush(_ arguments: [[UInt8]]) {
        switch (arguments.count, Keyword(arguments[arguments.count - 1])) {
        case (2, _), (3, "sync"), (3, "async"): break
        default: return answer(.error("ERR SCRIPT FLUSH only support SYNC|ASYNC option"))
        }
        let nowUs = desk.node.clusterTimeUs
        let stamp = store.scripts.withLock { $0.nextFlushStamp(nowUs: nowUs) }
        let sequence = deferReply()
        desk.scripts.exchange.broadcast(.merge(flushStamp: stamp, FunctionCatalog())) {
            complete(sequence, $0[0])
        }
    }

    private func kill(functions: Bool) {
        let sequence = deferReply()
        desk.scripts.exchange.broadcast(.kill(functions: functions)) { counts in
            let hasKilled = counts.contains { !$0.isError && $0 != .integer(0) }
            complete(
                sequence, hasKilled ? .ok : .error("NOTBUSY No scripts in execution right now."))
        }
    }
}
