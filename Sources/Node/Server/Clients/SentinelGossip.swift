internal import MartletEssentials
internal import MartletPlatform
internal import MartletRESP

/// What the nodes of a region exchange as sentinels. It is kept in memory only, and decides no
/// guarantee: every node takes writes.
struct SentinelReport: Equatable, Sendable {
    /// The result of the latest `SENTINEL FAILOVER`. The greater of two wins.
    struct Preference: Comparable, Sendable {
        var epoch: Int64 = 0
        /// The search for a master begins at this member, and wraps around.
        var first = NodeNumber(rawValue: 0)

        static func < (left: Preference, right: Preference) -> Bool {
            (left.epoch, left.first) < (right.epoch, right.first)
        }
    }

    var preference = Preference()
    /// Nil if the sender names none.
    var master: NodeNumber?
    /// Whether the sender is listing the receiver as a replica to a client.
    var listsReplicas = false
    /// Of the sender's sentinel port.
    var address: SocketAddress?

    /// On the wire, as the request and as the response: this word and the fields as text. Earlier
    /// releases respond with an error.
    private static let word = Array("martlet.sentinel".utf8)

    var words: [[UInt8]] {
        let fields = [
            "\(preference.epoch)", "\(preference.first)", master?.description ?? "",
            listsReplicas ? "1" : "0", address?.description ?? "",
        ]
        return [Self.word] + fields.map { Array($0.utf8) }
    }

    var reply: Reply { .array(words.map { .bulk($0) }) }
}

extension SentinelReport {
    /// Nil for any other request of a peer. Later releases may add fields.
    init?(words: [[UInt8]]) {
        guard words.count >= 6, words[0] == Self.word else { return nil }
        let fields = words[1..<6].map { String(decoding: $0, as: UTF8.self) }
        guard let epoch = Int64(fields[0]), epoch < .max, let first = UInt16(fields[1]) else {
            return nil
        }
        self.init(
            preference: Preference(epoch: epoch, first: NodeNumber(rawValue: first)),
            master: UInt16(fields[2]).map(NodeNumber.init), listsReplicas: fields[3] == "1",
            address: SocketAddress(fields[4]))
    }

    init?(reply: Reply) {
        guard case .array(let items) = reply else { return nil }
        self.init(words: items.map { if case .bulk(let word) = $0 { word } else { [] } })
    }
}

/// One node's side of that exchange. A report is sent when it changes and to a peer that has come
/// back, until the peer responds with its own. Nodes that agree send nothing.
struct SentinelGossip: Sendable {
    /// For this long after it was listed as a replica, a node says so in `ROLE`.
    static let replicaRoleNs: UInt64 = 60_000_000_000
    /// Listings within this time of the last notification send no other.
    private static let listingRestNs: UInt64 = 1_000_000_000

    var own = SentinelReport()
    /// Of the reachable peers that have sent one.
    private(set) var peers: [NodeNumber: SentinelReport] = [:]
    /// What each reachable peer has last responded to.
    private var delivered: [NodeNumber: SentinelReport] = [:]
    private var listedUntilNs: UInt64 = 0
    private var nextListingNs: UInt64 = 0

    /// Forgets the other peers, and returns those of `reachable` that lack the current report.
    /// One that names another master is asked again, since its reports may have been reordered.
    mutating func outdated(among reachable: [NodeNumber]) -> [NodeNumber] {
        let kept = Set(reachable)
        peers = peers.filter { kept.contains($0.key) }
        delivered = delivered.filter { kept.contains($0.key) }
        return reachable.filter { delivered[$0] != own || (peers[$0] ?? own).master != own.master }
    }

    /// - Parameter report: nil if the peer runs an earlier release.
    mutating func receive(_ report: SentinelReport?, from peer: NodeNumber, nowNs: UInt64) {
        peers[peer] = report
        guard let report else { return }
        own.preference = max(own.preference, report.preference)
        if report.listsReplicas { listedUntilNs = nowNs + Self.replicaRoleNs }
    }

    mutating func noteDelivered(_ report: SentinelReport, to peer: NodeNumber) {
        delivered[peer] = report
    }

    mutating func noteListing(nowNs: UInt64) {
        // The lister is one of the replicas, unless it is the master.
        listedUntilNs = nowNs + Self.replicaRoleNs
        nextListingNs = nowNs + Self.listingRestNs
    }

    func isListingDue(nowNs: UInt64) -> Bool { nowNs >= nextListingNs }

    /// Nodes may disagree. A client must find the role that its own sentinel has given.
    func isNamedByPeer(_ node: NodeNumber) -> Bool { peers.values.contains { $0.master == node } }

    func isListed(nowNs: UInt64) -> Bool { nowNs < listedUntilNs }
}
