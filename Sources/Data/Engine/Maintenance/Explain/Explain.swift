internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Tells an admin what each replica holds of a key, and which hints exist for it.
///
/// Nothing is merged or repaired: looking at replicas must not change what they hold.
struct Explain: MaintenanceJob {
    private struct Inquiry: Sendable {
        let token: UInt64
        /// The replicas, in order of preference, with the copies that are known.
        var copies: [(node: NodeNumber, copy: KeyDescription.Copy?)]
        /// The nodes that have not listed their hints.
        var holders: [NodeNumber]
        var hints: [KeyDescription.Hint] = []

        var isComplete: Bool { holders.isEmpty && copies.allSatisfy { $0.copy != nil } }

        /// Only a replica's first response counts.
        mutating func note(_ copy: KeyDescription.Copy, from node: NodeNumber) {
            if let place = copies.firstIndex(where: { $0.node == node && $0.copy == nil }) {
                copies[place].copy = copy
            }
        }

        mutating func note(hints kept: [KeptHint], from holder: NodeNumber) {
            // A duplicate.
            guard let place = holders.firstIndex(of: holder) else { return }
            holders.remove(at: place)
            hints += kept.compactMap { hint in
                (try? Object(decoding: hint.record)).map {
                    KeyDescription.Hint(holder: holder, target: hint.target, object: $0)
                }
            }
        }

        mutating func noteUnreachable(_ node: NodeNumber) {
            note(hints: [], from: node)
            note(.unknown(.unreachable), from: node)
        }

        var result: ShardEffect {
            let replicas = copies.map { node, copy in
                KeyDescription.Replica(node: node, copy: copy ?? .unknown(.noAnswer))
            }
            let sorted = hints.sorted { ($0.target, $0.holder) < ($1.target, $1.holder) }
            return .describe(token: token, KeyDescription(replicas: replicas, hints: sorted))
        }
    }

    /// A request for a key's hints that waits for the hint store. The link is nil for this node's.
    private struct Listing: InFlight {
        let link: LinkID?
        let id: UInt64
    }

    /// Admins ask one at a time; more than this means that a program asks in a loop.
    static let countMax = 64

    /// A node responds twice under one ID, so the inquiry itself tracks who is missing.
    private var inquiries = RequestTable<Inquiry>(.inquiry)
    private var listings = FlightTable<Listing>()

    mutating func begin(
        _ key: ObjectKey, token: UInt64, timeoutMs: UInt64, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let replicas = context.routing.allReplicas(of: key)
        let (primaries, routing) = (replicas.nodes[..<replicas.primaries], context.routing)
        var inquiry = Inquiry(
            token: token, copies: primaries.map { (node: $0, copy: nil) }, holders: routing.holders)
        guard inquiries.entries.count < Self.countMax else {
            for node in primaries { inquiry.note(.unknown(.refused(.overloaded)), from: node) }
            return context.effects.append(inquiry.result)
        }
        let deadlineNs = context.now.monotonicNs + timeoutMs * 1_000_000
        let id = inquiries.issue(inquiry, to: [], deadlineNs: deadlineNs)
        let fetch = FetchRequest(PeerKey(key), timeoutMs: UInt32(clamping: timeoutMs))
        let sends =
            routing.holders.map { ($0, PeerMessage.hintsWanted(id: id, key: PeerKey(key))) }
            + primaries.map { ($0, fetch.message(id: id)) }
        for (node, message) in sends where node != routing.node {
            if routing.canReach(node) {
                context.send(message, to: node, about: replicas)
            } else {
                update(id, &context.effects) { $0.noteUnreachable(node) }
            }
        }
        listHints(of: key, id: id, link: nil, &store, &context)
        guard replicas.isStoredHere else { return }
        if let handle = store.peek(key) {
            finishLoad(KeyLoad(task: id, outcome: .loaded(handle)), &store, &context)
        } else if !KeyLoad.begin(key, task: id, &store, &context) {
            finishLoad(KeyLoad(task: id, outcome: .failed(.overloaded)), &store, &context)
        }
    }

    mutating func finishLoad(
        _ load: KeyLoad, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let copy: KeyDescription.Copy
        let node = context.routing.node
        switch load.outcome {
        case .loaded(let handle):
            var own = store.copy(of: handle)
            if own.isPaged, let outline = try? Object(head: own.outline()) { own = outline }
            copy = own.isUnknown ? .none : .object(own)
        case .failed(let refusal): copy = .unknown(.refused(refusal))
        }
        update(load.task, &context.effects) { $0.note(copy, from: node) }
    }

    mutating func receive(
        _ response: PeerResponse, _: inout ReplicaStore, _ context: inout ShardContext
    ) {
        var copy = KeyDescription.Copy.unknown(.malformed)
        if let refusal = response.message.refusal {
            copy = .unknown(.refused(refusal))
        } else if let fetched = FetchResponse(response.message), let object = fetched.head {
            copy = fetched == .absent ? .none : .object(object)
        }
        update(response.id, &context.effects) { $0.note(copy, from: response.node) }
    }

    mutating func note(
        hints: [KeptHint], _ id: UInt64, from node: NodeNumber, _ context: inout ShardContext
    ) { update(id, &context.effects) { $0.note(hints: hints, from: node) } }

    mutating func noteLost(_ node: NodeNumber, _: inout ReplicaStore, _ context: inout ShardContext)
    {
        for entry in inquiries.entries {
            update(entry.id, &context.effects) { $0.noteUnreachable(node) }
        }
    }

    /// An inquiry that times out reports what is known.
    mutating func finishTick(_: inout ReplicaStore, _ context: inout ShardContext) {
        context.effects += inquiries.expire(context.now.monotonicNs).map(\.pending.result)
    }

    private mutating func update(
        _ id: UInt64, _ effects: inout [ShardEffect], _ body: (inout Inquiry) -> Void
    ) {
        // It has timed out, or waits for more.
        guard let inquiry = inquiries.update(id, body), inquiry.isComplete else { return }
        inquiries.cancel(id)
        effects.append(inquiry.result)
    }

    // MARK: This node's hints

    mutating func listHints(
        of key: ObjectKey, id: UInt64, link: LinkID?, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let number = listings.insert(Listing(link: link, id: id))
        store.hints.carryOut(.read(WaiterToken(owner: .maintenance, number: number)), key, &context)
    }

    mutating func finishListing(
        _ token: WaiterToken, _ outcome: HintOutcome, _ context: inout ShardContext
    ) {
        guard let listing = listings.remove(token.number) else {
            fatalError("the hint store has reported a waiter twice")
        }
        var kept: [KeptHint] = []
        if case .read(let hints) = outcome {
            kept = hints.copies.map { KeptHint(target: $0.target, record: $0.object.encoded()) }
        }
        guard let link = listing.link else {
            return note(hints: kept, listing.id, from: context.routing.node, &context)
        }
        context.effects.append(.answer(link, .hintsKept(id: listing.id, hints: kept), after: .none))
    }
}
