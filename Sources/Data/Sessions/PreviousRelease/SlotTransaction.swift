internal import MartletCommands
public import MartletEngineInterface
public import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// A `MULTI` block on keys of one slot, which release 0.4.0 forwards whole. It runs as any other.
///
///     martlet.exec, a key of the slot, number of watches, { key, version }…,
///     { quorums (5 codes), number of words, words… }…
///
/// That release's arbiter locks need no code here: an exclusive one is decoded as an ordinary
/// `LockMode`, and any other as `LockMode.shared`.
private struct SlotTransaction {
    private var watches: [WatchedKey] = []
    private var items: [CommandList.Item] = []
    private var keys: [ObjectKey] = []
    /// The highest of its commands'.
    private var consistency = ConsistencyOverride()
    private var size = 0

    init(_ words: [[UInt8]], in database: Database) throws(CommandFailure) {
        let arguments = ArgumentList(words)
        var index = 2
        func count(times size: Int) throws(CommandFailure) -> Int {
            guard index < words.count, let count = arguments.integer(index), count >= 0,
                count <= (words.count - index - 1) / size
            else { throw .syntax }
            index += 1
            return Int(count)
        }
        for _ in 0..<(try count(times: 2)) {
            guard let version = arguments.integer(index + 1) else { throw .syntax }
            watches.append(
                WatchedKey(key: TransactionKey(words[index], in: database), version: version))
            index += 2
        }
        keys = watches.map(\.key.objectKey)
        while index < words.count {
            try raiseQuorums(to: words[index])
            index += 1
            let wordCount = try count(times: 1)
            guard wordCount > 0 else { throw .syntax }
            add(Array(words[index..<index + wordCount]), in: database)
            index += wordCount
        }
    }

    private mutating func raiseQuorums(to codes: [UInt8]) throws(CommandFailure) {
        guard codes.count == Quorums.Name.allCases.count else { throw .syntax }
        let n = PlacementTable.replicasMax
        for (name, code) in zip(Quorums.Name.allCases, codes) {
            guard let quorum = Quorum(code: code) else { throw .syntax }
            guard quorum != .default, consistency.quorums[name] != .each else { continue }
            if quorum == .each
                || quorum.count(of: n) ?? 0 > consistency.quorums[name]?.count(of: n) ?? -1
            {
                consistency.quorums[name] = quorum
            }
        }
    }

    private mutating func add(_ words: [[UInt8]], in database: Database) {
        let refusal = Reply.error(
            "ERR", .notDone, "send this command outside MULTI until all nodes are upgraded")
        items.append(CommandList.Item(words, in: database) ?? .failure(refusal))
        keys += CommandTable.keys(in: words).map { ObjectKey($0, in: database) }
        size += words.reduce(0) { $0 + $1.count }
    }

    func transaction(on desk: ClientDesk) -> Transaction {
        let transaction = Transaction(
            CommandList(items, watches: watches, scripts: nil), keys: keys, mayWrite: true,
            size: size,
            consistency: consistency, desk, nil)
        let isAvailable = { (keys: [TransactionKey]) in
            desk.planner.strongestMode(of: keys) == .available
        }
        transaction.mayRunUnprotected = isAvailable(watches.map(\.key))
        transaction.isBestEffort = isAvailable(keys.map(TransactionKey.init))
        return transaction
    }
}

extension ClientDesk {
    public func runForwardedBlock(
        _ words: [[UInt8]], in database: Database, for origin: Request.Origin
    ) {
        let done = { [self] (reply: Reply) in host.instruct(.forwardedBlockEnded(origin, reply)) }
        do {
            let transaction = try SlotTransaction(words, in: database).transaction(on: self)
            transaction.done = done
            scheduler.submit(transaction, in: TransactionLane())
        } catch {
            done(.error(error.text))
        }
    }
}

extension StepFailure {
    /// Whether a node of release 0.4.0 has the branch, and cannot run `DPUT` or the like on it.
    var isUnknownStep: Bool { reply == .error(CommandFailure.syntax.text) }
}
