internal import MartletCausality
internal import MartletEssentials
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
        _ keys: [ObjectKey], _ leads: [Lead], exchange: UInt64, _ scope: inout Scope
    ) {
        let nowNs = scope.now.monotonicNs
        endAll(where: { $0.deadlineNs <= nowNs }, &scope)
        open[exchange] = (keys.count, true)
        for key in keys {
            lastSerial &+= 1
            let id = QuestionKind.past.id(lastSerial)
            let question = Question(
                id: id, exchange: exchange, key: key, leads: leads,
                deadlineNs: nowNs + UInt64(Self.patienceMs) * 2_000_000)
            questions.append(question)
            ask(question, &scope)
        }
    }

    private func ask(_ question: Question, _ scope: inout Scope) {
        let check = PeerMessage.check(
            id: question.id, key: PeerKey(question.key), fingerprint: KeyInquiries.fingerprint,
            patienceMs: Self.patienceMs)
        scope.pacer.spend(Pacer.recordCost)
        scope.send(check, to: question.asked, about: scope.routing.replicas(of: question.key))
    }

    /// A lead or a witness has answered.
    mutating func note(
        _ id: UInt64, _ answer: PeerMessage, from node: NodeNumber, _ objects: inout ObjectStore,
        _ scope: inout Scope
    ) {
        guard let index = index(of: id), questions[index].asked == node else { return }
        if case .differs(_, let record) = answer {
            questions[index].answer = record
            return goOn(id, &objects, &scope)
        }
        let isUnreadable = answer == .refused(id: id, .unreadable)
        if isUnreadable, scope.bug == .takesUnreadableForKept {
            return end(id, isDone: true, &scope)
        }
        if questions[index].witnesses != nil {
            questions[index].witnesses?.removeFirst()
        } else if questions[index].leads.count > 1 {
            questions[index].leads.removeFirst()
        } else if isUnreadable {
            let replicas = scope.routing.replicas(of: questions[index].key)
            let routing = scope.routing
            questions[index].witnesses = replicas.nodes[..<replicas.primaries].filter {
                $0 != node && $0 != routing.node && routing.canReach($0)
            }
        } else {
            return end(id, isDone: false, &scope)
        }
        if questions[index].witnesses == [] { return goOn(id, &objects, &scope) }
        ask(questions[index], &scope)
    }

    /// Looks at the own object, when it is in memory.
    mutating func goOn(_ id: UInt64, _ objects: inout ObjectStore, _ scope: inout Scope) {
        guard let question = index(of: id).map({ questions[$0] }) else { return }
        guard let slot = objects.find(question.key, &scope) else {
            if !objects.park(.past(id), for: question.key, &scope) {
                end(id, isDone: false, &scope)
            }
            return
        }
        var record = question.answer
        guard var theirs = record.isEmpty ? Object() : try? Object(decoding: record) else {
            scope.counters.corruptRecords += 1
            return end(id, isDone: false, &scope)
        }
        if question.witnesses != nil {
            var own = objects.copy(slot: slot)
            let partition = scope.routing.partition(of: question.key)
            let cutMs = max(question.lead.cutMs, scope.routing.gaps.cutMs(of: partition))
            if own.hasValue, own.forgetEntries(untilMs: cutMs, notIn: theirs.context) {
                scope.counters.undecidedKeys += 1
                return end(id, isDone: false, &scope)
            }
            if objects.leaveOutPurged(of: &theirs, slot: slot, scope) { record = theirs.encoded() }
        }
        let isDone = objects.settlePast(
            slot: slot, cutMs: question.lead.cutMs, theirs, record, &scope)
        end(id, isDone: isDone, &scope)
    }

    /// - Parameter isDone: false where it has to be tried again.
    mutating func end(_ id: UInt64, isDone: Bool, _ scope: inout Scope) {
        guard let index = index(of: id) else { return }
        let exchange = questions.remove(at: index).exchange
        guard var left = open[exchange] else { return }
        left.count -= 1
        left.isWhole = left.isWhole && isDone
        open[exchange] = left.count > 0 ? left : nil
        guard left.count == 0 else { return }
        scope.errands.append(.healing(.pastSettled(exchange: exchange, isWhole: left.isWhole)))
    }

    /// The node cannot be reached any more.
    mutating func noteLost(_ node: NodeNumber, _ scope: inout Scope) {
        endAll(where: { $0.lead.peer == node || $0.asked == node }, &scope)
    }

    private mutating func endAll(where isOver: (Question) -> Bool, _ scope: inout Scope) {
        for question in questions.filter(isOver) { end(question.id, isDone: false, &scope) }
    }

    /// They are asked, and answered, in their order: the next is one of the first.
    private func index(of id: UInt64) -> Int? { questions.firstIndex { $0.id == id } }
}
