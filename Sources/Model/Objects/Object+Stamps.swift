public import MartletCausality
internal import MartletEssentials

extension Object {
    /// Takes stamps that cannot be true from what was written while some clock was far ahead, by a
    /// release that let it: what lies past `limit` gets the stamp `least`, which loses against
    /// every true one and is later than what was flushed. Returns whether there was any.
    ///
    /// No dot changes, and every replica makes the same of it; where two have the same entry with
    /// different stamps, the earlier stays (`merge`).
    public mutating func settleStamps(past limit: Timestamp, to least: Timestamp) -> Bool {
        var isChanged = false
        for index in entries.indices where entries[index].rank > limit {
            let stamp = entries[index].stamp
            entries[index].settle(at: stamp > limit ? least : stamp)
            isChanged = true
        }
        if let latest = collections?.latestStamp, latest > limit {
            collections?.mapStamps { $0.stamp > limit ? least : $0.stamp }
            isChanged = true
        }
        return isChanged
    }
}
