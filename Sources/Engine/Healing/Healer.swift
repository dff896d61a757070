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
        with trees: FoundTrees, _ objects: inout ObjectStore, _ scope: inout Scope
    ) {
        objects.start(with: trees, &scope)
        for partition in scope.routing.partitioning.all { objects.passCut(of: partition, &scope) }
        let whole = objects.trees.whole
        let purged = scope.routing.partitioning.all.filter {
            scope.isOfThisShard($0) && whole.cutMs(of: $0) > 0
        }
        freshness.begin(whole.inUse + purged, &exchanges, whole, &scope)
    }

    // MARK: When

    /// Called every tick.
    mutating func tick(
        _ keeper: HintKeeper, _ coordinator: inout Coordinator, _ scope: inout Scope
    ) {
        offers.tick(&scope)
        exchanges.tick(keeper, offers, &coordinator.objects, &scope)
        purges.tick(
            keeper, coordinator.writes, &exchanges, &participant, &coordinator.objects, &scope)
        participant.tick(&coordinator.objects, &scope)
        lastCopies.tick(&coordinator.objects.trees, &exchanges, scope)
        treesWakeNs = .max
        coordinator.objects.trees.each { $0.tick(&treesWakeNs, &scope) }
    }

    /// See `ShardEvent.healingChanged`.
    mutating func configure(
        periodNs: UInt64, scrubNs: UInt64, purgeRestNs: UInt64, _ scope: inout Scope
    ) {
        (scope.settings.scrubPeriodNs, scope.settings.purgeRestNs) = (scrubNs, purgeRestNs)
        exchanges.setPeriod(periodNs, &scope)
    }

    mutating func compareNow(_ choice: RepairChoice, _ nowNs: UInt64) {
        exchanges.compareNow(choice, nowNs)
    }

    /// Another topology holds.
    mutating func follow(_ change: Routing.Change, _ scope: inout Scope) {
        exchanges.follow(&scope)
        purges.follow(&scope)
        guard change.hasDepartures else { return }
        for partition in scope.routing.partitioning.all where scope.isOfThisShard(partition) {
            purges.noteDeparted(in: partition, isNews: true, scope)
        }
    }

    mutating func split(_ split: Split, _ scope: inout Scope) {
        exchanges.split(split)
        offers.refuseAll(&scope)
        purges.split(split, &scope)
        freshness.split(split)
    }

    /// Whether the others have given back what the disk had lost of the partition by then: all of
    /// it was read since, and was found the same at each of them afterwards.
    func isWhole(
        _ partition: PartitionID, sinceNs: UInt64, _ trees: Forest, _ scope: Scope
    ) -> Bool {
        guard scope.routing.holds(partition) else { return true }
        guard let readNs = trees.lookedOverNs(partition), readNs.lowerBound >= sinceNs,
            !scope.routing.others(of: partition).isEmpty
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
    mutating func hurry(to node: NodeNumber, _ trees: Forest, _ scope: inout Scope) {
        exchanges.hurry(to: node, nil, scope.now.monotonicNs)
        freshness.review(asking: node, &exchanges, trees.whole, &scope)
    }

    /// Nobody waits for answers of a node that cannot be reached any more.
    mutating func noteLost(_ node: NodeNumber, _ scope: inout Scope) {
        exchanges.noteLost(node, &scope)
        purges.noteLost(node, &scope)
        pastKeys.noteLost(node, &scope)
        freshness.noteLost(node, &exchanges, &scope)
    }

    // MARK: What peers ask

    /// Another member wants to know how what is held here differs.
    mutating func answer(
        _ question: TreeQuestion, of asker: Asker, _ keeper: HintKeeper,
        _ coordinator: inout Coordinator, _ scope: inout Scope
    ) {
        let (id, link) = (asker.id, asker.link)
        if case .roots(_, let roots) = question {
            exchanges.answer(
                id, roots, asker.header, from: asker.node, link: link, coordinator.objects, &scope)
            for root in roots {
                let partition = PartitionID(rawValue: root.partition)
                offers.release(asker.node, from: partition, scope.now.monotonicNs)
            }
            return
        }
        let partition = scope.routing.partitioning.partition(
            of: Position(rawValue: question.position))
        guard scope.routing.acceptsHealing(asker.header, of: partition) else {
            return scope.refuse(id, .epoch, link)
        }
        let isForPurge = QuestionKind(of: id) == .purge
        if isForPurge, exchanges.isUnverified(partition, scope) {
            scope.refuse(id, .unreadable, link)
        } else if isForPurge, case .cut(_, let cutMs) = question {
            participant.answerClock(cutMs: cutMs, id, link, &scope)
        } else if case .cut(_, let cutMs) = question {
            answerCut(cutMs, of: partition, asker, coordinator.objects, &scope)
        } else if case .hints = question {
            let isFree = keeper.keepsNothing(of: partition, coordinator.writes, scope)
            let told = PeerMessage.treeTold(id: id, .differing(isFree ? [] : [0]))
            scope.effects.append(.answer(link, told, after: .none))
        } else if scope.routing.replicas(of: partition).isStoredHere {
            answerAsReplica(question, of: asker, about: partition, &coordinator.objects, &scope)
        } else {
            scope.refuse(id, .notReplica, link)
        }
    }

    private mutating func answerAsReplica(
        _ question: TreeQuestion, of asker: Asker, about partition: PartitionID,
        _ objects: inout ObjectStore, _ scope: inout Scope
    ) {
        let (id, node, link) = (asker.id, asker.node, asker.link)
        // A purge does not wait for its turn: the exchanges of a hot partition hardly ever end.
        let isForPurge = QuestionKind(of: id) == .purge
        switch question {
        case .sums(_, let scale, let span, let nodes):
            // Below the root there are differences to be sent, by one after the other.
            let isRoot = scale == 0 && Int(span) == Segments.count(of: scope.routing.partitioning)
            guard isRoot || isForPurge || admits(node, to: partition, &scope) else {
                return scope.refuse(id, .overloaded, link)
            }
            let isEqual = exchanges.answer(
                id, nodes, span: Int(span), scale: Int(scale), about: partition, from: node,
                link: link, objects, &scope)
            if !isForPurge, isRoot || isEqual {
                offers.release(node, from: partition, scope.now.monotonicNs)
            }
        case .keys(_, let from, let to, let comparison, let scale, let digests):
            guard isForPurge || admits(node, to: partition, &scope) else {
                return scope.refuse(id, .overloaded, link)
            }
            offers.answer(
                id, from: from, to: to, comparison, scale: Int(scale), digests, by: node,
                link: link, scope.routing.replicas(of: partition), &scope)
        case .tombstones(_, let tombstones):
            participant.begin(tombstones, cutMs: nil, id, for: .peer(link), &objects, &scope)
        case .purge(_, let cutMs, let tombstones):
            participant.begin(tombstones, cutMs: cutMs, id, for: .peer(link), &objects, &scope)
        // Any member answers the first three; the last is `Mover`'s.
        case .roots, .hints, .cut, .records: break
        }
    }

    /// Whether `node` may look for what differs in the partition. One replica does so at a time,
    /// and of two that begin at once it is the first.
    private mutating func admits(
        _ node: NodeNumber, to partition: PartitionID, _ scope: inout Scope
    ) -> Bool {
        exchanges.yields(partition, to: node, &scope)
            && offers.admit(node, to: partition, scope.now.monotonicNs)
    }

    // MARK: What peers answer

    mutating func noteAnswer(
        _ answer: PeerMessage, to kind: QuestionKind, _ id: UInt64, from node: NodeNumber,
        _ objects: inout ObjectStore, _ scope: inout Scope
    ) {
        switch (kind, answer) {
        case (.freshness, .treeTold(_, .behind(let cutMs))):
            noteCut(cutMs, answering: id, by: node, &objects, &scope)
        case (.freshness, .treeTold): noteCut(nil, answering: id, by: node, &objects, &scope)
        case (.purge, _): purges.note(answer, to: id, from: node, &participant, &objects, &scope)
        case (.exchange, .treeTold(_, .differing(let places))):
            exchanges.noteCompared(id, places, &objects, &scope)
        case (.exchange, .treeTold(_, .wanted(let places, let until))):
            exchanges.noteWanted(id, until: until, places, &objects, &scope)
        case (.exchange, .handedOver): exchanges.noteHandedOver(id, &objects, &scope)
        case (.exchange, .refused(_, let refusal)): exchanges.fail(id, for: refusal, &scope)
        case (.offer, .handedOver): offers.noteHandedOver(id, isTaken: true, &scope)
        case (.offer, .refused): offers.noteHandedOver(id, isTaken: false, &scope)
        case (.past, _): pastKeys.note(id, answer, from: node, &objects, &scope)
        case (.freshness, _), (.exchange, _), (.offer, _), (.inquiry, _), (.rescue, _), (.seed, _):
            break
        }
    }

    // MARK: What the disk answers

    mutating func finishScan(
        _ token: UInt64, _ outcome: ScanOutcome, _ objects: inout ObjectStore, _ scope: inout Scope
    ) {
        _ =
            exchanges.finishScan(token, outcome, &scope)
            || offers.finishScan(token, outcome, &exchanges, &scope)
            || purges.finishScan(token, outcome, &participant, &objects, &scope)
            || objects.trees.finishScan(token, outcome, &scope)
    }

    /// Batches are written, or durable.
    mutating func settleStored(_ scope: inout Scope) { participant.settle(&scope) }

    /// The object that a purge has waited for is in memory.
    mutating func goOn(purging task: UInt64, _ objects: inout ObjectStore, _ scope: inout Scope) {
        participant.goOn(task, &objects, &scope)
    }

    /// It cannot be had.
    mutating func interrupt(purging task: UInt64) { participant.interrupt(task) }

    /// An object that may be of the past is in memory.
    mutating func goOn(settling id: UInt64, _ objects: inout ObjectStore, _ scope: inout Scope) {
        pastKeys.goOn(id, &objects, &scope)
    }

    /// It cannot be had.
    mutating func interrupt(
        settling id: UInt64, _ refusal: PeerMessage.Refusal, _ scope: inout Scope
    ) {
        pastKeys.end(id, isDone: refusal == .unreadable, &scope)
    }

    // MARK: Errands

    mutating func carryOut(
        _ errand: HealingErrand, _ keeper: inout HintKeeper, _ objects: inout ObjectStore,
        _ scope: inout Scope
    ) {
        let nowNs = scope.now.monotonicNs
        switch errand {
        case .compareSoon(let node, let partition): exchanges.hurry(to: node, partition, nowNs)
        case .foundEqual(let node, let partition):
            keeper.noteEqual(node, partition, &scope)
            offers.noteEqual(node, partition)
            scope.routing.gaps.noteEqual(node, partition)
            closeGaps(of: [partition], &scope)
        case .repaired(let node, let partition):
            scope.routing.gaps.noteRepaired(by: node, partition)
            closeGaps(of: [partition], &scope)
        case .caughtUp(let partition, let cutMs):
            objects.moveCut(of: partition, to: cutMs, &scope)
            freshness.noteCaughtUp(partition, cutMs: cutMs, &exchanges, &scope)
            closeReleasedGaps(&scope)
        case .settlePast(let keys, let lead, let exchange):
            let partition = scope.routing.partition(of: keys[0])
            let leads = [lead] + freshness.alternatives(to: lead, of: partition)
            pastKeys.begin(keys, leads, exchange: exchange, &scope)
        case .pastSettled(let exchange, let isWhole):
            exchanges.noteSettled(exchange, isWhole: isWhole, &objects, &scope)
        case .purgeAnswered(let id, let answer):
            purges.note(answer, to: id, from: scope.routing.node, &participant, &objects, &scope)
        case .suspectTree(let partition): objects.trees.each { $0.suspect(partition, scope) }
        case .readAnew(let partition): objects.readAnew(partition, scope)
        case .lookedOver(let partition): exchanges.doubt(partition, nowNs)
        case .departedFound(let partition): purges.noteDeparted(in: partition, isNews: false, scope)
        }
    }
}
