internal import MartletAccessControl
internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletMembership
internal import MartletRESP

/// Commands about the whole server.
struct ServerCommands: CommandHandler {
    let session: ClientSession

    static let handlers: Handlers = [
        .info: { $0.report($0.session.isOnSentinelPort ? .sentinelInfo($1) : .info($1)) },
        .configResetStat: { group, _ in group.report(.reset) },
        .time: { group, _ in group.tellTime() },
        .slowlogGet: { $0.getSlowlog($1) },
        .slowlogLen: { group, _ in
            group.answer(.integer(Int64(group.desk.shared.slowlog.count)))
        },
        .slowlogReset: { group, _ in
            group.desk.shared.slowlog.clear()
            group.answer(.ok)
        },
        .latencyLatest: { group, _ in group.answer(.array([])) },
        .latencyHistory: { group, _ in group.answer(.array([])) },
        .latencyReset: { group, _ in group.answer(.integer(0)) },
        .latencyDoctor: { group, _ in group.answer(.verbatim(Array(latencyAdvice.utf8))) },
        .latencyGraph: { group, arguments in
            let event = String(decoding: arguments[2], as: UTF8.self)
            group.answer(.error("ERR No samples available for event '\(event)'"))
        },
        .latencyHistogram: { $0.report(.latencies($1)) },
        .flushAll: { $0.flushKeys($1, ofAllDatabases: true) },
        .flushDB: { $0.flushKeys($1, ofAllDatabases: false) },
    ]

    /// No latency events are sampled.
    private static let latencyAdvice =
        "Latency events are not sampled. The admin port's /metrics has latency histograms, and "
        + "SLOWLOG the slowest commands.\n"

    private func tellTime() {
        let us = desk.loop.readWallUs()
        answer(.array([.bulk("\(us / 1_000_000)"), .bulk("\(us % 1_000_000)")]))
    }

    // MARK: SLOWLOG

    /// As many entries as Redis shows when it is not told.
    private static let slowlogShownDefault = 10

    private func getSlowlog(_ arguments: [[UInt8]]) {
        var count = Self.slowlogShownDefault
        if arguments.count > 2 {
            guard arguments.count == 3, let wanted = Int64(decimal: arguments[2]), wanted >= -1
            else { return answer(.error("ERR count should be greater than or equal to -1")) }
            count = wanted < 0 ? .max : Int(wanted)
        }
        // Entries are truncated, so their keys cannot be matched against patterns.
        let only = session.user.keyFilter(for: .slowlogGet) == nil ? nil : session.user.id
        answer(.array(desk.shared.slowlog.newest(count, of: only).map(Self.describe)))
    }

    private static func describe(_ entry: Slowlog.SlowCommand) -> Reply {
        .array([
            .integer(entry.id), .integer(entry.at), .integer(entry.durationUs),
            .array(entry.arguments.map { .bulk($0) }),
            .bulk(entry.client), .bulk(entry.clientName),
        ])
    }

    // MARK: FLUSHALL and FLUSHDB

    /// Without a leader, and with one that members do not answer, the change is refused sooner.
    private static let flushMsMax: UInt64 = 15_000

    private func flushKeys(_ arguments: [[UInt8]], ofAllDatabases: Bool) {
        switch (arguments.count, arguments.last.map { Keyword($0) }) {
        case (1, _), (2, "sync"), (2, "async"): break
        default: return answer(.error("ERR syntax error"))
        }
        guard desk.configuration.allowsFlush else {
            return answer(
                .error(
                    "ERR FLUSHALL and FLUSHDB delete data on all nodes and are disabled: "
                        + "CONFIG SET flush yes enables them"))
        }
        if ofAllDatabases, let defect = desk.host.clockDefect {
            return answer(.error("CLOCK", .notDone, "\(defect): it cannot run FLUSHALL"))
        }
        let number = reserveReply()
        desk.barrier.afterSnapshot(for: session, answering: number) { [self] in
            // Also below the level of databases: this node's topology may be out of date.
            guard !ofAllDatabases else { return flushAll(answering: number) }
            DatabaseFlush(session, RequestNumber(rawValue: number).sequence).readPage()
        }
    }

    private func flushAll(answering number: UInt64) {
        // The clocks of the nodes that adopt it go on behind it.
        let stamp = FlushStamp.next(
            nowMs: desk.host.now.wallMs, boundMs: UInt64(desk.configuration.clockDriftMsMax),
            after: desk.host.topology.flushStamp)
        let node = desk.node
        // The first of the two replies counts.
        let isAnswered = desk.shared.locks.protect(false)
        let finish: @Sendable (Reply) -> Void = { reply in
            if !isAnswered.withLock({ exchange(&$0, with: true) }) { node.answer(number, reply) }
        }
        desk.host.propose(.flush(stamp: stamp)) { reason in
            // A leader also refuses a flush that it has made, if a member does not confirm.
            finish(reason.map { .error("ERR", .unknown, $0) } ?? .ok)
        }
        desk.loop.after(ms: Self.flushMsMax) {
            finish(
                .error("ERR", .unknown, "the leader is not responding: it may flush later"))
        }
    }
}
