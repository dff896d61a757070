internal import MartletEngine
internal import MartletMembership
internal import MartletRESP
internal import MartletRecords

extension KeyGroup {
    /// The commands of `KeyClients` on one collection, for `GroupChecker`.
    convenience init(historyOf key: ObjectKey, _ scene: Scene) {
        self.init(key: key, scene.cluster.options.mode)
        var unknownCount = 0
        for operation in scene.history.operations(on: key) {
            guard operation.name != "DEXPORT", operation.name != "DUMP" else { continue }
            let words = operation.words.map { String(decoding: $0, as: UTF8.self) }
            let call = Call(.plain, [words], startNs: operation.startedNs)
            if let reply = scene.cluster.clients[operation.number].reply,
                let endedNs = operation.endedNs
            {
                call.end = (endedNs, reply)
            }
            call.ticks = (operation.startedNs, operation.endedNs ?? 0)
            (call.node, call.number) = (operation.node, operation.number)
            calls.append(call)
            if operation.isWriteOfUnknownOutcome { unknownCount += 1 }
            // The key may have had more replicas than it has in the end.
            let replicas = scene.cluster.epochs.replicaCounts(of: key, since: operation).upperBound
            let quorums = operation.consistency.among(replicas).bounded(by: replicas)
            guard limit == nil, !operation.isRefused else { continue }
            if 2 * min(quorums.r, quorums.w) <= replicas {
                limit = (operation.startedNs, .weakQuorum)
            } else if unknownCount > Self.unknownMax {
                limit = (operation.startedNs, .searchTooLong)
            }
        }
    }
}
