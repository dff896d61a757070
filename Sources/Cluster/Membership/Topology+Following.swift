/// Following a Redis, during a migration.
extension Topology {
    static let followerSizeMax = 64

    static let followingRefusal =
        "the cluster is following a Redis: finish that with 'martlet-dump cutover', or abandon it "
        + "with DFOLLOW STOP"

    /// The ID of the `martlet-dump follow` that replicates a Redis into this cluster; nil if there
    /// is none.
    ///
    /// While there is one, it is the only writer, and every key is strict. Nothing expires or is
    /// evicted: the source sends its own deletions, and may have extended a TTL that has passed.
    public var follower: [UInt8]? { isFollowing ? usedFollower : nil }

    public var isFollowing: Bool { usedFollower?.isEmpty == false }

    var followerSections: [TopologySection] { usedFollower.map { [.follower($0)] } ?? [] }

    /// Throws unless the follower with this ID may start or stop.
    public func checkFollower(_ id: [UInt8]) throws(TopologyRefusal) {
        guard (1...Self.followerSizeMax).contains(id.count), id.allSatisfy(Self.isAlphanumeric)
        else {
            throw .following("a follower ID must be 1 to \(Self.followerSizeMax) letters or digits")
        }
        guard let follower, follower != id else { return }
        let name = String(decoding: follower, as: UTF8.self)
        throw .following("the cluster has another follower, \(name)")
    }

    private static func isAlphanumeric(_ byte: UInt8) -> Bool {
        byte &- UInt8(ascii: "0") < 10 || (byte | 0x20) &- UInt8(ascii: "a") < 26
    }

    mutating func startFollowing(_ id: [UInt8]) throws(TopologyRefusal) {
        try checkFollower(id)
        usedFollower = id
    }

    mutating func stopFollowing(_ id: [UInt8]) throws(TopologyRefusal) {
        try checkFollower(id)
        if isFollowing { usedFollower = [] }
    }
}
