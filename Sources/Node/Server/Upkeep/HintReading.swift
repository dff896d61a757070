internal import MartletEngine
internal import MartletEssentials
internal import MartletHashing
internal import MartletPlacement
internal import MartletRecords
internal import MartletStorage

/// Reads of the hints family.
enum HintReading {
    /// The accounts of all hints that the storage holds: one a partition and node that has any, so
    /// a start is not longer for them. They are counted anew if the disk has lost some.
    static func accounts(
        in storage: any StorageEngine, _ partitioning: Partitioning
    ) throws(StorageError) -> [HintAccountRecord] {
        let isDue = try storage.read(NodeFactKey.recount(.hints), from: .meta, mayBlock: true)
        if isDue == .absent, let stored = try? storedAccounts(in: storage) { return stored }
        return try recount(in: storage, partitioning)
    }

    private static func storedAccounts(
        in storage: any StorageEngine
    ) throws(StorageError) -> [HintAccountRecord] {
        var found: [HintAccountRecord] = []
        var damaged: DecodingError?
        _ = try storage.scan(
            .hints, from: HintRecord.accountsStart, to: HintRecord.accountsEnd, limits: .unlimited
        ) { key, value in
            do throws(DecodingError) {
                let (target, partition) = try HintRecord.parseAccountKey(
                    RecordReading.copy(of: key))
                found.append(
                    HintAccountRecord(
                        target: target, partition: partition, value: RecordReading.copy(of: value)))
                return true
            } catch {
                damaged = error
                return false
            }
        }
        if let damaged {
            throw .corrupt(reason: "a hint accounting record cannot be read: \(damaged)")
        }
        return found
    }

    /// Makes the accounts anew from the hints that there are: some of either may be lost. How long
    /// the oldest has waited, and what was dropped, is known from the old ones only.
    @discardableResult
    static func recount(
        in storage: any StorageEngine, _ partitioning: Partitioning
    ) throws(StorageError) -> [HintAccountRecord] {
        let known = (try? storedAccounts(in: storage)) ?? []
        var counted: [[UInt8]: HintRecord.Account] = [:]
        for account in known {
            let age = try? HintRecord.parseAccountValue(account.value, wallMs: 0, ageMsMax: 0)
            for name in partitioning.partitions(named: account.partition).map(partitioning.name) {
                counted[HintRecord.accountKey(account.target, name)] = HintRecord.Account(
                    records: 0, bytes: 0, ageMs: age?.ageMs ?? 0,
                    dirtySinceMs: age?.dirtySinceMs ?? 0)
            }
        }
        _ = try storage.scanReadable(
            .hints, from: HintRecord.accountsEnd, to: nil, limits: .unlimited,
            skipped: { _, _, _ in }
        ) { key, value in
            let name = RecordReading.copy(of: key)
            guard let hint = try? HintRecord.parseKey(name),
                let target = try? HintRecord.parseTarget(name)
            else { return true }
            let partition = partitioning.name(of: partitioning.partition(of: hint.position))
            let none = HintRecord.Account(records: 0, bytes: 0, ageMs: 0, dirtySinceMs: 0)
            counted[HintRecord.accountKey(target, partition), default: none].records += 1
            counted[HintRecord.accountKey(target, partition), default: none].bytes +=
                key.count + value.count
            // The key of a patch has a suffix.
            if name.count > HintRecord.key(target, hint).count {
                counted[HintRecord.accountKey(target, partition)]?.hasPatches = true
            }
            return true
        }
        var batch = WriteBatch()
        batch.deleteRange(
            from: HintRecord.accountsStart, to: HintRecord.accountsEnd, in: .hints)
        batch.delete(NodeFactKey.recount(.hints), in: .meta)
        var accounts: [HintAccountRecord] = []
        for (key, account) in counted.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) })
        where account.records > 0 || account.dirtySinceMs > 0 {
            guard let (target, partition) = try? HintRecord.parseAccountKey(key) else { continue }
            let value = HintRecord.value(of: account)
            batch.put(key, value, in: .hints)
            accounts.append(HintAccountRecord(target: target, partition: partition, value: value))
        }
        guard try storage.write(batch, mayStall: true) == .written else {
            throw .full(reason: "no disk space for the hint accounting records")
        }
        return accounts
    }
}
