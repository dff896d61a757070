internal import MartletCommands
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletHistories
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP

/// Clients of all nodes race on a few keys in `ordered` mode, in a healthy cluster of the drill's
/// own. In most drills partitions move meanwhile, and in half of them the clocks differ.
///
/// Each key's history must be linearizable, and no lock may time out.
final class RaceDrill {
    /// A command as the model sees it.
    private struct Call {
        let number: UInt64
        let key: Int
        let words: [String]
        /// Part of a transaction, which succeeds only if the key still has this value.
        var expected: String??
        var isInTransaction = false
    }

    private enum Client {
        case idle
        case waiting(UInt64)
        /// `WATCH`, and then the `GET` that follows it.
        case watching(UInt64, key: Int)
        case reading(UInt64, key: Int, version: Int64)
    }

    /// The first two are in one slot, for transactions.
    private static let keyNames = ["{%}a", "{%}b", "%"]
    private static let steps = 400

    let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private var random: SeededRandom
    private let keys: [[UInt8]]
    private let menu: [String]
    private let reshaping: Reshaping?
    private var clients: [Client]
    private var calls: [Call] = []
    /// By request number. Looked up and never iterated.
    private var endsNs: [UInt64: UInt64] = [:]
    private var serial = 0
    /// The commands whose histories were found linearizable.
    private(set) var judgedCount = 0

    init(seed: UInt64) throws {
        var random = SeededRandom(seed: seed ^ 0x7261_6365)
        scene = Scene(try Cluster(Self.drawOptions(seed: seed, &random)))
        let tag = Int.random(in: 0..<1000, using: &random)
        keys = Self.keyNames.map { Array($0.replacing("%", with: "\(tag)").utf8) }
        let groups = Self.groups.filter { _ in random.oneIn(2) }
        // Plain SETs race without locks only while nobody takes any.
        menu = groups.isEmpty || random.oneIn(5) ? ["SET #", "GET"] : groups.flatMap(\.self)
        clients = Array(repeating: .idle, count: Int.random(in: 3...8, using: &random))
        let wishes = Reshaping.Wish.allCases.filter { $0 != .lose } + [.join, .leave]
        reshaping = random.oneIn(4) ? nil : Reshaping(scene, wishes: wishes, &random)
        self.random = random
        cluster.observer = { [unowned self] observation in
            if case .answered(let number, _) = observation { endsNs[number] = cluster.timeNs }
        }
    }

    /// Commands that meet in one drill. `#` stands for a new number, and `?` for one of a few.
    private static let groups = [
        ["SET #", "SET #", "GET", "GET", "INCRBY #"],
        ["SET # NX", "SET # XX", "DEL", "GETDEL", "GETSET #", "EXISTS", "GET"],
        ["SET # EX 9000", "SET #", "EXPIRE 9000", "PERSIST", "PTTL"],
        ["APPEND ?", "INCRBY ?", "SET #", "GET"],
        ["RPUSH #", "LPOP", "LLEN", "DEL"],
        ["SADD ?", "SREM ?", "SCARD", "DEL"],
        ["WATCH", "WATCH", "GET", "SET #"],
    ]

    static func drawOptions(seed: UInt64, _ random: inout SeededRandom) -> ClusterOptions {
        func draw<Value>(_ values: Value...) -> Value {
            values[Int.random(in: values.indices, using: &random)]
        }
        var options = ClusterOptions(seed: seed, hasDetectors: true, comparesTrees: true)
        options.featureLevel = .highest
        (options.nodes, options.n) = (draw(2, 3, 3, 3, 4, 5, 6), draw(1, 2, 3, 3, 3, 3, 5))
        options.shards = draw(1, 1, 2)
        options.acknowledgesDurable = draw(true, true, false)
        options.cacheBytesMax = draw(800, 1 << 20)
        options.purgeRestMs = draw(300, 60_000)
        options.control.settleNs = 0
        options.weather = Weather(
            messageMs: draw(1, 3, 10), passMs: draw(0, 1, 3), loadMs: draw(0, 3),
            syncMs: draw(0, 3, 20), keepsOrder: true)
        var quorums = Quorums()
        (quorums.r, quorums.w) = (.quorum, .quorum)
        options.consistency = Consistency(r: 1, w: 1, timeoutMs: 4000).replaced(by: quorums)
        return options
    }

    func run() {
        if random.oneIn(2) {
            for node in cluster.nodes { node.skewMs = Int64.random(in: -500...500, using: &random) }
        }
        // An empty cluster would change its placement at once.
        for node in cluster.members { cluster.submit("SET filler\(node.index) 1", at: node.index) }
        cluster.wait(ms: 100)
        let stepMs = UInt64(cluster.options.weather.messageMs)
        for _ in 0..<Self.steps where !cluster.isBroken {
            for index in clients.indices { step(index) }
            reshaping?.step()
            cluster.wait(ms: UInt64.random(in: 0...stepMs + 1, using: &random))
        }
        cluster.wait(ms: 500)
        cluster.observer = nil
        for text in cluster.violations { scene.fail(.wellFormedProtocol, text) }
        for key in keys.indices { check(key) }
        let shards = cluster.nodes.flatMap { $0.process?.shards ?? [] }
        if (cluster.pastCounters + shards.map(\.plane.counters)).contains(where: {
            $0.lockTimeouts > 0
        }) {
            scene.fail(.locksInTime, "a lock has timed out in a healthy cluster")
        }
    }

    // MARK: Clients

    private func step(_ index: Int) {
        switch clients[index] {
        case .idle: begin(index)
        case .waiting(let number): if isOver(number) { clients[index] = .idle }
        case .watching(let number, let key):
            guard isOver(number) else { return }
            clients[index] = .idle
            guard case .integer(let version) = cluster.clients[number].reply else { return }
            clients[index] = .reading(call(["GET"], on: key), key: key, version: version)
        case .reading(let number, let key, let version):
            guard isOver(number) else { return }
            clients[index] =
                switch cluster.clients[number].reply {
                case .null: .waiting(execute(key, version: version, expected: nil))
                case .bulk(let bytes):
                    .waiting(
                        execute(
                            key, version: version, expected: String(decoding: bytes, as: UTF8.self))
                    )
                default: .idle
                }
        }
    }

    private func isOver(_ number: UInt64) -> Bool {
        cluster.clients[number].reply != nil || cluster.clients[number].isLost
    }

    private func begin(_ index: Int) {
        let command = menu[Int.random(in: menu.indices, using: &random)]
        let key = Int.random(in: 0..<(random.oneIn(2) ? 1 : keys.count), using: &random)
        guard command != "WATCH" else {
            clients[index] = .watching(submit(.version, on: key), key: key)
            return
        }
        let words = command.split(separator: " ").map { word in
            word == "#"
                ? newNumber()
                : word == "?" ? "\(Int.random(in: 1...3, using: &random))" : String(word)
        }
        clients[index] = .waiting(call(words, on: key))
    }

    private func newNumber() -> String {
        serial += 1
        return "\(serial * 1009)"
    }

    private func call(_ words: [String], on key: Int) -> UInt64 {
        let operation = Operation(words[0], arguments: words.dropFirst().map { Array($0.utf8) })
        let number = submit(operation, on: key)
        calls.append(Call(number: number, key: key, words: words))
        return number
    }

    /// Replaces the watched key's value. Some transactions also write the other key of the slot.
    private func execute(_ key: Int, version: Int64, expected: String?) -> UInt64 {
        var writes = [(key: key, words: ["SET", newNumber()])]
        if key < 2, random.oneIn(2) { writes.append((1 - key, ["INCRBY", "1"])) }
        let commands = writes.map { key, words in
            SlotTransaction.Command(
                words: [Array(words[0].utf8), keys[key], Array(words[1].utf8)], quorums: Quorums())
        }
        let watch = SlotTransaction.Watch(key: keys[key], version: version)
        let number = submit(
            .transaction(SlotTransaction(watches: [watch], commands: commands)), on: key)
        for write in writes {
            calls.append(
                Call(
                    number: number, key: write.key, words: write.words,
                    expected: write.key == key ? .some(expected) : nil, isInTransaction: true))
        }
        return number
    }

    private func submit(_ operation: Operation, on key: Int) -> UInt64 {
        let nodes = cluster.members.map(\.index).filter(cluster.isServing)
        let node = nodes[Int.random(in: nodes.indices, using: &random)]
        return cluster.submit(KeyRequest(key: keys[key], operation: operation).arguments, at: node)
    }

    // MARK: Checking

    private func check(_ key: Int) {
        let judged = calls.filter { $0.key == key }.compactMap { call in
            operation(of: call).map { (call: call, operation: $0) }
        }
        switch Linearizability(judged.map(\.operation)).check(from: RaceModel()) {
        case .linearizable: judgedCount += judged.count
        case .undecided: break
        case .impossible(let index):
            let (call, name) = (judged[index].call, Text.show(keys[key]))
            let request = cluster.clients[call.number]
            let reply = request.reply.map { "\($0)" } ?? "never"
            scene.fail(
                .linearizable,
                "\(name): no order explains \(call.words.joined(separator: " ")) at "
                    + "\(request.atNs / 1000) µs, answered \(reply)"
            )
        }
    }

    /// Nil if the command has certainly had no effect.
    private func operation(of call: Call) -> Linearizability<RaceModel>.Operation? {
        let request = cluster.clients[call.number]
        var reply = request.reply
        if call.isInTransaction {
            if reply == .nullArray { return nil }
            if case .array(let parts) = reply {
                reply = call.expected == nil ? parts.last : parts.first
            }
        }
        guard let reply = RaceModel.comparable(reply, of: call.words[0]) else { return nil }
        return .init(startNs: request.atNs, endNs: reply == nil ? nil : endsNs[call.number]) {
            state in
            guard call.expected.map({ $0 == state.string }) ?? true else { return nil }
            var state = state
            let modelled = state.run(call.words)
            return reply == nil || reply == modelled ? state : nil
        }
    }
}
