internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords
internal import MartletReplication

/// The forwarded commands whose proposals this replica has accepted, and those that it has promised
/// not to accept.
///
/// Both are in memory and bounded. Each remembers up to when it has forgotten, and a command that
/// was forwarded before then gets neither a promise nor an acceptance.
struct Receipts: Sendable {
    private struct Name: Hashable {
        let position: Position
        let origin: NodeNumber
        let id: UInt64

        init(_ ticket: Ticket, _ key: ObjectKey) {
            (position, origin, id) = (key.position, ticket.origin, ticket.id)
        }
    }

    private struct Entry {
        let name: Name
        let atNs: UInt64
        let dot: ProposalDot
        let reply: [UInt8]
    }

    /// What one coordinator has proposed, oldest first. A silent one adds nothing, so its last
    /// receipts stay.
    private struct Log {
        var entries: [Entry] = []
        var bytes = 0
        var forgottenNs: UInt64 = 0

        mutating func removeFirst(_ count: Int) {
            guard count > 0 else { return }
            forgottenNs = entries[count - 1].atNs
            bytes -= entries.prefix(count).reduce(0) { $0 + $1.reply.count }
            entries.removeFirst(count)
        }
    }

    /// For each coordinator, and of all fences.
    private static let (countMax, bytesMax) = (1 << 14, 32 << 20)
    /// Several times the usual timeout.
    private static let keptNs: UInt64 = 10_000_000_000

    /// By node number.
    private var logs: [Log] = []
    /// When each was made. Looked up and never iterated.
    private var fences: [Name: UInt64] = [:]
    private var lastFenceNs: UInt64 = 0
    private var fencesForgottenNs: UInt64 = 0

    mutating func add(
        _ write: ProposedWrite, of key: ObjectKey, from coordinator: NodeNumber, _ now: Now
    ) {
        if injected(.keepsNoReceipts) { return }
        guard let dot = (try? Object(headOfSent: write.record))?.latestDot(of: coordinator) else {
            return
        }
        let index = Int(coordinator.rawValue)
        while logs.count <= index { logs.append(Log()) }
        for receipt in write.receipts {
            logs[index].bytes += receipt.reply.count
            logs[index].entries.append(
                Entry(
                    name: Name(receipt.ticket, key), atNs: now.monotonicNs,
                    dot: ProposalDot(epochMs: dot.actor.epochMs, counter: dot.counter),
                    reply: receipt.reply))
        }
        while logs[index].entries.count > Self.countMax || logs[index].bytes > Self.bytesMax {
            logs[index].removeFirst(1 + logs[index].entries.count / 4)
        }
    }

    /// - Parameter startNs: since when this process has been a replica; nil if it cannot tell.
    func isFenced(_ write: ProposedWrite, of key: ObjectKey, startNs: UInt64?) -> Bool {
        if injected(.ignoresFences) { return false }
        let knownNs = max(startNs ?? .max, fencesForgottenNs)
        return write.receipts.contains { receipt in
            receipt.ticket.sinceNs <= knownNs
                || !fences.isEmpty
                    && fences[Name(receipt.ticket, key)].map { receipt.ticket.sinceNs <= $0 }
                        == true
        }
    }

    /// Finds the command's receipt, or fences the command.
    mutating func find(_ inquiry: Inquiry, of key: ObjectKey, startNs: UInt64?, _ now: Now)
        -> Finding
    {
        let (name, sinceNs) = (Name(inquiry.ticket, key), inquiry.ticket.sinceNs)
        let index = Int(inquiry.coordinator.rawValue)
        let log = index < logs.count ? logs[index] : Log()
        let recent = log.entries.reversed().prefix { $0.atNs >= sinceNs }
        let isComplete = sinceNs > max(startNs ?? .max, log.forgottenNs)
        if let entry = recent.first(where: { $0.name == name }) {
            return .accepted(entry.dot, reply: entry.reply)
        }
        if fences.count >= Self.countMax { forgetFences() }
        (fences[name], lastFenceNs) = (now.monotonicNs, now.monotonicNs)
        return isComplete ? .fenced : .unknown
    }

    private mutating func forgetFences() { (fences, fencesForgottenNs) = ([:], lastFenceNs) }

    mutating func tick(nowNs: UInt64) {
        if !fences.isEmpty, nowNs >= lastFenceNs + Self.keptNs { forgetFences() }
        for index in logs.indices
        where logs[index].entries.first.map({ $0.atNs + 2 * Self.keptNs <= nowNs }) == true {
            logs[index].removeFirst(
                logs[index].entries.prefix { $0.atNs + Self.keptNs <= nowNs }.count)
        }
    }
}

/// A replica's side of an `Inquiry`.
extension Coordination {
    mutating func investigate(
        _ inquiry: Inquiry, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Finding {
        let (key, object) = store.withEntry(handle) { ($0.key, $0.object) }
        let finding = receipts.find(inquiry, of: key, startNs: firstLinkNs, context.now)
        let coordinator = inquiry.coordinator
        guard let proposed = inquiry.dot else {
            // The client may get its reply although the coordinator never stores the write.
            if case .accepted = finding {
                notices.post(
                    .hint(of: key, record: object.encodedForPeer(), for: coordinator), &context)
            }
            return finding
        }
        let dot = Dot(
            actor: Actor(node: coordinator, epochMs: proposed.epochMs), counter: proposed.counter)
        // The coordinator keeps other writes out until it drops the proposal or restarts.
        var isContested =
            object.context.newestEpochMs(of: coordinator) > proposed.epochMs
            || linksOpenedNs[coordinator] ?? 0 >= inquiry.ticket.sinceNs
        if injected(.trustsContestedReceipts) { isContested = false }
        if isContested || finding == .unknown { return .unknown }
        guard object.context.contains(dot) else { return finding }
        if case .accepted = finding { spread(object, of: key, except: coordinator, &context) }
        // These writes may have been evaluated without it, and be accepted after this response.
        let isUndecided =
            lockService.intents.contains(key) || participant.branches.contains(key)
            || lockService.keyLocks.contains(on: key) {
                $0.isGranted && $0.check?.node == coordinator
            }
            || proposals.table.index(of: key).map {
                !proposals.table.values[$0].staged.base.context.contains(dot)
            } == true
        return isUndecided ? finding : .settled
    }

    private func spread(
        _ object: Object, of key: ObjectKey, except coordinator: NodeNumber,
        _ context: inout ShardContext
    ) {
        let replicas = context.routing.replicas(of: key)
        let message = PeerMessage.write(
            id: 0, key: PeerKey(key), wantsDurability: false, record: object.encodedForPeer())
        context.routing.peers(in: replicas, asFitAs: .stalled).each {
            if replicas.nodes[$0] != coordinator {
                context.send(message, to: replicas.nodes[$0], about: replicas)
            }
        }
    }
}
