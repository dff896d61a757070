internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// An `Exchange` with another replica, and what it waits for.
struct RunningExchange: Sendable {
    /// `rest` is what remains to be read of the segments that differ.
    enum Stage: Sendable {
        case comparingSums
        case resting(untilNs: UInt64)
        /// The scan is nil until the pacer allows it.
        case reading(KeyRange, BackgroundScan?)
        case comparingKeys([Record], rest: KeyRange)
        case sending(rest: KeyRange)
        /// `PurgeCatchUp` has the keys.
        case catchingUp(rest: KeyRange)
    }

    let partition: PartitionID
    let peer: NodeNumber
    /// An index into `ReplicaPairs.all`.
    var pair: Int
    let startNs: UInt64
    /// Set if this replica has missed a purge that the peer took part in.
    let source: WatermarkSource?
    var exchange: Exchange
    var stage = Stage.comparingSums
    /// Of the latest step that can time out.
    var requestID: UInt64 = 0
    /// Set while it sends everything that differs both ways, and nothing was refused: the count of
    /// corrupt records at its start. An unreadable record is not sent, so that must not change.
    var completeUnlessCorrupt: UInt64?
    /// The range of its latest scan.
    var scanned: KeyRange?

    /// The keys of which it has read records that the peer may still receive.
    var rangeInFlight: KeyRange? {
        switch stage {
        case .reading(_, _?), .comparingKeys, .sending: scanned
        case .reading(_, nil), .comparingSums, .resting, .catchingUp: nil
        }
    }

    func grid(_ partitioning: Partitioning) -> SegmentGrid {
        SegmentGrid(partition: partition, partitioning: partitioning, scale: exchange.scale)
    }
}

/// Carrying out the steps of the exchanges that this replica has begun.
extension AntiEntropy {
    private static let chunkMax = ScanLimits(entriesMax: Exchange.keysMax, bytesMax: 256 << 10)

    mutating func beginExchange(
        _ index: Int, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (pair, nowNs) = (pairs.all[index], context.now.monotonicNs)
        invariant(!pair.isInFlight, "a pair is compared twice at once")
        let source = lags[pair.partition]?.source
        // Catching up sends the source nothing, so it need not wait for hints.
        if let obstacle = obstacle(pair, store, context.routing),
            source == nil || obstacle != .hints
        {
            return pairs.all[index].dueNs = nowNs + Self.retryNs
        }
        guard context.mayWorkInBackground(orWakeAt: &wakeNs) else { return }
        let exchange = Exchange(
            segmentCount: Segments.count(of: context.routing.partitioning),
            isRootUnequal: pair.isRootUnequal, isBehind: source != nil,
            thresholds: context.exchangeThresholds(mayStream: context.settings.streamBytes > 0))
        pairs.all[index].begin()
        running.append(
            RunningExchange(
                partition: pair.partition, peer: pair.peer, pair: index, startNs: nowNs,
                source: source, exchange: exchange))
        if source == nil, sendsAllDifferences(pair, context.routing) {
            running[running.count - 1].completeUnlessCorrupt = context.counters.corruptRecords
        }
        context.counters.exchanges += 1
        step(running.count - 1, &store, &context)
    }

    /// A key that is written more often than messages take is never found equal, least of all in
    /// two regions. An exchange that sends every difference both ways proves as much: both hold all
    /// that either held at its start.
    private func sendsAllDifferences(_ pair: ReplicaPair, _ routing: Routing) -> Bool {
        if catchUp.contains(pair.partition), pair.hasDiffered { return true }
        guard routing.regions.areSeveral else { return false }
        let isAwaited =
            routing.transfer(of: pair.partition) != nil || routing.comparingSince != nil
            || routing.unverified.contains(pair.partition)
        return routing.regions.isRemote(pair.peer)
            ? isAwaited || pair.hasDiffered : isAwaited && pair.hasDiffered
    }

    /// A turn at the peer ends with the next comparison of roots, and none follows a complete
    /// exchange. Without this one, whose result is ignored, the other replicas would wait for the
    /// turn to time out.
    private mutating func releaseTurn(
        after one: RunningExchange, _ trees: Forest, _ context: inout ShardContext
    ) {
        guard let tree = pairs.all[one.pair].tree(in: trees) else { return }
        let nowNs = context.now.monotonicNs
        let id = requests.issue(
            .roots([], startNs: nowNs), to: [one.peer], deadlineNs: nowNs + Self.timeoutNs)
        let root = PartitionRoot(
            partition: one.partition.rawValue, digest: tree.total.mark(salt: id, isLeaf: false))
        let position = context.routing.partitioning.positions(of: one.partition).lowerBound
        let message = MaintenanceRequest.antiEntropy(.roots([root]))
            .message(id: id, position: position.rawValue)
        send(message, for: one, &context)
    }

    func exchange(awaiting id: UInt64) -> Int {
        guard let index = running.firstIndex(where: { $0.requestID == id }) else {
            fatalError("a request has outlived its exchange")
        }
        return index
    }

    /// - Parameter dueNs: when the pair is compared again; nil to leave that as it is.
    mutating func end(_ index: Int, dueNs: UInt64?) {
        let ended = running.remove(at: index)
        requests.cancel(ended.requestID)
        pairs.all[ended.pair].isInFlight = false
        if let dueNs { pairs.all[ended.pair].dueNs = dueNs }
    }

    /// Continues an exchange that has rested, or has waited for the pacer.
    mutating func resume(_ index: Int, _ store: inout ReplicaStore, _ context: inout ShardContext) {
        switch running[index].stage {
        case .resting(let untilNs) where untilNs <= context.now.monotonicNs:
            running[index].exchange.noteRest()
            step(index, &store, &context)
        case .reading(let range, nil): read(index, range, &store, &context)
        case .comparingSums, .resting, .reading, .comparingKeys, .sending, .catchingUp: break
        }
    }

    private mutating func step(
        _ index: Int, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (one, nowNs) = (running[index], context.now.monotonicNs)
        let grid = one.grid(context.routing.partitioning)
        switch one.exchange.step {
        case .compareSums, .fetchSums:
            guard let tree = pairs.all[one.pair].tree(in: store.trees) else {
                return end(index, dueNs: nowNs + Self.retryNs)
            }
            let id = wait(index, .comparingSums, for: one.peer, nowNs)
            send(grid.request(id: id, for: one.exchange.step, of: tree), for: one, &context)
        case .rest: running[index].stage = .resting(untilNs: nowNs + Self.restNs)
        case .compareKeys(let run):
            read(index, grid.range(of: run, offset: one.exchange.offset), &store, &context)
        case .end(let outcome):
            if let source = one.source {
                outbox.post(.verification(.caughtUp(one.partition, with: source)), &context)
            }
            switch outcome {
            case .same:
                noteEqual(one.pair, asOf: one.startNs, &context)
                end(index, dueNs: nil)
            case .repaired where one.completeUnlessCorrupt == context.counters.corruptRecords:
                noteEqual(one.pair, asOf: one.startNs, &context)
                releaseTurn(after: one, store.trees, &context)
                end(index, dueNs: nil)
            case .nothingToDrop: end(index, dueNs: nowNs + Self.restNs)
            case .repaired:
                if one.source == nil, context.routing.unverified.contains(one.partition) {
                    outbox.post(.verification(.repaired(by: one.peer, one.partition)), &context)
                }
                pairs.all[one.pair].noteTry()
                if pairs.all[one.pair].suspectsTree {
                    outbox.post(.corruptionRepair(.suspectTree(one.partition)), &context)
                }
                let isMoving = context.routing.transfer(of: one.partition) != nil
                let mostNs = isMoving ? Self.retryNs : context.settings.antiEntropyPeriodNs
                end(
                    index, dueNs: nowNs + pairs.all[one.pair].pauseNs(from: Self.restNs, to: mostNs)
                )
            }
        }
    }

    /// Enters a stage that times out, and returns its request's ID. Scans and catching up are
    /// requests to this node.
    private mutating func wait(
        _ index: Int, _ stage: RunningExchange.Stage, for node: NodeNumber, _ nowNs: UInt64
    ) -> UInt64 {
        let id = requests.issue(.exchange, to: [node], deadlineNs: nowNs + Self.timeoutNs)
        running[index].stage = stage
        running[index].requestID = id
        return id
    }

    private func send(
        _ message: PeerMessage, for one: RunningExchange, _ context: inout ShardContext
    ) {
        context.counters.treeRequests += 1
        context.pacer.spend(Pacer.recordCost)
        let view = context.routing.repairView(of: one.partition)
        context.effects.append(.send(one.peer, message, by: view, after: .none))
    }

    /// Continues with the peer's response; false if it is not what the stage waits for.
    mutating func advance(
        _ index: Int, _ response: PeerResponse, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        let (one, nowNs) = (running[index], context.now.monotonicNs)
        switch (one.stage, AntiEntropyResponse(response.message)) {
        case (.comparingSums, let answer?):
            guard let tree = pairs.all[one.pair].tree(in: store.trees) else {
                end(index, dueNs: nowNs + Self.restNs)
                return true
            }
            switch answer {
            case .differing(let differing):
                guard case .compareSums = one.exchange.step else { return false }
                running[index].exchange.noteSums(differing: differing, tree)
            case .sums(let sums):
                guard case .fetchSums(let runs) = one.exchange.step,
                    running[index].exchange.note(sums, tree)
                else { return false }
                let grid = one.grid(context.routing.partitioning)
                if beginRefill(
                    grid, runs, theirs: sums.map { Int($0.count) }, from: one.peer, tree, &context)
                {
                    end(index, dueNs: nowNs + Self.retryNs)
                    return true
                }
            case .wanted: return false
            }
            let found = running[index].exchange.differingCount - one.exchange.differingCount
            if found > 0 {
                context.counters.segmentsDiffering += UInt64(found)
                pairs.all[one.pair].noteDifference(segments: found, nowNs)
            }
            step(index, &store, &context)
        case (.comparingKeys(let records, let unread), .wanted(let indices, let until)):
            let rest = KeyRange(from: until ?? unread.from, to: unread.to)
            if let source = one.source {
                // Every key of the segments that differ: two states may have the same digest.
                let keys = records.prefix { $0.key.lexicographicallyPrecedes(rest.from) }
                    .compactMap(\.objectKey)
                if !keys.isEmpty {
                    let id = wait(index, .catchingUp(rest: rest), for: context.routing.node, nowNs)
                    let batch = PurgeCatchUp.Batch(id: id, keys: keys, sources: [source])
                    outbox.post(.verification(.catchUp(one.partition, batch)), &context)
                    return true
                }
            } else {
                let wanted = records.wanted(indices, before: rest.from)
                if case let entries = wanted.entries, !entries.isEmpty {
                    pairs.all[one.pair].work += Self.charge(entries, &context)
                    let id = wait(index, .sending(rest: rest), for: one.peer, nowNs)
                    send(.handoff(id: id, entries: entries), for: one, &context)
                    return true
                }
            }
            read(index, rest, &store, &context)
        case (.sending(let rest), _):
            guard case .handedOver(_, _, let refused) = response.message else { return false }
            if !refused.isEmpty { running[index].completeUnlessCorrupt = nil }
            read(index, rest, &store, &context)
        case (.comparingSums, _), (.comparingKeys, _): return false
        case (.resting, _), (.reading, _), (.catchingUp, _):
            // These wait for this node, whose number a peer's message may carry only by mistake.
            return false
        }
        return true
    }

    /// Counts, and pays for, objects that are sent to a replica that lacks them.
    static func charge(_ entries: [HandoffEntry], _ context: inout ShardContext) -> RepairWork {
        let bytes = entries.reduce(0) { $0 + $1.size }
        context.counters.keysRepaired += UInt64(entries.count)
        context.counters.bytesRepaired += UInt64(bytes)
        context.pacer.spend(bytes)
        return RepairWork(keys: UInt64(entries.count), bytes: UInt64(bytes))
    }

    // MARK: This replica's records

    private mutating func read(
        _ index: Int, _ range: KeyRange, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard range.from.lexicographicallyPrecedes(range.to) else {
            // An estimate: restoring a corrupt record makes the tree unknown, and there are usually
            // more to restore.
            let pair = pairs.all[running[index].pair]
            running[index].exchange.noteKeys(store.trees.estimate(of: pair.partition, pair.share))
            return step(index, &store, &context)
        }
        guard context.mayWorkInBackground(orWakeAt: &wakeNs) else {
            return running[index].stage = .reading(range, nil)
        }
        let scan = store.beginScan(of: range, Self.chunkMax, &context)
        running[index].scanned = range
        _ = wait(index, .reading(range, scan), for: context.routing.node, context.now.monotonicNs)
    }

    mutating func finishScan(
        _ token: ReadToken, _ outcome: ScanOutcome, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        for (index, one) in running.enumerated() {
            guard case .reading(let range, let scan?) = one.stage, scan.token == token else {
                continue
            }
            guard case .compareKeys(let run) = one.exchange.step else {
                fatalError("an exchange has read keys that it does not compare")
            }
            let (pair, nowNs) = (pairs.all[one.pair], context.now.monotonicNs)
            guard case .chunk(let records, let next) = outcome else {
                return end(index, dueNs: nowNs + Self.retryNs)
            }
            requests.cancel(one.requestID)
            store.pay(for: records, of: scan, &context.pacer)
            let read = KeyRange(from: range.from, to: next ?? range.to)
            let grid = one.grid(context.routing.partitioning)
            let own = DigestedRecords(
                records.filter(by: pair.share), in: grid.segments(of: run, in: read),
                scale: grid.scale, salt: requests.nextID, &outbox, &context)
            var comparison: KeyComparison = pair.insists ? .insisting : .usual
            if injected(.trustsGuesses) { comparison = .usual }
            if one.completeUnlessCorrupt != nil { comparison = .complete }
            if one.source != nil { comparison = .behind }
            let rest = KeyRange(from: read.to, to: range.to)
            _ = wait(index, .comparingKeys(own.records, rest: rest), for: one.peer, nowNs)
            return send(own.request(read, comparison), for: one, &context)
        }
    }

    mutating func finishCatchUp(
        _ id: UInt64, isComplete: Bool, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        // The exchange may have ended meanwhile.
        guard requests.accept(id, from: context.routing.node) != nil else { return }
        let index = exchange(awaiting: id)
        guard case .catchingUp(let rest) = running[index].stage else {
            fatalError("an exchange has left its stage while it was catching up")
        }
        guard isComplete else { return end(index, dueNs: context.now.monotonicNs + Self.retryNs) }
        read(index, rest, &store, &context)
    }
}
