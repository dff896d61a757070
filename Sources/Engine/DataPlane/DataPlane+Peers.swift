internal import MartletCommands
internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// What peers ask of this shard, and what they answer it.
extension DataPlane {
    mutating func receive(
        _ message: PeerMessage, from node: NodeNumber, link: LinkID, _ header: PeerFrameHeader
    ) {
        guard healer.freshness.isSettled || !healer.refuses(message, from: node, link, &scope)
        else { return }
        guard !early.holds(message, from: node, link: link, header, &scope) else { return }
        act(on: message, from: node, link: link, header)
    }

    /// The same, whatever topology is known here.
    mutating func act(
        on message: PeerMessage, from node: NodeNumber, link: LinkID, _ header: PeerFrameHeader
    ) {
        switch message {
        case .write(
            let id, let key, let wantsDurability, let record, let patienceMs, let wantsUncovered):
            // What lies beside it here may have been deleted long ago.
            let isPast =
                wantsUncovered
                && healer.exchanges.mayBePast(scope.routing.partition(of: ObjectKey(key)))
            let event = ParkedEvents.Event.write(
                link, id: id, wantsDurability: wantsDurability, record: record,
                overwriter: wantsUncovered && !isPast ? node : nil)
            serve(event, id: id, ObjectKey(key), header, patienceMs, link: link)
        case .check(let id, let key, let fingerprint, let patienceMs):
            guard patienceMs > 0 else { return scope.dropLate(id, link) }
            let event = ParkedEvents.Event.check(link, id: id, fingerprint: fingerprint)
            serve(event, id: id, ObjectKey(key), header, patienceMs, link: link)
        case .forward(let id, let consistency, let arguments):
            let isSuspended = intake.suspension != nil
            intake.takeForwarded(id, consistency, arguments, link: link, &keeper, &scope) {
                !isSuspended && $1.isFresh && $1.accepts(header, about: $0)
            }
        case .hint(let id, let target, let key, let wantsDurability, let record):
            let key = ObjectKey(key)
            guard accepts(header, about: key) else { return scope.refuse(id, .epoch, link) }
            guard target != scope.routing.node,
                scope.routing.replicas(of: key).holderPlace(of: target) != nil
            else { return scope.refuse(id, .notReplica, link) }
            let asker = HintTask.Asker(link: link, id: id, wantsDurability: wantsDurability)
            keeper.carryOut(.keep(record: record, target: target, for: asker), key, &scope)
        case .handoff(let id, let entries):
            // They are all of one partition.
            guard let first = entries.first, accepts(header, about: ObjectKey(first.key)),
                !scope.routing.isSplit(since: header)
            else { return scope.refuse(id, .epoch, link) }
            receiver.receive(id, entries, link: link, &intake.coordinator.objects, &scope)
        case .tree(let id, let question):
            guard intake.suspension == nil else { return scope.refuse(id, .epoch, link) }
            let asker = Healer.Asker(node: node, link: link, id: id, header: header)
            if case .records(_, let start) = question {
                let trees = intake.coordinator.objects.trees
                return mover.send(from: start, to: asker, healer.exchanges, trees, &scope)
            }
            healer.answer(question, of: asker, keeper, &intake.coordinator, &scope)
        case .hintsWanted(let id, let key):
            keeper.carryOut(.tell(link, id: id), ObjectKey(key), &scope)
        case .epochWanted(let id):
            let told = PeerMessage.epochTold(id: id, epoch: scope.routing.epoch)
            scope.effects.append(.answer(link, told, after: .none))
        case .wrote, .wroteBeside, .handedOver, .hintsKept, .treeTold, .epochTold, .same, .differs,
            .forwarded, .refused:
            noteAnswer(message, from: node)
        // About a node, not about a key.
        case .control, .execute, .executed: break
        }
    }

    /// A peer answers what this shard has asked.
    mutating func noteAnswer(_ answer: PeerMessage, from node: NodeNumber) {
        if let id = answer.answeredID, let kind = QuestionKind(of: id) {
            return noteAnswer(answer, to: kind, id, from: node)
        }
        if case .hintsKept(let id, let hints) = answer {
            inquiries.note(id, node, hints: hints, &scope)
        } else if case .handedOver(let id, let windowBytes, let refused) = answer {
            deliverer.noteHandedOver(id, windowBytes: windowBytes, refused, &keeper, &scope)
        } else if case .refused(let id, let refusal) = answer, FlightKind(of: id) == .handoff {
            scope.noteRefusal(refusal, by: node)
            deliverer.fail(id, &scope)
        } else {
            intake.noteAnswer(answer, from: node, &scope)
        }
    }

    /// The same, of what was asked for no client.
    private mutating func noteAnswer(
        _ answer: PeerMessage, to kind: QuestionKind, _ id: UInt64, from node: NodeNumber
    ) {
        switch kind {
        case .inquiry: inquiries.note(id, node, answer, &scope)
        case .rescue: if let rescue = rescues.note(id, node, answer, &scope) { finish(rescue) }
        case .seed: mover.noteAnswer(answer, id, &intake.coordinator.objects, &scope)
        case .freshness, .purge, .exchange, .offer, .past:
            let wasFresh = scope.isFresh
            healer.noteAnswer(answer, to: kind, id, from: node, &intake.coordinator.objects, &scope)
            if !wasFresh { intake.settleStanding(&scope) }
        }
    }

    /// Whether a request with this header may be served: see `Routing.accepts`.
    private mutating func accepts(_ header: PeerFrameHeader, about key: ObjectKey) -> Bool {
        intake.suspension == nil && scope.accepts(header, about: key)
    }

    // MARK: As a replica

    /// Refuses what comes from another topology, loads the object if need be.
    private mutating func serve(
        _ event: ParkedEvents.Event, id: UInt64, _ key: ObjectKey, _ header: PeerFrameHeader,
        _ patienceMs: UInt32, link: LinkID
    ) {
        let isFenced = scope.bug == .fencesByNode && header.epoch < scope.routing.epoch
        guard accepts(header, about: key), !isFenced else { return scope.refuse(id, .epoch, link) }
        let replicas = scope.routing.replicas(of: key)
        // Who is no primary knows what hints say, unless it is one by what the sender has heard.
        let isCopy =
            replicas.isHeldHere || replicas.isCompanionLeaving || header.epoch > scope.routing.epoch
        guard replicas.isStoredHere && (isCopy || !event.isCheck) else {
            guard case .check(_, _, let fingerprint) = event, QuestionKind(of: id) == nil else {
                return scope.refuse(id, .notReplica, link)
            }
            return keeper.carryOut(.check(link, id: id, fingerprint: fingerprint), key, &scope)
        }
        if replicas.hasGap, event.isCheck, let why = healer.refusal(ofCheck: id, replicas, scope) {
            return scope.refuse(id, why, link)
        }
        guard let slot = intake.coordinator.objects.find(key, &scope) else {
            guard patienceMs > 0 else { return scope.dropLate(id, link) }
            let deadlineNs = scope.deadlineNs(patienceMs: patienceMs)
            return park(event, for: key, deadlineNs: deadlineNs)
        }
        serve(event, slot: slot)
    }
}
