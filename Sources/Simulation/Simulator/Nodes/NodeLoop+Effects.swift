internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletSessions

/// What data planes want done, carried out as the server does it.
extension NodeLoop {
    func carryOut(
        _ effect: ShardEffect
    ) {
        let hold = effect.hold
        guard state.pass.mayLeave(hold) else {
            let nowNs = now.monotonicNs
            cluster.observer?(.held(place, effect))
            return state.pass.keep(effect, hold, nowNs: nowNs)
        }
        switch effect {
        case .write(let change):
            if case .put(.meta, let key, _) = change, !key.starts(with: LogRecords.keysStart),
                !key.starts(with: IntentRecord.keysStart),
                !key.starts(with: BallotRecords.keysStart), !key.starts(with: CopyMarker.keysStart)
            {
                cluster.trace.note(.storage, cluster[index].name, "drop all")
            }
            state.changes.append(change)
        case .reply, .send, .answer, .read, .scan, .bulk, .keyChanged:
            leave(effect)
        case .hintNotice(let notice): note(notice, at: index)
        case .heldBack(let origin):
            if Clients.number(of: origin) == nil {
                sessions.withHost(of: origin) { $0.desk.holdBack(origin) }
            }
        case .waitNotice(let notice):
            sessions.withHost(of: notice.waiter) { $0.desk.notify(notice) }
        case .recoverTransaction(let id): sessions.desk.recover(id)
        case .runTransaction(let request, let number):
            sessions.desk.runForwarded(request, number: number)
        case .runForwardedBlock(let words, let database, let origin):
            sessions.desk.runForwardedBlock(words, in: database, for: origin)
        case .sendToShard(let target, let message):
            cluster.post(.shardReported(message), to: index, shard: target)
        case .requestSync: state.wantsSync = true
        case .describe(let token, let description): cluster.descriptions[token] = description
        case .peerTimedOut(let node): cluster.governance.detect(.peerTimedOut(node), at: index)
        case .horizonMoved: cluster.observer?(.doubted(node: index))
        }
    }

    /// What a worker reads for a loop.
    struct Reading {
        let keys: InlineFirst<[UInt8]>
        let token: ReadToken
        /// What it has found, if it was soon at it.
        var outcome: ReadOutcome?
    }

    /// What can be read at once is an event of the same pass.
    private func read(_ reading: Reading) {
        let slowness = cluster[index].diskSlowness
        let isSlow = slowness > 1
        if !isSlow, cluster.profile.loadMs == 0 || cluster.random.oneIn(2) {
            apply(.read(reading.token, cluster[index].disk.read(reading)))
        } else if isSlow, cluster.random.oneIn(8) {
            // As much as may wait for it does.
            apply(.read(reading.token, .overloaded))
        } else {
            let leastNs = isSlow ? UInt64(slowness) * 2_000_000 : 0
            let delayNs = cluster.random.durationNs(upToMs: cluster.profile.loadMs * slowness)
            var reading = reading
            if cluster.random.oneIn(2) { reading.outcome = cluster[index].disk.read(reading) }
            cluster.plan(.read(place, reading), inNs: leastNs + delayNs)
        }
    }

    /// An effect's time has come.
    func leave(_ effect: ShardEffect) {
        switch effect {
        case .reply(let origin, let reply, _): deliver(reply, to: origin)
        case .send(let node, .cellsWanted(let id, let key, let query), let view, _, _)
        where cluster[index].fetchDelayMs > 0:
            later(inNs: cluster[index].fetchDelayMs * 1_000_000) {
                $0.send(.cellsWanted(id: id, key: key, query: query), to: node, by: view)
            }
        case .send(let node, let message, let view, _, _):
            if case .handoff(let id, let entries) = message, MaintenanceStatus.isRepair(handoff: id)
            {
                for entry in entries {
                    let (target, key) = (Int(node.rawValue), ObjectKey(entry.key))
                    cluster.observer?(
                        .repairSent(node: index, to: target, key, record: entry.record))
                }
            }
            send(message, to: node, by: view)
        case .answer(let link, let message, _):
            let connection = Connection(link)
            let loop = cluster.mail.acceptingLoop(of: connection, at: index)
            if loop == shard {
                cluster.mail.sendAnswer(message, from: index, shard: shard, on: connection)
            } else {
                cluster.post(.answer(connection, message), to: index, shard: loop)
            }
        case .read(let keys, let token, _, _):
            read(Reading(keys: keys, token: token))
        case .scan(let start, let end, let limits, let token, _):
            let disk = cluster[index].disk
            var found = disk.scan(token.family, from: start, to: end, limits)
            var isCorrupt: Bool {
                token.family == .objects && disk.hasDamage(from: start, to: found.next ?? end)
            }
            if limits.cells == .verified, isCorrupt { found.records.append(.skippedBlocks) }
            var outcome = ScanOutcome.chunk(found.records, next: found.next)
            if injected(.stopsAtDamage), isCorrupt { outcome = .unreadable }
            let delayNs = cluster.random.durationNs(
                upToMs: cluster.profile.loadMs * cluster[index].diskSlowness)
            cluster.plan(.scanned(place, token, outcome), inNs: delayNs)
        case .bulk(let work, _):
            // As in the server, the loop gives the file up, so the next append begins another.
            if case .discard(let stream) = work { state.streamFiles[stream] = nil }
            later { $0.carryOut(work) }
        case .keyChanged(let change, _):
            cluster.changes.append(change)
            sessions.desk.feed.take(change)
        case .write, .requestSync, .describe, .horizonMoved, .peerTimedOut, .hintNotice,
            .heldBack, .waitNotice, .recoverTransaction, .runTransaction, .runForwardedBlock,
            .sendToShard:
            break
        }
    }

    private func send(_ message: PeerMessage, to node: NodeNumber, by view: PlacementView?) {
        if !cluster.mail.send(message, by: view, from: index, shard: shard, to: Int(node.rawValue))
        {
            refuse(message, of: node)
        }
    }

    /// When a worker has come to it; never if the process ends before.
    private func later(inNs ns: UInt64? = nil, _ work: @escaping (NodeLoop) -> Void) {
        let delayNs =
            ns
            ?? cluster.random.durationNs(
                upToMs: cluster.profile.syncMs * cluster[index].diskSlowness)
        cluster.plan(
            .due(place) { [unowned cluster, unowned process, unowned state, index, shard] in
                work(
                    NodeLoop(
                        cluster: cluster, process: process, index: index, shard: shard, state: state
                    ))
            }, inNs: delayNs)
    }

    /// The loop hears of it some time after it is done.
    private func carryOut(_ work: BulkWork) {
        var result = work.failure
        switch work {
        case .pack(var packing):
            let disk = cluster[index].disk
            let found = disk.scan(.objects, from: packing.start, to: packing.end, packing.limits)
            guard !disk.hasDamage(from: packing.start, to: found.next ?? packing.end) else { break }
            var (next, hasRoom) = (found.next, true)
            for record in found.records {
                let (key, value) = (record.key, record.value)
                guard hasRoom else {
                    next = key
                    break
                }
                hasRoom = packing.add(key: key.span, value: value.span)
            }
            result = packing.result(next: next)
        case .assemble(var assembling):
            cluster[index].disk.records.cells.fill(&assembling)
            result = assembling.result(isRead: true)
        case .readPages(let work, _): result = work()
        case .index(let work): result = .indexed(work())
        case .append(var appending):
            let (chunks, entries) = appending.sift {}
            state.streamFiles[appending.stream, default: []] += chunks.flatMap(\.records)
            cluster[index].disk.writeFromWorker(entries)
            let size = state.streamFiles[appending.stream]?.reduce(0) { $0 + $1.value.count } ?? 0
            result = appending.result(isFinished: size >= appending.fileBytes)
        case .ingest(var ingesting):
            guard let file = state.streamFiles.removeValue(forKey: ingesting.stream) else {
                fatalError("a stream has no file")
            }
            let (disk, start, end) = (cluster[index].disk, ingesting.start, ingesting.end)
            guard !disk.hasDamage(from: start, to: end) else { break }
            for key in disk.scan(.objects, from: start, to: end, .unlimited).records.map(\.key) {
                ingesting.exclude(key.span)
            }
            let kept = file.filter { record in
                let (key, value) = (record.key, record.value)
                return ingesting.keeps(key.span, value.span)
            }
            // The loop goes on while the file is rewritten.
            let delayNs = cluster.options.bounds.ingestionMs.map {
                cluster.random.durationNs(upToMs: $0)
            }
            return later(inNs: delayNs) { [failure = result, success = ingesting.result] loop in
                let result = loop.ingest(kept) ? success : failure
                loop.later { $0.apply(.bulkDone(result)) }
            }
        case .discard: break
        }
        later { $0.apply(.bulkDone(result)) }
    }

    /// Returns whether success is reported. A slow disk may report failure although it has them.
    private func ingest(_ records: [Record]) -> Bool {
        cluster[index].disk.ingest(records)
        for key in records.compactMap({ try? RecordKey.parseHead($0.key) }) {
            cluster.observer?(.loaded(node: index, key))
        }
        return cluster[index].diskSlowness == 1 || !cluster.random.oneIn(8)
    }

    /// To who waits for it: a request on its own, or one of a client's connection.
    private func deliver(
        _ reply: Reply, to origin: UInt64
    ) {
        if let number = Clients.number(of: origin) { return cluster.answer(number, reply) }
        sessions.withHost(of: origin) { $0.complete(origin, reply) }
    }

    /// The connection has broken: the same as a refusal of whoever was asked.
    private func refuse(
        _ message: PeerMessage, of node: NodeNumber
    ) {
        guard let id = message.requestID else { return }
        let header = PeerFrameHeader(epoch: state.plane.epoch)
        let refusal = PeerMessage.refused(id: id, .overloaded)
        let link = LinkID(rawValue: 0)
        apply(.received(refusal, from: node, link: link, header))
    }

    /// No client waits longer for the disk than it would for replicas.
    func expireReplies() {
        let patienceNs = UInt64(cluster.options.consistency.waitMs) * 1_000_000
        let nowNs = now.monotonicNs
        guard nowNs > patienceNs else { return }
        let origins = state.pass.expireReplies(since: nowNs - patienceNs)
        let text = "the disk is too slow: the answer could not be stored in time"
        for origin in origins { deliver(.error("OVERLOADED", .unknown, text), to: origin) }
    }

    /// What a worker has read comes back in a later pass.
    private func note(_ notice: HintNotice, at index: Int) {
        switch notice {
        case .delivered(let target, let records, let left):
            let target = Machine.name(Int(target.rawValue))
            cluster.trace.note(
                .hints, cluster[index].name, "gave \(target) \(records) hints, \(left) left")
        case .dropped(let target, let partition, let records, let bound):
            let target = Machine.name(Int(target.rawValue))
            cluster.trace.note(
                .hints, cluster[index].name, "dropped \(records) hints for \(target), \(bound)")
            let positions = state.topology.partitioning.positions(of: partition)
            cluster.observer?(.hintsEvicted(node: index, positions))
        }
    }
}

extension Disk {
    func read(_ reading: NodeLoop.Reading) -> ReadOutcome {
        guard reading.token.family != .objects || !reading.keys.contains(where: isLostInBlock)
        else { return .unreadable }
        return .values(InlineFirst(reading.keys.lazy.map { self[reading.token.family, $0] }))
    }
}
