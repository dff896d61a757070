internal import MartletCommands
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement

/// Messages between nodes: through real frames, over a network that a test controls.
struct Mail {
    let cluster: Cluster

    /// On the connection that the shard opened to the node; false if there is none.
    @discardableResult
    func send(
        _ message: PeerMessage, by view: PlacementView? = nil, from index: Int, shard: Int,
        to target: Int
    ) -> Bool {
        guard reaches(index, target) else { return false }
        let connection = Connection(
            opener: index, shard: shard, generation: cluster.network.generation(index, target))
        transmit(message, by: view, from: index, shard, to: target, connection)
        return true
    }

    /// On a connection that a peer opened.
    func sendAnswer(
        _ message: PeerMessage, from index: Int, shard: Int, on connection: Connection
    ) {
        transmit(message, by: nil, from: index, shard, to: connection.opener, connection)
    }

    func areConnected(_ one: Int, _ other: Int) -> Bool {
        one != other && one <= cluster.nodes.count && other <= cluster.nodes.count
            && cluster[one].isRunning
            && cluster[other].isRunning && !cluster.network.isCut(one, other)
    }

    private func transmit(
        _ message: PeerMessage, by view: PlacementView?, from index: Int, _ shard: Int,
        to target: Int, _ connection: Connection
    ) {
        let isAnswer = target == connection.opener
        guard let process = cluster[index].process else { return }
        if case .log = message,
            cluster.network.withoutLogMessages.contains(where: { $0 == index || $0 == target })
        {
            return
        }
        cluster.trace.note(message, from: index, to: target)
        cluster.noteFallback(message, to: target)
        cluster.noteIntents(in: message)
        if cluster.options.regions != nil { cluster.noteLock(message, by: index, shard: shard) }
        // What has to leave in another frame leaves later.
        let state = process.shards[shard]
        var place = state.outbox.lastIndex {
            $0.target == target && $0.connection == connection && $0.isAnswer == isAnswer
        }
        if let open = place, !state.outbox[open].writer.agrees(with: view) {
            place = nil
        }
        let open = place ?? state.outbox.count
        if place == nil {
            state.outbox.append(
                Process.Shard.Outgoing(target: target, connection: connection, isAnswer: isAnswer))
        }
        // A session can extend a forwarded batch after the pass has sent its frames. TCP keeps the
        // two parts in order.
        if case .forward = message, state.outbox[open].notBeforeNs == nil {
            state.outbox[open].notBeforeNs = state.forwardArrivalsNs[target] ?? 0
        }
        state.outbox[open].messages.append(message)
        state.outbox[open].writer.append(message, by: view)
        cluster.planPass(index, shard)
    }

    /// What a pass has sent leaves, one frame a connection.
    func flushOutbox(_ index: Int, _ shard: Int) {
        guard let state = cluster[index].process?.shards[shard], !state.outbox.isEmpty else {
            return
        }
        var outbox = state.outbox
        state.outbox = []
        let header = cluster.header(index, epoch: state.plane.epoch)
        // Frames that leave one after the other on one connection arrive so.
        var arrivals = [UInt64](repeating: 0, count: outbox.count)
        for place in outbox.indices {
            guard cluster.step(index) else { return }
            let frame = outbox[place].writer.take(header: header)
            let outgoing = outbox[place]
            let envelope = Network.Envelope(
                from: index, to: outgoing.target, connection: outgoing.connection,
                isAnswer: outgoing.isAnswer, messages: outgoing.messages, frame: frame)
            cluster.mix(envelope.frame)
            if cluster.showsFrames { cluster.observer?(.sending(envelope)) }
            let way = outbox.firstIndex {
                $0.target == outgoing.target && $0.connection == outgoing.connection
                    && $0.isAnswer == outgoing.isAnswer
            }
            let arrivalNs = dispatch(
                envelope, notBeforeNs: max(arrivals[way ?? 0], outgoing.notBeforeNs ?? 0))
            arrivals[way ?? 0] = arrivalNs
            if outgoing.notBeforeNs != nil { state.forwardArrivalsNs[outgoing.target] = arrivalNs }
            for trap in cluster[index].traps where outgoing.messages.contains(where: trap.isSprung)
            {
                cluster.spring(trap, at: index, towards: outgoing.target)
            }
        }
    }

    /// Returns when the message arrives, or what is given where it does not.
    @discardableResult
    func dispatch(_ envelope: Network.Envelope, notBeforeNs leastNs: UInt64 = 0) -> UInt64 {
        let isLostOnWAN = cluster.wideArea?.loses(envelope, &cluster.random) == true
        let rule =
            isLostOnWAN
            ? .lose : cluster.network.rules[Network.Way(from: envelope.from, to: envelope.to)]
        let isHeld = rule?.holds(envelope) == true
        if isHeld { cluster.network.hold(envelope) }
        if rule == .double { planArrival(envelope, notBeforeNs: leastNs) }
        guard rule != .lose, !isHeld,
            !cluster.random.happens(oneIn: cluster.profile.lossOneIn)
        else {
            noteOutage(envelope)
            return leastNs
        }
        let arrivalNs = planArrival(envelope, notBeforeNs: leastNs)
        guard cluster.random.happens(oneIn: cluster.profile.duplicateOneIn) else {
            return arrivalNs
        }
        cluster.duplicatedNs = cluster.timeNs
        noteOutage(envelope)
        planArrival(envelope, notBeforeNs: leastNs)
        return arrivalNs
    }

    @discardableResult
    func planArrival(_ envelope: Network.Envelope, notBeforeNs leastNs: UInt64 = 0) -> UInt64 {
        let isStraggler = cluster.random.happens(oneIn: cluster.profile.stragglerOneIn)
        let ms = isStraggler ? FaultProfile.stragglerMsMax : cluster.profile.messageMs
        let delayNs =
            cluster.random.durationNs(upToMs: ms) + (cluster.wideArea?.delayNs(of: envelope) ?? 0)
        cluster.slowestMessageNs = max(cluster.slowestMessageNs, delayNs)
        var arrivalNs = max(cluster.timeNs + delayNs, leastNs)
        if cluster.profile.keepsOrder {
            arrivalNs = cluster.network.enqueue(envelope, dueNs: arrivalNs)
        }
        let usualMs = max(1, cluster.options.profile.messageMs)
        if ms > usualMs || !cluster.profile.keepsOrder || cluster.wideArea?.slows(envelope) == true
        {
            noteOutage(envelope, forNs: delayNs)
        }
        if isStraggler { cluster.lastStragglerNs = max(cluster.lastStragglerNs, arrivalNs) }
        cluster.plan(.arrival(envelope), inNs: arrivalNs - cluster.timeNs)
        return arrivalNs
    }

    /// What was held back on the way arrives now, in the order in which it was sent.
    func deliverHeld(_ way: Network.Way) {
        for envelope in cluster.network.takeHeld(way) {
            noteOutage(envelope)
            let arrivalNs = cluster.network.enqueue(envelope, dueNs: cluster.timeNs)
            cluster.plan(.arrival(envelope), inNs: arrivalNs - cluster.timeNs)
        }
    }

    private func noteOutage(_ envelope: Network.Envelope, forNs ns: UInt64 = 0) {
        cluster.outages.note(.link(envelope.from, envelope.to), atNs: cluster.timeNs, forNs: ns)
    }

    func arrive(_ envelope: Network.Envelope) {
        let (from, to) = (envelope.from, envelope.to)
        guard cluster.network.arrives(envelope) else { return }
        guard cluster[to].isRunning else {
            for case .control(let bytes) in envelope.messages {
                cluster.governance.takeJoinAnswer(bytes, to: to)
            }
            return
        }
        do {
            var reader = PeerFrameReader(sizeMax: PeerFrameReader.payloadSizeMax)
            reader.append(envelope.frame.span)
            guard case .payload(let bytes) = reader.next() else {
                return cluster.violations.append("a frame was truncated")
            }
            var payload = try PeerPayloadReader(bytes)
            cluster.governance.control(
                .heard(epoch: payload.header.epoch, from: cluster[from].number), at: to)
            if envelope.isAnswer, !envelope.isControl {
                let clockNs = payload.header.clocks.monotonicNs
                hear(clockNs, of: from, at: to, envelope.connection.shard)
            }
            while let message = try payload.next() {
                receive(message, payload.header, envelope)
            }
        } catch {
            cluster.violations.append("a frame could not be read: \(error)")
        }
    }

    func hear(_ clockNs: UInt64, of peer: Int, at index: Int, _ shard: Int) {
        cluster.post(
            .peerClockReceived(
                cluster[peer].number, remoteNs: clockNs, atNs: cluster.now(index).monotonicNs),
            to: index, shard: shard)
    }

    private func receive(
        _ message: PeerMessage, _ header: PeerFrameHeader, _ envelope: Network.Envelope
    ) {
        let (from, to) = (envelope.from, envelope.to)
        if case .control(let bytes) = message {
            return cluster.governance.takeControl(bytes, from: from, to: to, envelope.connection)
        }
        guard envelope.isAnswer else {
            let loop = acceptingLoop(of: envelope.connection, at: to)
            return cluster.post(
                .arrived(message, from: from, envelope.connection, header), to: to, shard: loop)
        }
        let event = ShardEvent.received(
            message, from: cluster[from].number, link: envelope.connection.link, header)
        cluster.post(event, to: to, shard: envelope.connection.shard)
    }

    /// The loop that has taken in a peer's connection.
    func acceptingLoop(of connection: Connection, at index: Int) -> Int {
        (connection.opener + connection.shard + Int(connection.generation))
            % cluster.shardCount(index)
    }

    func shard(of request: PeerMessage, at index: Int) -> Int {
        let sharding = cluster.sharding(of: index)
        switch request {
        case .write(_, let key, _, _, _, _, _, _, _), .check(_, let key, _, _, _),
            .hint(_, _, let key, _, _),
            .hintsWanted(_, let key), .lock(_, let key, _, _, _), .unlock(_, let key),
            .chosen(let key, _),
            .intent(_, let key, _, _, _),
            .cellsWanted(_, let key, _), .propose(_, let key, _), .inquiry(_, let key),
            .probe(_, let key):
            return sharding.shard(of: Position(rawValue: key.position))
        case .batch(_, let batch):
            return sharding.shard(of: Position(rawValue: batch.items[0].key.position))
        case .bound(let message): return sharding.shard(of: Position(rawValue: message.position))
        case .wait(let message): return sharding.shard(of: Position(rawValue: message.key.position))
        case .log(let message): return sharding.shard(of: Position(rawValue: message.position))
        case .tree(_, let question):
            return sharding.shard(of: Position(rawValue: question.position))
        case .handoff(_, let entries):
            return entries.first.map {
                sharding.shard(of: Position(rawValue: $0.key.position))
            } ?? 0
        case .forward(_, _, let arguments):
            return KeyRequest.key(ofForwarded: arguments).map {
                sharding.shard(of: Position(of: $0))
            } ?? 0
        default: return 0
        }
    }

    // MARK: Connections

    /// Tells both sides that they cannot reach each other any more.
    ///
    /// - Parameter refuses: whether their next attempts to connect are rejected, or get no answer.
    func close(_ one: Int, _ other: Int, refuses: Bool = true) {
        if cluster[one].isRunning, cluster[other].isRunning {
            cluster.outages.note(.link(one, other), atNs: cluster.timeNs)
        }
        for (index, peer) in [(one, other), (other, one)] {
            let number = cluster[peer].number
            for shard in 0..<cluster.shardCount(index) {
                cluster.post(.linkClosed(number), to: index, shard: shard)
            }
            cluster.governance.detect(.linkClosed(number), at: index)
            cluster[index].process?.book.lost(number)
        }
        if refuses { refuse(one, other) }
    }

    /// Each side's attempt to connect to the other is rejected.
    func refuse(_ one: Int, _ other: Int) {
        for (index, peer) in [(one, other), (other, one)] {
            for shard in 0..<cluster.shardCount(index) {
                cluster.post(.connectionRefused(cluster[peer].number), to: index, shard: shard)
            }
        }
    }

    func cut(_ one: Int, _ other: Int, refuses: Bool = true) {
        guard !cluster.network.isCut(one, other) else { return }
        cluster.network.cut(one, other)
        close(one, other, refuses: refuses)
    }

    func heal(_ one: Int, _ other: Int) {
        guard cluster.network.isCut(one, other) else { return }
        cluster.network.heal(one, other)
        open(one, other)
    }

    /// Connections that break and are opened again at once: what was under way is lost.
    func reconnect(_ one: Int, _ other: Int) {
        guard areConnected(one, other) else { return }
        cluster.network.breakConnections(one, other)
        close(one, other, refuses: false)
        open(one, other)
    }
}
