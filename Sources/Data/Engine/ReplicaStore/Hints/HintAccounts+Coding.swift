internal import MartletEssentials
internal import MartletMembership
internal import MartletRecords

extension HintAccounts.Account {
    func encoded(now: Now, level: FeatureLevel) -> [UInt8] {
        let ageMs = records > 0 ? now.monotonicMs - oldestMs : 0
        var stored = HintRecord.Account(
            records: records, bytes: bytes, ageMs: UInt64(max(0, ageMs)),
            dirtySinceMs: dirtySinceMs)
        stored.hasPatches = hasPatches
        if level >= .sixth { stored.hasSoleCopies = hasSoleCopies }
        return HintRecord.value(of: stored)
    }

    /// - Parameter isFallback: whether this node is no replica of the partition. Its hints then
    ///   count as sole copies unless the record says otherwise.
    init(decoding value: [UInt8], now: Now, ageMsMax: UInt64, isFallback: Bool = false)
        throws(DecodingError)
    {
        let found = try HintRecord.parseAccountValue(value, wallMs: now.wallMs, ageMsMax: ageMsMax)
        self.init(
            records: found.records, bytes: found.bytes,
            oldestMs: now.monotonicMs - Int64(clamping: min(found.ageMs, 1 << 50)),
            storedMs: now.monotonicMs, dirtySinceMs: found.dirtySinceMs,
            hasPatches: found.hasPatches,
            hasSoleCopies: found.records > 0 && found.hasSoleCopies ?? isFallback)
    }
}
