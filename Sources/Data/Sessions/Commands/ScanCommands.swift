internal import MartletAccessControl
internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRESP

/// Commands about many keys that read them in the order of their positions: SCAN, KEYS, RANDOMKEY,
/// DBSIZE. `KeyWalk` says what is read for each.
///
/// In cluster mode they cover the slots of which this node is the master, because cluster clients
/// combine the answers of all masters. Behind `DGLOBAL` they always cover all slots. They show
/// only keys that the user may read.
struct ScanCommands: CommandHandler {
    let session: ClientSession
    private let database: Database
    /// Takes the reply instead of the client, if a script has called the command.
    private let done: ((Reply) -> Void)?
    private let probe: ScanCaller.Probe?

    init(session: ClientSession) { self.init(session: session, in: session.options.database) }

    init(
        session: ClientSession, in database: Database, probe: ScanCaller.Probe? = nil,
        done: ((Reply) -> Void)? = nil
    ) {
        (self.session, self.database, self.probe, self.done) = (session, database, probe, done)
    }

    private func answer(_ reply: Reply) { (done ?? session.answer)(reply) }

    private func deferReply() -> UInt32 { done == nil ? session.deferReply() : 0 }

    private func complete(_ sequence: UInt32, _ reply: Reply) {
        if let done { done(reply) } else { session.complete(sequence, reply) }
    }

    static let handlers: Handlers = [
        .scan: { $0.run(.scan, $1, $0.desk.slotMap()) },
        .keys: { $0.run(.keys, $1, $0.desk.slotMap()) },
        .randomKey: { $0.run(.randomKey, $1, $0.desk.slotMap()) },
        .dbSize: { $0.run(.dbSize, $1, $0.desk.slotMap()) },
        .dynamoGlobal: { $0.runGlobally(Array($1.dropFirst())) },
        .dynamoChanges: { ChangeRead.begin($1, for: $0.session) },
    ]

    /// Cluster clients fetch the slot map again after an error with this code.
    private static let staleMap = Reply.error(
        "CLUSTERDOWN", .notDone,
        "the cluster has a new master: fetch the slot map and repeat the command")
    private static let notGlobal = Reply.error("ERR DGLOBAL takes SCAN, KEYS, RANDOMKEY or DBSIZE")

    private func runGlobally(_ words: [[UInt8]]) {
        switch MartletCommands.Invocation.interpret(arguments: words) {
        case .session(let id, let arguments) where [.scan, .keys, .randomKey, .dbSize].contains(id):
            run(id, arguments, nil)
        case .failure(let reply) where Self.isGlobal(words[0]): answer(reply)
        case .session, .failure, .key, .plan: answer(Self.notGlobal)
        }
    }

    private static func isGlobal(_ name: [UInt8]) -> Bool {
        ["scan", "keys", "randomkey", "dbsize"].contains(Keyword(name))
    }

    /// - Parameter map: nil to cover all slots.
    func run(_ id: CommandID, _ arguments: [[UInt8]], _ map: SlotMap?) {
        if id == .scan { return scan(arguments, map) }
        if id == .randomKey { return pickRandomKey(map) }
        guard !isStale(map, beginsScan: false) else { return answer(Self.staleMap) }
        if id == .keys { listKeys(arguments, map) } else { countKeys(isGlobal: map == nil) }
    }

    private func isStale(_ map: SlotMap?, beginsScan: Bool) -> Bool {
        guard let map else { return false }
        return session.options.slotMap.takeStaleness(
            map, at: desk.host.number, beginsScan: beginsScan)
    }

    private func scan(_ arguments: [[UInt8]], _ map: SlotMap?) {
        let request: ScanRequest
        do throws(CommandFailure) {
            request = try ScanRequest(arguments: arguments)
        } catch {
            return answer(.error(error.text))
        }
        guard let scan = PageScan(request) else {
            return answer(ScanAnswer.page(PageScan.Page()).reply)
        }
        let begins = request.cursor == 0
        if begins, isStale(map, beginsScan: true) { return answer(Self.staleMap) }
        begin(
            .scan, .page(scan),
            within: map.map { session.options.slotMap.positions($0, beginsScan: begins) })
    }

    private func listKeys(_ arguments: [[UInt8]], _ map: SlotMap?) {
        let glob = Glob(arguments[1])
        guard glob.isBounded else { return answer(.error(Glob.tooLong.text)) }
        begin(
            .keys, .list(matching: glob, bytesMax: desk.configuration.clientOutputBytesMax),
            within: map?.own)
    }

    private func pickRandomKey(_ map: SlotMap?) {
        begin(.randomKey, .first(from: Position(rawValue: desk.random.next())), within: map?.own)
    }

    /// One walk, which many closures go on with: what it has found is not copied.
    private final class Walking {
        var walk: KeyWalk
        /// Nil for all positions.
        let runs: [ClosedRange<Position>]?
        /// Nil for all keys.
        let filter: KeyFilter?
        let sequence: UInt32

        init(
            _ walk: KeyWalk, _ runs: [ClosedRange<Position>]?, _ filter: KeyFilter?,
            _ sequence: UInt32
        ) {
            self.filter = filter
            self.walk = walk
            self.runs = runs
            self.sequence = sequence
        }
    }

    private func begin(_ id: CommandID, _ walk: KeyWalk, within runs: [ClosedRange<Position>]?) {
        var walk = walk
        walk.select(database)
        carryOut(walk.first, of: Walking(walk, runs, session.user.keyFilter(for: id), deferReply()))
    }

    private func carryOut(_ step: KeyWalk.Step, of walking: Walking) {
        switch step {
        case .end(let reply): complete(walking.sequence, reply)
        case .read(var scan):
            // Any number of keys may be filtered out.
            if walking.filter != nil { scan.keysMax = .max }
            let caller = ScanCaller(consistency: consistency, probe: probe)
            desk.keyReader.read(scan, within: walking.runs, for: caller) { answer in
                // Nobody listens any more.
                guard !session.state.isGone else { return }
                var answer = answer
                if let filter = walking.filter, case .page(var page) = answer {
                    page.keys.removeAll { !filter.shows($0) }
                    answer = .page(page)
                }
                carryOut(walking.walk.notePage(answer), of: walking)
            }
        }
    }

    /// How many keys the database has, or how many of them this node is the master of. Expired keys
    /// count until they are swept up.
    private func countKeys(isGlobal: Bool) {
        let sequence = deferReply()
        let reader = desk.keyReader
        reader.count(isGlobal: isGlobal) {
            let keys = reader.estimate($0, in: database, isGlobal: isGlobal)
            complete(sequence, .integer(Int64(keys.live)))
        }
    }
}
