internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletSearch

/// Clients write to the fields of a few hashes or documents, and query their index.
///
/// Each *round* has its own keys and its own index, which is created after the first writes. Only
/// writes that commute are concurrent, so a key's value is known unless a write to it is open.
final class Searches: Routine {
    private final class Round {
        let group: KeyGroup
        let isJSON: Bool
        /// Its index is created after so many writes.
        let earlyCount: Int
        /// Whether its index is still to be dropped and created again.
        var awaitsRetirement: Bool { earlyCount == 0 && !wasRetired && writes.count >= 20 }
        var wasRetired = false
        var writes: [ItemWrite] = []
        var queries: [ItemQuery] = []

        init(_ group: KeyGroup, _ random: inout SeededRandom) {
            (self.group, isJSON, earlyCount) = (group, random.oneIn(2), random.pick([0, 5, 15]))
        }

        /// Also the name of its index.
        var prefix: String { String(group.keys[0].dropLast()) }

        /// Whether the key can get this write now, and still have a known value afterwards.
        func allows(_ effect: ItemWrite.Effect, to key: String) -> Bool {
            writes.allSatisfy { write in
                guard write.key == key, !write.call.isNotDone else { return true }
                if case .expiry = write.effect { return false }
                return write.call.isAcknowledged || ItemWrite.commute(effect, write.effect)
            }
        }

        /// If all writes so far have taken effect.
        func likelyItem(of key: String) -> IndexedItem {
            writes.filter { $0.key == key && !$0.call.isNotDone }
                .reduce(into: IndexedItem()) { $1.apply(to: &$0) }
        }
    }

    private static let (writesMax, proposeNs): (Int, UInt64) = (60, 500_000_000)

    private unowned let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private let (writers, readers): ([SessionClient], [SessionClient])
    private var rounds: [Round] = []
    private var proposedNs: UInt64?

    init(_ scene: Scene) {
        let clients = (0..<6).map { _ in SessionClient(scene, database: .zero) }
        for client in clients { client.isOnPrimaries = true }
        (self.scene, writers, readers) = (scene, Array(clients[..<3]), Array(clients[3...]))
    }

    var isBusy: Bool { (writers + readers).contains(where: \.isBusy) }

    func step(
        nowNs: UInt64, _ random: inout SeededRandom, addGroup: (inout SeededRandom) -> KeyGroup
    ) {

        if rounds.last.map(isOver) ?? true {
            rounds.append(Round(addGroup(&random), &random))
            proposedNs = nil
        }
        guard let round = rounds.last else { return }
        if round.writes.count >= round.earlyCount { define(round, &random) }
        if random.oneIn(2) {
            // Writers often meet on one key.
            var key = random.pick(round.group.keys)
            for writer in writers
            where writer.connect(&random) && writer.isReady && !random.oneIn(3) {
                write(to: key, in: round, by: writer, &random)
                if random.oneIn(4) { key = random.pick(round.group.keys) }
            }
        }
        for reader in readers where reader.connect(&random) && reader.isReady && random.oneIn(6) {
            query(near: random.pick(round.group.keys), in: round, by: reader, &random)
        }
    }

    private func isOver(_ round: Round) -> Bool {
        let unknown = round.writes.filter { $0.call.isUnknown && ($0.call.end != nil || !isBusy) }
        return round.writes.count >= Self.writesMax || Set(unknown.map(\.key)).count > 3
            || round.group.calls.count >= 4 * Self.writesMax
    }

    /// Creates the round's index, and then drops the others.
    private func define(_ round: Round, _ random: inout SeededRandom) {
        guard proposedNs.map({ $0 + Self.proposeNs < cluster.timeNs }) ?? true,
            let node = cluster.members.filter(\.isRunning).randomElement(using: &random),
            let topology = node.process?.shards[0].topology
        else { return }
        let (all, name) = (topology.indexes.all, Array(round.prefix.utf8))
        let format = SearchService.formatOptions(at: topology.featureLevel)
        let words =
            ["ON", round.isJSON ? "JSON" : "HASH", "PREFIX", "1", round.prefix, "SCHEMA"]
            + ItemQuery.schema(isJSON: round.isJSON)
        let definition = IndexDefinition(
            token: cluster.timeNs, name: name, isJSON: round.isJSON, prefixes: [name],
            arguments: format + words.map { Array($0.utf8) })
        if round.awaitsRetirement, cluster.options.isAtHighestLevel,
            let index = all.first(where: { $0.name == name })
        {
            (proposedNs, round.wasRetired) = (cluster.timeNs - Self.proposeNs / 2, true)
            cluster.governance.propose(.retireIndex(index.id, token: index.token), at: node.index)
            return
        }
        let exists = all.contains { $0.name == name }
        guard !exists || all.count > 2 else { return }
        proposedNs = cluster.timeNs
        let others = all.filter { $0.name != name }.map(\.id)
        cluster.governance.propose(
            exists ? .dropIndexes(others) : .createIndex(definition), at: node.index)
    }

    private func write(
        to key: String, in round: Round, by writer: SessionClient, _ random: inout SeededRandom
    ) {
        let number = Int.random(in: 1..<10, using: &random)
        let effect: ItemWrite.Effect =
            switch Int.random(in: 0..<40, using: &random) {
            case 0: .expiry
            case 1...3: .deletion
            case 4...8: .vector(number % IndexedItem.vectors.count)
            case 9...14: .word(random.pick(IndexedItem.words))
            case 15...24: .tag(random.pick(IndexedItem.tags))
            case 25...35 where !round.isJSON: .increment(number)
            default: .number(number)
            }
        guard round.allows(effect, to: key) else { return }
        let write = ItemWrite(effect, to: key, isJSON: round.isJSON, startNs: cluster.timeNs)
        round.writes.append(write)
        // A query that follows at once finds some replica behind.
        writer.make(write.call, in: round.group) {
            [unowned self, unowned round, seed = random.next()] in
            var random = SeededRandom(seed: seed)
            guard let reader = readers.filter(\.isReady).randomElement(using: &random) else {
                return
            }
            query(near: key, in: round, by: reader, &random)
        }
    }

    private func query(
        near key: String, in round: Round, by reader: SessionClient, _ random: inout SeededRandom
    ) {
        let query = ItemQuery(
            of: round.prefix, likely: round.likelyItem(of: key),
            mayAggregate: cluster.options.isAtHighestLevel, startNs: cluster.timeNs, &random)
        round.queries.append(query)
        reader.make(query.call, in: round.group)
    }

    func isServed(_ random: inout SeededRandom) -> Bool {
        guard let round = rounds.last else { return true }
        if let last = round.queries.last?.call, last.isFinal, last.isAcknowledged { return true }
        define(round, &random)
        guard readers[0].connect(&random), readers[0].isReady else { return false }
        // A server's sweep finds the corrupt records that no client reads.
        cluster.sweepAll()
        query(near: random.pick(round.group.keys), in: round, by: readers[0], &random)
        round.queries.last?.call.isFinal = true
        return false
    }

    // MARK: Checking

    func check(with checker: inout GroupChecker) {
        for round in rounds { for query in round.queries { check(query, in: round, &checker) } }
    }

    private func check(_ query: ItemQuery, in round: Round, _ checker: inout GroupChecker) {
        guard let (endNs, reply) = query.call.end else { return }
        guard case .array(let items) = reply else {
            let isExpected =
                reply.errorLine?.code != "ERR" || reply.summary.contains("no such index")
            if !isExpected { scene.fail(.queriesExact, "\(query.call.text) is refused") }
            return
        }
        let known = zip(round.group.keys, round.group.objectKeys).map { key, objectKey in
            let writes = round.writes.filter {
                $0.key == key && $0.call.startNs <= endNs && !$0.call.isNotDone
            }
            guard let reason = doubt(about: objectKey, writes, at: query.call, round, checker)
            else {
                for write in writes { write.call.isChecked = true }
                return (key, Optional(writes.reduce(into: IndexedItem()) { $1.apply(to: &$0) }))
            }
            checker.excuse(.queriesExact, reason)
            return (key, nil)
        }
        checker.cases.add(Rule.queriesExact.rawValue, known.count { $0.1 != nil })
        query.call.isChecked = true
        guard let defect = query.defect(of: items, known) else { return }
        scene.fail(.queriesExact, "\(round.group.keys[0]): \(query.call.text), but \(defect)")
    }

    /// Why a read at the time of the query might not show the result of these writes.
    private func doubt(
        about key: ObjectKey, _ writes: [ItemWrite], at query: Call, _ round: Round,
        _ checker: GroupChecker
    ) -> Excuse? {
        guard let first = writes.first, let last = writes.last else { return nil }
        guard writes.allSatisfy({ $0.call.precedes(query) }) else { return .presenceUnknown }
        if let reason = checker.loss(of: first.call, in: round.group) { return reason }
        if scene.hasLostAcknowledgedCopy(of: key) { return .copyLost }
        guard case .expiry = last.effect, let end = last.call.end else { return nil }
        let lifeMs = ItemWrite.lifeMs + UInt64(cluster.clockErrors.spreadMs) + 1
        return query.startNs > end.ns + lifeMs * 1_000_000 ? nil : .nearDeadline
    }
}
