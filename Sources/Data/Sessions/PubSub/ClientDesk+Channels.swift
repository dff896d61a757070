internal import MartletAccessControl
internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletRESP

/// A loop's subscribers.
extension ClientDesk {
    /// Publishes an event of Sentinel, on this node only.
    public func announce(_ payload: String, on name: String) {
        for isOnSentinelPort in [false, true] {
            let channel = Subscription(
                kind: .channel, name: Array(name.utf8), isOnSentinelPort: isOnSentinelPort)
            _ = publish(ChannelMessage(channel: channel, payload: Array(payload.utf8)))
        }
    }

    /// Returns the number of receivers.
    private func publish(_ message: ChannelMessage) -> Int {
        let (receivers, loops) = shared.channels.publish(message)
        for loop in loops where loop != index { node.onDesk(loop) { $0.deliverMessages() } }
        if receivers > 0 { deliverMessages() }
        return receivers
    }

    /// Publishes on all nodes. `done` gets their numbers of receivers, once every reachable node of
    /// this region has the message or has timed out.
    func broadcast(_ message: ChannelMessage, done: @escaping (MemberReplies) -> Void) {
        let (request, gap) = (
            ChannelRequest.publish(message), MessageGap(channels: [message.channel])
        )
        var (result, missing) = (MemberReplies(replies: [serve(request)]), 0)
        let (topology, words) = (host.topology, request.words)
        let region = topology.member(host.number)?.region
        for member in topology.activeMembers where member.number != host.number {
            let isAwaited = member.region == region
            let isSent = gaps.send(words, to: member.number, missing: gap) { reply in
                guard isAwaited else { return }
                if let reply { result.replies.append(reply) }
                missing -= 1
                if missing == 0 { done(result) }
            }
            guard isAwaited else { continue }
            if isSent {
                missing += 1
            } else if host.canReach(member.number) {
                result.isOverloaded = true
            }
        }
        if missing == 0 { done(result) }
    }

    /// Carries out a request of this node's client or of a peer.
    func serve(_ request: ChannelRequest) -> Reply {
        let hub = shared.channels
        switch request {
        case .publish(let message):
            // A node of an earlier release passes on any message of its clients.
            return .integer(
                SentinelChannels.contains(message.channel) ? 0 : Int64(publish(message)))
        case .receivers(let channel): return .integer(Int64(hub.receiverCount(of: channel)))
        case .names(let kind, let pattern):
            let glob = pattern.map { Glob($0) }
            return .array(
                hub.names(of: kind).filter { glob?.matches($0) ?? true }.map { .bulk($0) })
        case .counts(let kind, let names):
            return .array(
                names.map {
                    .integer(Int64(hub.subscriberCount(of: Subscription(kind: kind, name: $0))))
                })
        case .gap(let gap, let target, let ageNs):
            let atNs = loop.now.monotonicNs - min(ageNs, loop.now.monotonicNs)
            guard target == host.number else {
                gaps.note(gap, of: target, atNs: atNs, isShared: true)
                return .ok
            }
            for loop in hub.note(gap, atNs: atNs, loopCount: node.shardCount) {
                node.onDesk(loop) { $0.deliverMessages() }
            }
            return .ok
        }
    }

    /// Writes what has been published for this loop. Call it before a client's subscriptions
    /// change, so that it gets exactly the messages for which it was counted.
    func deliverMessages() {
        guard let inbox = shared.channels.take(index) else { return }
        if let (gap, atNs) = inbox.missed {
            for session in sessions.all
            where session.state.isOpen && session.subscriptions.sinceNs <= atNs
                && session.subscriptions.all.contains(where: gap.concerns)
            {
                session.record(.closedAfterGap)
                session.closeWhenAnswered()
            }
        }
        for (subscription, message) in inbox.deliveries {
            let push = subscription.push(of: message)
            for session in (subscribers[subscription] ?? [:]).values where session.state.isOpen {
                session.deliver(push)
            }
        }
        guard inbox.hasOverflowed else { return }
        for session in sessions.all where !session.subscriptions.isEmpty && session.state.isOpen {
            session.record(.closedSlowSubscriber)
            session.close()
        }
    }
}

extension ClientSession {
    private static let heldMessagesMax = 64

    /// As in Redis, a client gets its own message after the reply of the command that sent it.
    fileprivate func deliver(_ message: Reply) {
        let isBusy =
            transaction.execution != nil || !pending.isEmpty && blocked == nil && !isBlocked
        if isBusy, options.encoder.version == .three, heldMessages.count < Self.heldMessagesMax,
            message.memorySize <= SessionOutput.batchBytesMax
        {
            return heldMessages.append(message)
        }
        releaseMessages()
        push(message)
    }

    func releaseMessages() {
        for message in exchange(&heldMessages, with: []) where !state.isGone { push(message) }
    }

    func subscribe(_ subscription: Subscription) {
        if subscriptions.isEmpty { subscriptions.sinceNs = desk.loop.now.monotonicNs }
        guard subscriptions.insert(subscription) else { return }
        desk.subscribers[subscription, default: [:]][index] = self
        desk.shared.channels.add(subscription, on: desk.index)
        updateScreening()
    }

    func unsubscribe(_ subscription: Subscription) {
        guard subscriptions.remove(subscription) else { return }
        desk.subscribers[subscription]?[index] = nil
        if desk.subscribers[subscription]?.isEmpty == true { desk.subscribers[subscription] = nil }
        desk.shared.channels.remove(subscription, on: desk.index)
        updateScreening()
    }

    /// Without confirmations.
    func unsubscribeAll() {
        for subscription in subscriptions.all { unsubscribe(subscription) }
    }

    /// RESP2 cannot tell a message from a reply, so a subscriber may send few commands.
    var isLimitedToPubSub: Bool { !subscriptions.isEmpty && options.encoder.version == .two }

    func refusalWhileSubscribed(of command: CommandID) -> Reply? {
        guard isLimitedToPubSub, ![.ping, .quit, .reset].contains(command),
            !command.changesSubscriptions
        else { return nil }
        return .error(
            "ERR Can't execute '\(command)': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / "
                + "QUIT / RESET are allowed in this context")
    }

    func maySubscribeToAll(as user: User) -> Bool {
        subscriptions.all.allSatisfy {
            user.mayUse(channel: $0.name, isPattern: $0.kind == .pattern)
        }
    }
}
