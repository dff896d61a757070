internal import MartletCausality
internal import MartletObjects
internal import MartletPlacement
internal import MartletRESP

/// `DCALL AFTER context DO DGET key`: a read that shows no less than its client has seen of the key
/// (Terry et al., "Session Guarantees for Weakly Consistent Replicated Data", 1994, section 4).
///
/// It asks as few replicas as the client says; where these are behind, a majority, and then all.
/// What all primaries together do not know was purged or flushed, so their answer always counts.
struct CausalRead: MultiKeyCommand {
    private var request: KeyRequest
    private let token: [UInt8]
    private var database = Database.zero
    private var seen = CausalContext()
    /// The last is tried first.
    private var wider: [Quorum] = [.all, .quorum]

    init(_ request: KeyRequest, after token: [UInt8]) {
        self.request = request
        self.token = token
    }

    var runsAlone: Bool { false }
    var isSingleOperation: Bool { true }

    mutating func select(_ database: Database) { self.database = database }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        guard let reply = replies.first else {
            do {
                seen = try context(of: token)
            } catch {
                return .finished(.error(error.text))
            }
            return .requests([request])
        }
        guard !includesSeen(reply), let quorum = wider.popLast() else { return .finished(reply) }
        var consistency = request.consistency ?? ConsistencyOverride()
        consistency.quorums.r = quorum
        consistency.quorums.pr = quorum
        request.consistency = consistency
        return .requests([request])
    }

    private func includesSeen(_ reply: Reply) -> Bool {
        guard case .array(let parts) = reply, case .bulk(let token) = parts.first,
            let found = try? context(of: token)
        else { return false }
        return found.includes(seen)
    }

    private func context(of token: [UInt8]) throws(ContextToken.Failure) -> CausalContext {
        try ContextToken.decode(token, of: request.key, database: database.number).context
    }
}
