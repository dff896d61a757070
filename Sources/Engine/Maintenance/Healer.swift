internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// All that replicas do for each other without a client: comparing what they hold, catching up with
/// what was purged, and deleting by proof.
///
/// It has the machines for these, and knows which of them a question, an answer or a scan is for.
///
/// Confined to its shard.
struct Healer: Sendable {
    /// Who has asked about trees, and by which topology.
    struct Asker {
        let node: NodeNumber
        let link: LinkID
        let id: UInt64
        let header: PeerFrameHeader
    }

    var exchanges = Exchanges()
    private(set) var purges = Purges()
    private var offers = Offers()
    var freshness = Freshness()
    private var pastKeys = PastKeys()
    private(set) var lastCopies = LastCopies()
    private var participant = PurgeParticipant()
    /// When counting what is stored may go on.
    private var treesWakeNs = UInt64.max

    /// When work that waits for the pacer may go on; .max where none does.
    @inline(__always)
    var wakeNs: UInt64 {
        min(
            min(exchanges.wakeNs, offers.wakeNs),
            min(min(purges.wakeNs, participant.wakeNs), treesWakeNs))
    }

    // MARK: The start

    mutating func start(
        with trees: FoundTrees, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        store.start(with: trees, &context)
        for partition in context.routing.partitioning.all {
            store.passWatermark(of: partition, &context)
        }
        let whole = store.trees.whole
        let purged = context.routing.partitioning.all.filter {
            context.isOfThisShard($0) && whole.watermarkMs(of: $0) > 0
        }
        freshness.begin(whole.inUse + purged, &exchanges, whole, &context)
    }

    // MARK: When

    /// Called every tick.
    mutating func tick(
        _ inFlight: some InFlightRequests, _ shared: inout MaintenanceContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        offers.tick(&shared, &store, &context)
        exchanges.tick(offers, &shared, &store, &context)
        purges.tick(
            inFlight, &exchanges, &participant, &shared, &store, &context)
        participant.tick(&shared, &store, &context)
        lastCopies.tick(&store.trees, &exchanges, context)
        treesWakeNs = .max
        store.tickTrees(&treesWakeNs, &context)
    }

    /// See `ShardEvent.maintenanceSettingsChanged`.
    mutating func configure(
        periodNs: UInt64, scrubNs: UInt64, purgeRestNs: UInt64, _ context: inout ShardContext
    ) {
        (context.settings.scrubPeriodNs, context.settings.purgeRestNs) = (scrubNs, purgeRestNs)
        exchanges.setPeriod(periodNs, &context)
    }

    mutating func compareNow(_ choice: RepairChoice, _ nowNs: UInt64) {
        exchanges.compareNow(choice, nowNs)
    }

    /// Another topology holds.
    mutating func follow(
        _ change: Routing.Change, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        exchanges.follow(&context)
        purges.follow(&store, &context)
        guard change.hasDepartures else { return }
        for partition in context.routing.partitioning.all where context.isOfThisShard(partition) {
            purges.noteDeparted(in: partition, isNews: true, context)
        }
    }

    mutating func split(_ split: Split, _ store: inout ReplicaStore, _ context: inout ShardContext)
    {
        exchanges.split(split)
        context.confirmation.maybeBehindPurge = Set(
            split.parts(of: Array(context.confirmation.maybeBehindPurge)))
        offers.refuseAll(&context)
        purges.split(split, &store, &context)
        freshness.split(split)
    }

    /// Whether the others have given back what the disk had lost of the partition by then: all of
    /// it was read since, and was found the same at each of them afterwards.
    func isWhole(
        _ partition: PartitionID, sinceNs: UInt64, _ trees: Forest, _ context: ShardContext
    ) -> Bool {
        guard context.routing.holds(partition) else { return true }
        guard let readNs = trees.scrubbedNs(partition), readNs.lowerBound >= sinceNs,
            !context.routing.others(of: partition).isEmpty
        else { return false }
        return exchanges.unequal(partition, sinceNs: readNs.upperBound) == nil
    }

    // MARK: Peers that come and go

    /// The node, which has so many loops, can be asked about trees.
    mutating func meet(_ node: NodeNumber, _ shards: Int) {
        exchanges.partners[node] = max(shards, 1)
    }

    mutating func close(_ node: NodeNumber) { exchanges.partners[node] = nil }

    /// The node can be reached again: it may have missed something.
    mutating func hurry(to node: NodeNumber, _ trees: Forest, _ context: inout ShardContext) {
        exchanges.hurry(to: node, nil, context.now.monotonicNs)
        freshness.review(asking: node, &exchanges, trees.whole, &context)
    }

    /// Nobody waits for answers of a node that cannot be reached any more.
    mutating func noteLost(
        _ node: NodeNumber, _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        exchanges.noteLost(node, &context)
        purges.noteLost(node, &store, &context)
        pastKeys.noteLost(node, &shared, &context)
        freshness.noteLost(node, &exchanges, &context)
    }

    // MARK: What peers ask

    /// Another member wants to know how what is held here differs.
    mutating func answer(
        _ question: TreeQuestion, of asker: Asker, _ inFlight: some InFlightRequests,
        _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let (id, link) = (asker.id, asker.link)
        if case .roots(_, let roots) = question {
            exchanges.answer(
                id, roots, asker.header, from: asker.node, link: link, &shared, &store, &context)
            for root in roots {
                let partition = PartitionID(rawValue: root.partition)
                offers.release(asker.node, from: partition, context.now.monotonicNs)
            }
            return
        }
        let partition = context.routing.partitioning.partition(
            of: Position(rawValue: question.position))
        guard context.routing.acceptsRepair(asker.header, of: partition) else {
            return context.refuse(id, .epoch, link)
        }
        let isForPurge = BackgroundRequestKind(of: id) == .purge
        if isForPurge, exchanges.isUnverified(partition, context) {
            context.refuse(id, .unreadable, link)
        } else if isForPurge, case .cut(_, let cutMs) = question {
            participant.answerClock(cutMs: cutMs, id, link, &store, &context)
        } else if case .cut(_, let cutMs) = question {
            answerCut(cutMs, of: partition, asker, &shared, &store, &context)
        } else if case .hints = question {
            let isFree = PurgeRound.expectsNoHints(of: partition, inFlight, &store, &context)
            let told = PeerMessage.treeTold(id: id, .differing(isFree ? [] : [0]))
            context.effects.append(.answer(link, told, after: .none))
        } else if context.routing.replicas(of: partition).isStoredHere {
            answerAsReplica(question, of: asker, about: partition, &shared, &store, &context)
        } else {
            context.refuse(id, .notReplica, link)
        }
    }

    private mutating func answerAsReplica(
        _ question: TreeQuestion, of asker: Asker, about partition: PartitionID,
        _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let (id, node, link) = (asker.id, asker.node, asker.link)
        // A purge does not wait for its turn: the exchanges of a hot partition hardly ever end.
        let isForPurge = BackgroundRequestKind(of: id) == .purge
        switch question {
        case .sums(_, let scale, let span, let nodes):
            // Below the root there are differences to be sent, by one after the other.
            let isRoot = scale == 0 && Int(span) == Segments.count(of: context.routing.partitioning)
            guard isRoot || isForPurge || admits(node, to: partition, &context) else {
                return context.refuse(id, .overloaded, link)
            }
            let isEqual = exchanges.answer(
                id, nodes, span: Int(span), scale: Int(scale), about: partition, from: node,
                link: link, &shared, &store, &context)
            if !isForPurge, isRoot || isEqual {
                offers.release(node, from: partition, context.now.monotonicNs)
            }
        case .keys(_, let from, let to, let comparison, let scale, let digests):
            guard isForPurge || admits(node, to: partition, &context) else {
                return context.refuse(id, .overloaded, link)
            }
            offers.answer(
                id, from: from, to: to, comparison, scale: Int(scale), digests, by: node,
                link: link, context.routing.replicas(of: partition), &shared, &store, &context)
        case .tombstones(_, let tombstones):
            participant.begin(
                tombstones, cutMs: nil, id, for: .peer(link), &shared, &store, &context)
        case .purge(_, let cutMs, let tombstones):
            participant.begin(
                tombstones, cutMs: cutMs, id, for: .peer(link), &shared, &store, &context)
        // Any member answers the first three; the last is `Mover`'s.
        case .roots, .hints, .cut, .records: break
        }
    }

    /// Whether `node` may look for what differs in the partition. One replica does so at a time,
    /// and of two that begin at once it is the first.
    private mutating func admits(
        _ node: NodeNumber, to partition: PartitionID, _ context: inout ShardContext
    ) -> Bool {
        exchanges.yields(partition, to: node, &context)
            && offers.admit(node, to: partition, context.now.monotonicNs)
    }

    // MARK: What peers answer

    mutating func noteAnswer(
        _ answer: PeerMessage, to kind: BackgroundRequestKind, _ id: UInt64, from node: NodeNumber,
        _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        switch (kind, answer) {
        case (.freshness, .treeTold(_, .behind(let cutMs))):
            noteCut(cutMs, answering: id, by: node, &shared, &store, &context)
        case (.freshness, .treeTold):
            noteCut(nil, answering: id, by: node, &shared, &store, &context)
        case (.purge, _):
            purges.note(answer, to: id, from: node, &participant, &shared, &store, &context)
        case (.exchange, .treeTold(_, .differing(let places))):
            exchanges.noteCompared(id, places, &shared, &store, &context)
        case (.exchange, .treeTold(_, .wanted(let places, let until))):
            exchanges.noteWanted(id, until: until, places, &shared, &store, &context)
        case (.exchange, .handedOver): exchanges.noteHandedOver(id, &shared, &store, &context)
        case (.exchange, .refused(_, let refusal)): exchanges.fail(id, for: refusal, &context)
        case (.offer, .handedOver): offers.noteHandedOver(id, isTaken: true, &context)
        case (.offer, .refused): offers.noteHandedOver(id, isTaken: false, &context)
        case (.past, _): pastKeys.note(id, answer, from: node, &shared, &store, &context)
        case (.freshness, _), (.exchange, _), (.offer, _), (.inquiry, _), (.rescue, _), (.seed, _):
            break
        }
    }

    // MARK: What the disk answers

    mutating func finishScan(
        _ token: UInt64, _ outcome: ScanOutcome, _ shared: inout MaintenanceContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let isTaken =
            exchanges.finishScan(token, outcome, &shared, &store, &context)
            || offers.finishScan(token, outcome, &exchanges, &shared, &store, &context)
            || purges.finishScan(token, outcome, &participant, &shared, &store, &context)
        guard !isTaken else { return }
        for finding in store.trees.finishScan(token, outcome, &context) {
            switch finding {
            case .corruptRecord(let name): shared.reportCorrupt(name, &context)
            case .recordsLost(let partition):
                shared.notices.post(.healing(.noteRecordsLost(partition)), &context)
            case .scrubbed(let partition):
                shared.notices.post(.healing(.lookedOver(partition)), &context)
            case .departedActors(let partition):
                shared.notices.post(.healing(.departedFound(partition)), &context)
            }
        }
    }

    /// Batches are written, or durable.
    mutating func settleStored(_ shared: inout MaintenanceContext, _ context: inout ShardContext) {
        participant.settle(&shared, &context)
    }

    /// The object that a purge has waited for is in memory.
    mutating func goOn(
        purging task: UInt64, _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        participant.goOn(task, &shared, &store, &context)
    }

    /// It cannot be had.
    mutating func interrupt(purging task: UInt64) { participant.interrupt(task) }

    /// An object that may be of the past is in memory.
    mutating func goOn(
        settling id: UInt64, _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        pastKeys.goOn(id, &shared, &store, &context)
    }

    /// It cannot be had.
    mutating func interrupt(
        settling id: UInt64, _ refusal: PeerMessage.Refusal, _ shared: inout MaintenanceContext,
        _ context: inout ShardContext
    ) {
        pastKeys.end(id, isDone: refusal == .unreadable, &shared, &context)
    }

    // MARK: Errands

    mutating func carryOut(
        _ errand: HealingErrand, _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let nowNs = context.now.monotonicNs
        switch errand {
        case .compareSoon(let node, let partition): exchanges.hurry(to: node, partition, nowNs)
        case .foundEqual(let node, let partition):
            store.hints.noteEqual(node, partition, &context)
            offers.noteEqual(node, partition)
            context.routing.unverified.noteEqual(node, partition)
            closeGaps(of: [partition], &context)
        case .repaired(let node, let partition):
            context.routing.unverified.noteRepaired(by: node, partition)
            closeGaps(of: [partition], &context)
        case .caughtUp(let partition, let cutMs):
            store.advanceWatermark(of: partition, to: cutMs, &context)
            freshness.noteCaughtUp(partition, cutMs: cutMs, &exchanges, &context)
            closeReleasedGaps(&context)
        case .catchUpWithPurge(let keys, let lead, let exchange):
            let partition = context.routing.partition(of: keys[0])
            let leads = [lead] + freshness.alternatives(to: lead, of: partition)
            pastKeys.begin(keys, leads, exchange: exchange, &shared, &context)
        case .pastSettled(let exchange, let isWhole):
            exchanges.noteSettled(exchange, isWhole: isWhole, &shared, &store, &context)
        case .purgeAnswered(let id, let answer):
            purges.note(
                answer, to: id, from: context.routing.node, &participant, &shared, &store, &context)
        case .suspectTree(let partition): store.trees.each { $0.suspect(partition, context) }
        case .noteRecordsLost(let partition): store.noteRecordsLost(partition, context)
        case .lookedOver(let partition): exchanges.doubt(partition, nowNs)
        case .departedFound(let partition):
            purges.noteDeparted(in: partition, isNews: false, context)
        }
    }
}
