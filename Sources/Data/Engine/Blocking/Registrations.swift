internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords

/// The keys of this shard that this node's clients wait for. Keeps each registered at the key's
/// home.
struct Registrations: Sendable {
    private struct Name: Hashable {
        let waiter: UInt64
        let key: ObjectKey
    }

    private struct Entry {
        let name: Name
        let message: WaitMessage
        let sequence: UInt64
        /// Where it was last sent; nil if that is lost.
        var home: NodeNumber?
        /// Whether the session has had the response to its `join`.
        var isJoined = false
        /// The next renewal. The first ends the wait for that response.
        var dueNs: UInt64
    }

    /// Looked up, or iterated in sorted order.
    private var entries: [Name: Entry] = [:]
    private var lastSequence: UInt64 = 0
    private var timetable = Timetable<Name>()
    var isRoutingChanged = false

    mutating func apply(
        _ request: WaitRequest, _ mail: inout FIFO<WaitEnvelope>, _ context: inout ShardContext
    ) {
        let name = Name(waiter: request.waiter, key: request.key)
        switch request.step {
        case .join(let want):
            invariant(entries[name] == nil, "a client waits for a key twice")
            lastSequence += 1
            let message = WaitMessage(
                .join, waiter: name.waiter, key: PeerKey(name.key), want: WaitMessage.Want(want),
                sinceMs: context.now.wallMs)
            var entry = Entry(
                name: name, message: message, sequence: lastSequence,
                home: context.home(of: name.key),
                dueNs: WaitTiming.end(of: WaitTiming.joinNs, context.now))
            if entry.home == nil { finishJoin(&entry, mayTry: true, &context) }
            send(.join, entry, &mail)
            entries[name] = entry
            timetable.add(name, atNs: entry.dueNs)
        case .pass:
            guard let entry = entries[name] else {
                return invariant(false, "a pass without a wait")
            }
            send(.pass, entry, &mail)
        case .leave:
            guard let entry = entries.removeValue(forKey: name) else {
                return invariant(false, "a client has ended a wait twice")
            }
            send(.leave, entry, &mail)
        }
    }

    mutating func receive(
        _ message: WaitMessage, from home: NodeNumber, _ mail: inout FIFO<WaitEnvelope>,
        _ context: inout ShardContext
    ) {
        guard var entry = entries[Name(waiter: message.waiter, key: ObjectKey(message.key))] else {
            // The home has yet to get the waiter's `leave`, or has missed it.
            if message.step == .turn {
                mail.append(WaitEnvelope(message: message.with(.leave), node: home))
            }
            return
        }
        if !entry.isJoined { finishJoin(&entry, mayTry: message.step == .admitted, &context) }
        if message.step == .turn { notify(.turn, entry, &context) }
        entries[entry.name] = entry
    }

    mutating func forgetHome(_ node: NodeNumber) {
        for entry in all where entry.home == node { entries[entry.name]?.home = nil }
        isRoutingChanged = true
    }

    mutating func tick(_ mail: inout FIFO<WaitEnvelope>, _ context: inout ShardContext) {
        if injected(.waitsAtFormerHome) { isRoutingChanged = false }
        if exchange(&isRoutingChanged, with: false) {
            for entry in all where context.home(of: entry.name.key) != entry.home {
                entries[entry.name] = renewed(entry, &mail, &context)
            }
        }
        while let (ns, names) = timetable.takeDue(nowNs: context.now.monotonicNs) {
            for name in names {
                guard let due = entries[name], due.dueNs == ns else { continue }
                var entry = renewed(due, &mail, &context)
                // Nobody else would ever wake it.
                if entry.home == nil { notify(.turn, entry, &context) }
                entry.dueNs = WaitTiming.end(of: WaitTiming.renewalNs, context.now)
                entries[name] = entry
                timetable.add(name, atNs: entry.dueNs)
            }
        }
    }

    /// Renews the registration, or moves it to the key's new home.
    private func renewed(
        _ entry: Entry, _ mail: inout FIFO<WaitEnvelope>, _ context: inout ShardContext
    ) -> Entry {
        var entry = entry
        let home = context.home(of: entry.name.key)
        if home != entry.home { send(.leave, entry, &mail) }
        entry.home = home
        send(.renew, entry, &mail)
        if !entry.isJoined { finishJoin(&entry, mayTry: true, &context) }
        return entry
    }

    /// Oldest first.
    private var all: [Entry] {
        entries.sorted { $0.value.sequence < $1.value.sequence }.map(\.value)
    }

    private func finishJoin(_ entry: inout Entry, mayTry: Bool, _ context: inout ShardContext) {
        entry.isJoined = true
        notify(.joined(mayTry: mayTry), entry, &context)
    }

    private func notify(_ kind: WaitNotice.Kind, _ entry: Entry, _ context: inout ShardContext) {
        let notice = WaitNotice(kind: kind, waiter: entry.name.waiter, key: entry.name.key)
        context.effects.append(.waitNotice(notice))
    }

    private func send(_ step: WaitMessage.Step, _ entry: Entry, _ mail: inout FIFO<WaitEnvelope>) {
        if let home = entry.home {
            mail.append(WaitEnvelope(message: entry.message.with(step), node: home))
        }
    }
}

extension WaitMessage.Want {
    fileprivate init(_ want: BlockingWait.Want) {
        switch want {
        case .list: self = .list
        case .sortedSet: self = .sortedSet
        case .entry(let id): self = .entry(afterMs: id?.ms ?? 0, sequence: id?.sequence ?? 0)
        case .group(let name): self = .group(name)
        }
    }
}
