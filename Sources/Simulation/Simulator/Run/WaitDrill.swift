internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Clients of all nodes block on lists in a cluster of the drill's own, while partitions move, a
/// node crashes, or nothing happens.
///
/// A push must wake them well before the poll would. If nothing happens, the oldest get the
/// elements, in order.
final class WaitDrill {
    /// One `BLPOP`, run as a session runs it.
    private final class Consumer {
        let node: Int
        let process: Process?
        let keys: [[UInt8]]
        let plan: MultiKeyPlan
        var client: BlockedClient
        var attempt: (plan: MultiKeyPlan, request: UInt64)?
        var reply: Reply?
        /// Whether it times out just as its turn comes.
        var givesUp = false

        init(node: Int, process: Process?, keys: [[UInt8]]) {
            let words = [Array("BLPOP".utf8)] + keys + [Array("0".utf8)]
            guard case .plan(let plan) = Invocation.interpret(arguments: words) else {
                fatalError("BLPOP is no plan")
            }
            (self.node, self.process, self.keys, self.plan) = (node, process, keys, plan)
            client = BlockedClient(keyCount: keys.count)
        }
    }

    private enum Disturbance: CaseIterable { case none, moves, crash }

    private static let rounds = 6
    /// How soon a push must have woken its waiters, and what a waiter that is gone may add.
    private static let wakeMsMax = 900
    private static let goneMsMax = 1100

    let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private var random: SeededRandom
    private let disturbance: Disturbance
    private let reshaping: Reshaping?
    /// By waiter number.
    private var consumers: [Consumer] = []
    private var notices: [WaitNotice] = []
    private(set) var judgedCount = 0

    init(seed: UInt64) throws {
        var random = SeededRandom(seed: seed ^ 0x7761_6974)
        var options = RaceDrill.drawOptions(seed: seed, &random)
        disturbance = Disturbance.allCases[Int.random(in: 0..<3, using: &random)]
        if disturbance == .crash { (options.nodes, options.n) = (max(options.nodes, 3), 3) }
        if random.oneIn(3) { options.mode = .available }
        scene = Scene(try Cluster(options))
        let wishes = Reshaping.Wish.allCases.filter { $0 != .lose } + [.join, .leave]
        reshaping = disturbance == .moves ? Reshaping(scene, wishes: wishes, &random) : nil
        self.random = random
        cluster.observer = { [unowned self] observation in
            if case .waitNotice(let notice) = observation { notices.append(notice) }
        }
    }

    func run() {
        // An empty cluster would change its placement at once.
        for node in cluster.members { cluster.submit("SET filler\(node.index) 1", at: node.index) }
        cluster.wait(ms: 100)
        let crashRound = disturbance == .crash ? Int.random(in: 0..<3, using: &random) : nil
        for round in 0..<Self.rounds where scene.findings.isEmpty && !cluster.isBroken {
            play(round, crashes: round == crashRound)
        }
        cluster.wait(ms: 200)
        cluster.observer = nil
        for text in cluster.violations { scene.fail(.wellFormedProtocol, text) }
        let shards = cluster.nodes.flatMap { $0.process?.shards ?? [] }
        if disturbance == .none, scene.findings.isEmpty,
            shards.contains(where: { $0.plane.hasWaiters })
        {
            scene.fail(.waitersServed, "a registration has outlived its client")
        }
    }

    private func play(_ round: Int, crashes: Bool) {
        let name = "queue\(Int.random(in: 0..<1000, using: &random)).\(round)"
        let (key, other) = (Array(name.utf8), Array("other\(round)".utf8))
        let first = consumers.count
        let isCrowd = random.oneIn(10)
        for _ in 0..<(isCrowd ? 14 : Int.random(in: 1...5, using: &random)) {
            let consumer = block(on: random.oneIn(3) ? [other, key] : [key])
            consumer.givesUp = random.oneIn(5)
            _ = advance(msMax: 5000) { !isWaiting(consumer) || consumer.client.hasWaited }
        }
        for _ in 0..<(reshaping == nil ? 0 : 80) {
            reshaping?.step()
            step(ms: 5)
        }
        if crashes, let home = cluster.replicas(of: ObjectKey(key)).first {
            cluster.crash(home, losesPower: false)
        }
        let all = Array(consumers[first...])
        let count = isCrowd ? 10 : Int.random(in: 1...4, using: &random)
        let elements = (0..<count).map { "e\($0)" }
        let push = cluster.submit("RPUSH \(name) \(elements.joined(separator: " "))", at: anyNode())
        _ = advance(msMax: 5000) { cluster.clients[push].reply != nil }
        if case .integer = cluster.clients[push].reply { check(name, elements, all) }
        for consumer in all where isWaiting(consumer) {
            carryOut(consumer.client.stop(with: .nullArray), for: consumer)
        }
        _ = advance(msMax: 5000) { !all.contains(where: isWaiting) }
    }

    private func check(_ name: String, _ elements: [String], _ all: [Consumer]) {
        let takers = all.filter { !$0.givesUp }
        // One that has failed or is gone may have taken an element with it.
        func isDone() -> Bool {
            !takers.contains(where: isWaiting)
                || takers.count { $0.reply != nil || !isPresent($0) && $0.attempt != nil }
                    >= elements.count
        }
        guard
            advance(msMax: Self.wakeMsMax, until: isDone)
                || !all.allSatisfy(isPresent) && advance(msMax: Self.goneMsMax, until: isDone)
        else {
            return scene.fail(.waitersServed, "\(name): a client still waits beside an element")
        }
        judgedCount += 1
        let expected = elements.prefix(takers.count).map { Reply.array([.bulk(name), .bulk($0)]) }
        let replies = takers.prefix(expected.count).map(\.reply)
        // A crowd is served in a batch, which has no order within itself.
        let isRight = all.count > 8 ? expected.allSatisfy(replies.contains) : replies == expected
        if disturbance == .none, !isRight {
            scene.fail(.waitersServed, "\(name): the oldest clients have not got the elements")
        }
    }

    // MARK: Consumers

    private func anyNode() -> Int {
        let nodes = cluster.members.map(\.index).filter(cluster.isServing)
        return nodes[Int.random(in: nodes.indices, using: &random)]
    }

    private func isPresent(_ consumer: Consumer) -> Bool {
        cluster[consumer.node].process === consumer.process && cluster.isServing(consumer.node)
    }

    private func isWaiting(_ consumer: Consumer) -> Bool {
        consumer.reply == nil && isPresent(consumer)
    }

    private func block(on keys: [[UInt8]]) -> Consumer {
        let node = anyNode()
        let consumer = Consumer(node: node, process: cluster[node].process, keys: keys)
        consumers.append(consumer)
        for key in keys { tell(.join(.list), key, of: consumer) }
        return consumer
    }

    private func tell(_ step: WaitRequest.Step, _ key: [UInt8], of consumer: Consumer) {
        guard let waiter = consumers.lastIndex(where: { $0 === consumer }) else {
            fatalError("an unknown consumer")
        }
        let request = WaitRequest(step, waiter: UInt64(waiter), key: ObjectKey(key))
        let shard = cluster.sharding(of: consumer.node).shard(of: request.key.position)
        cluster.post(.waitRequested(request), to: consumer.node, shard: shard)
    }

    /// Lets time pass; returns whether the condition came true.
    private func advance(msMax: Int, until condition: () -> Bool) -> Bool {
        for _ in 0..<msMax / 2 where !condition() { step(ms: 2) }
        return condition()
    }

    private func step(ms: UInt64) {
        cluster.wait(ms: ms)
        for notice in exchange(&notices, with: []) {
            let consumer = consumers[Int(notice.waiter)]
            guard isWaiting(consumer), let key = consumer.keys.firstIndex(of: notice.key.bytes)
            else { continue }
            let actions =
                switch notice.kind {
                case .joined(let mayTry): consumer.client.noteJoined(key, mayTry: mayTry)
                case .turn where consumer.givesUp: consumer.client.stop(with: .nullArray)
                case .turn: consumer.client.noteTurn(key)
                }
            carryOut(actions, for: consumer)
        }
        for consumer in consumers where isWaiting(consumer) {
            guard let (plan, request) = consumer.attempt, let reply = cluster.clients[request].reply
            else { continue }
            advance(plan, [reply], for: consumer)
        }
    }

    private func carryOut(_ actions: [BlockedClient.Action], for consumer: Consumer) {
        for action in actions {
            switch action {
            case .attempt(let keys, let isRetry):
                let keys = keys.map { consumer.keys[$0] }
                advance(consumer.plan.attempt(on: keys, isRetry: isRetry), [], for: consumer)
            case .pass(let key): tell(.pass, consumer.keys[key], of: consumer)
            case .finish(let reply):
                consumer.reply = reply
                for key in consumer.keys { tell(.leave, key, of: consumer) }
            }
        }
    }

    private func advance(_ plan: MultiKeyPlan, _ replies: [Reply], for consumer: Consumer) {
        var plan = plan
        consumer.attempt = nil
        switch plan.advance(replies: replies) {
        case .requests(let requests):
            consumer.attempt = (plan, cluster.submit(requests[0].arguments, at: consumer.node))
        case .finished(let reply): carryOut(consumer.client.finishAttempt(reply), for: consumer)
        case .later: fatalError("a pop does not yield")
        }
    }
}
