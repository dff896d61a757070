internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords

/// A replica's part: what coordinators ask of this node's copy of an object.
enum ReplicaService {

    /// Merges what a coordinator has written, or a read has found missing here, into the object in
    /// `handle`, and answers when that is as safe as is wanted.
    ///
    /// - Parameter overwriter: whoever wants to know what the write leaves beside it.
    static func takeWrite(
        _ id: UInt64, _ record: [UInt8], handle: CacheHandle, wantsDurability: Bool,
        overwriter: NodeNumber?, link: LinkID, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        context.counters.replicaWrites += 1
        guard let object = try? Object(decoding: record) else {
            context.counters.corruptRecords += 1
            return context.refuse(id, .corrupt, link)
        }
        var overwrite: Overwrite?
        if let overwriter, store.withObject(handle, { $0.holdsMore(than: object.context) }) {
            overwrite = Overwrite(leaving: object, by: overwriter)
        }
        let wasKnown = overwrite.map { overwrite in
            store.withObject(handle) { $0.context.contains(overwrite.dot) }
        }
        if let refusal = store.merge(
            Delta(head: object, headRecord: record), into: handle, .pushed, &context)
        {
            return context.refuse(id, PeerMessage.Refusal(refusal), link)
        }
        // The sender wants no response.
        guard id != 0 else { return }
        let isDurable = context.settings.acknowledgesDurable || wantsDurability
        if isDurable { context.syncSoon() }
        var waits = isDurable
        if injected(.answersBeforeSync) { waits = false }
        let answer = answer(
            to: id, overwrite, wasKnown: wasKnown ?? false, isDurable: isDurable, handle: handle,
            &store)
        let hold = Hold(batch: store.batch(of: handle), isDurable: waits)
        context.effects.append(.answer(link, answer, after: hold))
    }

    /// What a replica answers that has merged a write into the object in `handle`.
    ///
    /// - Parameter overwrite: what the write was, where its coordinator wants to know.
    private static func answer(
        to id: UInt64, _ overwrite: Overwrite?, wasKnown: Bool, isDurable: Bool,
        handle: CacheHandle, _ store: inout ReplicaStore
    ) -> PeerMessage {
        guard let overwrite else { return .wrote(id: id, isDurable: isDurable) }
        let rest = store.withObject(handle) { overwrite.rest(in: $0, wasKnown: wasKnown) }
        let position = store.withEntry(handle) { $0.key.position }
        if rest.others.isEmpty,
            store.siblings.areAll(rest.registers, after: overwrite.dot, at: position)
        {
            return .wrote(id: id, isDurable: isDurable)
        }
        let record = store.withObject(handle) { $0.encoded() }
        return .wroteBeside(id: id, isDurable: isDurable, wasKnown: wasKnown, record: record)
    }

    /// Says whether the object in `handle` has this fingerprint, or what it is.
    static func compare(
        _ fingerprint: UInt64, _ id: UInt64, handle: CacheHandle, link: LinkID,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        context.counters.replicaReads += 1
        var isDurable = context.settings.acknowledgesDurable
        if injected(.checksBeforeSync) { isDurable = false }
        let hold = Hold(batch: store.batch(of: handle), isDurable: isDurable)
        let answer = store.withObject(handle) { object -> PeerMessage in
            guard object.fingerprint != fingerprint else { return .same(id: id) }
            return .differs(id: id, record: object.isUnknown ? [] : object.encoded())
        }
        context.effects.append(.answer(link, answer, after: context.batches.left(of: hold)))
    }

    /// Why a partition with a gap does not answer a check; nil if it does.
    static func refusal(
        ofCheck id: UInt64, _ replicas: ReplicaSet, _ context: inout ShardContext
    ) -> PeerMessage.Refusal? {
        let mayBePast = context.confirmation.mayBeBehindPurge(replicas.partition)
        return switch BackgroundRequestKind(of: id) {
        case nil: .unreadable
        // What an old directory lacks was not purged, and what it has may have been.
        case .past: context.routing.unverified.hasOnlyMissedPurge(replicas.partition) ? nil : .late
        // A replica with a damaged copy gets what there is, or each would wait for the other. Until
        // then it must not take this copy for lost.
        case .rescue: mayBePast ? .late : nil
        case .some: mayBePast ? .unreadable : nil
        }
    }

}
