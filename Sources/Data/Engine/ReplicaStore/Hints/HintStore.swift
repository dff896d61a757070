internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// Stores hints for unreachable replicas, within bounds.
///
/// A task on a key waits until the key's hints are in memory; results arrive in `reports`. Each
/// target has an account per partition, written in the same batch as its hints, so that neither the
/// bounds nor a start need to read the hints.
///
/// Invariant: a bound drops only hints whose writes some replica has. The others are *sole copies*,
/// and once they fill the bound of bytes, more are refused.
struct HintStore: Sendable {
    /// Bounds of waiting tasks, equal to those for object loads.
    private static let tasksMax = 65_536
    private static let taskBytesMax = ShardSettings.parkedBytesMax
    /// Loads retried per tick: more would be rejected again.
    private static let retriesMax = 256
    /// How often an unchanged account is stored, so that its age survives a restart.
    private static let ageStoreMs: Int64 = 3_600_000

    private(set) var accounts = HintAccounts()
    /// What a delivery must not remove.
    private(set) var changes = HintChanges()
    var reports = Outbox<HintStoreEvent>()
    private var cache = HintCache()
    private var loads = HintLoads()
    private var patches = UndeliveredPatches()
    /// The last batch that removes hints: reads wait until it is written.
    private var dropBatch: UInt64 = 0
    /// In order of arrival.
    private var pendingAcks: [PendingAck] = []

    /// A waiter whose hint is stored but not yet safe.
    private struct PendingAck: Sendable {
        let receipt: HintTask.Receipt
        let target: NodeNumber
        let position: Position
        let hold: Hold
    }

    func isAwaited(load token: UInt64) -> Bool { loads.isAwaited(token) }

    /// Whether the partition has no hints and no waiting task can add one.
    func hasNoHints(of partition: PartitionID) -> Bool {
        accounts.targets(in: partition).isEmpty && loads.count == 0
    }

    func hasRoomForSoleCopies(_ context: borrowing ShardContext) -> Bool {
        accounts.pinnedBytes < context.settings.hintBytesMax
    }

    /// Whether the key's hints are cached.
    func isKnown(_ key: ObjectKey) -> Bool { cache[key] != nil }

    /// The merge of the key's cached hints and the batch of their last change, which for an
    /// uncached key is the last written batch.
    func object(of key: ObjectKey, _ context: inout ShardContext) -> (Object, batch: UInt64) {
        let known = cache[key] ?? HintCache.KeyHints(batch: context.batches.written)
        return (known.merged(&context), known.batch)
    }

    /// Whether the node should read the key only after it has received its hints.
    @inline(never)
    mutating func delaysRead(
        of key: ObjectKey, by node: NodeNumber, _ context: borrowing ShardContext
    ) -> Bool {
        let partition = context.routing.partition(of: key)
        return accounts.account(node, partition).hasPatches
            && patches.delaysRead(
                of: key.position, in: partition, by: node, nowNs: context.now.monotonicNs)
    }

    mutating func watchChanges(_ isWatched: Bool) { changes.watch(isWatched) }

    // MARK: Tasks

    /// Runs a task once the key's hints are in memory.
    mutating func carryOut(_ task: HintTask, _ key: ObjectKey, _ context: inout ShardContext) {
        let partition = context.routing.partition(of: key)
        guard cache[key] == nil else { return carryOut(task, key, partition, &context) }
        guard loads.count < Self.tasksMax, loads.bytes < Self.taskBytesMax else {
            return abandon(task, key, partition, .overloaded, &context)
        }
        if loads.join(key, task) { return }
        let targets = accounts.targets(in: partition)
        guard targets.isEmpty else { return load(key, targets, [task], &context) }
        cache.insert(key, HintCache.KeyHints(), writtenBatch: context.batches.written)
        carryOut(task, key, partition, &context)
    }

    private mutating func load(
        _ key: ObjectKey, _ targets: [NodeNumber], _ tasks: [HintTask],
        _ context: inout ShardContext
    ) {
        let token = loads.begin(key, targets, tasks)
        requestRead(for: key, targets, token, &context)
    }

    private func requestRead(
        for key: ObjectKey, _ targets: [NodeNumber], _ token: UInt64, _ context: inout ShardContext
    ) {
        // Deletions must be written before the read.
        let hold = context.batches.left(of: Hold(batch: dropBatch, isDurable: false))
        context.effects.append(
            .read(
                InlineFirst(targets.lazy.map { HintRecord.key($0, key) }),
                ReadToken(.hints, token), for: nil, after: hold))
    }

    /// Retries postponed loads. Called every tick.
    mutating func retryLoads(_ context: inout ShardContext) {
        guard !loads.postponed.isEmpty else { return }
        for (token, load) in loads.takePostponed(max: Self.retriesMax) {
            requestRead(for: load.key, load.targets, token, &context)
        }
    }

    /// The storage had no room for a load. Tasks with a waiter are refused. Other hints keep
    /// waiting, since no other node has them.
    private mutating func postpone(_ token: UInt64, _ context: inout ShardContext) {
        // A flush may have cancelled the load.
        guard let (refused, key) = loads.postpone(token) else { return }
        let partition = context.routing.partition(of: key)
        for task in refused { abandon(task, key, partition, .overloaded, &context) }
    }

    mutating func finishLoad(_ token: UInt64, _ result: ReadOutcome, _ context: inout ShardContext)
    {
        if case .overloaded = result { return postpone(token, &context) }
        // A flush may have cancelled the load.
        guard let (loaded, isStale) = loads.end(token) else { return }
        let partition = context.routing.partition(of: loaded.key)
        guard !isStale else {
            return load(loaded.key, accounts.targets(in: partition), loaded.tasks, &context)
        }
        var entry = HintCache.KeyHints()
        if case .values(let values) = result {
            for (target, value) in zip(loaded.targets, values) {
                guard let value else { continue }
                if let copy = decode(value, loaded.key, of: target, &context) {
                    entry.copies.append(copy)
                } else {
                    noteLoss(target, partition, &context)
                }
            }
        } else {
            for target in loaded.targets { noteLoss(target, partition, &context) }
        }
        // What was read may be written and not yet durable.
        entry.batch = context.batches.written
        cache.insert(loaded.key, entry, writtenBatch: context.batches.written)
        settleStamps(of: loaded.key, partition, &context)
        for task in loaded.tasks { carryOut(task, loaded.key, &context) }
    }

    private func decode(
        _ value: [UInt8], _ key: ObjectKey, of target: NodeNumber, _ context: inout ShardContext
    ) -> HintCache.Copy? {
        guard let hint = try? HintRecord.parseValue(value),
            var object = try? Object(decoding: hint.record)
        else { return nil }
        // Earlier releases left flushed entries behind if they stopped during a flush.
        let flushStamp = context.routing.flushStamp
        if flushStamp > .zero { object.dropEntries(upTo: flushStamp) }
        let size = HintRecord.key(target, key).count + value.count
        return HintCache.Copy(target: target, object: object, size: size)
    }

    private mutating func carryOut(
        _ task: HintTask, _ key: ObjectKey, _ partition: PartitionID, _ context: inout ShardContext
    ) {
        switch task {
        case .keep(let record, let target, let receipt):
            if let refusal = keep(record, key, for: target, receipt, partition, &context) {
                abandon(task, key, partition, refusal, &context)
            }
        case .read(let token):
            reports.post(.finished(token, .read(cache[key] ?? .init())), &context)
        case .settle: settleStamps(of: key, partition, &context)
        }
    }

    /// Fails a task. A hint without a waiter is lost, and its target is marked dirty.
    private mutating func abandon(
        _ task: HintTask, _ key: ObjectKey, _ partition: PartitionID,
        _ refusal: StoreRefusal, _ context: inout ShardContext
    ) {
        switch task {
        case .keep(_, let target, nil): noteLoss(target, partition, &context)
        case .keep(_, _, let receipt?):
            reports.post(.finished(receipt.token, .refused(refusal)), &context)
        case .read(let token): reports.post(.finished(token, .refused(refusal)), &context)
        case .settle: break
        }
    }

    // MARK: Keeping

    /// Returns the reason if the hint is not stored.
    private mutating func keep(
        _ record: [UInt8], _ key: ObjectKey, for target: NodeNumber, _ receipt: HintTask.Receipt?,
        _ partition: PartitionID, _ context: inout ShardContext
    ) -> StoreRefusal? {
        guard let object = try? Object(headOfSent: record), !Object.isOutline(record: record.span)
        else {
            context.counters.corruptRecords += 1
            return .corrupt
        }
        guard context.clock.accepts(object.latestStamp, context.now) else {
            context.counters.stampsRefused += 1
            return .clock
        }
        if receipt?.isLocalWrite == false, context.space.isLow,
            !context.space.allows(object.isLive(nowMs: context.now.wallMs) ? .growth : .reserve)
        {
            return .diskFull
        }
        var isSoleCopy = receipt?.isSoleCopy == true
        if injected(.dropsSoleCopies) { isSoleCopy = false }
        if !hasRoomForSoleCopies(context),
            isSoleCopy || accounts.account(target, partition).hasSoleCopies
        {
            if receipt == nil { reportDrop(of: 1, target, partition, .bytes, &context) }
            return .overloaded
        }
        if ObjectPatch.isPatch(record) {
            context.counters.hintsStored += 1
            let name = HintRecord.key(
                target, key, events: object.context.eventCount, fingerprint: object.fingerprint)
            write(record, key, patchName: name, isSoleCopy: isSoleCopy, target, partition, &context)
            patches.note(key.position, for: target)
            enforceBounds(&context)
        } else if let merged = merge(object, record, into: key, target, context) {
            context.counters.hintsStored += 1
            write(merged, key, isSoleCopy: isSoleCopy, target, partition, &context)
            enforceBounds(&context)
        }
        guard let receipt else { return nil }
        // The size bound may have dropped the new hint at once.
        guard accounts.account(target, partition).records > 0 else { return .overloaded }
        acknowledge(receipt, key, target, &context)
        return nil
    }

    /// Merges an object into the cached hint for `target`. Returns the record to store; nil if the
    /// hint includes the object already.
    private mutating func merge(
        _ object: Object, _ record: [UInt8], into key: ObjectKey, _ target: NodeNumber,
        _ context: borrowing ShardContext
    ) -> [UInt8]? {
        cache.update(key) { entry -> [UInt8]? in
            guard let index = entry.copies.firstIndex(where: { $0.target == target }) else {
                entry.copies.append(HintCache.Copy(target: target, object: object, size: 0))
                return record
            }
            guard context.merge(object, into: &entry.copies[index].object) else { return nil }
            let merged = entry.copies[index].object
            return merged == object ? record : merged.encoded()
        } ?? nil
    }

    /// Adds the record of a cached hint, and its account, to the open batch.
    ///
    /// - Parameter patchName: a patch is a record of its own, and is neither merged nor cached.
    private mutating func write(
        _ record: [UInt8], _ key: ObjectKey, patchName: [UInt8]? = nil, isSoleCopy: Bool = false,
        _ target: NodeNumber, _ partition: PartitionID, _ context: inout ShardContext
    ) {
        let name = patchName ?? HintRecord.key(target, key)
        let value = HintRecord.value(sinceMs: context.now.wallMs, record: record)
        let (size, batch) = (name.count + value.count, context.batches.open)
        var sizeBefore = 0
        _ = cache.update(key) { entry in
            entry.batch = batch
            for index in entry.copies.indices
            where patchName == nil && entry.copies[index].target == target {
                sizeBefore = entry.copies[index].size
                entry.copies[index].size = size
            }
        }
        var account = accounts.account(target, partition)
        if account.records == 0 { account.oldestMs = context.now.monotonicMs }
        if sizeBefore == 0 { account.records += 1 }
        account.bytes += size - sizeBefore
        if patchName != nil { account.hasPatches = true }
        if isSoleCopy { account.hasSoleCopies = true }
        changes.note(key, of: target)
        context.write(.put(.hints, key: name, value: value))
        keep(account, of: target, partition, &context)
    }

    /// Acknowledges a hint once its batch is safe. Until then a later hint may cause it to be
    /// dropped.
    private mutating func acknowledge(
        _ receipt: HintTask.Receipt, _ key: ObjectKey, _ target: NodeNumber,
        _ context: inout ShardContext
    ) {
        let isDurable = context.settings.acknowledgesDurable || receipt.wantsDurability
        if isDurable { context.syncSoon() }
        let batch = cache[key]?.batch ?? context.batches.open
        let hold = Hold(batch: batch, isDurable: isDurable)
        var isSafe = context.batches.isReached(hold)
        if injected(.standInCountsEarly), receipt.isLocalWrite { isSafe = true }
        if injected(.hintsBeforeStoring), !receipt.isLocalWrite { isSafe = true }
        guard isSafe else {
            return pendingAcks.append(
                PendingAck(receipt: receipt, target: target, position: key.position, hold: hold))
        }
        reports.post(.finished(receipt.token, .stored(isDurable: isDurable)), &context)
    }

    /// Acknowledges the hints whose batches are now safe.
    mutating func answerStored(_ context: inout ShardContext) {
        guard !pendingAcks.isEmpty else { return }
        let all = pendingAcks
        pendingAcks = all.filter { !context.batches.isReached($0.hold) }
        for one in all where context.batches.isReached(one.hold) {
            reports.post(
                .finished(one.receipt.token, .stored(isDurable: one.hold.isDurable)), &context)
        }
    }

    /// Refuses the waiters of hints that were dropped before their acknowledgement.
    private mutating func refusePendingAcks(
        _ target: NodeNumber, _ partition: PartitionID, _ context: inout ShardContext
    ) {
        guard !pendingAcks.isEmpty else { return }
        let positions = context.routing.partitioning.positions(of: partition)
        let dropped = pendingAcks.filter { $0.target == target && positions.contains($0.position) }
        pendingAcks.removeAll { $0.target == target && positions.contains($0.position) }
        for one in dropped {
            reports.post(.finished(one.receipt.token, .refused(.overloaded)), &context)
        }
    }

    /// Like `ReplicaStore.settleStamps`, for hints, so that their targets accept them.
    private mutating func settleStamps(
        of key: ObjectKey, _ partition: PartitionID, _ context: inout ShardContext
    ) {
        // Without the common time, no timestamp can be judged.
        guard context.clock.isSound, context.clock.isShared else { return }
        let (limit, least) = (context.clock.stampLimit(context.now), context.clock.settledStamp)
        for (place, copy) in (cache[key]?.copies ?? []).enumerated() {
            var object = copy.object
            guard object.settleStamps(past: limit, to: least) else { continue }
            context.counters.stampsSettled += 1
            _ = cache.update(key) { $0.copies[place].object = object }
            write(object.encoded(), key, copy.target, partition, &context)
        }
    }

    // MARK: Removing

    /// Whether a hint that was read at change `since` is unchanged, and so may be deleted.
    func isUnchangedSinceRead(_ key: ObjectKey, of target: NodeNumber, since: UInt64) -> Bool {
        !changes.hasChanged(key, of: target, since: since) && !loads.isLoading(key)
    }

    mutating func remove(
        _ key: ObjectKey, name: [UInt8], isPatch: Bool, of target: NodeNumber,
        _ context: inout ShardContext
    ) {
        context.write(.delete(.hints, key: name))
        guard !isPatch else { return }
        let number = context.batches.open
        _ = cache.update(key) { entry in
            entry.copies.removeAll { $0.target == target }
            entry.batch = number
        }
        dropBatch = number
    }

    // MARK: Accounts and bounds

    /// Loads the stored accounts. Call it once, first.
    mutating func start(with records: [HintAccountRecord], _ context: inout ShardContext) {
        if injected(.forgetsHintsAtStart) { return }
        for record in records {
            let isFallback = context.routing.partitioning.partitions(named: record.partition)
                .contains { !context.routing.holders(of: $0).contains(context.routing.node) }
            // A corrupt account may still have hints: a delivery finds them.
            let account =
                (try? HintAccounts.Account(
                    decoding: record.value, now: context.now,
                    ageMsMax: context.settings.hintAgeMsMax / 2, isFallback: isFallback))
                ?? HintAccounts.Account(
                    records: 1, bytes: 0, oldestMs: context.now.monotonicMs,
                    hasSoleCopies: isFallback)
            adopt(account, of: record.target, record.partition, &context)
            if account.hasPatches { patches.noteUnlisted(for: record.target) }
        }
    }

    mutating func split(_ split: Split, _ context: inout ShardContext) {
        let (earlier, undelivered) = (exchange(&accounts, with: HintAccounts()), patches)
        // Until its first account with hints is adopted, a target seems to have none.
        defer { patches = undelivered }
        for target in earlier.targets {
            for partition in split.earlier.all where !earlier.account(target, partition).isBlank {
                let name = split.earlier.name(of: partition)
                adopt(earlier.account(target, partition), of: target, name, &context)
            }
        }
    }

    /// Adopts a stored account. After a split any part may have all its hints, so each is counted
    /// in full until delivery corrects it.
    private mutating func adopt(
        _ account: HintAccounts.Account, of target: NodeNumber, _ name: PartitionName,
        _ context: inout ShardContext
    ) {
        let partitioning = context.routing.partitioning
        let parts = partitioning.partitions(named: name)
        let isRenamed = parts.map(partitioning.name) != [name]
        for part in parts {
            if injected(.splitStrandsHints), part != parts[0] { break }
            accounts.update(target, part, partitions: partitioning.count) {
                $0.add(account, parts: parts.count)
            }
            if isRenamed { keep(accounts.account(target, part), of: target, part, &context) }
        }
        guard isRenamed, !parts.isEmpty else { return }
        context.write(.delete(.hints, key: HintRecord.accountKey(target, name)))
    }

    /// Updates an account in memory and in the open batch.
    mutating func keep(
        _ account: HintAccounts.Account, of target: NodeNumber, _ partition: PartitionID,
        _ context: inout ShardContext
    ) {
        var account = account
        account.storedMs = context.now.monotonicMs
        // After a split it is a guess.
        account.bytes = max(0, account.bytes)
        accounts.update(target, partition, partitions: context.routing.partitioning.count) {
            $0 = account
        }
        if accounts.records(of: target) == 0 { patches.forget(target) }
        let key = HintRecord.accountKey(target, context.routing.partitioning.name(of: partition))
        if account.isBlank {
            context.write(.delete(.hints, key: key))
        } else {
            let value = account.encoded(now: context.now, level: context.routing.level)
            context.write(.put(.hints, key: key, value: value))
        }
    }

    /// Records that a hint for `target` was lost.
    private mutating func noteLoss(
        _ target: NodeNumber, _ partition: PartitionID, _ context: inout ShardContext
    ) {
        context.counters.hintsDropped += 1
        markDirty(target, partition, &context)
    }

    /// `target` has missed a write to a large collection. A replica needs no hint for
    /// that, since anti-entropy sends the changed cells.
    mutating func noteMissedWrite(
        of key: ObjectKey, bytes: Int = 0, by target: NodeNumber, _ context: inout ShardContext
    ) {
        let partition = context.routing.partition(of: key)
        // The region's lag and backlog count it until the partition is found equal.
        if context.routing.regions.isRemote(target) {
            markDirty(target, partition, &context)
            accounts.update(target, partition, partitions: context.routing.partitioning.count) {
                $0.missedRecords += 1
                $0.missedBytes += bytes
            }
        }
        reports.post(.dropped(target, partition), &context)
    }

    /// `target` may lack writes that have no hint: anti-entropy must compare the partition.
    mutating func markDirty(
        _ target: NodeNumber, _ partition: PartitionID, _ context: inout ShardContext
    ) {
        var account = accounts.account(target, partition)
        guard account.dirtySinceMs == 0 else { return }
        account.dirtySinceMs = context.now.wallMs
        keep(account, of: target, partition, &context)
    }

    /// Drops the oldest queues until the rest is within the bound of bytes.
    private mutating func enforceBounds(_ context: inout ShardContext) {
        while accounts.bytes > context.settings.hintBytesMax, let oldest = accounts.oldest {
            drop(oldest.target, oldest.partition, .bytes, &context)
        }
    }

    /// Anti-entropy has found the replicas equal, or only other nodes can compare them.
    mutating func clearDirty(
        _ target: NodeNumber, _ partition: PartitionID, _ context: inout ShardContext
    ) {
        var account = accounts.account(target, partition)
        guard account.dirtySinceMs > 0 else { return }
        (account.dirtySinceMs, account.missedRecords, account.missedBytes) = (0, 0, 0)
        keep(account, of: target, partition, &context)
    }

    /// Drops hints past the age bound. Called every second.
    mutating func enforceAge(_ context: inout ShardContext) {
        let nowMs = context.now.monotonicMs
        let ageMsMax = Int64(clamping: min(context.settings.hintAgeMsMax, 1 << 50))
        while let oldest = accounts.oldest, oldest.account.oldestMs + ageMsMax < nowMs {
            drop(oldest.target, oldest.partition, .age, &context)
        }
        guard let stale = accounts.unstored(since: nowMs - Self.ageStoreMs) else { return }
        keep(stale.account, of: stale.target, stale.partition, &context)
    }

    /// Drops a target's hints of one partition and marks it dirty.
    private mutating func drop(
        _ target: NodeNumber, _ partition: PartitionID, _ bound: HintNotice.Bound,
        _ context: inout ShardContext
    ) {
        let account = accounts.account(target, partition)
        context.counters.hintsDropped += UInt64(account.records)
        context.counters.hintRangesDropped += 1
        let dirtySinceMs = account.dirtySinceMs > 0 ? account.dirtySinceMs : context.now.wallMs
        removeAll(target, partition, dirtySinceMs: dirtySinceMs, &context)
        accounts.update(target, partition, partitions: context.routing.partitioning.count) {
            $0.missedRecords = account.missedRecords + account.records
            $0.missedBytes = account.missedBytes + account.bytes
        }
        refusePendingAcks(target, partition, &context)
        reportDrop(of: account.records, target, partition, bound, &context)
    }

    private mutating func reportDrop(
        of records: Int, _ target: NodeNumber, _ partition: PartitionID, _ bound: HintNotice.Bound,
        _ context: inout ShardContext
    ) {
        reports.post(.dropped(target, partition), &context)
        context.effects.append(
            .hintNotice(.dropped(target, partition, records: records, past: bound)))
    }

    private mutating func removeAll(
        _ target: NodeNumber, _ partition: PartitionID, dirtySinceMs: UInt64,
        _ context: inout ShardContext
    ) {
        // Finding the affected cache entries is not worth the cost.
        cache.removeAll()
        loads.makeStale()
        changes.forgetAll()
        let range = HintRecord.range(target, context.routing.partitioning.positions(of: partition))
        context.write(.deleteRange(.hints, from: range.start, to: range.end))
        keep(HintAccounts.Account(dirtySinceMs: dirtySinceMs), of: target, partition, &context)
        dropBatch = context.batches.open
    }

    /// Waiting hints also predate the flush.
    private mutating func dropWaiting(_ context: inout ShardContext) {
        for load in loads.takeAll() {
            let partition = context.routing.partition(of: load.key)
            for task in load.tasks {
                if case .keep(_, _, nil) = task { continue }
                abandon(task, load.key, partition, .flushed, &context)
            }
        }
    }

    /// A flush drops all hints and dirty flags.
    mutating func dropAll(_ context: inout ShardContext) {
        dropWaiting(&context)
        for target in accounts.targets {
            for partition in context.routing.partitioning.all {
                guard !accounts.account(target, partition).isBlank else { continue }
                removeAll(target, partition, dirtySinceMs: 0, &context)
            }
        }
    }
}
