internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// The questions of admins that replicas have not answered yet.
///
/// A question is a `check` with a fingerprint that no object has, so a replica answers with all it
/// holds. Nothing is merged or repaired: looking at replicas must not change what they hold.
struct KeyInquiries: Sendable {
    /// Admins ask one at a time; more than this means that a program asks in a loop.
    static let countMax = 64
    /// The finaliser of fingerprints gives 0 for one context in 2^64.
    static let fingerprint: UInt64 = 0

    private struct Inquiry {
        let id: UInt64
        let token: UInt64
        let deadlineNs: UInt64
        /// The replicas, in order of preference, with the copies that are known.
        var copies: [(node: NodeNumber, copy: KeyDescription.Copy?)]
        /// The nodes that have not said which hints they keep.
        var holders: [NodeNumber]
        var hints: [KeyDescription.Hint] = []

        var isComplete: Bool { holders.isEmpty && copies.allSatisfy { $0.copy != nil } }
    }

    private var inquiries: [Inquiry] = []
    private var lastSerial: UInt32 = 0

    /// Asks all others who may know of the key. Returns the number under which this node's own copy
    /// and hints are awaited; nil where too many questions are open, which is told.
    mutating func begin(
        _ key: ObjectKey, token: UInt64, timeoutMs: UInt64, _ context: inout ShardContext
    ) -> UInt64? {
        let replicas = context.routing.replicas(of: key)
        let primaries = replicas.nodes[..<replicas.primaries]
        let holders = context.routing.holders
        guard inquiries.count < Self.countMax else {
            let refused = primaries.map { node in
                KeyDescription.Replica(node: node, copy: .unknown(.refused(.overloaded)))
            }
            let description = KeyDescription(replicas: refused)
            context.effects.append(.describe(token: token, description))
            return nil
        }
        lastSerial &+= 1
        let id = BackgroundRequestKind.inquiry.id(lastSerial)
        inquiries.append(
            Inquiry(
                id: id, token: token,
                deadlineNs: context.now.monotonicNs + timeoutMs * 1_000_000,
                copies: primaries.map { (node: $0, copy: nil) },
                holders: holders))
        for node in holders where node != context.routing.node {
            if context.routing.canReach(node) {
                let question = PeerMessage.hintsWanted(id: id, key: PeerKey(key))
                context.send(question, to: node, about: replicas)
            } else {
                note(id, node, hints: [], &context)
            }
        }
        for node in primaries where node != context.routing.node {
            if context.routing.canReach(node) {
                let check = PeerMessage.check(
                    id: id, key: PeerKey(key), fingerprint: Self.fingerprint,
                    patienceMs: UInt32(clamping: timeoutMs))
                context.send(check, to: node, about: replicas)
            } else {
                note(id, node, .unknown(.unreachable), &context)
            }
        }
        return id
    }

    /// Takes note of one replica's copy, and tells the admin once all is known.
    mutating func note(
        _ id: UInt64, _ node: NodeNumber, _ copy: KeyDescription.Copy, _ context: inout ShardContext
    ) {
        guard let index = inquiries.firstIndex(where: { $0.id == id }),
            let place = inquiries[index].copies.firstIndex(where: { $0.node == node })
        else { return }
        if inquiries[index].copies[place].copy == nil {
            inquiries[index].copies[place].copy = copy
        }
        finishIfComplete(index, &context)
    }

    /// A replica has answered.
    mutating func note(
        _ id: UInt64, _ node: NodeNumber, _ answer: PeerMessage, _ context: inout ShardContext
    ) {
        let copy: KeyDescription.Copy
        if case .differs(_, let record) = answer {
            let object = try? Object(decoding: record)
            copy =
                record.isEmpty
                ? .none : object.map { KeyDescription.Copy.object($0) } ?? .unknown(.malformed)
        } else if case .refused(_, let refusal) = answer {
            copy = .unknown(.refused(refusal))
        } else {
            copy = .unknown(.malformed)
        }
        note(id, node, copy, &context)
    }

    /// Takes note of the hints that one node keeps.
    mutating func note(
        _ id: UInt64, _ holder: NodeNumber, hints kept: [KeptHint], _ context: inout ShardContext
    ) {
        guard let index = inquiries.firstIndex(where: { $0.id == id }),
            let place = inquiries[index].holders.firstIndex(of: holder)
        else { return }
        inquiries[index].holders.remove(at: place)
        inquiries[index].hints += kept.compactMap { hint in
            (try? Object(decoding: hint.record)).map {
                KeyDescription.Hint(holder: holder, target: hint.target, object: $0)
            }
        }
        finishIfComplete(index, &context)
    }

    /// The connection to `node` broke.
    mutating func noteLost(_ node: NodeNumber, _ context: inout ShardContext) {
        for id in inquiries.map(\.id) {
            note(id, node, hints: [], &context)
            note(id, node, .unknown(.unreachable), &context)
        }
    }

    /// Answers what has waited long enough with what is known.
    mutating func tick(_ context: inout ShardContext) {
        while let index = inquiries.firstIndex(where: {
            $0.deadlineNs <= context.now.monotonicNs
        }) {
            finish(inquiries.remove(at: index), &context)
        }
    }

    private mutating func finishIfComplete(_ index: Int, _ context: inout ShardContext) {
        if inquiries[index].isComplete { finish(inquiries.remove(at: index), &context) }
    }

    private func finish(_ inquiry: Inquiry, _ context: inout ShardContext) {
        let replicas = inquiry.copies.map { node, copy in
            KeyDescription.Replica(node: node, copy: copy ?? .unknown(.noAnswer))
        }
        let hints = inquiry.hints.sorted { ($0.target, $0.holder) < ($1.target, $1.holder) }
        let description = KeyDescription(
            replicas: replicas, hints: hints)
        context.effects.append(.describe(token: inquiry.token, description))
    }
}
