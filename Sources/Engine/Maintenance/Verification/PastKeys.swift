internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Keys that this replica does not hold as one that has purged more: see `Freshness`.
///
/// What is older here than that one's cut, and unknown to it, was deleted. What it knows was not,
/// whatever it holds instead. So its object is fetched for each key, and what is dropped and what
/// is merged is one step: nothing is missing in between that only this replica has.
///
/// A lead that cannot read its record says nothing about the key, so the next lead is asked. If
/// none can read it, nothing of the key is dropped. It is kept if it has no value older than the
/// watermark, or if a witness knows those values: another replica whose directory is not in doubt,
/// and which has therefore seen every deletion. Otherwise the partition stays unverified.
///
/// Confined to its shard.
struct PastKeys: Sendable {
    private struct Question: Sendable {
        let id: UInt64
        let exchange: UInt64
        let key: ObjectKey
        /// Those not yet found unable to answer, or the last. Never empty.
        var leads: [Lead]
        /// Those not yet found unable to answer; nil while leads are asked.
        var witnesses: [NodeNumber]?
        let deadlineNs: UInt64
        /// What the other one holds, once it has answered.
        var answer: [UInt8] = []

        var lead: Lead { leads[0] }
        var asked: NodeNumber { witnesses?.first ?? lead.peer }
    }

    private static let patienceMs: UInt32 = 5000

    private var questions: [Question] = []
    /// By exchange: questions that are open, and whether any was in vain. Looked up.
    private var open: [UInt64: (count: Int, isWhole: Bool)] = [:]
    private var lastSerial: UInt32 = 0

    /// Fetches what the lead holds of these keys. An errand tells the exchange when they are done.
    mutating func begin(
        _ keys: [ObjectKey], _ leads: [Lead], exchange: UInt64, _ shared: inout MaintenanceContext,
        _ context: inout ShardContext
    ) {
        let nowNs = context.now.monotonicNs
        endAll(where: { $0.deadlineNs <= nowNs }, &shared, &context)
        open[exchange] = (keys.count, true)
        for key in keys {
            lastSerial &+= 1
            let id = BackgroundRequestKind.past.id(lastSerial)
            let question = Question(
                id: id, exchange: exchange, key: key, leads: leads,
                deadlineNs: nowNs + UInt64(Self.patienceMs) * 2_000_000)
            questions.append(question)
            ask(question, &context)
        }
    }

    private func ask(_ question: Question, _ context: inout ShardContext) {
        let check = PeerMessage.check(
            id: question.id, key: PeerKey(question.key), fingerprint: KeyInquiries.fingerprint,
            patienceMs: Self.patienceMs)
        context.pacer.spend(Pacer.recordCost)
        context.send(check, to: question.asked, about: context.routing.replicas(of: question.key))
    }

    /// A lead or a witness has answered.
    mutating func note(
        _ id: UInt64, _ answer: PeerMessage, from node: NodeNumber,
        _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard let index = index(of: id), questions[index].asked == node else { return }
        if case .differs(_, let record) = answer {
            questions[index].answer = record
            return goOn(id, &shared, &store, &context)
        }
        let isUnreadable = answer == .refused(id: id, .unreadable)
        if isUnreadable, injected(.takesUnreadableForKept) {
            return end(id, isDone: true, &shared, &context)
        }
        if questions[index].witnesses != nil {
            questions[index].witnesses?.removeFirst()
        } else if questions[index].leads.count > 1 {
            questions[index].leads.removeFirst()
        } else if isUnreadable {
            let replicas = context.routing.replicas(of: questions[index].key)
            let routing = context.routing
            questions[index].witnesses = replicas.nodes[..<replicas.primaries].filter {
                $0 != node && $0 != routing.node && routing.canReach($0)
            }
        } else {
            return end(id, isDone: false, &shared, &context)
        }
        if questions[index].witnesses == [] { return goOn(id, &shared, &store, &context) }
        ask(questions[index], &context)
    }

    /// Looks at the own object, when it is in memory.
    mutating func goOn(
        _ id: UInt64, _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard let question = index(of: id).map({ questions[$0] }) else { return }
        guard let handle = store.find(question.key, &context) else {
            if !shared.park(.past(id), for: question.key, &store, &context) {
                end(id, isDone: false, &shared, &context)
            }
            return
        }
        let record = question.answer
        guard let object = record.isEmpty ? Object() : try? Object(decoding: record) else {
            context.counters.corruptRecords += 1
            return end(id, isDone: false, &shared, &context)
        }
        var theirs = Delta(head: object, headRecord: record)
        if question.witnesses != nil {
            var own = store.copy(of: handle)
            let partition = context.routing.partition(of: question.key)
            let cutMs = max(
                question.lead.cutMs, context.routing.unverified.watermarkMs(of: partition))
            if own.hasValue, own.forgetEntries(untilMs: cutMs, notIn: theirs.head.context) {
                context.counters.undecidedKeys += 1
                return end(id, isDone: false, &shared, &context)
            }
            store.dropPurged(of: &theirs, handle: handle, context)
        }
        let isDone = store.catchUpWithPurge(
            handle: handle, cutMs: question.lead.cutMs, theirs, &context)
        end(id, isDone: isDone, &shared, &context)
    }

    /// - Parameter isDone: false where it has to be tried again.
    mutating func end(
        _ id: UInt64, isDone: Bool, _ shared: inout MaintenanceContext,
        _ context: inout ShardContext
    ) {
        guard let index = index(of: id) else { return }
        let exchange = questions.remove(at: index).exchange
        guard var left = open[exchange] else { return }
        left.count -= 1
        left.isWhole = left.isWhole && isDone
        open[exchange] = left.count > 0 ? left : nil
        guard left.count == 0 else { return }
        shared.notices.post(
            .healing(.pastSettled(exchange: exchange, isWhole: left.isWhole)), &context)
    }

    /// The node cannot be reached any more.
    mutating func noteLost(
        _ node: NodeNumber, _ shared: inout MaintenanceContext, _ context: inout ShardContext
    ) {
        endAll(where: { $0.lead.peer == node || $0.asked == node }, &shared, &context)
    }

    private mutating func endAll(
        where isOver: (Question) -> Bool, _ shared: inout MaintenanceContext,
        _ context: inout ShardContext
    ) {
        for question in questions.filter(isOver) {
            end(question.id, isDone: false, &shared, &context)
        }
    }

    /// They are asked, and answered, in their order: the next is one of the first.
    private func index(of id: UInt64) -> Int? { questions.firstIndex { $0.id == id } }
}
