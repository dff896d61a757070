internal import MartletCausality
internal import MartletEngine
internal import MartletMembership
internal import MartletObjects
internal import MartletRESP
internal import MartletRecords

/// A read from enough primaries sees every write that enough of them had acknowledged before it
/// began (pr + pw > n), and everything that an earlier quorum read has shown, since that repairs
/// before it answers. A local key is judged in the first region, whoever else writes it.
final class MonotonicReadChecker: Checker {
    let rule = Rule.monotonicReads
    private(set) var cases = 0

    /// What must be seen of one key, by how many primaries are known to hold it.
    private struct Floor {
        var contexts: [CausalContext]
        /// Counts damages: what was known to be held may not be any more.
        var generation = 0
        /// The topology in which the counts hold.
        var epoch: UInt64
    }

    private struct Expectation {
        var context: CausalContext
        var generation: Int
    }

    /// Both looked up and never iterated.
    private var floors: [ObjectKey: Floor] = [:]
    private var expected: [UInt64: Expectation] = [:]

    func observe(_ observation: Observation, in scene: Scene) {
        switch observation {
        case .submitted(let number):
            guard let read = scene.history.operation(number), read.name == "DGET" else { return }
            begin(read, scene)
        case .answered(let number, let reply):
            guard let operation = scene.history.operation(number) else { return }
            defer { expected[number] = nil }
            guard operation.isAcknowledged, operation.name == "DGET" || operation.value != nil
            else { return }
            guard scene.sharesQuorums(operation) else { return scene.excuse(self, .otherRegion) }
            guard scene.flushes.fate(of: operation) == .kept else {
                return scene.excuse(self, .flushed)
            }
            guard !isDamaged(operation, scene) else {
                return scene.excuse(self, .copyLost)
            }
            let counts = scene.cluster.epochs.replicaCounts(of: operation.key, since: operation)
            guard counts.count == 1 else {
                return scene.excuse(self, .replicationFactorChanged)
            }
            if operation.name == "DGET" {
                check(operation, reply, scene)
            } else {
                noteWrite(operation, scene)
            }
        case .damaged(_, let key, let cause):
            if cause == .powerLoss, scene.cluster.options.acknowledgesDurable { return }
            follow(key, scene)
            // A copy that cannot be read is healed by a majority: it has again what one had.
            if cause == .corruption {
                let majority = primaryCount(of: key, scene) / 2 + 1
                for count in floors[key]?.contexts.indices ?? 0..<0 where count < majority {
                    floors[key]?.contexts[count] = CausalContext()
                }
                return
            }
            // Of those who had something one has lost it, and answers nobody meanwhile.
            if cause == .putBack, floors[key]?.contexts.isEmpty == false {
                floors[key]?.contexts.removeFirst()
            } else {
                floors[key]?.contexts = []
            }
            floors[key]?.generation += 1
        case .flushed:
            floors = [:]
            expected = [:]
        default: break
        }
    }

    /// Whether what it rests on may be gone from a disk since. An answer that waited for the disk
    /// does not rest on what was never synced.
    private func isDamaged(_ operation: History.Operation, _ scene: Scene) -> Bool {
        scene.damage.nodeCount(
            operation.key, sinceNs: operation.startedNs,
            durableOnly: scene.cluster.options.acknowledgesDurable) > 0
    }

    /// A replica that the key has lost since may have been one that held a write. One that it has
    /// gained need not hold it.
    private func follow(_ key: ObjectKey, _ scene: Scene) {
        guard var floor = floors[key], floor.epoch < scene.cluster.epochs.newestEpoch else {
            return
        }
        let counts = scene.cluster.epochs.topologies(fromEpoch: floor.epoch).map {
            $0.quorumSize(of: key, at: 1)
        }
        let lost = zip(counts, counts.dropFirst()).reduce(0) { $0 + max(0, $1.0 - $1.1) }
        floor.contexts = Array(floor.contexts.dropFirst(lost))
        floor.epoch = scene.cluster.epochs.newestEpoch
        floors[key] = floor
    }

    private func primaryCount(of key: ObjectKey, _ scene: Scene) -> Int {
        scene.cluster.epochs.newest?.quorumSize(of: key, at: 1) ?? 1
    }

    private func begin(_ read: History.Operation, _ scene: Scene) {
        let primaries = primaryCount(of: read.key, scene)
        let asked = read.consistency.bounded(by: primaries).pr
        guard asked > 0 else { return scene.excuse(self, .weakQuorum) }
        follow(read.key, scene)
        guard let floor = floors[read.key] else { return }
        var context = CausalContext()
        for held in (primaries - asked + 1)...primaries where held < floor.contexts.count {
            context.merge(floor.contexts[held])
        }
        guard !context.isEmpty else { return }
        expected[read.number] = Expectation(context: context, generation: floor.generation)
    }

    private func check(_ read: History.Operation, _ reply: Reply, _ scene: Scene) {
        guard case .array(let parts) = reply, case .bulk(let token)? = parts.first,
            var context = (try? ContextToken.decode(token, of: read.key.bytes))?.context
        else { return }
        // What a purge has forgotten nobody needs to know any more.
        context.merge(scene.cluster.buried(key: read.key))
        if let expectation = expected[read.number],
            expectation.generation == floors[read.key]?.generation,
            !scene.excuses(self, .dotPruned, if: scene.mayBePruned(read.key))
        {
            cases += 1
            scene.shares.noteJudged(read.number, by: name)
            if !context.includes(expectation.context) {
                let seen = scene.cluster.trace.names.text(context, key: read.key.bytes)
                let due = scene.cluster.trace.names.text(
                    expectation.context, key: read.key.bytes)
                scene.fail(self, "\(read.text) saw \(seen), though \(due) was there before")
            }
        }
        let primaries = primaryCount(of: read.key, scene)
        let asked = read.consistency.bounded(by: primaries)
        // In other reads the repair comes after the answer.
        guard asked.r > primaries / 2 else { return scene.excuse(self, .minorityRead) }
        let operations = scene.history.operations(on: read.key)
        if read.overlaps(scene.cluster.epochs.unverifiedWritePeriods(operations)) {
            return scene.excuse(self, .failedWriteDuringMove)
        }
        raise(read.key, context, heldBy: asked.pr, scene)
    }

    private func noteWrite(_ write: History.Operation, _ scene: Scene) {
        guard let value = write.value, !write.isUndone else { return }
        let dots = scene.cluster.ledger.dots(of: value, write.key)
        // Of a write that was made twice nobody knows which one was acknowledged.
        guard dots.count == 1, let dot = dots.first else {
            return scene.excuse(self, .ambiguousWrite)
        }
        var context = CausalContext()
        context.insert(dot)
        let primaries = primaryCount(of: write.key, scene)
        let held = write.consistency.bounded(by: primaries).pw
        raise(write.key, context, heldBy: held, scene)
    }

    private func raise(
        _ key: ObjectKey, _ context: CausalContext, heldBy count: Int, _ scene: Scene
    ) {
        guard count > 0 else { return }
        follow(key, scene)
        var floor = floors[key] ?? Floor(contexts: [], epoch: scene.cluster.epochs.newestEpoch)
        while floor.contexts.count <= count { floor.contexts.append(CausalContext()) }
        floor.contexts[count].merge(context)
        floors[key] = floor
    }
}
