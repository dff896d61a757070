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
        guard latestStamp > limit else { return false }
        // Corrected entries would otherwise fall into an earlier life.
        if hasSpans || collections != nil { keepOnlyLastLife() }
        // Increments count only into values that are no later, so they must not fall behind those.
        let leastOfShares = entries.reduce(least) {
            $1.isRegister && $1.stamp <= limit ? max($0, $1.stamp) : $0
        }
        for index in entries.indices where entries[index].rank > limit {
            let stamp = entries[index].stamp
            let settled = entries[index].share == nil ? least : leastOfShares
            entries[index].settle(at: stamp > limit ? settled : stamp)
        }
        if let latest = collections?.latestStamp, latest > limit {
            collections?.mapStamps { $0.stamp > limit ? least : $0.stamp }
        }
        return true
    }
}
