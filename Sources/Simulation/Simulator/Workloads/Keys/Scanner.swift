internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletHistories
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// A client that goes through all keys, page by page, at one node or another: by SCAN, KEYS or
/// RANDOMKEY, or as `martlet-dump export` does: by SCAN, and DEXPORT of each key.
final class Scanner: Workload {
    fileprivate enum Command: String, CaseIterable {
        case scan = "SCAN"
        case keys = "KEYS"
        case any = "RANDOMKEY"
        case export
    }

    fileprivate struct Walk {
        var command: Command
        var startedNs: UInt64
        var cursor: UInt64 = 0
        var keys: [[UInt8]] = []
        /// Keys that an export has listed and not yet fetched.
        var unfetched: [[UInt8]] = []
        var isListed = false
        /// Which page is waited for: answers to an earlier question come too late.
        var question = 0
        var askedNs: UInt64 = 0
    }

    private let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private var random: SeededRandom
    private var walk: Walk?
    private var questions = 0
    /// DEXPORT requests of the latest question that have no response yet.
    private var fetching = 0
    private let count: Int
    private let wanted: ConsistencyOverride
    private let replicas: Int
    private(set) var requests = Tally()
    /// One step in so many begins a scan.
    private static let startOneIn = 12
    private static let fetchesMax = 8
    /// Who has no answer after so long asks somebody else.
    private static let patienceNs: UInt64 = 500_000_000
    /// Who has got no further for so long gives up.
    private static let walkNs: UInt64 = 4_000_000_000

    init(_ scene: Scene, _ random: inout SeededRandom) {
        self.scene = scene
        self.random = SeededRandom(seed: random.next())
        count = random.pick([1, 2, 5, 1000])
        let options = scene.cluster.options
        replicas = min(options.n, options.nodes) / 2 + 1
        wanted = ConsistencyOverride(
            exactly: Consistency(
                r: replicas, w: replicas, timeoutMs: options.consistency.timeoutMs))
    }

    func step(makesFaults: Bool) {
        guard let walk else {
            guard random.oneIn(Self.startOneIn) else { return }
            let command = Command.allCases.randomElement(using: &random) ?? .scan
            begin(command)
            return
        }
        guard cluster.timeNs > walk.askedNs + Self.patienceNs else { return }
        if cluster.timeNs > walk.startedNs + Self.walkNs {
            self.walk = nil
            requests.add("scans abandoned")
        } else {
            ask()
        }
    }

    /// With nothing wrong any more a scan succeeds.
    func scanAll() {
        for command in [Command.scan, .keys, .any] {
            begin(command)
            for _ in 0..<200 where walk != nil { cluster.wait(ms: 20) }
            if walk != nil {
                scene.fail(.availability, "a \(command.rawValue) does not end")
            }
        }
    }

    /// The same of DBSIZE.
    func countKeys() {

        let node = random.pick(cluster.members).index
        var count: Int?
        cluster.scans.count(at: node) { count = $0 }
        for _ in 0..<200 where count == nil { cluster.wait(ms: 20) }
        guard let count else { return scene.fail(.availability, "DBSIZE does not end") }
        requests.add("DBSIZE")
        cluster.observer?(.counted(count))
    }

    private func begin(_ command: Command) {
        walk = Walk(command: command, startedNs: cluster.timeNs)
        ask()
    }

    private func ask() {
        questions += 1
        let question = questions
        walk?.question = question
        walk?.askedNs = cluster.timeNs
        let members = cluster.members
        let drawn = random.pick(members).index
        let node = cluster.node(for: .sessions, drawn: drawn)
        guard let walk, cluster.isServing(node) else { return }
        guard walk.unfetched.isEmpty else {
            let keys = walk.unfetched.prefix(Self.fetchesMax)
            fetching = keys.count
            for key in keys { fetch(key, question, at: node) }
            return
        }
        carryOut(walk.next(count: count, &random), question, at: node)
    }

    /// A key that is gone by now is not exported. After an error it is asked for again.
    private func fetch(_ key: [UInt8], _ question: Int, at node: Int) {
        let number = cluster.submit([Array("DEXPORT".utf8), key], at: node, wanted)
        cluster.listeners[number] = { [weak self] reply in
            guard let self, walk?.question == question else { return }
            fetching -= 1
            guard !reply.isError else { return }
            walk?.unfetched.removeAll { $0 == key }
            if reply != .null { walk?.keys.append(key) }
            if fetching == 0 { goOn() }
        }
    }

    /// Has the node carry out a command, as its session would.
    private func carryOut(_ command: KeyWalk?, _ question: Int, at node: Int) {
        guard let command else { return }
        goOn(command.first, of: command, question, at: node)
    }

    private func goOn(_ step: KeyWalk.Step, of command: KeyWalk, _ question: Int, at node: Int) {
        switch step {
        case .end(let reply): noteReply(reply)
        case .read(let scan):
            cluster.scans.scan(scan, wanted, at: node) { [weak self] answer in
                guard let self, walk?.question == question else { return }
                var command = command
                let next = command.notePage(answer)
                goOn(next, of: command, question, at: node)
            }
        }
    }

    private func noteReply(_ reply: Reply) {
        // After an error it is asked again, a little later.
        guard !reply.isError, var walk else { return }
        walk.isListed = walk.noteReply(reply)
        self.walk = walk
        goOn()
    }

    private func goOn() {
        guard let walk else { return }
        guard walk.isListed, walk.unfetched.isEmpty else { return ask() }
        self.walk = nil
        requests.add(walk.command.rawValue)
        let record = ScanRecord(
            calledNs: Int64(walk.startedNs), answeredNs: Int64(cluster.timeNs),
            replicas: replicas, keys: walk.keys,
            isWhole: walk.command != .any || walk.keys.isEmpty)
        cluster.observer?(.scanned(record))
    }
}

extension Scanner.Walk {
    /// The next command that the client sends.
    fileprivate func next(count: Int, _ random: inout SeededRandom) -> KeyWalk? {
        switch command {
        case .scan, .export:
            var request = ScanRequest(cursor: cursor)
            request.count = count
            return PageScan(request).map { .page($0) }
        case .keys: return .list(matching: Glob(Array("*".utf8)), bytesMax: .max)
        case .any: return .first(from: Position(rawValue: random.next()))
        }
    }

    /// Takes the answer to it; returns whether that was the last one.
    fileprivate mutating func noteReply(_ reply: Reply) -> Bool {
        switch command {
        case .scan, .export:
            guard case .page(let page) = ScanAnswer(reply) else { return false }
            // A fetch would put the key of a `KeyGroup` into the history.
            let own = page.keys.filter { !ObjectKey($0).mayBeStaged }
            if command == .export { unfetched += own } else { keys += page.keys }
            cursor = page.next?.rawValue ?? 0
            return page.next == nil
        case .keys:
            guard case .array(let items) = reply else { return false }
            for case .bulk(let key) in items { keys.append(key) }
        case .any: if case .bulk(let key) = reply { keys.append(key) }
        }
        return true
    }
}
