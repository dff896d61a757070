import MartletCausality
import MartletEssentials
import MartletObjects

/// Three replicas of a key, and the commands that they have run at feature level 5.
struct History {
    struct Event {
        let command: Command
        let index: Int
        let dot: Dot
        let nowMs: UInt64
        /// What its replica had seen, and shown.
        let past: CausalContext
        let before: Shown?

        var element: String { command.element(at: index) }

        func hasSeen(_ other: Event) -> Bool { past.contains(other.dot) }

        /// Of the TTL that it has set.
        var deadlineMs: UInt64? {
            switch command {
            case .setIfAbsent(let ttl?), .expire(let ttl?), .expireField(let ttl?): nowMs + ttl
            default: nil
            }
        }
    }

    private(set) var replicas = [Object](repeating: Object(), count: 3)
    private(set) var events: [Event] = []
    var nowMs: UInt64 = 1
    /// How far timestamps are ahead of the clock, as after a flush.
    var leadMs: UInt64 = 0

    var merged: Object { replicas[0].merging(replicas[1]).merging(replicas[2]) }

    /// Runs a command at a replica. Returns false if it writes nothing.
    @discardableResult
    mutating func run(_ command: Command, at replica: Int) -> Bool {
        let (object, index) = (replicas[replica], events.count)
        let before = Shown(object, nowMs: nowMs)
        guard let after = command.result(on: before, index: index, nowMs: nowMs) else {
            return false
        }
        let actor = Actor(node: NodeNumber(rawValue: UInt16(replica + 1)), epochMs: 7)
        let dot = Dot(actor: actor, counter: object.context.highestCounter(of: actor) + 1)
        replicas[replica].write(
            command.mutation(leaving: after, on: object, index: index, nowMs: nowMs), dot: dot,
            stamp: Timestamp(rawValue: Timestamp(wallMs: nowMs + leadMs).rawValue + UInt64(index)),
            nowMs: nowMs, rules: .level5(mayRace: true))
        events.append(
            Event(
                command: command, index: index, dot: dot, nowMs: nowMs, past: object.context,
                before: before))
        return true
    }

    mutating func merge(_ sender: Int, into receiver: Int) {
        replicas[receiver] = replicas[receiver].merging(replicas[sender])
    }

    mutating func synchronize() { replicas = [Object](repeating: merged, count: 3) }

    /// Visits this history and all that add up to `depth` commands. Before each command the clock
    /// may advance, and its replica merges any of the others.
    ///
    /// - Parameter used: how many replicas have run a command. The others are interchangeable.
    func forEachContinuation(
        by commands: [Command], depth: Int, used: Int, _ visit: (History) throws -> Void
    ) rethrows {
        try visit(self)
        guard depth > 0 else { return }
        let isTimed = events.contains { $0.deadlineMs ?? 0 > nowMs }
        for ms in isTimed ? [nowMs, nowMs + 1] : [nowMs] {
            for replica in 0..<min(used + 1, 3) {
                var states = [replicas[replica]]
                for other in replicas {
                    for state in states.map({ $0.merging(other) }) where !states.contains(state) {
                        states.append(state)
                    }
                }
                for state in states {
                    for command in commands {
                        var next = self
                        (next.nowMs, next.replicas[replica]) = (ms, state)
                        guard next.run(command, at: replica) else { continue }
                        try next.forEachContinuation(
                            by: commands, depth: depth - 1, used: max(used, replica + 1), visit)
                    }
                }
            }
        }
    }
}

extension History: CustomStringConvertible {
    var description: String {
        events.map { event in
            let seen = events.filter(event.hasSeen).map(\.index)
            return "\(event.index): \(event.command) at node \(event.dot.actor.node), "
                + "\(event.nowMs) ms, after \(seen)"
        }.joined(separator: "\n")
    }
}

extension Object {
    func merging(_ other: Object) -> Object {
        var result = self
        _ = result.merge(other)
        return result
    }
}
