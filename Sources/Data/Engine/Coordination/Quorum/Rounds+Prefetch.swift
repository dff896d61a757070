internal import MartletRecords
internal import MartletReplication

extension ReadRound {
    /// Reads what handling a response will need, and returns the pinned entry: see `Prefetch`.
    @inline(__always)
    mutating func readFields() -> (CacheHandle?, Int) {
        (isDetached ? nil : handle, key.bytes.count &+ replicas.nodes.count &+ differing.count)
    }
}

extension WriteRound {
    /// Reads what handling a response will need, and returns the pinned entry: see `Prefetch`.
    @inline(__always)
    mutating func readFields() -> (CacheHandle?, Int) {
        let sum = key.bytes.count &+ record.count &+ replicas.nodes.count &+ reports.count
        return (quorum.isDecided ? nil : recipients.handle, sum)
    }
}
