internal import MartletCommands
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// A client that makes one `Call` or pipeline at a time, and reconnects to any node.
final class SessionClient {
    private unowned let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private var connection: ClientConnection?
    private let database: Database
    /// Whether all its quorums are of primaries.
    var isOnPrimaries = false

    init(_ scene: Scene, database: Database = KeyGroup.database) {
        (self.scene, self.database) = (scene, database)
    }

    var isBusy: Bool { connection?.isBusy == true }

    var isReady: Bool { connection.map { !$0.isBroken && $0.openCount == 0 } ?? false }

    var node: Int? { connection?.node }

    /// Also in the middle of a call.
    func disconnect() { connection.take()?.close() }

    /// Returns whether it can make a call now.
    func connect(_ random: inout SeededRandom) -> Bool {
        guard connection?.isBroken ?? true else { return !isBusy }
        guard let node = cluster.members.randomElement(using: &random) else { return false }
        connect(
            to: cluster.node(for: .sessions, drawn: node.index),
            loop: Int.random(in: 0..<6, using: &random))
        return false
    }

    /// Replaces its connection, and calls `ready` if the new one works.
    func connect(to node: Int, loop: Int, ready: @escaping () -> Void = {}) {
        disconnect()
        var wanted = ConsistencyOverride()
        (wanted.quorums.r, wanted.quorums.w) = (
            .quorum, cluster.options.regions?.sessionWrites ?? .quorum
        )
        if isOnPrimaries { (wanted.quorums.pr, wanted.quorums.pw) = (.quorum, .quorum) }
        connection = cluster.connect(to: node, loop: loop, wanted, isObserved: false)
        send([["SELECT", "\(database)"]]) { [unowned self] in
            if $0 == .ok { ready() } else { disconnect() }
        }
    }

    func subscribe(
        to channel: String, by command: String = "SUBSCRIBE", confirmed: @escaping () -> Void = {},
        _ receive: @escaping (String) -> Void
    ) {
        guard connection?.onMessage == nil else { return }
        connection?.onMessage = { if let payload = $0.strings.last { receive(payload) } }
        send([[command, channel]]) { if !$0.isError { confirmed() } }
    }

    func make(_ call: Call, in group: KeyGroup, then next: @escaping () -> Void = {}) {
        group.calls.append(call)
        (call.ticks.start, call.node) = (group.tick(), node ?? 1)
        let end = { [unowned self] (reply: Reply) in
            call.end = (cluster.timeNs, reply)
            call.ticks.end = group.tick()
            call.lackedSpace = lacksSpace(sinceNs: call.startNs)
            next()
        }
        // Only the first key is declared.
        let (script, keys) = (Text.show(call.commands), ["1", call.commands[0][1]])
        switch call.form {
        case .plain: send(call.commands, end)
        case .once:
            let token = "\(group.keys[0]).\(group.calls.count)"
            let untilMs = cluster.now(connection?.node ?? 1).wallMs + 10_000
            send([["DCALL", "ONCE", token, "UNTIL", "\(untilMs)", "DO"] + call.commands[0]], end)
        case .onPrimaries:
            send([["DCALL", "PR", "QUORUM", "PW", "QUORUM", "DO"] + call.commands[0]], end)
        case .multi: send([["MULTI"]] + call.commands + [["EXEC"]], end)
        case .watch: compareAndSet(call.commands, end)
        case .script: send([["EVAL", script] + keys], end)
        case .stored:
            let sha = CommandScripts.sha(of: Array(script.utf8))
            send([["EVALSHA", sha] + keys]) { [unowned self] reply in
                guard reply.errorLine?.code == "NOSCRIPT" else { return end(reply) }
                send([["SCRIPT", "LOAD", script], ["EVALSHA", sha] + keys], end)
            }
        }
    }

    /// Sends several calls at once. All end with the last reply.
    func pipeline(_ calls: [Call], in group: KeyGroup) {
        group.calls += calls
        for (index, call) in calls.enumerated() {
            (call.ticks.start, call.node, call.predecessors) = (
                group.tick(), node ?? 1, Array(calls[..<index])
            )
        }
        let parts = calls.map { call in
            call.form == .multi
                ? [["MULTI"]] + call.commands + [["EXEC"]]
                : call.form == .script
                    ? [["EVAL", Text.show(call.commands), "1", call.commands[0][1]]] : call.commands
        }
        send(Array(parts.joined())) { [unowned self] _ in
            var count = 0
            for (call, part) in zip(calls, parts) {
                count += part.count
                call.end = connection.map { (cluster.timeNs, $0.answered[count - 1].reply) }
                call.ticks.end = group.tick()
            }
        }
    }

    /// If `EXEC` succeeds, the read and the block must have been one atomic step.
    private func compareAndSet(_ commands: [[String]], _ end: @escaping (Reply) -> Void) {
        send([["WATCH", commands[0][1]], commands[0]]) { [unowned self] value in
            guard connection?.answered.contains(where: \.reply.isError) == false else {
                return send([["UNWATCH"]]) { _ in end(.nullArray) }
            }
            send([["MULTI"]] + commands.dropFirst() + [["EXEC"]]) { reply in
                guard case .array(let replies) = reply else { return end(reply) }
                end(.array([value] + replies))
            }
        }
    }

    /// Whether a quorum has needed two nodes, and all knew that at most one had space.
    private func lacksSpace(sinceNs: UInt64) -> Bool {
        cluster.options.announcesSpace && min(cluster.options.n, cluster.options.nodes) > 1
            && !scene.losses.mayHaveSingleCopies
            && cluster.nodes.count { $0.fullSinceNs ?? .max >= sinceNs } < 2
    }

    private func send(_ commands: [[String]], _ done: @escaping (Reply) -> Void) {
        if let connection { cluster.send(commands, on: connection, done: done) }
    }
}
