internal import MartletEssentials
internal import MartletFollowing
internal import MartletPlatform

/// One shard's progress and lag. Counts are those of this run.
struct FeedReport {
    private let address: SocketAddress
    private let status: Feed.Status

    init(_ feed: Feed) { (address, status) = (feed.shard.primary, feed.status) }

    private var phase: String {
        guard status.received != nil else { return "receiving" }
        guard status.applied.generation == status.generation else { return "checking" }
        guard !status.applied.isSealed else { return "sealed" }
        return switch status.applied.position.phase {
        case .clearing: "checking"
        case .snapshot: "loading"
        case .stream: "following"
        }
    }

    /// Of what has arrived in the spool.
    private var lag: (bytes: Int, ms: Int)? {
        guard let received = status.received, status.applied.covers(0, of: status.generation) else {
            return nil
        }
        let bytes = max(0, received - status.applied.position.offset)
        let isKnown = bytes > 0 && status.arrivalMs > 0
        return (bytes, isKnown ? max(0, Int(SystemClock.wallMs()) - Int(status.arrivalMs)) : 0)
    }

    private var problems: [String] {
        [
            status.sourceProblem.map { "reconnecting (\($0))" },
            status.clusterProblem.map { "waiting for the cluster (\($0))" },
            status.isWaitingForSpace ? "the spool is full" : nil,
        ].compactMap(\.self)
    }

    var text: String {
        var parts = [lag == nil ? "\(phase) the snapshot" : phase]
        if lag == nil, status.received != nil { parts[0] += " (\(status.snapshotPercent)%)" }
        if let lag { parts.append("lag \(lag.bytes) bytes (\(lag.ms) ms)") }
        parts += ["\(status.keys) keys copied", "\(status.commands) commands applied"]
        if status.excluded > 0 { parts.append("\(status.excluded) keys or commands excluded") }
        if status.messages > 0 { parts.append("\(status.messages) messages not forwarded") }
        parts.append("spool \(status.spoolSize) bytes")
        return "\(address): \((parts + problems).joined(separator: ", "))".printable
    }

    var json: JSON {
        [
            "source": .string("\(address)"), "phase": .string(phase),
            "offset": lag == nil ? .null : .integer(status.applied.position.offset),
            "lag_bytes": lag.map { .integer($0.bytes) } ?? .null,
            "lag_ms": lag.map { .integer($0.ms) } ?? .null,
            "keys": .integer(status.keys), "commands": .integer(status.commands),
            "excluded": .integer(status.excluded), "messages": .integer(status.messages),
            "spool_bytes": .integer(status.spoolSize),
            "problems": .array(problems.map(JSON.string)),
        ]
    }
}
