import MartletEssentials
import MartletRESP

@testable import MartletEngine
@testable import MartletSimulator

/// A short run of a few commands on the same keys, with a fault at almost every step.
///
/// Long simulations seldom put two faults into one round. Here they meet all the time, and the
/// history is small enough to try every order. No majority is ever gone, so nothing is excused.
struct Adversary {
    enum Workload: CaseIterable {
        case counter, register, transactions

        fileprivate func draw(_ number: Int, _ random: inout SeededRandom) -> [SerialHistory.Call] {
            let choices: [[SerialHistory.Call]] =
                switch self {
                case .counter: [[.incr("a")], [.incr("a")], [.incr("a")], [.get("a")]]
                case .register:
                    [[.set("a", number)], [.set("a", number)], [.getset("a", number)], [.get("a")]]
                case .transactions:
                    [
                        [.incr("a"), .incr("b")], [.incr("a"), .incr("b")], [.get("a"), .get("b")],
                        [.incr("a"), .get("b")], [.incr("b"), .get("a")], [.incr("a")],
                        [.get("a")], [.get("b")],
                    ]
                }
            return choices[Int.random(in: choices.indices, using: &random)]
        }
    }

    private let test: SessionCluster
    private let workload: Workload
    private var random: SeededRandom
    private var history = SerialHistory()
    private var open: [(index: Int, connection: ClientConnection)] = []
    private var down: Int?
    private var log: [String] = []

    private var cluster: Cluster { test.cluster }

    /// Returns what has gone wrong, with the steps that led to it.
    static func run(seed: UInt64) throws -> String? {
        var adversary = try Adversary(seed: seed)
        for _ in 0..<Int.random(in: 10...40, using: &adversary.random) { adversary.step() }
        let faults = adversary.finish()
        return faults.isEmpty
            ? nil : (["seed \(seed)"] + faults + adversary.log).joined(separator: "\n")
    }

    private init(seed: UInt64) throws {
        random = SeededRandom(seed: seed)
        workload = Workload.allCases[Int(seed % 3)]
        let (nodes, n) = [(3, 3), (4, 3), (5, 3), (5, 5)][Int(seed / 3 % 4)]
        test = try SessionCluster(nodes: nodes) {
            ($0.n, $0.seed, $0.hasDetectors) = (n, seed, false)
            $0.consistency = Consistency(r: n / 2 + 1, w: n / 2 + 1, timeoutMs: 1000)
        }
        log = ["a: \(test.replicas("a")), b: \(test.replicas("b"))"]
    }

    private mutating func step() {
        let one = Int.random(in: 1...cluster.nodes.count, using: &random)
        let other =
            (one + Int.random(in: 0..<cluster.nodes.count - 1, using: &random))
            % cluster.nodes.count + 1
        switch Int.random(in: 0..<20, using: &random) {
        case 0..<7 where history.entries.count < 9:
            submit(workload.draw(history.entries.count + 1, &random), at: one)
        case 7..<10: hold([.init(from: one, to: other)])
        case 10: hold(ways.filter { $0.from == one })
        case 11: hold(ways.filter { $0.to == one })
        case 12, 13: release(ways.filter { $0.from == one || $0.to == one })
        case 14: release([.init(from: one, to: other)])
        case 15, 16:
            note("reconnect \(one) \(other)")
            cluster.mail.reconnect(one, other)
        case 17: restartOrCrash(one)
        default: break
        }
        wait(ms: UInt64.random(in: random.oneIn(6) ? 100...700 : 0...5, using: &random))
    }

    private var ways: [Network.Way] {
        let nodes = 1...cluster.nodes.count
        return nodes.flatMap { from in nodes.filter { $0 != from }.map { .init(from: from, to: $0) }
        }
    }

    private mutating func hold(_ ways: [Network.Way]) {
        note("hold " + ways.map { "\($0.from)>\($0.to)" }.joined(separator: " "))
        for way in ways { cluster.network.rules[way] = .hold }
    }

    private mutating func release(_ ways: [Network.Way]) {
        for way in ways where cluster.network.rules.removeValue(forKey: way) != nil {
            note("release \(way.from)>\(way.to)")
            for envelope in cluster.network.takeHeld(way) { cluster.mail.planArrival(envelope) }
        }
    }

    private mutating func restartOrCrash(_ node: Int) {
        if let stopped = down.take() {
            note("start \(stopped)")
            cluster.start(stopped)
        } else {
            note("crash \(node)")
            cluster.crash(node, losesPower: random.oneIn(2))
            down = node
        }
    }

    private mutating func submit(_ calls: [SerialHistory.Call], at node: Int) {
        guard cluster.isServing(node),
            let connection = try? test.send(SerialHistory.text(of: calls), at: node)
        else { return }
        note("\(node): \(SerialHistory.text(of: calls))")
        open.append((history.begin(calls), connection))
    }

    private mutating func wait(ms: UInt64) {
        cluster.wait(ms: ms)
        for (index, connection) in open where !connection.isBusy {
            let reply = connection.openCount == 0 ? connection.answered.last?.reply : nil
            note(
                "\(SerialHistory.text(of: history.entries[index].calls)) -> \(reply?.summary ?? "lost")"
            )
            history.end(index, reply)
        }
        open.removeAll { !$0.connection.isBusy }
    }

    private mutating func note(_ text: String) {
        log.append("\(cluster.timeNs / 1_000_000) \(text)")
    }

    /// Ends all faults, and reads the keys through every node.
    private mutating func finish() -> [String] {
        release(ways)
        if let down { restartOrCrash(down) }
        for _ in 0..<300 where !open.isEmpty || cluster.hasTransactions { wait(ms: 100) }
        wait(ms: 3000)
        var faults = open.isEmpty ? [] : ["a command has no reply"]
        let count = history.entries.count
        for node in cluster.nodes {
            submit(
                [.get(node.index % 2 == 0 && workload == .transactions ? "b" : "a")], at: node.index
            )
            wait(ms: 200)
        }
        if !history.entries[count...].allSatisfy(\.isAcknowledged) {
            faults.append("a read fails at rest")
        }
        if !history.isSerializable { faults.append("no serial order explains the replies") }
        // The ledger does not see the dots that a branch makes.
        return faults + cluster.violations
            + (workload == .transactions ? [] : cluster.ledger.takeViolations())
    }
}
