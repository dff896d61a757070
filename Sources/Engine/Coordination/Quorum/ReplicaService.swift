internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords

/// Serves coordinators' writes and digest checks from this node's copy of an object.
enum ReplicaService {

    /// Merges a write or a read repair, and responds once it is as durable as requested.
    ///
    /// - Parameter overwriter: the node that wants to know what the write does not supersede.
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

    /// The response to a merged write. It includes the object if `overwrite` has not superseded all
    /// earlier values.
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

    /// Responds with `same` if the digest matches, and with the object otherwise.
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

    /// Why an unverified partition refuses a check; nil if it serves it.
    static func refusal(
        ofCheck id: UInt64, _ replicas: ReplicaSet, _ context: inout ShardContext
    ) -> PeerMessage.Refusal? {
        let mayBeBehindPurge = context.confirmation.mayBeBehindPurge(replicas.partition)
        return switch BackgroundRequestKind(of: id) {
        case nil: .unreadable
        // An old directory may lack keys that were not purged, and hold keys that were.
        case .past: context.routing.unverified.hasOnlyMissedPurge(replicas.partition) ? nil : .late
        // A replica with a corrupt copy gets this one, or each would wait for the other. While this
        // one may hold purged values, `late` keeps the requester from counting it as lost.
        case .rescue: mayBeBehindPurge ? .late : nil
        case .some: mayBeBehindPurge ? .unreadable : nil
        }
    }

}
