internal import MartletAccessControl
internal import MartletCommands
internal import MartletPlacement
internal import MartletRESP

// `MONITOR`. While a node has no monitor, no session looks at any of this: see `isScreened`.

extension ClientDesk {
    /// Answers OK once every loop publishes its commands, and shows them from then on.
    func addMonitor(_ session: ClientSession, reply number: UInt64) {
        session.mode = .startingMonitor
        monitors.append(session)
        shared.monitors.subscribe(index)
        session.updateScreening()
        node.gather(origin: index, { $0.updateMonitored() }) { desk, _ in
            guard desk.sessions.isWaiting(for: number) else { return }
            desk.sessions.session(of: RequestNumber(rawValue: number))?.mode = .monitor
            desk.sessions.complete(number, .ok)
        }
    }

    func removeMonitor(_ session: ClientSession) {
        guard session.mode != .normal else { return }
        session.mode = .normal
        session.updateScreening()
        monitors.removeAll { $0 === session }
        guard monitors.isEmpty else { return }
        shared.monitors.unsubscribe(index)
        for loop in 0..<node.shardCount { node.onDesk(loop) { $0.updateMonitored() } }
    }

    private func updateMonitored() {
        let hasSubscribers = shared.monitors.hasSubscribers
        guard hasSubscribers != isMonitored else { return }
        isMonitored = hasSubscribers
        for session in sessions.all { session.updateScreening() }
    }

    /// Shows a command to the monitors of all loops.
    ///
    /// - Parameter scriptDatabase: set if the session's script has called the command.
    func publish(
        _ arguments: some RequestArguments, of session: ClientSession,
        byScriptIn scriptDatabase: Database? = nil
    ) {
        let client = session.stream.socketPath.map { "unix:\($0)" } ?? session.info.address
        guard
            let event = MonitorEvent(
                arguments, by: session.user, client: scriptDatabase == nil ? client : "lua",
                database: (scriptDatabase ?? session.options.database).index,
                wallUs: loop.readWallUs())
        else { return }
        for loop in shared.monitors.publish(event) {
            node.onDesk(loop) { $0.feedMonitors() }
        }
    }

    private func feedMonitors() {
        let inbox = shared.monitors.take(index)
        for session in monitors where session.mode == .monitor {
            guard !inbox.hasOverflowed else {
                session.record(.closedSlowMonitor)
                session.close()
                continue
            }
            let filter = session.user.keyFilter(for: .monitor)
            for event in inbox.events
            where session.state.isOpen && event.isShown(to: session.user, filter: filter) {
                session.push(.simple(event.line))
            }
        }
    }
}
