internal import MartletCausality
internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords

/// A replica's part: what coordinators ask of this node's copy of an object.
extension ObjectStore {
    mutating func fingerprint(slot: Int) -> UInt64 { look(at: slot) { $0.fingerprint } }

    mutating func copy(slot: Int) -> Object { look(at: slot) { $0 } }

    mutating func isUnknown(slot: Int) -> Bool { look(at: slot) { $0.isUnknown } }

    /// Merges what a coordinator has written, or a read has found missing here, into the object in
    /// `slot`, and answers when that is as safe as is wanted.
    ///
    /// - Parameter overwriter: whoever wants to know what the write leaves beside it.
    mutating func takeWrite(
        _ id: UInt64, _ record: [UInt8], slot: Int, wantsDurability: Bool,
        overwriter: NodeNumber?, link: LinkID, _ scope: inout Scope
    ) {
        scope.counters.replicaWrites += 1
        guard let object = try? Object(decoding: record) else {
            scope.counters.corruptRecords += 1
            return scope.refuse(id, .corrupt, link)
        }
        var overwrite: Overwrite?
        if let overwriter, look(at: slot, { $0.holdsMore(than: object.context) }) {
            overwrite = Overwrite(leaving: object, by: overwriter)
        }
        let wasKnown = overwrite.map { overwrite in
            look(at: slot) { $0.context.contains(overwrite.dot) }
        }
        if let refusal = merge(object, record, slot: slot, &scope) {
            return scope.refuse(id, refusal, link)
        }
        guard id != 0 else { return }
        let isDurable = scope.settings.acknowledgesDurable || wantsDurability
        if isDurable { scope.syncSoon() }
        let waits = isDurable && scope.bug != .answersBeforeSync
        let answer = answer(
            to: id, overwrite, wasKnown: wasKnown ?? false, isDurable: isDurable, slot: slot)
        let hold = Hold(batch: cache[slot].batch, isDurable: waits)
        scope.effects.append(.answer(link, answer, after: hold))
    }

    /// What a replica answers that has merged a write into the object in `slot`.
    ///
    /// - Parameter overwrite: what the write was, where its coordinator wants to know.
    private mutating func answer(
        to id: UInt64, _ overwrite: Overwrite?, wasKnown: Bool, isDurable: Bool, slot: Int
    ) -> PeerMessage {
        guard let overwrite else { return .wrote(id: id, isDurable: isDurable) }
        let rest = look(at: slot) { overwrite.rest(in: $0, wasKnown: wasKnown) }
        let position = cache[slot].key.position
        if rest.others.isEmpty, siblings.areAll(rest.registers, after: overwrite.dot, at: position)
        {
            return .wrote(id: id, isDurable: isDurable)
        }
        let record = look(at: slot) { $0.encoded() }
        return .wroteBeside(id: id, isDurable: isDurable, wasKnown: wasKnown, record: record)
    }

    /// Says whether the object in `slot` has this fingerprint, or what it is.
    mutating func compare(
        _ fingerprint: UInt64, _ id: UInt64, slot: Int, link: LinkID, _ scope: inout Scope
    ) {
        scope.counters.replicaReads += 1
        let isDurable = scope.settings.acknowledgesDurable && scope.bug != .checksBeforeSync
        let hold = Hold(batch: cache[slot].batch, isDurable: isDurable)
        let answer = look(at: slot) { object -> PeerMessage in
            guard object.fingerprint != fingerprint else { return .same(id: id) }
            return .differs(id: id, record: object.isUnknown ? [] : object.encoded())
        }
        scope.effects.append(.answer(link, answer, after: scope.batches.left(of: hold)))
    }
}

extension ObjectStore {
    /// What has come of a load.
    enum Load {
        /// The object is in memory, in a slot that is pinned for those who waited.
        case ready(slot: Int, [ParkedEvents.Waiter])
        case unreadable(ObjectKey, [ParkedEvents.Waiter])
        case refused([ParkedEvents.Waiter])
    }
}
