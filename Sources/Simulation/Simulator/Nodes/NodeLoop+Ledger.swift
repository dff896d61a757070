internal import MartletCausality
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// What the ledger is told.
extension NodeLoop {
    func note(_ report: ProposalReport) {
        let node = cluster[index].number
        switch report {
        case .staged(let key, let object, let isFirst):
            let origin = DotLedger.Origin(timeNs: cluster.timeNs, epoch: state.topology.epoch)
            cluster.ledger.noteProposed(key, object, by: node, isFirst: isFirst, origin)
        case .withdrawn(let key): cluster.ledger.withdrawProposal(of: key, by: node)
        case .lost(let key, let dot):
            cluster.ledger.withdrawProposal(of: key, by: node, endingWith: dot)
        }
    }

    /// Enters the stores of one event into the ledger.
    func note(_ effects: [ShardEffect], writes: Int) {
        var stores: [(key: ObjectKey, object: Object)] = []
        for case .write(let change) in effects {
            guard !state.cells.apply(change) else { continue }
            // In their order: one event may purge a key and then store it again.
            if case .delete(.objects, let name) = change { notePurged(name) }
            guard case .put(.objects, let name, let record) = change else { continue }
            cluster.mix(record)
            do {
                guard let key = try RecordKey.parseHead(name) else { continue }
                let object = try Object(decoding: state.cells.whole(record, named: name))
                stores.append((key, object))
                cluster.observer?(.stored(node: index, key, object))
                guard cluster.trace.topics.contains(.storage) else { continue }
                let text = cluster.trace.names.text(object, key: key.bytes)
                cluster.trace.note(
                    .storage, cluster[index].name, "store \(Text.show(key.bytes)) = \(text)")
            } catch {
                cluster.violations.append("a stored record cannot be read: \(error)")
            }
        }
        for case .write(.put(.hints, let name, let value)) in effects {
            guard let key = try? HintRecord.parseKey(name),
                let record = try? HintRecord.parseValue(value).record,
                let object = try? Object(decoding: record)
            else { continue }
            cluster.observer?(.hinted(node: index, key, object))
        }
        noteDropped(effects)
        let origin = DotLedger.Origin(timeNs: cluster.timeNs, epoch: state.topology.epoch)
        for hint in hints(in: effects) {
            cluster.ledger.noteHint(hint.key, hint.object, by: cluster[index].number, origin)
        }
        if !stores.isEmpty || writes > 0 {
            // By request ID: a recovery may commit a write again in the same event.
            var resent = Set<UInt64>()
            for case .send(_, .write(let id, let name, _, _, _, _, _, _, _), _, _, _) in effects {
                let key = ObjectKey(name)
                if key.mayBeStaged, !stores.contains(where: { $0.key == key }) { resent.insert(id) }
            }
            cluster.ledger.note(
                stores, by: cluster[index].number, writes: writes, resent: resent.count,
                actorsMax: cluster.options.contextActorsMax, origin)
        }
    }

    private func notePurged(_ name: [UInt8]) {
        guard let key = (try? RecordKey.parseHead(name)) ?? nil, isHolder(of: key),
            let record = cluster[index].disk.records[key],
            let object = try? Object(decoding: record)
        else { return }
        cluster.bury(key, object)
        cluster.observer?(.purged(node: index, key, object))
        cluster.trace.note(.storage, cluster[index].name, "purge \(Text.show(key.bytes))")
    }

    private func noteDropped(_ effects: [ShardEffect]) {
        for case .write(let change) in effects {
            if case .deleteRange(.objects, let start, _) = change {
                guard !CellRecords.isOfCells(range: start) else { continue }
                let partitioning = state.topology.partitioning
                let partition = partitioning.partition(of: RecordKey.position(of: start))
                cluster.observer?(.dropped(node: index, partitioning.positions(of: partition)))
            } else if case .delete(.objects, let name) = change,
                let key = try? RecordKey.parseHead(name), !isHolder(of: key)
            {
                cluster.observer?(.dropped(node: index, key.position...key.position))
            }
        }
    }

    /// Some of these stores take actors out of contexts. Those of members that are gone are buried
    /// like a tombstone, if nothing of them was alive; all else that goes the checkers will miss.
    func noteRetired(_ effects: [ShardEffect]) {
        for case .write(.put(.objects, let name, let record)) in effects {
            guard let key = try? RecordKey.parseHead(name),
                var grave = try? Object(decoding: cluster[index].disk.records[key] ?? []),
                !grave.needsCollections, let after = try? Object(decoding: record)
            else { continue }
            let staying = grave.context.entries.map(\.actor).filter { actor in
                after.context.counter(of: actor) > 0 || state.topology.member(actor.node) != nil
                    || grave.entries.contains { $0.dot.actor == actor }
            }
            grave.retire(staying + grave.context.exceptions.map(\.actor))
            guard !grave.isUnknown else { continue }
            cluster.bury(key, grave)
            cluster.observer?(.purged(node: index, key, grave))
        }
    }

    /// Whether a node keeps the key itself. One that gives it up ends what it has begun.
    private func isHolder(of key: ObjectKey) -> Bool {
        let shard = cluster.sharding(of: index).shard(of: key.position)
        guard let topology = cluster[index].process?.shards[shard].topology else { return false }
        return topology.replicas(of: key).holders.contains(cluster[index].number)
    }

    /// The objects that a node stores as hints, and sends, of keys that it is no primary of.
    private func hints(
        in effects: [ShardEffect]
    ) -> [(key: ObjectKey, object: Object)] {
        var found: [(key: ObjectKey, object: Object)] = []
        for effect in effects {
            let (key, record): (ObjectKey?, [UInt8])
            switch effect {
            case .write(.put(.hints, let name, let value)):
                key = try? HintRecord.parseKey(name)
                record = (try? HintRecord.parseValue(value))?.record ?? []
            case .send(_, .write(_, let peerKey, _, let sent, _, _, _, _, _), _, _, _),
                .send(_, .hint(_, _, let peerKey, _, let sent), _, _, _):
                (key, record) = (ObjectKey(peerKey), sent)
            default: continue
            }
            guard let key, !isHolder(of: key) else { continue }
            if let object = try? Object(decoding: record) { found.append((key, object)) }
        }
        return found
    }
}
