internal import MartletCommands
internal import MartletEssentials
internal import MartletRESP
internal import MartletScriptInterface

/// The scripts of one loop: finds their code, and bounds how many run. Confined to its loop.
public final class ScriptDesk {
    /// Code that is ready to run.
    enum Program {
        case script(Script)
        case function(Library.Function)

        /// Nil for a script without a `#!` line, which declares nothing.
        var flags: ScriptFlags? {
            switch self {
            case .script(let script): script.hasShebang ? script.flags : nil
            case .function(let function): function.flags
            }
        }

        var isReadOnly: Bool { flags?.contains(.noWrites) ?? false }

        /// The same on all nodes that have this version of it.
        var code: [UInt8] {
            switch self {
            case .script(let script): Array(script.chunk.key.utf8)
            case .function(let function): Array(function.chunk.key.utf8)
            }
        }
    }

    /// A Lua state takes about 100 KB.
    private static let runningMax = 256
    /// A kill spares the short scripts of other clients that happen to be in flight.
    private static let killAgeNsMin: UInt64 = 100_000_000

    let exchange: ScriptExchange
    let libraries: LibraryLoader
    private unowned let desk: ClientDesk
    /// The transactions that may have a Lua state, and those that wait for that in order.
    private var running: [ScriptTransaction] = []
    private var waiting = FIFO<ScriptTransaction>()

    /// Counters since the start.
    public var runCount: UInt64 = 0
    public var abortCount: UInt64 = 0

    init(_ desk: ClientDesk) {
        self.desk = desk
        exchange = ScriptExchange(desk)
        libraries = LibraryLoader(desk)
    }

    public var runningCount: Int { running.count }
    public var footprint: Int { running.reduce(0) { $0 + $1.footprint } }

    // MARK: Code

    func compile(_ body: [UInt8]) throws(ScriptFailure) -> Script {
        try Self.checkSize(of: body)
        do {
            return try desk.interpreter.compile(body)
        } catch {
            throw ScriptFailure(error.message)
        }
    }

    static func checkSize(of code: [UInt8]) throws(ScriptFailure) {
        guard code.count > ScriptTable.bodySizeMax else { return }
        throw ScriptFailure("ERR a script or library has at most \(ScriptTable.bodySizeMax) bytes")
    }

    /// The code of a call, if its flags allow the call. Nil if this node does not have it.
    func program(for call: ScriptCall) throws(ScriptFailure) -> Program? {
        let found =
            call.source == .function
            ? try function(named: call.subject).map(Program.function)
            : try script(for: call).map(Program.script)
        guard let flags = found?.flags else { return found }
        guard !call.isReadOnly || flags.contains(.noWrites) else {
            throw ScriptFailure("ERR Can not execute a script with write flag using *_ro command.")
        }
        guard !flags.contains(.noCluster) || !desk.configuration.isClusterMode else {
            throw ScriptFailure("ERR Can not run script on cluster, 'no-cluster' flag is set.")
        }
        return found
    }

    private func script(for call: ScriptCall) throws(ScriptFailure) -> Script? {
        let store = desk.shared
        guard call.source == .sha else {
            let (script, nowUs) = (try compile(call.subject), desk.node.clusterTimeUs)
            store.scripts.withLock { _ = $0.add(script, isStored: false, nowUs: nowUs) }
            return script
        }
        guard let sha = ScriptTable.sha(call.subject),
            let found = store.scripts.withLock({ $0.use(sha) })
        else { return nil }
        if let script = found.compiled { return script }
        let script = try compile(found.body)
        store.scripts.withLock { $0.noteCompiled(script) }
        return script
    }

    private func function(named text: [UInt8]) throws(ScriptFailure) -> Library.Function? {
        let (store, name) = (desk.shared, String(decoding: text, as: UTF8.self).lowercased())
        guard let entry = store.functions.withLock({ $0.library(ofFunction: name) }) else {
            return nil
        }
        var library = entry.loaded
        if library == nil {
            let loaded = try libraries.open(entry)
            store.functions.withLock { $0.noteLoaded(loaded) }
            library = loaded
        }
        return library?.functions.first { $0.name.lowercased() == name }
    }

    /// Asks the members for the code of a call.
    func fetch(for call: ScriptCall, done: @escaping () -> Void) {
        guard call.source != .function else { return exchange.synchronize(done: done) }
        exchange.fetch([call.subject].compactMap(ScriptTable.sha), done: done)
    }

    // MARK: Runs

    func start(_ program: Program, _ call: ScriptCall) -> any ScriptCoroutine {
        runCount += 1
        let desk = desk
        var options = ScriptOptions(
            seed: desk.random.next(), memoryBytesMax: desk.configuration.scriptMemoryBytesMax)
        options.replyBytesMax = desk.configuration.clientOutputBytesMax
        return switch program {
        case .script(let script):
            desk.interpreter.start(
                script, keys: call.keys, arguments: call.arguments, options: options)
        case .function(let function):
            desk.interpreter.start(
                function, keys: call.keys, arguments: call.arguments, options: options)
        }
    }

    /// Returns false if the transaction has to wait. It is then woken when it is admitted.
    func admit(_ transaction: ScriptTransaction) -> Bool {
        if transaction.runningIndex != nil { return true }
        guard running.count < Self.runningMax else {
            if !transaction.isInLine { waiting.append(transaction) }
            transaction.isInLine = true
            return false
        }
        add(transaction)
        return true
    }

    private func add(_ transaction: ScriptTransaction) {
        guard transaction.runningIndex == nil else { return }
        transaction.runningIndex = running.count
        running.append(transaction)
    }

    func release(_ transaction: ScriptTransaction) {
        if let index = transaction.runningIndex.take(), case let last = running.removeLast(),
            last !== transaction
        {
            (running[index], last.runningIndex) = (last, index)
        }
        transaction.isInLine = false
        while running.count < Self.runningMax, let next = waiting.popFirst() {
            guard next.isInLine else { continue }
            next.isInLine = false
            add(next)
            next.wake()
        }
    }

    /// The calls that have run for a while, and for how long.
    private var longRunning: [(transaction: ScriptTransaction, call: ScriptCall, ns: UInt64)] {
        running.compactMap { transaction in
            guard let call = transaction.runningCall else { return nil }
            return (transaction, call, transaction.elapsedNs)
        }.filter { $0.ns >= Self.killAgeNsMin }
    }

    /// Returns how many runs it has aborted.
    func kill(functions: Bool) -> Int {
        let victims = longRunning.filter { ($0.call.source == .function) == functions }
        for victim in victims {
            victim.transaction.abort(.error("ERR Script killed by user with SCRIPT KILL..."))
        }
        return victims.count
    }

    var longestFunction: (call: ScriptCall, ns: UInt64)? {
        longRunning.filter { $0.call.source == .function }.max { $0.ns < $1.ns }
            .map { ($0.call, $0.ns) }
    }

    func secondPassed() {
        exchange.secondPassed()
    }
}
