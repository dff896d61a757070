internal import MartletEssentials
internal import MartletFollowing
internal import MartletPlatform

/// One shard's progress and lag. Counts are those of this run.
struct FeedReport {
    private let address: SocketAddress
    private let status: Feed.Status

    init(_ feed: Feed) { (address, status) = (feed.shard.primary, feed.status) }

    private var phase: String {
        if status.scan != nil, !isCopied { return "scanning" }
        guard status.received != nil || status.scan != nil else { return "receiving" }
        guard status.applied.generation == status.generation else { return "checking" }
        guard !status.applied.isSealed else { return "sealed" }
        return switch status.applied.position.phase {
        case .clearing: "checking"
        case .snapshot: "loading"
        case .stream: "following"
        }
    }

    private var isCopied: Bool { status.applied.covers(0, of: status.generation) }

    /// Of what has arrived in the spool, or of what a scanner knows to have changed.
    private var lag: (bytes: Int, ms: Int)? {
        guard isCopied else { return nil }
        if let scan = status.scan {
            let sinceMs = scan.currentAtMs ?? scan.oldestPendingMs
            return (0, sinceMs.map { max(0, Int(SystemClock.wallMs()) - Int($0)) } ?? 0)
        }
        guard let received = status.received else { return nil }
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
        let parts = status.scan.map(scanParts) ?? streamParts
        return "\(address): \((parts + problems).joined(separator: ", "))".printable
    }

    private func scanParts(_ scan: Scanner.Status) -> [String] {
        [phase] + (lag.map { ["lag \(scan.pendingCount) keys (\($0.ms) ms)"] } ?? []) + [
            "\(status.keys) keys copied", "\(scan.passCount) passes",
            "notifications \(scan.notifications)",
        ]
    }

    private var streamParts: [String] {
        var parts = [lag == nil ? "\(phase) the snapshot" : phase]
        if lag == nil, status.received != nil { parts[0] += " (\(status.snapshotPercent)%)" }
        if let lag { parts.append("lag \(lag.bytes) bytes (\(lag.ms) ms)") }
        parts += ["\(status.keys) keys copied", "\(status.commands) commands applied"]
        if status.excluded > 0 { parts.append("\(status.excluded) keys or commands excluded") }
        if status.messages > 0 { parts.append("\(status.messages) messages not forwarded") }
        return parts + ["spool \(status.spoolSize) bytes"]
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
            "scan": status.scan.map {
                [
                    "passes": .integer($0.passCount), "pending_keys": .integer($0.pendingCount),
                    "notifications": .string($0.notifications),
                ]
            } ?? .null,
        ]
    }
}
