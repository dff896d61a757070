internal import MartletCommands
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP

/// Clients of all nodes use linearizable keys, locks, queues and accounts in a cluster of the
/// drill's own, under a random set of faults, while partitions move.
///
/// Each object's history must be strictly serializable. Without faults no command may fail.
/// Afterwards every key must be served, and none locked.
final class LogDrill {
    private static let prefix = Array("lin".utf8)
    private static let steps = 300
    /// `#` stands for a new number, and `?` for one of a few.
    private static let menus = [
        ["SET #", "GET", "GET", "INCRBY #", "SET # NX", "DEL", "GETSET #"],
        ["RPUSH #", "RPUSH #", "RPUSH #", "LPOP", "LPOP", "LLEN"],
        ["SADD ?", "SREM ?", "SADD #", "SCARD", "DEL"],
    ]

    let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private var random: SeededRandom
    private let faults: LogFaults
    private let reshaping: Reshaping?
    private let isHealthy: Bool
    private let changesModes: Bool
    private var histories: [(history: LogHistory, menu: [String])] = []
    /// The indices of the histories in use.
    private var current: [Int] = []
    /// The process of each client's call in flight.
    private var open: [(node: Int, process: Process)?]
    private var serial = 0
    private(set) var judgedCount = 0

    init(seed: UInt64) throws {
        var random = SeededRandom(seed: seed ^ 0x6C6F_6773)
        var options = RaceDrill.drawOptions(seed: seed, &random)
        var kinds = random.oneIn(6) ? [] : LogFaults.Kind.allCases.filter { _ in random.oneIn(3) }
        if !kinds.isEmpty, !random.oneIn(4) {
            (options.nodes, options.n) = (max(options.nodes, 3), max(options.n, 3))
        }
        // A majority must keep its data.
        if min(options.nodes, options.n) < 3 { kinds.removeAll(where: \.losesData) }
        if kinds.contains(.restore) { kinds.removeAll { $0 == .corruption } }
        if !kinds.isEmpty, random.oneIn(3) {
            (options.weather.keepsOrder, options.weather.lossOneIn) = (false, 100)
            (options.weather.stragglerOneIn, options.weather.duplicateOneIn) = (300, 50)
        }
        options.bounds.inlineCells = random.oneIn(2) ? 1 : nil
        options.confirmsEpoch = kinds.contains(.restore) || random.oneIn(2)
        options.consistency = options.consistency.among(options.n)
        options.consistency.timeoutMs = kinds.isEmpty ? 4000 : 1000
        scene = Scene(try Cluster(options))
        (isHealthy, changesModes) = (kinds.isEmpty, kinds.isEmpty && random.oneIn(2))
        faults = LogFaults(scene.cluster, kinds: kinds, seed: random.next())
        let losesData = kinds.contains(where: \.losesData)
        // What one replica has alone is lost with it.
        let mayLose =
            !kinds.isEmpty && !losesData && min(options.nodes, options.n) > 2 && random.oneIn(4)
        let unwanted: [Reshaping.Wish] =
            mayLose ? [.replicate] : losesData ? [.lose, .replicate] : [.lose]
        var wishes = Reshaping.Wish.allCases.filter { !unwanted.contains($0) } + [.join, .leave]
        // Restoring one of two voters loses Raft's majority, which takes an operator.
        if losesData, options.nodes < 5 { wishes.removeAll { $0 == .leave } }
        reshaping = random.oneIn(2) ? nil : Reshaping(scene, wishes: wishes, &random)
        open = Array(repeating: nil, count: Int.random(in: 3...6, using: &random))
        self.random = random
    }

    func run() {
        // An empty cluster would change its placement at once.
        for node in cluster.members { cluster.submit("SET filler\(node.index) 1", at: node.index) }
        if !changesModes { setMode(.linearizable) }
        let isReady = { [self] in changesModes || cluster.hasLinearizableKeys }
        wait(msMax: 60_000, until: isReady)
        guard isReady() else { return fail("the keys have not become linearizable") }
        // The other modes have no fencing tokens.
        let kinds = LogHistory.Kind.allCases.filter { !changesModes || $0 != .lock }
        current = (0..<Int.random(in: 1...3, using: &random)).map { _ in
            addHistory(kinds[Int.random(in: kinds.indices, using: &random)])
        }
        for _ in 0..<Self.steps where scene.findings.isEmpty && !cluster.isBroken {
            for client in open.indices where !isBusy(client) && random.oneIn(2) { begin(client) }
            if changesModes, random.oneIn(40) {
                setMode(random.oneIn(2) ? .linearizable : .ordered)
            }
            reshaping?.step()
            faults.step()
            step()
        }
        faults.heal()
        finish()
    }

    private func finish() {
        wait(msMax: 30_000) { !open.indices.contains(where: isBusy) }
        if open.indices.contains(where: isBusy) { fail("a command has not ended") }
        for index in current where scene.findings.isEmpty {
            readUntilServed(histories[index].history)
        }
        let isIdle = { [cluster] in
            cluster.members.flatMap { $0.process?.shards ?? [] }.allSatisfy {
                $0.plane.logStatistics.locks == 0
            }
        }
        wait(msMax: 30_000, until: isIdle)
        if !isIdle() { fail("a key stays locked") }
        if scene.findings.isEmpty, random.oneIn(3) { reshaping?.finish() }
        for index in current where scene.findings.isEmpty {
            readUntilServed(histories[index].history)
        }
        for text in cluster.violations { scene.fail(.wellFormedProtocol, text) }
        for (history, _) in histories {
            let (judged, defect) = history.check()
            judgedCount += judged
            if let defect { fail(defect) }
        }
    }

    private func fail(_ text: String) { scene.fail(.strictlySerializable, text) }

    private func setMode(_ mode: ConsistencyMode) {
        guard let node = anyNode() ?? cluster.members.first?.index else { return }
        cluster.governance.propose(
            .setKeyspace(prefix: Self.prefix, Quorums(), mode: .mode(mode)), at: node)
    }

    // MARK: Clients

    private func addHistory(_ kind: LogHistory.Kind) -> Int {
        let name = "lin\(Int.random(in: 0..<1000, using: &random))-\(histories.count)"
        let menu =
            kind == .lock
            ? ["SET # NX PX 80", "GET", "FENCE", "FENCE"] : Self.menus.randomElement(using: &random)
        histories.append((LogHistory(kind, name: name), menu ?? []))
        return histories.count - 1
    }

    private func isBusy(_ client: Int) -> Bool {
        open[client].map { cluster[$0.node].process === $0.process } ?? false
    }

    private func anyNode() -> Int? {
        cluster.members.filter { node in
            cluster.isServing(node.index)
        }
        .randomElement(using: &random)?.index
    }

    private func begin(_ client: Int) {
        let place = Int.random(in: current.indices, using: &random)
        if histories[current[place]].history.isFull {
            current[place] = addHistory(histories[current[place]].history.kind)
        }
        let (history, menu) = histories[current[place]]
        serial += 1
        guard history.kind == .bank else {
            let words = menu[Int.random(in: menu.indices, using: &random)].split(separator: " ").map
            {
                $0 == "#" ? "\(serial * 1009)" : $0 == "?" ? "\(serial % 3)" : String($0)
            }
            return call([words], on: history, client)
        }
        let (accounts, amount) = (history.accounts.shuffled(using: &random), serial * 1009)
        let commands =
            switch Int.random(in: 0..<6, using: &random) {
            case 0, 1:
                [["INCRBY", accounts[0], "-\(amount)"], ["INCRBY", accounts[1], "\(amount)"]]
            case 2: [["GET", accounts[0]], ["INCRBY", accounts[1], "\(amount)"]]
            case 3: [["MGET"] + accounts]
            // In `ordered` mode a plain command does not lock a key that it only reads.
            case 4 where !changesModes: [["GET", accounts[0]]]
            default: [["INCRBY", accounts[0], "\(amount)"]]
            }
        call(commands, on: history, client)
    }

    private func call(_ commands: [[String]], on history: LogHistory, _ client: Int) {
        guard let node = anyNode(), let process = cluster[node].process else { return }
        let index = history.calls.count
        history.calls.append(.init(commands: commands, startNs: cluster.timeNs))
        open[client] = (node, process)
        let done = { [unowned self] (reply: Reply) in
            open[client] = nil
            history.calls[index].end = (cluster.timeNs, reply)
            if isUnexcused(reply) {
                fail("\(commands) on \(history.name) has failed without a fault: \(reply)")
            }
        }
        guard commands.count > 1 || commands[0][0] == "MGET" else {
            let words =
                history.kind == .bank
                ? commands[0] : [commands[0][0], history.name] + commands[0].dropFirst()
            cluster.listeners[cluster.submit(words.map { Array($0.utf8) }, at: node)] = done
            return
        }
        cluster.execute(commands, at: node, done: done)
    }

    /// A member that has left is killed without a drain, and a transaction may give up while its
    /// keys change their mode again and again.
    private func isUnexcused(_ reply: Reply) -> Bool {
        guard isHealthy, let error = reply.errorLine, error.code != "ERR" else { return false }
        return !cluster.nodes.contains(where: \.isRetired)
            && !(changesModes && error.outcome == .notDone)
    }

    private func readUntilServed(_ history: LogHistory) {
        let endNs = cluster.timeNs + 60_000_000_000
        let menu = histories.first { $0.history === history }?.menu ?? []
        let read =
            history.kind == .bank
            ? ["MGET"] + history.accounts
            : [menu.first { ["GET", "LLEN", "SCARD"].contains($0) } ?? "GET"]
        repeat {
            let count = history.calls.count
            call([read], on: history, 0)
            wait(msMax: 30_000) { !isBusy(0) }
            if history.calls.count > count, history.calls.last?.end?.reply.isError == false {
                return
            }
            wait(msMax: 200) { false }
        } while cluster.timeNs < endNs && !cluster.isBroken
        fail(
            "\(history.name) is not served: \(history.calls.last?.end?.reply ?? .null)"
        )
    }

    // MARK: Time

    private func wait(msMax: UInt64, until condition: () -> Bool) {
        let endNs = cluster.timeNs + msMax * 1_000_000
        while !condition(), cluster.timeNs < endNs, !cluster.isBroken {
            reshaping?.follow()
            step()
        }
    }

    private func step() {
        cluster.wait(
            ms: UInt64.random(
                in: 1...2 * UInt64(cluster.options.weather.messageMs) + 8, using: &random))
    }
}
