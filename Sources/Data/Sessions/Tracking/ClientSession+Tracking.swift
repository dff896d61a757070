internal import MartletAccessControl
internal import MartletCommands
internal import MartletEssentials
internal import MartletRESP

/// Client-side caching: registering reads, and sending invalidations.
///
/// A key is registered before its read starts, so no write falls between the two. An invalidation
/// waits for the replies of all commands in flight, since the client would otherwise cache a value
/// that was already invalidated.
extension ClientSession {
    func beginTracking(_ options: TrackingOptions, target: SessionTracking.Target?) {
        let tracking = tracking ?? SessionTracking(options, firstSequence: pending.nextSequence)
        (tracking.options, tracking.target, tracking.isTargetGone) = (options, target, false)
        self.tracking = tracking
        desk.trackers[info.id] = self
        desk.shared.trackedKeys.add(
            info.id, on: desk.index, prefixes: options.isBroadcast ? options.prefixes : nil)
        updateScreening()
    }

    func endTracking() {
        guard let ended = tracking.take() else { return }
        desk.trackers[info.id] = nil
        if let table = desk.shared.trackedKeys.remove(info.id, prefixes: ended.options.prefixes) {
            desk.node.discard(table)
        }
        updateScreening()
    }

    // MARK: Reads

    /// Prepares for the command in the parser. Returns false if the session has closed meanwhile.
    @inline(never)
    func trackCommand() -> Bool {
        guard let tracking, let command = pending.command else { return true }
        // What was written before this command arrived is invalidated before its reply.
        desk.deliverInvalidations()
        releaseInvalidations()
        guard !state.isGone else { return false }
        // A `MULTI` block counts as one command.
        guard transaction.queued == nil, !command.description.hasPrefix("client|") else {
            return true
        }
        (tracking.isMarked, tracking.isNextMarked) = (tracking.isNextMarked, false)
        trackReads(of: input.parser)
        return true
    }

    /// Registers the keys of a command, if it is read-only.
    func trackReads(of arguments: some RequestArguments) {
        guard tracking?.tracksReads == true, let use = CommandUse.all(in: arguments).last,
            use.spec.flags.contains(.readonly), !use.spec.categories.contains(.scripting)
        else { return }
        track(use.keys(in: arguments).map { arguments.argument($0.index) })
    }

    /// The same for the commands of the `EXEC` in progress.
    func trackReadsOfBlock() {
        guard tracking != nil else { return }
        for command in transaction.execution?.commands ?? [] {
            trackReads(of: ArgumentList(command.words))
        }
    }

    /// Registers keys for the current command, if the connection tracks its reads. A script calls
    /// this before it reads, while its own reply is pending.
    func track(_ keys: [[UInt8]]) {
        guard tracking?.tracksReads == true, !keys.isEmpty else { return }
        let keysMax = desk.configuration.trackedKeysMax
        desk.wakeTrackers(desk.shared.trackedKeys.track(keys, for: info.id, keysMax: keysMax))
    }

    // MARK: Invalidations

    /// Queues an invalidation behind the commands in flight.
    func hold(_ invalidation: Invalidation) {
        guard let tracking else { return }
        var isOwnWrite = false
        if case .key(let key, let prefixSize, let writer) = invalidation {
            if let number = writer.map(RequestNumber.init(rawValue:)) {
                let first = tracking.firstSequence
                isOwnWrite =
                    number.loop == desk.index && number.session == index
                    && (number.isBatched
                        ? tracking.hasTransacted
                        : number.sequence &- first < pending.nextSequence &- first)
            }
            if isOwnWrite, tracking.options.skipsOwnWrites { return }
            if prefixSize != nil, !user.mayRead(key) { return }
        }
        tracking.hold(
            SessionTracking.Held(
                invalidation: invalidation, sequence: pending.nextSequence, isOwnWrite: isOwnWrite))
        markDirty()
    }

    /// Sends the invalidations that no longer wait for a reply.
    ///
    /// - Parameter isOverdue: a blocked command no longer holds those of its own writes.
    @inline(never)
    func releaseInvalidations(isOverdue: Bool = false) {
        guard let tracking, transaction.execution == nil else { return }
        // A blocking command may wait forever, and nothing of its reply is cached.
        let isBlocked = (blocked != nil || changeRead != nil) && pending.count == 1
        let oldest = pending.oldestSequence
        let messages = Self.messages(
            of: tracking.release { held in
                guard let oldest, Int32(bitPattern: oldest &- held.sequence) < 0 else {
                    return true
                }
                return isBlocked && (isOverdue || !held.isOwnWrite)
            })
        guard !messages.isEmpty else { return }
        guard let target = tracking.target else {
            return push(invalidating: messages, isRedirected: false)
        }
        guard ClientID.node(of: target.id) == host.number else {
            return send(messages, toRemote: target)
        }
        let own = SessionTracking.Target(id: info.id, loop: desk.index, index: index)
        guard target.loop != desk.index else {
            return desk.redirect(messages, to: target, from: own)
        }
        desk.node.onDesk(target.loop) { $0.redirect(messages, to: target, from: own) }
    }

    private func send(_ messages: [Reply], toRemote target: SessionTracking.Target) {
        var request = ClientRequest(action: .invalidate, id: target.id)
        request.arguments = [target.loop, target.index].map { [UInt8](decimal: Int64($0)) }
        for case .array(let keys) in messages {
            for case .bulk(let key) in keys { request.arguments.append(key) }
        }
        request.send(from: desk) { [desk, id = info.id] reply in
            if reply == .integer(0) { desk.trackers[id]?.noteGone(target) }
            if reply.isError { desk.trackers[id]?.tracking?.hasGap = true }
        }
    }

    /// The payloads: null for everything, or else keys. Those of one prefix share a message.
    private static func messages(of invalidations: [Invalidation]) -> [Reply] {
        var groups: [[Reply]] = []
        var places: [ArraySlice<UInt8>: Int] = [:]
        var seen: Set<[UInt8]> = []
        for invalidation in invalidations {
            guard case .key(let key, let prefixSize, _) = invalidation else { return [.null] }
            guard seen.insert(key).inserted else { continue }
            let prefix = prefixSize.map { key[..<$0] }
            if let place = prefix.flatMap({ places[$0] }) {
                groups[place].append(.bulk(key))
            } else {
                if let prefix { places[prefix] = groups.count }
                groups.append([.bulk(key)])
            }
        }
        return groups.map { .array($0) }
    }

    /// RESP2 has no pushes, so there only a subscriber can be notified.
    func push(invalidating messages: [Reply], isRedirected: Bool) {
        let isPush = options.encoder.version == .three
        guard isPush || isRedirected && !subscriptions.isEmpty else { return }
        let head: [Reply] =
            isPush ? [.bulk("invalidate")] : [.bulk("message"), .bulk("__redis__:invalidate")]
        for keys in messages where !state.isGone { push(.push(head + [keys])) }
    }

    /// The client that this one redirects to has disconnected.
    func noteGone(_ target: SessionTracking.Target) {
        guard let tracking, tracking.target?.id == target.id else { return }
        tracking.isTargetGone = true
        guard options.encoder.version == .three, state.isOpen else { return }
        push(.push([.bulk("tracking-redir-broken"), .integer(target.id)]))
    }
}
