internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP

/// Clients of all nodes run transactions in a cluster of the drill's own, while partitions move,
/// nodes crash one at a time, or nothing happens.
///
/// They move money between accounts and jobs between queues, and raise two counters together. No
/// client may ever see a part of a transaction, and without crashes none may fail.
final class TransferDrill {

    private enum Disturbance: CaseIterable { case none, moves, crashes }

    private static let accounts = (0..<4).map { "account\($0)" }
    private static let queues = ["ready", "running"]
    private static let jobs = (0..<6).map { "job\($0)" }
    private static let clientCount = 5
    private static let steps = 250
    private static let leaseMs: UInt32 = 12_000

    let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private var random: SeededRandom
    private let disturbance: Disturbance
    private let reshaping: Reshaping?
    /// The node and process of each client's command in flight.
    private var open = [(node: Int, process: Process)?](repeating: nil, count: clientCount)
    private var down: (node: Int, untilNs: UInt64)?
    private var nextCrashNs: UInt64 = 0
    private(set) var judgedCount = 0

    init(seed: UInt64) throws {
        var random = SeededRandom(seed: seed ^ 0x7472_616E)
        var options = RaceDrill.drawOptions(seed: seed, &random)
        disturbance = Disturbance.allCases[Int.random(in: 0..<3, using: &random)]
        if disturbance == .crashes {
            (options.nodes, options.n) = random.oneIn(5) ? (1, 1) : (max(options.nodes, 3), 3)
            options.confirmsEpoch = true
        }
        options.bounds.inlineCells = random.oneIn(2) ? 1 : nil
        scene = Scene(try Cluster(options))
        let wishes = Reshaping.Wish.allCases.filter { $0 != .lose } + [.join, .leave]
        reshaping = disturbance == .moves ? Reshaping(scene, wishes: wishes, &random) : nil
        self.random = random
    }

    func run() {
        let setup =
            Self.accounts.map { "SET \($0) 100" } + ["SET first 0", "SET second 0"]
            + ["RPUSH ready " + Self.jobs.joined(separator: " ")]
        let numbers = setup.map { cluster.submit($0, at: 1) }
        wait(msMax: 10_000) { numbers.allSatisfy { cluster.clients[$0].reply != nil } }
        guard numbers.allSatisfy({ cluster.clients[$0].reply?.isError == false }) else {
            return fail("the accounts cannot be created")
        }
        let steps = disturbance == .crashes ? 3 * Self.steps : Self.steps
        for _ in 0..<steps where scene.findings.isEmpty && !cluster.isBroken {
            for client in open.indices where !isBusy(client) && random.oneIn(2) { begin(client) }
            reshaping?.step()
            if disturbance == .crashes { crashIfDue() }
            step()
        }
        wait(msMax: 30_000) { down == nil && !open.indices.contains(where: isBusy) }
        for audit in [auditAccounts, auditQueues] where scene.findings.isEmpty {
            wait(msMax: 10_000) { anyNode() != nil }
            if let node = anyNode() { audit(0, node) }
            wait(msMax: 30_000) { !isBusy(0) }
        }
        if open.indices.contains(where: isBusy) { fail("a transaction has not ended") }
        for text in cluster.violations { scene.fail(.wellFormedProtocol, text) }
    }

    private func fail(_ text: String) { scene.fail(.transactionsAtomic, text) }

    // MARK: Clients

    private func isBusy(_ client: Int) -> Bool {
        open[client].map { cluster[$0.node].process === $0.process } ?? false
    }

    private func anyNode() -> Int? {
        cluster.members.map(\.index).filter(cluster.isServing).randomElement(using: &random)
    }

    private func begin(_ client: Int) {
        guard let node = anyNode() else { return }
        let (accounts, queues) = (
            Self.accounts.shuffled(using: &random), Self.queues.shuffled(using: &random)
        )
        switch Int.random(in: 0..<8, using: &random) {
        case 0, 1:
            // It meets the second account only after reading the first, and overwrites both.
            let (from, to) = (accounts[0], accounts[1])
            let script = "GET \(from); GET \(to); SET \(from) $0-3; SET \(to) $1+3"
            run([["EVAL", script, "1", from]], client, node)
        case 2: run([["DECRBY", accounts[0], "5"], ["INCRBY", accounts[1], "5"]], client, node)
        case 3: run([["LMOVE", queues[0], queues[1], "LEFT", "RIGHT"]], client, node)
        case 4: run([["INCR", "first"], ["INCR", "second"]], client, node)
        case 5: auditAccounts(client, node)
        case 6: auditQueues(client, node)
        default: auditCounters(client, node)
        }
    }

    static func number(_ reply: Reply) -> Int64? {
        if case .bulk(let bytes) = reply { Int64(decimal: bytes) } else { nil }
    }

    private func run(
        _ commands: [[String]], _ client: Int,
        _ node: Int, check: @escaping ([Reply]) -> Void = { _ in }
    ) {
        guard let process = cluster[node].process else { fatalError("the node is down") }
        let text = Text.show(commands)
        open[client] = (node, process)
        let startedNs = cluster.timeNs
        cluster.execute(commands, at: node) { [unowned self] reply in
            open[client] = nil
            if case .array(let replies) = reply, !replies.contains(where: \.isError) {
                check(replies)
            }
            if cluster.timeNs > startedNs + UInt64(Self.leaseMs - 1000) * 1_000_000 {
                fail("\(text) has waited for a lease to end")
            }
            guard disturbance == .none else { return }
            if reply.isError { fail("\(text) has failed: \(reply)") }
            if cluster.timeNs > startedNs + 3_500_000_000 {
                fail("\(text) starves")
            }
        }
    }

    private func auditAccounts(_ client: Int, _ node: Int) {
        let reads =
            random.oneIn(2) ? [["MGET"] + Self.accounts] : Self.accounts.map { ["GET", $0] }
        run(reads, client, node) { [unowned self] values in
            let balances = values.compactMap(Self.number)
            judgedCount += 1
            if balances.reduce(0, +) != 100 * Self.accounts.count {
                fail("the accounts hold \(balances)")
            }
        }
    }

    private func auditQueues(_ client: Int, _ node: Int) {
        run(Self.queues.map { ["LRANGE", $0, "0", "-1"] }, client, node) {
            [unowned self] lists in
            var jobs: [String] = []
            for case .array(let list) in lists {
                for case .bulk(let job) in list {
                    jobs.append(String(decoding: job, as: UTF8.self))
                }
            }
            judgedCount += 1
            if jobs.sorted() != Self.jobs { fail("the queues hold \(jobs)") }
        }
    }

    /// Plain reads, one after the other. A node that restarts has lost the locks that hold them
    /// back.
    private func auditCounters(_ client: Int, _ node: Int) {
        guard disturbance != .crashes, let process = cluster[node].process else { return }
        let keys = ["first", "second"].shuffled(using: &random)
        open[client] = (node, process)
        cluster.listeners[cluster.submit("GET \(keys[0])", at: node)] = { [unowned self] earlier in
            cluster.listeners[cluster.submit("GET \(keys[1])", at: node)] = {
                [unowned self] later in
                open[client] = nil
                guard let earlier = Self.number(earlier), let later = Self.number(later) else {
                    return
                }
                judgedCount += 1
                if later < earlier {
                    fail("\(keys[0]) was \(earlier), and then \(keys[1]) was \(later)")
                }
            }
        }
    }

    // MARK: Time and faults

    private func wait(msMax: UInt64, until condition: () -> Bool) {
        let endNs = cluster.timeNs + msMax * 1_000_000
        while !condition(), cluster.timeNs < endNs, !cluster.isBroken { step() }
    }

    private func step() {
        if let (node, untilNs) = down, untilNs <= cluster.timeNs {
            cluster.start(node)
            (down, nextCrashNs) = (nil, cluster.timeNs + 400_000_000)
        }
        // Nothing hangs here, so only a deadlock makes a round go on without a lock.
        for node in cluster.members where disturbance != .moves && scene.findings.isEmpty {
            if node.process?.shards.contains(where: { $0.plane.counters.lockTimeouts > 0 }) == true
            {
                fail("a lock has timed out at \(node.name)")
            }
        }
        let stepMs = UInt64(cluster.options.weather.messageMs)
        cluster.wait(ms: UInt64.random(in: 1...2 * stepMs + 4, using: &random))
    }

    private func crashIfDue() {
        guard down == nil, cluster.timeNs >= nextCrashNs, random.oneIn(30), let node = anyNode()
        else {
            return
        }
        cluster.crash(node, losesPower: false)
        down = (node, cluster.timeNs + UInt64.random(in: 5...600, using: &random) * 1_000_000)
    }
}
