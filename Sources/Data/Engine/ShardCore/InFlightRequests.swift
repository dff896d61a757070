internal import MartletPlacement
internal import MartletRecords

/// What background work may know of the client requests in flight. Each call looks at all of them.
protocol InFlightRequests {
    /// The oldest topology epoch under which a request is in flight; .max if none is.
    var oldestEpoch: UInt64 { get }
    /// The latest epoch that partition logs and locks let a move or a change of modes go on from.
    func logsSettledEpoch(_ routing: Routing) -> UInt64
    /// The replica sets of the reads and writes in flight.
    var replicaSets: [ReplicaSet] { get }
    /// Whether a write or transaction near these positions that began by `startedNs` may still
    /// store something, or leave a hint.
    func isWriting(in positions: ClosedRange<Position>, startedNs: UInt64) -> Bool
    /// Whether a transaction holds the key, or a logged write of it is not applied yet. It looks at
    /// that key only.
    func mayCommitWrite(to key: ObjectKey) -> Bool
}
