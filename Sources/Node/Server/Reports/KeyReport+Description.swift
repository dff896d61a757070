internal import MartletAdmin
internal import MartletCausality
internal import MartletEngine
internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRESP

// From what the engine tells of a replica's copy to what admins read.

extension KeyReport.Replica.Copy {
    init(_ copy: KeyDescription.Copy, nowMs: UInt64) {
        switch copy {
        case .object(let object): self = .object(KeyReport.Replica.Object(object, nowMs: nowMs))
        case .none: self = .none
        case .unknown(let silence): self = .unknown(silence.text)
        }
    }
}

extension KeyReport.Replica.Object {
    init(_ object: MartletObjects.Object, nowMs: UInt64) {
        // A collection is one value, whatever was written to it concurrently.
        let sizes =
            object.showsCollection(nowMs: nowMs)
                || object.collectionType == .string && object.isLive(nowMs: nowMs)
            ? [object.payloadSize] : object.siblings(nowMs: nowMs).map(\.count)
        let latest =
            object.collectionType == nil
            ? Self.winner(of: object).map { Self.text($0.stamp, $0.dot) }
            : object.events.max { $0.stamp < $1.stamp }.map { Self.text($0.stamp, $0.dot) }
        self.init(
            context: Self.text(object.context),
            digest: Self.hexadecimal(object.context.fingerprint),
            type: sizes.isEmpty ? nil : object.typeName, siblings: sizes.count,
            valueBytes: sizes.first ?? 0, expiresAtMs: object.deadlineMs, timestamp: latest)
    }

    /// The entry that GET shows: the latest register, or with counters alone the latest of them.
    private static func winner(of object: MartletObjects.Object) -> Entry? {
        let registers = object.entries.filter { entry in
            if case .register = entry.content { true } else { false }
        }
        let candidates = registers.isEmpty ? Array(object.entries) : Array(registers)
        return candidates.max { $1.wins(over: $0) }
    }

    /// Wall clock in ms, the count within it, and the node that wrote: `1700000000000.3@2`.
    private static func text(_ stamp: Timestamp, _ dot: Dot) -> String {
        "\(stamp.wallMs).\(stamp.rawValue & 0xFFFF)@\(dot.actor.node)"
    }

    /// `1@1700000000000:3, 2@1700000000123:1`; dots beyond gaps stand behind.
    private static func text(_ context: CausalContext) -> String {
        let entries = context.entries.map { "\($0.actor):\($0.counter)" }
        return (entries + context.exceptions.map(\.description)).joined(separator: ", ")
    }

    private static func hexadecimal(_ value: UInt64) -> String {
        let digits = String(value, radix: 16)
        return String(repeating: "0", count: 16 - digits.count) + digits
    }
}

extension KeyDescription.UnknownReason {
    fileprivate var text: String {
        switch self {
        case .unreachable: "cannot be reached"
        case .noAnswer: "did not answer in time"
        case .malformed: "sent a response that cannot be decoded"
        case .refused(.epoch): "uses a different topology epoch"
        case .refused(.notReplica): "is not a replica of the key in its topology"
        case .refused(.corrupt), .refused(.unreadable): "its copy is corrupt"
        case .refused(.overloaded): "is overloaded"
        case .refused(.diskFull): "its disk is full"
        case .refused(.late): "the request timed out in its queue"
        case .refused(.clock): "its clock is off, or not yet compared with the cluster's"
        case .refused(.locked), .refused(.busy): "has locked the key"
        case .refused(.conflict), .refused(.merged), .refused(.fenced), .refused(.noReceipt):
            "has refused the request"
        case .refused(.refilling): "is being refilled"
        case .refused(.leaving): "is shutting down"
        }
    }
}
