public import MartletAccessControl
public import MartletMembership

/// The ACL users that all loops and the admin port go by. May be used from any thread.
public final class NodeUsers: Sendable {
    private struct Known {
        var epoch: UInt64 = 0
        var users = UserDirectory()
    }

    private let known: any Protected<Known?>

    init(_ locks: any LockProvider) { known = locks.protect(Known?.none) }

    /// The users of the newest topology that a loop has adopted; nil until the node has one.
    public var current: UserDirectory? { known.withLock { $0?.users } }

    /// Returns the users of this topology, or of a newer one that another loop has adopted.
    @discardableResult
    public func follow(_ topology: Topology) -> UserDirectory {
        known.withLock { known in
            var newest = known ?? Known()
            if topology.epoch > newest.epoch {
                newest.epoch = topology.epoch
                newest.users.follow(topology.users)
            }
            known = newest
            return newest.users
        }
    }
}
