import MartletRESP

@testable import MartletClient

/// A switchboard in virtual time, with nodes that do as the test says.
struct Stage {
    static let ms: UInt64 = 1_000_000

    private(set) var switchboard: Switchboard
    private(set) var nowNs: UInt64 = 1_000_000_000
    private var calls: UInt64 = 0
    private var greeted: Set<ConnectionID> = []

    /// Connections by where they lead, the newest last.
    private(set) var dialled: [(connection: ConnectionID, endpoint: Endpoint)] = []
    /// Commands that were sent and not answered yet, in their order.
    private(set) var sent: [(connection: ConnectionID, words: [String])] = []
    private(set) var answers: [CallID: Result<MartletRESP.Reply, ClientError>] = [:]
    private(set) var events: [ClientEvent] = []
    private(set) var hasStopped = false
    /// How often the switchboard wanted to be woken.
    private(set) var wakes = 0
    /// Writes that some node got after another one may have carried them out.
    private(set) var repeatedWrites: [[String]] = []
    /// Writes that were sent and not refused.
    private var writes: Set<[String]> = []
    /// Broken promises of the switchboard.
    private(set) var faults: [String] = []

    init(
        _ seeds: [Int], balancing: Balancing = .roundRobin, seed: UInt64 = 1, callsMax: Int = 1000,
        connectionsPerNode: Int = 1, _ change: (inout Switchboard.Settings) -> Void = { _ in }
    ) {
        var pool = Pool.Settings(seeds: seeds.map(Cluster.node))
        pool.connectionsPerNode = connectionsPerNode
        pool.greeting = [Command.encode([Array("HELLO".utf8), Array("3".utf8)])]
        pool.balancing = balancing
        pool.seed = seed
        var settings = Switchboard.Settings(pool: pool, callsMax: callsMax)
        change(&settings)
        switchboard = Switchboard(settings)
        apply(.woken)
    }

    /// One that is connected to these nodes, which share all slots.
    static func ready(
        _ nodes: [Int], balancing: Balancing = .roundRobin,
        _ change: (inout Switchboard.Settings) -> Void = { _ in }
    ) -> Stage {
        var stage = Stage(nodes, balancing: balancing, change)
        for node in nodes { stage.greet(node) }
        stage.tellSlots(Cluster.shared(by: nodes))
        return stage
    }

    // MARK: Events

    mutating func apply(_ event: Switchboard.Event) {
        switchboard.apply(event, nowNs: nowNs)
        var effects: [Switchboard.Effect] = []
        switchboard.takeEffects { effects.append($0) }
        for effect in effects { carryOut(effect) }
    }

    private mutating func carryOut(_ effect: Switchboard.Effect) {
        if hasStopped, case .answer = effect {} else if hasStopped { faults.append("\(effect)") }
        switch effect {
        case .dial(let connection, let endpoint, _): dialled.append((connection, endpoint))
        case .send(let connection, let bytes):
            if !isOpen(connection) { faults.append("sent to nobody") }
            for words in Command.read(bytes) {
                sent.append((connection, words))
                let isWrite = words[0].hasPrefix("WRITE")
                if isWrite, !writes.insert(words).inserted { repeatedWrites.append(words) }
            }
        case .hangUp(let connection): forget(connection)
        case .answer(let id, let result):
            if answers.updateValue(result, forKey: id) != nil { faults.append("answered twice") }
        case .publish: break
        case .tell(let event): events.append(event)
        case .stop: hasStopped = true
        }
    }

    private mutating func forget(_ connection: ConnectionID) {
        if !isOpen(connection) { faults.append("hung up twice") }
        dialled.removeAll { $0.connection == connection }
        sent.removeAll { $0.connection == connection }
    }

    private func isOpen(_ connection: ConnectionID) -> Bool {
        dialled.contains { $0.connection == connection }
    }

    /// Lets time pass, and wakes the switchboard whenever it asked for that.
    mutating func pass(ms: UInt64) {
        let endNs = nowNs + ms * Self.ms
        while switchboard.wakeNs <= endNs {
            if switchboard.wakeNs <= nowNs { faults.append("woken for nothing") }
            nowNs = max(nowNs + 1, switchboard.wakeNs)
            wakes += 1
            apply(.woken)
        }
        nowNs = max(nowNs, endNs)
    }

    // MARK: Callers

    mutating func call(_ words: String..., isRead: Bool = false, timeoutMs: UInt64 = 5000) -> CallID
    {
        let command = Command(
            words.map { Array($0.utf8) }, key: words.count > 1 ? Array(words[1].utf8) : nil,
            isRead: isRead)
        return call(command, timeoutMs: timeoutMs)
    }

    mutating func call(_ command: Command, timeoutMs: UInt64 = 5000) -> CallID {
        calls += 1
        let id = CallID(rawValue: calls)
        apply(.called(id, command, deadlineNs: nowNs + timeoutMs * Self.ms))
        return id
    }

    func error(_ id: CallID) -> ClientError? {
        if case .failure(let error) = answers[id] { error } else { nil }
    }

    // MARK: Nodes

    func connection(to node: Int) -> ConnectionID? {
        dialled.last { $0.endpoint == Cluster.node(node) }?.connection
    }

    /// Commands that a node has not answered yet, but for those of the client itself.
    func commands(at node: Int) -> [String] {
        sent.filter { $0.connection == connection(to: node) && $0.words[0] != "CLUSTER" }
            .map { $0.words.joined(separator: " ") }
    }

    /// Nodes that have something to do.
    func busy(_ nodes: [Int]) -> [Int] { nodes.filter { !commands(at: $0).isEmpty } }

    mutating func greet(_ node: Int) {
        if let connection = connection(to: node) { greet(connection) }
    }

    /// Accepts all connections that are not accepted yet.
    mutating func greetAll() {
        for (connection, _) in dialled where !greeted.contains(connection) { greet(connection) }
    }

    /// The connection that has the oldest unanswered command of this name.
    func connection(of name: String) -> ConnectionID? {
        sent.first { $0.words[0] == name }?.connection
    }

    /// For each unanswered command of this name, its node.
    func nodes(of name: String) -> [Endpoint] {
        sent.filter { $0.words[0] == name }.compactMap { command in
            dialled.first { $0.connection == command.connection }?.endpoint
        }
    }

    /// Answers the oldest command of this name, and refuses those before it on its connection.
    mutating func answer(_ name: String, _ reply: MartletRESP.Reply) {
        guard let connection = connection(of: name) else { return }
        while let next = sent.first(where: { $0.connection == connection }), next.words[0] != name {
            answer(connection, .error("ERR not now"))
        }
        answer(connection, reply)
    }

    mutating func greet(_ connection: ConnectionID) {
        greeted.insert(connection)
        apply(.connected(connection))
        answer(connection, .map([.bulk("proto"), .integer(3)]))
    }

    /// Answers the oldest command at `node`, and refuses questions for the slots that are older.
    mutating func reply(from node: Int, _ reply: MartletRESP.Reply) {
        guard let connection = connection(to: node) else { return }
        while sent.first(where: { $0.connection == connection })?.words[0] == "CLUSTER" {
            answer(connection, .error("ERR not now"))
        }
        answer(connection, reply)
    }

    private mutating func answer(_ connection: ConnectionID, _ reply: MartletRESP.Reply) {
        guard let place = sent.firstIndex(where: { $0.connection == connection }) else { return }
        sent.remove(at: place)
        var bytes: [UInt8] = []
        ReplyEncoder(version: .three).encode(reply, into: &bytes)
        apply(.received(connection, bytes))
    }

    /// Refuses the oldest command at `node`: it was not carried out.
    mutating func refuse(from node: Int, _ text: String) {
        guard let connection = connection(to: node),
            let words = sent.first(where: { $0.connection == connection })?.words
        else { return }
        writes.remove(words)
        answer(connection, .error(text))
    }

    /// Answers whoever was asked for the slots.
    mutating func tellSlots(_ reply: MartletRESP.Reply) {
        let asked = sent.first { $0.words == ["CLUSTER", "SLOTS"] }
        if let asked { answer(asked.connection, reply) }
    }

    mutating func lose(_ node: Int) {
        guard let connection = connection(to: node) else { return }
        apply(.lost(connection, "connection refused"))
    }
}
