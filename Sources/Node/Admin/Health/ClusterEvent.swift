public import MartletEssentials

/// Something that has happened, and that an operator may want to know about afterwards.
public struct ClusterEvent: Hashable, Sendable {
    /// Scripted against: names may be added, never changed.
    public enum Kind: String, CaseIterable, Sendable {
        /// A member has become unreachable for the reporting node, or reachable again.
        case down, back
        case crash, membership, plan, flush, restore
    }

    /// Bounds what events add to a member's statistics.
    private static let messageBytesMax = 200

    public let kind: Kind
    public let message: String
    /// The node that has recorded it, and its wall clock then.
    public let node: NodeNumber
    public let atMs: UInt64

    init(_ kind: Kind, _ message: String, by node: NodeNumber, atMs: UInt64) {
        let bytes = message.printable.utf8
        self.message =
            String(decoding: bytes.prefix(Self.messageBytesMax), as: UTF8.self)
            + (bytes.count > Self.messageBytesMax ? "…" : "")
        (self.kind, self.node, self.atMs) = (kind, node, atMs)
    }

    /// Nil for what this release does not know.
    init?(_ json: JSON, by node: NodeNumber) {
        guard let kind = json["kind"]?.string.flatMap(Kind.init),
            let message = json["message"]?.string,
            let atMs = json["at_ms"]?.integer.flatMap(UInt64.init(exactly:))
        else { return nil }
        self.init(kind, message, by: node, atMs: atMs)
    }

    /// Scripted against: names may be added, never changed.
    ///
    ///     {"kind", "message", "node", "at_ms"}
    public var json: JSON {
        [
            "kind": .string(kind.rawValue), "message": .string(message),
            "node": .integer(Int(node.rawValue)), "at_ms": .exact(atMs),
        ]
    }

    /// The events of a node, and those in the other members' statistics, oldest first.
    ///
    /// Every node records a topology change. Of the nodes with the same message, the one that has
    /// seen it most often counts, and then the one that saw it first: the others were down.
    public static func merging(_ own: [ClusterEvent], _ statistics: StatisticsReport)
        -> [ClusterEvent]
    {
        let others = statistics.nodes.flatMap { number, json -> [ClusterEvent] in
            let node = NodeNumber(rawValue: UInt16(number))
            guard node != own.first?.node else { return [] }
            return json?["events"]?.elements.compactMap { ClusterEvent($0, by: node) } ?? []
        }
        func rank(_ events: [ClusterEvent]) -> (Int, UInt64) {
            (-events.count, events.last?.atMs ?? 0)
        }
        return (own + others).grouped(by: \.message)
            .flatMap { $0.grouped(by: \.node).min { rank($0) < rank($1) } ?? [] }
            .sorted { $0.atMs < $1.atMs }
    }
}
