internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords
internal import MartletReplication

/// The collections whose last write was stored here and then missed its quorum.
///
/// Such a pop takes an element that no client receives. Its cause may be one that `WriteOutlook`
/// cannot see, such as a slow disk or a hung replica. So the key's next command first waits for a
/// *probe*: a write that changes no value. Retries then cost probes, and no more elements.
struct FailedWrites: Sendable {
    enum State: Equatable, Sendable {
        /// - Parameter command: the sequence number of the command whose probe has failed, or 0.
        case failed(command: UInt64)
        case probing(command: UInt64, sinceNs: UInt64)
        case confirmed(atNs: UInt64, latencyNs: UInt64)
    }

    /// About 2 MB. Forgetting a key costs at most one more failed write.
    private static let countMax = 1 << 15
    /// Longer than any client's pause between retries.
    private static let retentionNs: UInt64 = 600_000_000_000

    /// By subject. Looked up and never iterated.
    private var states: [UInt64: State] = [:]
    private var lastFailureNs: UInt64 = 0

    /// Identifies a key with a quorum, since a write may fail under one quorum and not another.
    ///
    /// - Parameter requirement: nil for a linearizable key.
    static func subject(
        _ position: Position, _ requirement: WriteQuorum.Requirement?, inEachRegion: Bool = false
    ) -> UInt64 {
        let counts = requirement.map { $0.w << 16 | $0.pw << 8 | $0.dw } ?? 0
        return position.rawValue ^ UInt64(counts | (inEachRegion ? 1 << 24 : 0)) << 8
    }

    @inline(__always) var isEmpty: Bool { states.isEmpty }

    subscript(subject: UInt64) -> State? { states[subject] }

    mutating func noteFailure(of subject: UInt64, nowNs: UInt64) {
        lastFailureNs = nowNs
        if case .probing = states[subject] { return }
        if states.count >= Self.countMax { states = [:] }
        states[subject] = .failed(command: 0)
    }

    mutating func beginProbe(of subject: UInt64, for command: UInt64, nowNs: UInt64) {
        states[subject] = .probing(command: command, sinceNs: nowNs)
    }

    mutating func endProbe(of subject: UInt64, hasFailed: Bool, nowNs: UInt64) {
        // The table was cleared meanwhile.
        guard case .probing(let command, let sinceNs) = states[subject] else { return }
        states[subject] =
            hasFailed
            ? .failed(command: command) : .confirmed(atNs: nowNs, latencyNs: nowNs - sinceNs)
    }

    /// Whether a write may consume elements now. It needs as much time as the probe took.
    mutating func admit(_ subject: UInt64, arrivedNs: UInt64, deadlineNs: UInt64, nowNs: UInt64)
        -> Bool
    {
        guard let state = states[subject] else { return true }
        guard case .confirmed(let atNs, let latencyNs) = state else { return false }
        guard nowNs + latencyNs < deadlineNs else {
            // Unless the command has spent its time waiting for this probe, measure again.
            if arrivedNs > atNs { noteFailure(of: subject, nowNs: nowNs) }
            return false
        }
        states[subject] = nil
        return true
    }

    mutating func tick(nowNs: UInt64) {
        if !states.isEmpty, nowNs >= lastFailureNs + Self.retentionNs { states = [:] }
    }

    func awaitsProbe(_ request: Request, _ context: inout ShardContext) -> Bool {
        let isLogged = context.routing.access(to: request.key).isLogged
        return Self.subject(of: request, isLogged ? nil : context.routing.replicas(of: request.key))
            .flatMap { states[$0] } != nil
    }

    /// Nil for decisions, which are idempotent, and at a fallback, which pops nothing.
    static func subject(of request: Request, _ replicas: ReplicaSet?) -> UInt64? {
        guard request.key.database != .system, replicas?.isHeldHere != false else { return nil }
        return FailedWrites.subject(
            request.key.position, replicas.map { request.writeRequirement(among: $0.primaries) },
            inEachRegion: replicas.flatMap(request.regionQuorum(in:)) == .eachRegion)
    }
}
