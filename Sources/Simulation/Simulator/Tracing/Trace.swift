internal import MartletConsensus
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement

/// What happened since it was last taken.
struct Trace {
    /// What a test wants to see of it; replies are always shown.
    struct Topics: OptionSet {
        let rawValue: Int

        /// What nodes say to each other about keys.
        static let messages = Topics(rawValue: 1)
        /// Topologies, and what control planes say.
        static let control = Topics(rawValue: 2)
        static let storage = Topics(rawValue: 4)
        /// What becomes of hints.
        static let hints = Topics(rawValue: 128)
        /// What clients are answered.
        static let replies = Topics(rawValue: 8)
        /// What failure detectors say of nodes.
        static let detector = Topics(rawValue: 16)
        /// What is done to nodes and to the ways between them.
        static let faults = Topics(rawValue: 32)
        /// What the members' logs say to each other, heartbeats included.
        static let consensus = Topics(rawValue: 64)
        static let everything: Topics = [
            .messages, .control, .storage, .hints, .replies, .detector, .faults,
        ]

        init(rawValue: Int) { self.rawValue = rawValue }
    }

    /// One thing that happened: when, to whom, and what.
    struct Event {
        var timeNs: UInt64
        /// `A`, or `A → B`.
        var who: String
        var what: String
    }

    var topics: Topics = []
    var names = ActorNames()
    var timeNs: UInt64 = 0
    private var events: [Event] = []
    /// Kept whatever the topics are.
    private(set) var faults: [Event] = []
    /// Older events are forgotten past this.
    var eventsMax = Int.max
    /// The key that each request under way is about, since answers do not name it.
    private var keys: [UInt64: [UInt8]] = [:]

    mutating func take() -> [String] { takeEvents().map { "\($0.who): \($0.what)" } }

    mutating func takeEvents() -> [Event] {
        defer { events = [] }
        return events.suffix(eventsMax)
    }

    mutating func note(
        _ topic: Topics, _ who: @autoclosure () -> String, _ what: @autoclosure () -> String
    ) {
        if topic == .faults { faults.append(Event(timeNs: timeNs, who: who(), what: what())) }
        if topics.contains(topic) { append(who(), what()) }
    }

    private mutating func append(_ who: String, _ what: String) {
        // Twice the bound, so that dropping the older half costs little an event.
        if events.count / 2 >= eventsMax { events.removeFirst(events.count - eventsMax) }
        events.append(Event(timeNs: timeNs, who: who, what: what))
    }

    mutating func note(_ message: PeerMessage, from: Int, to: Int) {
        guard !topics.isEmpty else { return }
        let topic: Topics
        if case .control(let bytes) = message {
            topic = ControlMessage.isConsensus(bytes) ? .consensus : .control
        } else {
            topic = .messages
        }
        guard topics.contains(topic) else { return }
        let text = text(message)
        append("\(Machine.name(from)) → \(Machine.name(to))", text)
    }

    private mutating func text(_ message: PeerMessage) -> String {
        switch message {
        case .write(let id, let key, let wantsDurability, let record, _, _, _, _, _):
            keys[id] = key.bytes
            let object = names.text(record: record, key: key.bytes)
            let repair = MaintenanceStatus.isRepair(write: id) ? "repair" : "write"
            return "\(repair) \(Text.show(key.bytes)) = \(object)"
                + (wantsDurability ? ", durably" : "")
        case .check(let id, let key, _, _, _):
            keys[id] = key.bytes
            return "check \(Text.show(key.bytes))"
        case .lock(let id, let key, let mode, _, _):
            keys[id] = key.bytes
            return "lock \(Text.show(key.bytes))"

                + (mode.claim.map { ", for transaction \($0.id.serial)" } ?? "")
        case .propose(let id, let key, let write):
            keys[id] = key.bytes
            let object = names.text(record: write.record, key: key.bytes)
            return
                (write.prepare == nil ? "propose" : "prepare")
                + " \(Text.show(key.bytes)) = \(object)"
                + (write.isResent ? ", again" : "")
                + (write.terms.map { " at \($0.ballot.text)" } ?? "")
        case .inquiry(_, let key): return "inquiry about \(Text.show(key.bytes))"
        case .chosen(let key, let ballot): return "chosen \(Text.show(key.bytes)) at \(ballot.text)"
        case .outbid(_, let ballot): return "outbid by \(ballot.text)"
        case .shown(_, let shown):
            return (shown.record == nil ? "same" : "differs")
                + (shown.raised.isZero ? "" : ", raised to \(shown.raised.text)")
                + (shown.intent.map { ", intent at \($0.ballot.text)" } ?? "")
        case .probe(_, let key): return "probe \(Text.show(key.bytes))"
        case .cellsWanted(let id, let key, _):
            keys[id] = key.bytes
            return "cells of \(Text.show(key.bytes))?"
        case .intent(let id, let key, _, _, _):
            return "\(id == 0 ? "withdraw" : "intent") \(Text.show(key.bytes))"
        case .batch, .batchServed: return "batch"
        case .unlock(_, let key): return "unlock \(Text.show(key.bytes))"
        case .log(let message): return message.text
        case .bound: return "size bound"
        case .wait(let message):
            return "\(message.step) \(Text.show(message.key.bytes)), waiter \(message.waiter)"
        case .hint(let id, let target, let key, let wantsDurability, let record):
            keys[id] = key.bytes
            let object = names.text(record: record, key: key.bytes)
            return
                "hint for \(Machine.name(Int(target.rawValue))): "
                + "\(Text.show(key.bytes)) = \(object)"
                + (wantsDurability ? ", durably" : "")
        case .handoff(_, let entries):
            let objects = entries.map { entry in
                let key = entry.key.bytes
                return "\(Text.show(key)) = \(names.text(record: entry.record, key: key))"
            }
            return "handoff " + objects.joined(separator: ", ")
        case .handedOver(_, _, let refused):
            let reasons = refused.map { ", refused \($0.index): \($0.reason)" }
            return "handed over" + reasons.joined()
        case .forward(_, let consistency, let arguments):
            let words = arguments.map { Text.show($0) }.joined(separator: " ")
            return "forward \(words), \(consistency.timeoutMs) ms left"
        case .wrote(_, let isDurable): return isDurable ? "wrote, durable" : "wrote"
        case .wroteBeside(let id, let isDurable, let wasKnown, let record):
            let text = names.text(record: record, key: keys[id] ?? [])
            return
                "wrote\(isDurable ? ", durable" : ""), beside\(wasKnown ? ", known" : ""): \(text)"
        case .same: return "same"
        case .differs(let id, let record):
            guard !record.isEmpty else { return "differs: nothing" }
            return "differs: \(names.text(record: record, key: keys[id] ?? []))"
        case .forwarded(_, let reply): return "forwarded \(Text.show(reply.dropLast(2)))"
        case .refused(_, let refusal): return "refused, \(refusal)"
        case .control(let bytes): return Self.text(control: bytes)
        case .execute(_, let words):
            return "execute " + words.prefix(2).map { Text.show($0) }.joined(separator: " ")
        case .executed(_, let reply): return "executed \(Text.show(Array(reply.prefix(80))))"
        default: return "\(message)".replacing(/Martlet\w+\./, with: "")
        }
    }

    private static func text(control bytes: [UInt8]) -> String {
        do {
            switch try ControlMessage(decoding: bytes) {
            case .joinRequest: return "join request"
            case .propose(_, .join): return "propose a join"
            case .propose(_, .setKeyspace(let prefix, let quorums, let n, let mode, _, let scope)):
                let replicas =
                    (n.map { " n \($0.number ?? 0)" } ?? "")
                    + (mode.map { " \($0.mode?.rawValue ?? "default")" } ?? "")
                    + (scope.map { " scope \($0.scope?.name ?? "default")" } ?? "")
                return "propose keyspace \(Text.show(prefix)): \(quorums)\(replicas)"
            case .propose(_, .unsetKeyspace(let prefix)):
                return "propose no keyspace \(Text.show(prefix))"
            case .propose(_, let change): return "propose \(change)"
            case .accepted(_, let topology): return "accepted, epoch \(topology.epoch)"
            case .refused(_, let reason, _): return "refused: \(reason)"
            case .prepare(let preparation): return "prepare epoch \(preparation.epoch)"
            case .prepared(_, let isEmpty): return isEmpty ? "prepared" : "not empty"
            case .release: return "release"
            case .topology(let topology): return "topology, epoch \(topology.epoch)"
            case .adopted(let epoch): return "adopted epoch \(epoch)"
            case .fetch: return "fetch"
            case .levelRequest(let request): return "announce, at directory level \(request.level)"
            case .announcement(_, let build):
                return "levels \(build.levels), directory level \(build.directoryLevel)"
            case .inquiry: return "move progress request"
            case .obstacles(let obstacles): return "\(obstacles.count) obstacles to the plan"
            case .progress(let progress):
                return "settled in epoch \(progress.settledEpoch), verified \(progress.verified)"
            case .statistics: return "statistics"
            case .detector(let message): return "\(message.body)"
            case .consensus(let message): return text(message)
            case .survey(_, let lost): return "recovery survey without \(lost)"
            case .surveyed(_, let survey):
                return survey.obstacle.isEmpty
                    ? "last entry \(text(survey.last))" : "refused: \(survey.obstacle)"
            case .clock(let message): return "cluster clock at \(message.commonMs)"
            case .addresses(let notices):
                return "addresses "
                    + notices.map { "\($0.node) at \($0.addresses.peer)" }.joined(separator: ", ")
            }
        } catch {
            return "undecodable: \(error)"
        }
    }

    private static func text(_ message: RaftMessage) -> String {
        let what =
            switch message.kind {
            case .voteRequest(let last, let election):
                "RequestVote (\(election)), last entry \(text(last))"
            case .vote(let isGranted, let election):
                "vote \(isGranted ? "granted" : "denied") (\(election))"
            case .append(let previous, let commitIndex, let entries):
                "AppendEntries after \(text(previous)), committed \(commitIndex)"
                    + entries.map { ", \(text($0))" }.joined()
            case .appended(let matchIndex): "appended up to \(matchIndex)"
            case .positionRequest: "last entry request"
            case .position(let testimony, _): "\(testimony)"
            case .mismatched(let previousIndex, let hint):
                "log mismatch at \(previousIndex), retry from \(hint)"
            case .chunk(let position, let size, let offset, let part):
                "snapshot \(text(position)), \(part.count) bytes at \(offset) of \(size)"
            case .chunkTaken(let index, let offset): "snapshot \(index) up to \(offset)"
            case .takeOver: "TimeoutNow"
            }
        return "term \(message.term): \(what)"
    }

    private static func text(_ position: LogPosition) -> String {
        "\(position.index) of term \(position.term)"
    }

    private static func text(_ entry: RaftEntry) -> String {
        var what = text(entry.position)
        if let command = entry.payload.command { what += " with \(command.count) bytes" }
        if let electorate = entry.payload.electorate {
            what += " with voters \(electorate.voters), learners \(electorate.learners)"
        }
        return what
    }
}

extension Ballot {
    fileprivate var text: String { "\(counter).\(node.rawValue)" }
}
