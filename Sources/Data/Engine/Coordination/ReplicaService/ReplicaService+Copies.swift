internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol

/// The sending side of a `CollectionCopy`.
extension ReplicaService {

    /// Has a worker read the next step for another replica.
    static func serve(
        _ request: CopyRequest, _ id: UInt64, handle: CacheHandle, link: LinkID,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let current = store.copy(of: handle)
        var source = store.copies.outgoing.firstIndex { $0.copy == request.copy }
            .map { store.copies.outgoing.remove(at: $0).source }
        if request.step == 0, store.copies.outgoing.count < CollectionCopies.countMax {
            source = CopySource(current, context.settings.pageLimits)
        }
        guard let source else { return context.refuse(id, .overloaded, link) }
        let hold = Hold(
            batch: store.batch(of: handle), isDurable: context.settings.acknowledgesDurable)
        let failed = CopyStep(copy: request.copy, source: source, link: link, id: id, hold: hold)
        let work = BulkWork.readPages(
            {
                var step = failed
                step.response = step.source.respond(to: request, current: current)
                return .copyStep(step)
            }, otherwise: .copyStep(failed))
        context.effects.append(.bulk(work, after: .none))
    }

    static func finish(_ step: CopyStep, _ store: inout ReplicaStore, _ context: inout ShardContext)
    {
        guard let response = step.response else {
            return context.refuse(step.id, .overloaded, step.link)
        }
        if !step.source.isDone {
            store.copies.outgoing.append(
                (step.copy, step.source, context.now.monotonicNs + CollectionCopies.idleNs))
        }
        context.counters.cellBytesSent += UInt64(response.count)
        context.effects.append(
            .answer(
                step.link, .differs(id: step.id, record: response),
                after: context.batches.left(of: step.hold)))
    }
}
