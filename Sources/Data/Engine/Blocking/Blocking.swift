internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletRecords

/// Tells blocked clients when to try their keys: `BLPOP` and its relatives.
///
/// A client's node registers it at each key's home (`Registrations`), and the home gives its
/// waiters turns (`WaitLines`). The pop itself is an ordinary command, so nothing here can lose or
/// duplicate an element. A fault can only delay a turn or change the order.
struct Blocking: Sendable {
    private var registrations = Registrations()
    private var lines = WaitLines()
    private var mail = FIFO<WaitEnvelope>()

    mutating func apply(
        _ request: WaitRequest, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        registrations.apply(request, &mail, &context)
        deliver(&store, &context)
    }

    mutating func receive(
        _ message: WaitMessage, from node: NodeNumber, link: LinkID, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        take(message, from: node, link: link, &store, &context)
        deliver(&store, &context)
    }

    /// The store has changed a key that has waiters.
    mutating func noteChange(
        of key: ObjectKey, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        lines.noteChange(of: key, &mail, &store, &context)
        deliver(&store, &context)
    }

    /// Keys may have other homes now.
    mutating func noteRoutingChange() { registrations.isRoutingChanged = true }

    /// The node has lost what this shard had registered there, or the way back.
    mutating func noteLinkClosed(to node: NodeNumber) { registrations.forgetHome(node) }

    mutating func tick(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        registrations.tick(&mail, &context)
        lines.tick(&mail, &store, &context)
        deliver(&store, &context)
    }

    private mutating func take(
        _ message: WaitMessage, from node: NodeNumber, link: LinkID?, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if message.isFromHome {
            registrations.receive(message, from: node, &mail, &context)
        } else {
            lines.receive(message, from: node, link: link, &mail, &store, &context)
        }
    }

    private mutating func deliver(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        while let envelope = mail.popFirst() {
            let (message, node) = (envelope.message, envelope.node)
            if node == context.routing.node {
                take(message, from: node, link: nil, &store, &context)
            } else if let link = envelope.link {
                context.effects.append(.answer(link, .wait(message), after: .none))
            } else {
                context.effects.append(.send(node, .wait(message), by: nil, after: .none))
            }
        }
    }
}

/// A message for another node or for this one.
struct WaitEnvelope: Sendable {
    let message: WaitMessage
    let node: NodeNumber
    /// The connection that the node has opened, for a message from a home.
    var link: LinkID?
}

enum WaitTiming {
    /// A new waiter tries its key anyway if the home has not responded by then.
    static let joinNs: UInt64 = 250_000_000
    static let renewalNs: UInt64 = 2_000_000_000
    static let leaseNs = 3 * renewalNs
    /// A node whose waiter takes longer over a turn loses its places until it renews them.
    static let turnNs: UInt64 = 1_000_000_000
    /// The oldest waiter gets a turn this often, in case the home has missed a write.
    static let pollNs: UInt64 = 5_000_000_000
    /// The first pause before another turn, if the home has elements that a pop did not find.
    static let retryNs: UInt64 = 10_000_000

    /// The end of a timeout, rounded down by up to a tenth so that many share their time.
    static func end(of ns: UInt64, _ now: Now) -> UInt64 {
        let endNs = now.monotonicNs + ns
        return endNs - endNs % (ns / 10)
    }
}
