internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// A request of a purge round, with what is needed to handle its responses.
struct PendingPurgeRequest: Sendable {
    enum Kind: Sendable {
        case poll(PurgeRequest)
        case comparison(with: NodeNumber, PurgeComparison.Step)
    }

    let partition: PartitionID
    let kind: Kind
    /// The indices of the tombstones that any replica has rejected so far.
    var rejected: Set<UInt16> = []
}

/// Carrying out what rounds decide, and passing the results back to them.
extension TombstoneGC {
    mutating func perform(
        _ actions: [PurgeAction], for index: Int, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard !actions.isEmpty else { return }
        let (replicas, own) = (running[index].replicas, context.routing.node)
        let (partition, nowNs) = (replicas.partition, context.now.monotonicNs)
        for action in actions {
            let id = requests.nextID
            func send(_ message: PeerMessage, _ kind: PendingPurgeRequest.Kind, to: [NodeNumber]) {
                let pending = PendingPurgeRequest(partition: partition, kind: kind)
                _ = requests.issue(pending, to: to, deadlineNs: nowNs + PurgeRound.timeoutNs)
                for node in to where node != own {
                    context.send(message, to: node, about: replicas)
                }
            }
            switch action {
            case .poll(let request, let nodes):
                let message = MaintenanceRequest.purge(request)
                    .message(id: id, position: replicas.firstPosition)
                send(message, .poll(request), to: nodes)
                guard nodes.contains(own) else { continue }
                participant.begin(request, of: partition, for: .local(id: id), &store, &context)
                postLocalResponses(&context)
            case .compareTrees:
                outbox.post(.antiEntropy(.compare(partition, sinceNs: nowNs)), &context)
            case .compareSums(let peer, let grid, let step, let tree):
                let message = grid.request(id: id, for: step, of: tree)
                send(message, .comparison(with: peer, .sums), to: [peer])
            case .compareKeys(let peer, let part, let records):
                let digested = DigestedRecords(
                    records, in: part.segments, scale: part.grid.scale, salt: id, &outbox, &context)
                let step = PurgeComparison.Step.keys(part, digested.records)
                send(
                    digested.request(part.keys, .insisting), .comparison(with: peer, step),
                    to: [peer])
            case .push(let peer, let part, let entries):
                let message = PeerMessage.handoff(id: id, entries: entries)
                send(message, .comparison(with: peer, .push(part)), to: [peer])
            case .cancelComparison(let peer):
                requests.cancel {
                    guard case .comparison(peer, _) = $0.kind else { return false }
                    return $0.partition == partition
                }
            case .scan(let range, let peer):
                guard let payer = store.purgePayer(orWakeAt: &scanWakeNs, &context) else {
                    continue
                }
                // Credit pays for longer scans: a busy loop is slow to come back from the disk.
                let limits = ScanLimits(
                    entriesMax: payer == .credit ? 1024 : 256, bytesMax: 256 << 10)
                let scan = store.beginScan(of: range, limits, payer: payer, &context)
                running[index].noteScan(scan, of: range, for: peer)
            }
        }
    }

    mutating func receive(
        _ response: PeerResponse, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        var polled: PurgeResponse?
        let entry = requests.accept(response.id, from: response.node) { pending in
            if case .poll(let request) = pending.kind {
                polled = PurgeResponse(response.message, to: request)
            }
            if injected(.purgesByMajority), case .rejected = polled { polled = .rejected([]) }
            if case .rejected(let indices) = polled { pending.rejected.formUnion(indices) }
        }
        // Late or duplicate.
        guard let entry else { return }
        advance(entry.pending.partition, &store, &context) {
            round, store, context throws(PurgeBlocker) in
            switch entry.pending.kind {
            case .comparison(_, let step):
                return try round.note(response, to: step, store.trees, context.now.monotonicNs)
            case .poll(let request):
                guard let polled else { throw PurgeBlocker(response) }
                try round.note(polled, from: response.node, context)
                guard entry.waiting.isEmpty else { return [] }
                return round.finishPoll(request, rejected: entry.pending.rejected, context.routing)
            }
        }
    }

    mutating func finishScan(
        _ token: ReadToken, _ outcome: ScanOutcome, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard let index = running.firstIndex(where: { $0.scan(token) != nil }) else { return }
        if case .chunk(let records, _) = outcome, let scan = running[index].scan(token) {
            store.pay(for: records, of: scan, &context.pacer)
        }
        advance(running[index].partition, &store, &context) {
            round, store, context throws(PurgeBlocker) in
            try round.finishScan(token, outcome, store.changes, context.routing)
        }
    }

    // MARK: As a member or a replica

    mutating func serve(
        _ request: PurgeRequest, of partition: PartitionID, _ requester: PeerRequester,
        _ inFlight: some InFlightRequests, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let response: PurgeResponse
        switch request {
        case .latestTimestamp: response = .latestTimestamp(ms: store.latestStampMs(context))
        case .passWatermark(let ms):
            guard context.clock.pass(watermarkMs: ms, context.now) else {
                return requester.refuse(.clock, &context)
            }
            response = .watermarkPassed
        case .hints:
            let areKept = PurgeRound.mayKeepHints(of: partition, inFlight, store, context)
            response = .hints(areKept: areKept)
        case .delete(_, let ms) where ms > context.clock.stampLimit(context.now).wallMs:
            // A watermark from the future would stop this node's own writes.
            return requester.refuse(.clock, &context)
        case .confirm, .delete:
            return participant.begin(
                request, of: partition, for: .peer(requester), &store, &context)
        }
        requester.respond(response, &context)
    }

    mutating func finishLoad(
        _ load: KeyLoad, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        participant.finishLoad(load, &store, &context)
        postLocalResponses(&context)
    }

    /// Passes on this node's responses to itself whose batches are stored.
    @inline(__always)
    mutating func postLocalResponses(_ context: inout ShardContext) {
        while let (id, response) = participant.takeLocalResponse(context.batches) {
            outbox.post(.tombstoneGC(.localResponse(id: id, response)), &context)
        }
    }
}
