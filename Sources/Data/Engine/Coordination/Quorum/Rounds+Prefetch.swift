internal import MartletRecords
internal import MartletReplication

extension Coordination {
    /// Loads the rounds that have responses, and adds the entries that they pin: see `Prefetch`.
    mutating func locate(_ lookups: [Prefetch.Lookup], for prefetch: inout Prefetch) {
        var sum = 0
        for case .response(let id) in lookups {
            let found: (handle: CacheHandle?, sum: Int)? =
                switch FlightKind(of: id) {
                case .read: reads.rounds.update(id) { $0.readFields() }
                case .write: writes.rounds.update(id) { $0.readFields() }
                case .forward, .handoff, .intent, nil: nil
                }
            guard let found else { continue }
            sum &+= found.sum
            if let handle = found.handle { prefetch.handles.append(handle) }
        }
        prefetch.sum &+= sum
    }
}

extension ReadRound {
    @inline(__always)
    fileprivate mutating func readFields() -> (CacheHandle?, Int) {
        (isDetached ? nil : handle, key.bytes.count &+ replicas.nodes.count &+ differing.count)
    }
}

extension WriteRound {
    @inline(__always)
    fileprivate mutating func readFields() -> (CacheHandle?, Int) {
        let sum = key.bytes.count &+ record.count &+ replicas.nodes.count &+ reports.count
        return (quorum.isDecided ? nil : recipients.handle, sum)
    }
}
