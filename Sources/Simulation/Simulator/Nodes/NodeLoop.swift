internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletJobs
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords
internal import MartletSessions

/// One loop of a node's process, with the shard on it: its passes, in the server's order.
///
/// A pass takes in all that has come, one after the other, and carries out what follows from each
/// before the next; then it writes one batch, sends a frame a connection, and writes replies. It is
/// made of parts (`LoopWork`), between any two of which the process can end, or the loop stand
/// still while time goes on.
struct NodeLoop {
    let cluster: Cluster
    let process: Process
    /// The node's number.
    let index: Int
    let shard: Int
    let state: Process.Shard

    var sessions: SessionHost { process.sessions.hosts[shard] }

    var place: Cluster.LoopID {
        Cluster.LoopID(node: index, life: cluster[index].life, shard: shard)
    }

    /// Does what is left to do, up to a point where the process ends or the loop stands still.
    func goOn() {
        let machine = cluster[index]
        while machine.process === process, !state.isStalled {
            let isEffect = !state.effects.isEmpty
            guard isEffect || !state.intake.isEmpty || !state.work.isEmpty else { return }
            guard machine.fuse == nil || cluster.step(index), machine.stall == nil || !stalls()
            else { return }
            if isEffect {
                carryOut(state.effects.removeFirst())
            } else if let event = state.intake.popFirst() {
                apply(event)
            } else if let part = state.work.popFirst() {
                perform(part)
            }
        }
    }

    /// Whether the loop stands still from now on.
    private func stalls() -> Bool {
        cluster[index].stall?.steps -= 1
        guard let stall = cluster[index].stall, stall.steps < 0 else { return false }
        cluster[index].stall = nil
        state.isStalled = true
        if stall.isOfProcess {
            cluster.pause(index)
            cluster.plan(.resume(node: index), inNs: stall.ns)
        }
        cluster.plan(.stallEnd(place), inNs: stall.ns)
        return true
    }

    private func perform(
        _ part: LoopWork
    ) {
        switch part {
        case .receive(let input): receive(state.inputs[input])
        case .commit: commit()
        case .release:
            guard let effect = state.pass.release() else { return }
            state.work.prepend(part)
            cluster.observer?(.released(place, effect))
            leave(effect)
        case .expireReplies: expireReplies()

        case .sendFrames:
            if sessions.desk.feed.hasWork { sessions.desk.feed.endPass() }
            cluster.mail.flushOutbox(index, shard)
        case .answerClients: sessions.endPass()
        case .end: endPass()
        }
    }

    private func endPass() {
        state.passNow = nil
        state.inputs.removeAll(keepingCapacity: true)
        if !state.forwardArrivalsNs.isEmpty { state.forwardArrivalsNs = [:] }
        cluster.setTimer(place)
        if state.wantsSync {
            state.wantsSync = false
            state.pass.wantSync()
            cluster.syncIfWanted(process, index)
        }
        if state.hasMoreToDo || sessions.needsPass {
            cluster.planPass(index, shard)
        }
        cluster.governance.checkAdoption(index)
        cluster.governance.checkInspections(index)
    }

    // MARK: Taking in

    private func receive(_ input: LoopInput) {
        switch input {
        case .event(let event): receive(event)
        case .arrived(let message, let node, let connection, let header):
            route(message, from: node, connection, header)
        case .routed(let message, let node, let connection, let header, let arrivedNs):
            let nowNs = now.monotonicNs
            let waitedMs = (nowNs - min(arrivedNs, nowNs)) / 1_000_000
            let event = ShardEvent.received(
                message.waited(ms: waitedMs), from: cluster[node].number, link: connection.link,
                header)
            apply(event)
        case .answer(let connection, let message):
            cluster.mail.sendAnswer(message, from: index, shard: shard, on: connection)
        case .call(let work): work()
        }
    }

    private func receive(_ event: ShardEvent) {
        if case .received(.executed(let id, let bytes), let node, _, _) = event {
            return sessions.desk.calls.answered(id, bytes, by: node)
        }
        switch event {
        case .written(let number):
            state.pass.noteWritten(number)
            state.work.prepend(.release)
            cluster.syncIfWanted(process, index)
        case .durable(let number):
            state.pass.noteDurable(number)
            state.work.prepend(.release)
        default: break
        }
        apply(event)
        guard cluster[index].process === process else { return }
        switch event {
        case .ticked:
            state.work.prepend(.expireReplies)
            sessions.ticked()
            if shard == 0 { cluster.announceCatchUp(of: index) }
        case .linkOpened: sessions.desk.linkOpened()
        case .linkClosed(let node): sessions.desk.linkClosed(to: node)
        default: break
        }
    }

    /// Serves a peer's request that is not about one key.
    private func serve(_ id: UInt64, _ words: [[UInt8]], from node: Int, _ connection: Connection) {
        let respond = { [unowned cluster, index, shard] (reply: Reply) in
            var bytes: [UInt8] = []
            ReplyEncoder(version: .three).encode(reply, into: &bytes)
            cluster.mail.sendAnswer(
                .executed(id: id, reply: bytes), from: index, shard: shard, on: connection)
        }
        if words.first == JobBoard.peerCommand {
            NodeJobs.board(of: index, in: cluster)?.serve(words, done: respond)
        } else {
            sessions.desk.serve(words, from: cluster[node].number, done: respond)
        }
    }

    /// Brings a peer's message to the shard of its key.
    private func route(
        _ message: PeerMessage, from node: Int, _ connection: Connection,
        _ header: PeerFrameHeader
    ) {
        if case .execute(let id, let arguments) = message {
            return serve(id, arguments, from: node, connection)
        }
        let target = cluster.mail.shard(of: message, at: index)
        guard target != shard else {
            let event = ShardEvent.received(
                message, from: cluster[node].number, link: connection.link, header)
            return apply(event)
        }
        guard process.shards[target].inbox.count < 2 * cluster.options.mailboxMax else {
            guard let id = message.requestID else { return }
            let refusal = PeerMessage.refused(id: id, .overloaded)
            return cluster.mail.sendAnswer(refusal, from: index, shard: shard, on: connection)
        }
        let arrivedNs = now.monotonicNs
        cluster.post(
            .routed(message, from: node, connection, header, arrivedNs: arrivedNs), to: index,
            shard: target)
    }

    var now: Now { state.passNow ?? cluster.now(index) }

    /// Gives one event to the data plane; what follows is carried out after what is to be already.
    func apply(_ event: ShardEvent) {
        var effects: [ShardEffect] = []
        let before = state.plane.counters
        let epoch = state.plane.epoch
        if state.plane.readIsEpochConfirmed(now: cluster.now(index)) {
            state.servedNs = cluster.timeNs
        }
        if case .topologyAdopted(let topology) = event {
            if topology.flushStamp > state.topology.flushStamp {
                cluster.observer?(
                    .flushed(
                        node: index, shard: shard, stamp: topology.flushStamp,
                        servedNs: state.servedNs))
            }
            cluster.follow(topology, index, shard)
        }
        cluster.absences.note(event, at: place, atNs: cluster.timeNs)
        // A command that was handed over goes by the time at which it is looked at.
        var isForward = false
        if case .received(.forward, _, _, _) = event { isForward = true }
        if isForward || state.plane.isAwaitingBegin(atNs: now.monotonicNs) {
            sessions.readClocks()
        }
        let now = now
        state.plane.apply(event, now: now, into: &effects)
        if case .received(let message, _, _, let header) = event, header.epoch != epoch {
            cluster.observer?(.heardAcross(node: index, epoch: epoch, message, header, effects))
        }
        if case .topologyAdopted(let topology) = event, state.plane.epoch > epoch {
            cluster.observer?(.adopted(place, topology))
        }
        let after = state.plane.counters
        if after.actorsRetired != before.actorsRetired { noteRetired(effects) }
        if after.fallbackCommands != before.fallbackCommands { cluster.noteStandIn(event) }
        let standIns = after.fallbackWrites - before.fallbackWrites
        // A key whose record tells too little gets a dot of its own, which is no write.
        let renewed = after.actorsRenewed - before.actorsRenewed
        let coverings = after.coverings - before.coverings
        // The writes of logs and proposals are stored later, or never.
        let logged =
            after.logWrites - before.logWrites + after.proposedWrites - before.proposedWrites
        for report in state.plane.takeProposalReports() { note(report) }
        let writes = after.writes - before.writes - standIns - logged + renewed + coverings
        guard !effects.isEmpty || writes > 0 else { return }
        state.wasActive = true
        note(effects, writes: Int(writes))
        state.effects.append(contentsOf: effects)
    }

    // MARK: Batches

    /// Closes the batch of what is stored so far, and writes it.
    private func commit() {
        let isBehind = cluster[index].isDiskHeld || cluster[index].diskSlowness > 1
        apply(.diskBacklogChanged(storingMax: isBehind ? 0 : .max))
        var trees: [WriteBatch.Change] = []
        guard let number = state.plane.closeBatch(adding: { trees.append($0) }) else { return }
        state.changes += trees
        state.pass.noteClosed(number)
        // What is stored while others hear of this batch is a batch of its own.
        state.work.prepend(.commit)
        let batch = Disk.Batch(
            shard: shard, number: number, changes: state.changes)
        state.changes = []
        process.unwritten.append(batch)
        if !cluster[index].isDiskHeld, !isLate() {
            writeNext()
        }
    }

    /// Whether the loop goes on while a worker writes the batch, since storage would have made it
    /// wait. Whatever comes before that has ended is late, too.
    private func isLate() -> Bool {
        if state.isWritingLate { return true }
        guard cluster[index].diskSlowness > 1, cluster.random.oneIn(4) else { return false }
        state.isWritingLate = true
        let delayNs = cluster.random.durationNs(
            upToMs: cluster.profile.syncMs * cluster[index].diskSlowness)
        cluster.plan(.writtenLate(place), inNs: delayNs)
        return true
    }

    func writeNext() {
        guard let next = process.unwritten.firstIndex(where: { $0.shard == shard }),
            cluster.step(index)
        else { return }
        if cluster[index].isDiskFailing { return cluster.crash(index, losesPower: false) }
        let batch = process.unwritten.remove(at: next)
        cluster[index].disk.write(batch)
        state.pass.noteWritten(batch.number)
        state.work.prepend(.release)
        apply(.written(batch.number))
        cluster.syncIfWanted(process, index)
    }
}
