internal import MartletCausality
internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Keeping what others have missed, within bounds, and reading it while they are away.
///
/// Whatever is done with a key's hints waits until it is known which there are. Each node's, by
/// partition, have an account, in the same batch as they: so bounds are checked, and a start knows
/// what there is, without a look at the hints.
///
/// Confined to its shard.
struct HintKeeper: Sendable {
    /// Hints that wait for a read of what is stored already; as many as events that wait for
    /// objects.
    private static let tasksMax = 65_536
    /// Bytes of the records among them, as of the values among those events.
    private static let taskBytesMax = ShardSettings.parkedBytesMax
    /// Loads that are asked for again in one tick: more would only be refused again.
    private static let retriesMax = 256
    /// So often an account is stored that nothing changes: a later run counts on from there.
    private static let ageStoreMs: Int64 = 3_600_000

    private(set) var accounts = HintAccounts()
    /// What a delivery must not remove.
    private(set) var changes = HintChanges()
    private var cache = HintCache()
    private var loads = HintLoads()
    /// The last batch that removes hints: reads wait until it is written.
    private var dropBatch: UInt64 = 0
    /// Askers whose hints are stored and not yet as safe as they want, in their order.
    private var unanswered: [Unanswered] = []

    /// Somebody who counts on a hint.
    private struct Unanswered: Sendable {
        let asker: HintTask.Asker
        let target: NodeNumber
        let position: Position
        let hold: Hold
    }

    func isAwaited(load token: UInt64) -> Bool { loads.isAwaited(token) }

    /// Whether there are no hints of the partition, for anybody, nor will be by what waits here.
    func keepsNothing(of partition: PartitionID) -> Bool {
        accounts.targets(in: partition).isEmpty && loads.count == 0
    }

    /// The same, and none will be kept for a write that has been under way since before tombstones
    /// were looked for.
    func keepsNothing(
        of partition: PartitionID, _ writes: WriteCoordinator, _ scope: Scope
    ) -> Bool {
        let startedNs =
            scope.now.monotonicNs - min(scope.settings.purgeRestNs, scope.now.monotonicNs)
        let positions = scope.routing.partitioning.positions(of: partition)
        return keepsNothing(of: partition) && !writes.isWriting(in: positions, startedNs: startedNs)
    }

    /// Whether it is known in memory which hints the key has.
    func isKnown(_ key: ObjectKey) -> Bool { cache[key] != nil }

    /// All that hints tell of the key, where that is in memory, and the batch of their last change;
    /// where that is not, it is written at least.
    func object(of key: ObjectKey, _ scope: inout Scope) -> (Object, batch: UInt64) {
        var object = Object()
        for copy in cache[key]?.copies ?? [] {
            _ = object.merge(copy.object, nowMs: scope.expiredMs)
        }
        object.expire(nowMs: scope.now.wallMs)
        return (object, cache[key]?.batch ?? scope.batches.written)
    }

    /// Somebody reads hints to hand them over, or nobody does.
    mutating func watchChanges(_ isWatched: Bool) { changes.watch(isWatched) }

    // MARK: Tasks

    /// Carries a task out, once it is known which hints the key has.
    mutating func carryOut(_ task: HintTask, _ key: ObjectKey, _ scope: inout Scope) {
        let partition = scope.routing.partition(of: key)
        guard cache[key] == nil else { return carryOut(task, key, partition, &scope) }
        guard loads.count < Self.tasksMax, loads.bytes < Self.taskBytesMax else {
            return abandon(task, key, partition, .overloaded, &scope)
        }
        if loads.join(key, task) { return }
        let targets = accounts.targets(in: partition)
        guard targets.isEmpty else { return load(key, targets, [task], &scope) }
        cache.insert(key, HintCache.KeyHints(), writtenBatch: scope.batches.written)
        carryOut(task, key, partition, &scope)
    }

    private mutating func load(
        _ key: ObjectKey, _ targets: [NodeNumber], _ tasks: [HintTask], _ scope: inout Scope
    ) {
        let token = loads.begin(key, targets, tasks)
        ask(for: key, targets, token, &scope)
    }

    private func ask(
        for key: ObjectKey, _ targets: [NodeNumber], _ token: UInt64, _ scope: inout Scope
    ) {
        // What removes hints must be written before they are looked for.
        let hold = scope.batches.left(of: Hold(batch: dropBatch, isDurable: false))
        scope.effects.append(
            .read(
                InlineFirst(targets.lazy.map { HintRecord.key($0, key) }),
                ReadToken(.hints, token), for: nil, after: hold))
    }

    /// Asks again for what the storage had no room for. Called every tick.
    mutating func retryLoads(_ scope: inout Scope) {
        guard !loads.postponed.isEmpty else { return }
        for (token, load) in loads.takePostponed(max: Self.retriesMax) {
            ask(for: load.key, load.targets, token, &scope)
        }
    }

    /// The storage had no room for a load. A hint that this node would keep of its own accord waits
    /// until there is: nobody else has it. Whoever asks can be told at once.
    private mutating func postpone(_ token: UInt64, _ scope: inout Scope) {
        guard let (refused, key) = loads.postpone(token) else { return }
        let partition = scope.routing.partition(of: key)
        for task in refused { abandon(task, key, partition, .overloaded, &scope) }
    }

    mutating func finishLoad(_ token: UInt64, _ result: ReadOutcome, _ scope: inout Scope) {
        if case .overloaded = result { return postpone(token, &scope) }
        guard let (loaded, isStale) = loads.end(token) else { return }
        let partition = scope.routing.partition(of: loaded.key)
        guard !isStale else {
            return load(loaded.key, accounts.targets(in: partition), loaded.tasks, &scope)
        }
        var entry = HintCache.KeyHints()
        if case .values(let values) = result {
            for (target, value) in zip(loaded.targets, values) {
                guard let value else { continue }
                if let copy = decode(value, loaded.key, of: target, &scope) {
                    entry.copies.append(copy)
                } else {
                    noteLoss(target, partition, &scope)
                }
            }
        } else {
            for target in loaded.targets { noteLoss(target, partition, &scope) }
        }
        // What was read may be written and not yet durable.
        entry.batch = scope.batches.written
        cache.insert(loaded.key, entry, writtenBatch: scope.batches.written)
        settleStamps(of: loaded.key, partition, &scope)
        for task in loaded.tasks { carryOut(task, loaded.key, &scope) }
    }

    private func decode(
        _ value: [UInt8], _ key: ObjectKey, of target: NodeNumber, _ scope: inout Scope
    ) -> HintCache.Copy? {
        guard let hint = try? HintRecord.parseValue(value),
            var object = try? Object(decoding: hint.record)
        else { return nil }
        // Earlier releases left it behind where they ended between hearing of a flush and dropping
        // what it covers.
        let flushStamp = scope.routing.flushStamp
        if flushStamp > .zero { object.dropEntries(upTo: flushStamp) }
        let size = HintRecord.key(target, key).count + value.count
        return HintCache.Copy(target: target, object: object, size: size)
    }

    private mutating func carryOut(
        _ task: HintTask, _ key: ObjectKey, _ partition: PartitionID, _ scope: inout Scope
    ) {
        switch task {
        case .keep(let record, let target, let asker):
            keep(record, key, for: target, asker, task, partition, &scope)
        case .tell(let link, let id):
            let kept = (cache[key]?.copies ?? []).map {
                KeptHint(target: $0.target, record: $0.object.encoded())
            }
            tell(kept, id, to: link, &scope)
        case .standIn(let token): scope.errands.append(.hintsKnown(key, token: token))
        case .settle: settleStamps(of: key, partition, &scope)
        case .check(let link, let id, let fingerprint):
            scope.counters.replicaReads += 1
            let (object, batch) = object(of: key, &scope)
            let hold = Hold(batch: batch, isDurable: scope.settings.acknowledgesDurable)
            let record = object.isUnknown ? [] : object.encoded()
            let answer =
                object.fingerprint == fingerprint
                ? PeerMessage.same(id: id) : .differs(id: id, record: record)
            scope.effects.append(.answer(link, answer, after: scope.batches.left(of: hold)))
        }
    }

    private func tell(
        _ kept: [KeptHint], _ id: UInt64, to link: LinkID?, _ scope: inout Scope
    ) {
        if let link {
            scope.effects.append(.answer(link, .hintsKept(id: id, hints: kept), after: .none))
        } else {
            scope.errands.append(.hintsTold(question: id, kept))
        }
    }

    /// A task that cannot be carried out. A hint that this node would have kept is lost, and its
    /// target marked as behind.
    private mutating func abandon(
        _ task: HintTask, _ key: ObjectKey, _ partition: PartitionID,
        _ refusal: PeerMessage.Refusal, _ scope: inout Scope
    ) {
        switch task {
        case .keep(_, let target, nil): noteLoss(target, partition, &scope)
        case .keep(_, _, let asker?): refuse(asker, refusal, &scope)
        case .check(let link, let id, _): scope.refuse(id, refusal, link)
        case .tell(let link, let id): tell([], id, to: link, &scope)
        case .standIn(let token):
            scope.errands.append(.hintsUnknown(key, token: token, refusal))
        case .settle: break
        }
    }

    // MARK: Keeping

    private mutating func keep(
        _ record: [UInt8], _ key: ObjectKey, for target: NodeNumber, _ asker: HintTask.Asker?,
        _ task: HintTask, _ partition: PartitionID, _ scope: inout Scope
    ) {
        guard let object = try? Object(decoding: record) else {
            scope.counters.corruptRecords += 1
            return abandon(task, key, partition, .corrupt, &scope)
        }
        guard scope.dots.accepts(object.latestStamp, scope.now) else {
            scope.counters.stampsRefused += 1
            return abandon(task, key, partition, .clock, &scope)
        }
        if asker?.link != nil, scope.isSpaceLow, object.isLive(nowMs: scope.now.wallMs) {
            return abandon(task, key, partition, .diskFull, &scope)
        }
        store(object, record, key, target, partition, &scope)
        guard let asker else { return }
        // One that its own bound has dropped again is nowhere.
        guard accounts.account(target, partition).records > 0 else {
            return abandon(task, key, partition, .overloaded, &scope)
        }
        answer(asker, key, target, &scope)
    }

    /// Merges an object into the hint for `target` and stores what has changed.
    private mutating func store(
        _ object: Object, _ record: [UInt8], _ key: ObjectKey, _ target: NodeNumber,
        _ partition: PartitionID, _ scope: inout Scope
    ) {
        var stored = record
        var sizeBefore: Int?
        let nowMs = scope.expiredMs
        let isChanged = cache.update(key) { entry in
            guard let index = entry.copies.firstIndex(where: { $0.target == target }) else {
                entry.copies.append(HintCache.Copy(target: target, object: object, size: 0))
                return true
            }
            sizeBefore = entry.copies[index].size
            guard entry.copies[index].object.merge(object, nowMs: nowMs) else { return false }
            if entry.copies[index].object != object {
                stored = entry.copies[index].object.encoded()
            }
            return true
        }
        guard isChanged == true else { return }
        scope.counters.hintsStored += 1
        var account = accounts.account(target, partition)
        if account.records == 0 { account.oldestMs = scope.now.monotonicMs }
        let name = HintRecord.key(target, key)
        let value = HintRecord.value(sinceMs: scope.now.wallMs, record: stored)
        let size = name.count + value.count
        account.records += sizeBefore == nil ? 1 : 0
        account.bytes += size - (sizeBefore ?? 0)
        let number = scope.batches.open
        _ = cache.update(key) { entry in
            entry.batch = number
            for index in entry.copies.indices where entry.copies[index].target == target {
                entry.copies[index].size = size
            }
        }
        changes.note(key, of: target)
        scope.effects.append(.write(.put(.hints, key: name, value: value)))
        keep(account, of: target, partition, &scope)
        enforceBounds(&scope)
    }

    /// Lets the hint count. Where its batch is still open the answer waits for the batch: a later
    /// hint may yet drop this one in it.
    private mutating func answer(
        _ asker: HintTask.Asker, _ key: ObjectKey, _ target: NodeNumber, _ scope: inout Scope
    ) {
        let isDurable = scope.settings.acknowledgesDurable || asker.wantsDurability
        if isDurable { scope.syncSoon() }
        let batch = cache[key]?.batch ?? scope.batches.open
        let hold = Hold(batch: batch, isDurable: isDurable)
        let mistake: DeliberateBug = asker.link == nil ? .standInCountsEarly : .hintsBeforeStoring
        guard scope.batches.isReached(hold) || scope.bug == mistake else {
            return unanswered.append(
                Unanswered(asker: asker, target: target, position: key.position, hold: hold))
        }
        answer(asker, hold, &scope)
    }

    private func answer(_ asker: HintTask.Asker, _ hold: Hold, _ scope: inout Scope) {
        if let link = asker.link {
            let wrote = PeerMessage.wrote(id: asker.id, isDurable: hold.isDurable)
            scope.effects.append(.answer(link, wrote, after: .none))
        } else {
            scope.errands.append(.ownHintStored(write: asker.id, isDurable: hold.isDurable))
        }
    }

    private func refuse(
        _ asker: HintTask.Asker, _ refusal: PeerMessage.Refusal, _ scope: inout Scope
    ) {
        if let link = asker.link {
            scope.refuse(asker.id, refusal, link)
        } else {
            scope.errands.append(.ownHintRefused(write: asker.id))
        }
    }

    /// Hints whose batches are as safe now as whoever asked for them wants.
    mutating func answerStored(_ scope: inout Scope) {
        guard !unanswered.isEmpty else { return }
        let all = unanswered
        unanswered = all.filter { !scope.batches.isReached($0.hold) }
        for one in all where scope.batches.isReached(one.hold) {
            answer(one.asker, one.hold, &scope)
        }
    }

    /// Hints that were stored a moment ago are dropped: nobody is to count them.
    private mutating func refuseUnanswered(
        _ target: NodeNumber, _ partition: PartitionID, _ scope: inout Scope
    ) {
        guard !unanswered.isEmpty else { return }
        let positions = scope.routing.partitioning.positions(of: partition)
        let dropped = unanswered.filter { $0.target == target && positions.contains($0.position) }
        unanswered.removeAll { $0.target == target && positions.contains($0.position) }
        for one in dropped { refuse(one.asker, .overloaded, &scope) }
    }

    /// The same for the hints of a key as for its object: see `ObjectStore`. Those for others are
    /// then taken.
    private mutating func settleStamps(
        of key: ObjectKey, _ partition: PartitionID, _ scope: inout Scope
    ) {
        guard scope.dots.isClockSound else { return }
        let limit = scope.dots.stampLimit(scope.now)
        let (least, number, wallMs) = (
            scope.dots.settledStamp, scope.batches.open, scope.now.wallMs
        )
        for place in cache[key]?.copies.indices ?? 0..<0 {
            let settled = cache.update(key) { entry -> (HintCache.Copy, [UInt8], Int)? in
                let before = entry.copies[place].size
                guard entry.copies[place].object.settleStamps(past: limit, to: least) else {
                    return nil
                }
                let record = entry.copies[place].object.encoded()
                let value = HintRecord.value(sinceMs: wallMs, record: record)
                let name = HintRecord.key(entry.copies[place].target, key)
                entry.copies[place].size = name.count + value.count
                entry.batch = number
                return (entry.copies[place], value, name.count + value.count - before)
            }
            guard let (copy, value, growth) = settled ?? nil else { continue }
            scope.counters.stampsSettled += 1
            changes.note(key, of: copy.target)
            let name = HintRecord.key(copy.target, key)
            scope.effects.append(.write(.put(.hints, key: name, value: value)))
            var account = accounts.account(copy.target, partition)
            account.bytes += growth
            keep(account, of: copy.target, partition, &scope)
        }
    }

    // MARK: Removing

    /// The target has what was read at change `since`: what has not changed since goes. `account`
    /// is to be kept by the caller.
    func isAsRead(_ key: ObjectKey, of target: NodeNumber, since: UInt64) -> Bool {
        !changes.hasChanged(key, of: target, since: since) && !loads.isLoading(key)
    }

    mutating func remove(_ key: ObjectKey, of target: NodeNumber, _ scope: inout Scope) {
        let number = scope.batches.open
        _ = cache.update(key) { entry in
            entry.copies.removeAll { $0.target == target }
            entry.batch = number
        }
        scope.batches.noteStore()
        dropBatch = number
        scope.effects.append(.write(.delete(.hints, key: HintRecord.key(target, key))))
    }

    // MARK: Accounts and bounds

    /// What the node's storage says of earlier runs. Comes once, before everything else.
    mutating func start(with records: [HintAccountRecord], _ scope: inout Scope) {
        guard scope.bug != .forgetsHintsAtStart else { return }
        for record in records {
            // One that cannot be read still says that there may be hints: a delivery finds them.
            let account =
                (try? HintAccounts.Account(
                    decoding: record.value, now: scope.now,
                    ageMsMax: scope.settings.hintAgeMsMax / 2))
                ?? HintAccounts.Account(records: 1, bytes: 0, oldestMs: scope.now.monotonicMs)
            takeOver(account, of: record.target, record.partition, &scope)
        }
    }

    mutating func split(_ split: Split, _ scope: inout Scope) {
        let earlier = exchange(&accounts, with: HintAccounts())
        for target in earlier.targets {
            for partition in split.earlier.all where !earlier.account(target, partition).isBlank {
                let name = split.earlier.name(of: partition)
                takeOver(earlier.account(target, partition), of: target, name, &scope)
            }
        }
    }

    /// Takes in an account that is stored under this name. Where its partition was split since,
    /// any part may have all of its hints: none is passed over then, and delivering sets it right.
    private mutating func takeOver(
        _ account: HintAccounts.Account, of target: NodeNumber, _ name: PartitionName,
        _ scope: inout Scope
    ) {
        let partitioning = scope.routing.partitioning
        let parts = partitioning.partitions(named: name)
        let isRenamed = parts.map(partitioning.name) != [name]
        for part in scope.bug == .splitStrandsHints ? Array(parts.prefix(1)) : parts {
            accounts.update(target, part, partitions: partitioning.count) {
                $0.add(account, parts: parts.count)
            }
            if isRenamed { keep(accounts.account(target, part), of: target, part, &scope) }
        }
        guard isRenamed, !parts.isEmpty else { return }
        scope.effects.append(.write(.delete(.hints, key: HintRecord.accountKey(target, name))))
    }

    /// Puts an account into memory and into this pass's batch.
    mutating func keep(
        _ account: HintAccounts.Account, of target: NodeNumber, _ partition: PartitionID,
        _ scope: inout Scope
    ) {
        var account = account
        account.storedMs = scope.now.monotonicMs
        // After a split it is a guess.
        account.bytes = max(0, account.bytes)
        accounts.update(target, partition, partitions: scope.routing.partitioning.count) {
            $0 = account
        }
        scope.batches.noteStore()
        let key = HintRecord.accountKey(target, scope.routing.partitioning.name(of: partition))
        if account.isBlank {
            scope.effects.append(.write(.delete(.hints, key: key)))
        } else {
            let value = account.encoded(now: scope.now)
            scope.effects.append(.write(.put(.hints, key: key, value: value)))
        }
    }

    /// `target` misses something that nobody here will bring it.
    private mutating func noteLoss(
        _ target: NodeNumber, _ partition: PartitionID, _ scope: inout Scope
    ) {
        scope.counters.hintsDropped += 1
        markDirty(target, partition, &scope)
    }

    /// `target` may miss something that no hint tells of: anti-entropy is to look there.
    mutating func markDirty(
        _ target: NodeNumber, _ partition: PartitionID, _ scope: inout Scope
    ) {
        var account = accounts.account(target, partition)
        guard account.dirtySinceMs == 0 else { return }
        account.dirtySinceMs = scope.now.wallMs
        keep(account, of: target, partition, &scope)
    }

    /// Drops the oldest queues until the rest is within the bound of bytes. Live writes are never
    /// refused because of hints.
    private mutating func enforceBounds(_ scope: inout Scope) {
        while accounts.bytes > scope.settings.hintBytesMax, let oldest = accounts.oldest {
            drop(oldest.target, oldest.partition, .bytes, &scope)
        }
    }

    /// The node holds all that this one does of the partition, whatever was dropped before.
    mutating func noteEqual(
        _ target: NodeNumber, _ partition: PartitionID, _ scope: inout Scope
    ) {
        var account = accounts.account(target, partition)
        guard account.dirtySinceMs > 0 else { return }
        account.dirtySinceMs = 0
        keep(account, of: target, partition, &scope)
    }

    /// The same for the bound of age. Called every second.
    mutating func enforceAge(_ scope: inout Scope) {
        let nowMs = scope.now.monotonicMs
        let ageMsMax = Int64(clamping: min(scope.settings.hintAgeMsMax, 1 << 50))
        while let oldest = accounts.oldest, oldest.account.oldestMs + ageMsMax < nowMs {
            drop(oldest.target, oldest.partition, .age, &scope)
        }
        guard let stale = accounts.unstored(since: nowMs - Self.ageStoreMs) else { return }
        keep(stale.account, of: stale.target, stale.partition, &scope)
    }

    /// Gives the hints of one partition for one node up and marks the node as behind there.
    private mutating func drop(
        _ target: NodeNumber, _ partition: PartitionID, _ bound: HintNotice.Bound,
        _ scope: inout Scope
    ) {
        let account = accounts.account(target, partition)
        scope.counters.hintsDropped += UInt64(account.records)
        scope.counters.hintRangesDropped += 1
        let dirtySinceMs = account.dirtySinceMs > 0 ? account.dirtySinceMs : scope.now.wallMs
        removeAll(target, partition, dirtySinceMs: dirtySinceMs, &scope)
        refuseUnanswered(target, partition, &scope)
        scope.errands.append(.healing(.compareSoon(target, partition)))
        scope.effects.append(
            .tellOfHints(.dropped(target, partition, records: account.records, past: bound)))
    }

    private mutating func removeAll(
        _ target: NodeNumber, _ partition: PartitionID, dirtySinceMs: UInt64,
        _ scope: inout Scope
    ) {
        // Which of the keys in memory are concerned is not worth looking for.
        cache.removeAll()
        loads.makeStale()
        changes.forgetAll()
        let range = HintRecord.range(target, scope.routing.partitioning.positions(of: partition))
        scope.effects.append(.write(.deleteRange(.hints, from: range.start, to: range.end)))
        var account = HintAccounts.Account()
        account.dirtySinceMs = dirtySinceMs
        keep(account, of: target, partition, &scope)
        dropBatch = scope.batches.open
    }

    /// What waits to be kept is older than the flush, too.
    private mutating func dropWaiting(_ scope: inout Scope) {
        for load in loads.takeAll() {
            let partition = scope.routing.partition(of: load.key)
            for task in load.tasks {
                if case .keep(_, _, nil) = task { continue }
                abandon(task, load.key, partition, .epoch, &scope)
            }
        }
    }

    /// A flush drops hints as well, and nobody is behind any more.
    mutating func dropAll(_ scope: inout Scope) {
        dropWaiting(&scope)
        for target in accounts.targets {
            for partition in scope.routing.partitioning.all {
                guard !accounts.account(target, partition).isBlank else { continue }
                removeAll(target, partition, dirtySinceMs: 0, &scope)
            }
        }
    }
}
