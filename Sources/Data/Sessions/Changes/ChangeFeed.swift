internal import MartletCommands
public import MartletEngineInterface
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Carries a shard's changes to subscribers and tracking clients on all nodes.
///
/// This node learns of a change before its writer is answered. Other nodes get one batch per pass.
/// Confined to its loop.
public final class ChangeFeed {
    /// A batch leaves before the end of its pass at about this size.
    private static let batchBytesMax = 32 << 10

    private unowned let desk: ClientDesk
    /// Of all nodes together.
    private var interest = FeedInterest.none
    private var tracksHere = false
    private var trackingNodes: [NodeNumber] = []
    private var batch: [(change: FeedRequest.Change, isRegional: Bool)] = []
    private var batchBytes = 0
    /// The loops to notify of new invalidations.
    private var loopsToWake: [Int] = []

    init(_ desk: ClientDesk) { self.desk = desk }

    public var hasWork: Bool { !batch.isEmpty || !loopsToWake.isEmpty }

    /// Has the shard follow the leases, the setting and the tracking clients as they are now.
    func refresh() {
        let leases = desk.shared.feedLeases.current(nowNs: desk.loop.now.monotonicNs)
        let own = desk.ownFeedInterest
        let all = leases.values.reduce(own) { $0.union($1) }
        tracksHere = own.tracks
        trackingNodes = leases.filter(\.value.tracks).keys.sorted()
        guard all != interest else { return }
        sendBatch()
        interest = all
        desk.host.instruct(.feedChanged(all))
    }

    /// Takes a change of this shard.
    public func take(_ change: KeyChange) {
        let item = FeedRequest.Change(
            key: change.key.bytes, database: change.key.database.number,
            events: change.events.map { Array($0.name.utf8) })
        deliver(item, on: interest.events, by: change.client)
        guard !trackingNodes.isEmpty || !item.events.isEmpty else { return }
        batch.append((item, change.isRegional))
        batchBytes += item.key.count + 16 * item.events.count + 64
        if batchBytes >= Self.batchBytesMax { sendBatch() }
    }

    public func endPass() {
        sendBatch()
        for loop in exchange(&loopsToWake, with: []) {
            if loop == desk.index { desk.deliverInvalidations() } else { desk.wakeTrackers([loop]) }
        }
    }

    /// Carries out a peer's request.
    func serve(_ request: FeedRequest, from node: NodeNumber, _ done: @escaping (Reply) -> Void) {
        switch request {
        case .interest(let interest):
            let nowNs = desk.loop.now.monotonicNs
            let lapsed = desk.shared.feedLeases.lapsedEvents(of: node, nowNs: nowNs)
            if !lapsed.isSubset(of: self.interest.events) {
                desk.gaps.note(MessageGap(hasKeyEvents: true), of: node, atNs: nowNs)
            }
            let isWhole = desk.shared.feedLeases.renew(interest, of: node, nowNs: nowNs)
            // The response promises that every shard follows the lease.
            desk.announcer.refreshLoops { done(.integer(isWhole ? 1 : 0)) }
        case .changes(let classes, let changes):
            for change in changes { deliver(change, on: classes, by: nil) }
            done(.ok)
        case .flush:
            desk.invalidateEverything()
            done(.ok)
        }
    }

    /// `FLUSHDB` begins. Keys that are read again meanwhile are invalidated as they are deleted.
    func noteDatabaseFlush() {
        desk.invalidateEverything()
        for node in trackingNodes { send(FeedRequest.flush.words, to: node) }
    }

    private func deliver(
        _ change: FeedRequest.Change, on classes: KeyEventClasses, by client: UInt64?
    ) {
        if tracksHere { loopsToWake += desk.shared.trackedKeys.invalidate(change.key, by: client) }
        // A cluster client subscribes at every master, and expects each key's events from its own.
        if !change.events.isEmpty, let map = desk.slotMap(),
            case let position = Position(of: change.key),
            !map.own.contains(where: { $0.contains(position) })
        {
            return
        }
        func publish(_ kind: String, _ name: [UInt8], _ payload: [UInt8]) {
            let name = Array("__\(kind)@\(change.database)__:".utf8) + name
            let channel = Subscription(kind: .channel, name: name)
            _ = desk.serve(.publish(ChannelMessage(channel: channel, payload: payload)))
        }
        for event in change.events {
            if classes.contains(.keyspaceChannel) { publish("keyspace", change.key, event) }
            if classes.contains(.keyeventChannel) { publish("keyevent", event, change.key) }
        }
    }

    private func sendBatch() {
        guard !batch.isEmpty else { return }
        let changes = exchange(&batch, with: [])
        batchBytes = 0
        let (topology, own) = (desk.host.topology, desk.host.number)
        let others = topology.members.map(\.number).filter { $0 != own }
        guard changes.contains(where: \.isRegional) else {
            return send(changes.map(\.change), to: others)
        }
        let home = topology.homeRegion(of: own)
        let near = others.filter { topology.homeRegion(of: $0) == home }
        send(changes.map(\.change), to: near)
        send(
            changes.filter { !$0.isRegional }.map(\.change),
            to: others.filter { !near.contains($0) })
    }

    private func send(_ changes: [FeedRequest.Change], to others: [NodeNumber]) {
        guard !changes.isEmpty, !others.isEmpty else { return }
        let withEvents = changes.filter { !$0.events.isEmpty }
        let all = trackingNodes.isEmpty ? [] : FeedRequest.changes(interest.events, changes).words
        let some = FeedRequest.changes(interest.events, withEvents).words
        for node in others {
            if trackingNodes.contains(node) {
                send(all, to: node, hasEvents: !withEvents.isEmpty)
            } else if !withEvents.isEmpty {
                send(some, to: node, hasEvents: true)
            }
        }
    }

    /// Nothing is sent twice. A node that misses something learns so from its next renewal.
    private func send(_ words: [[UInt8]], to node: NodeNumber, hasEvents: Bool = false) {
        let (leases, gap) = (desk.shared.feedLeases, MessageGap(hasKeyEvents: hasEvents))
        let isSent = desk.gaps.send(words, to: node, missing: gap) { reply in
            if reply != .ok { leases.noteGap(for: node) }
        }
        if !isSent { leases.noteGap(for: node) }
    }
}
