internal import MartletAccessControl
internal import MartletLogging
internal import MartletMembership
internal import MartletPlatform
internal import MartletSettings
internal import Synchronization

/// The access control state that all loops and the admin port share. May be used from any thread.
final class NodeAccess: Sendable {
    private struct Known {
        var epoch: UInt64 = 0
        var users = UserDirectory()
    }

    let audit: AuditLog
    let denials = Mutex(DenialLog())
    let monitors = MonitorFeed()
    private let known = Mutex<Known?>(nil)

    init(_ store: ConfigurationStore, _ log: Log) throws(PlatformError) {
        audit = try AuditLog(path: store.current.auditLogPath, log: log) { store.current.logFormat }
        if store.current.isRecoveringACL {
            log.warn("'acl-recovery' is on: the default user has all permissions on this node", [:])
        }
    }

    /// The users of the newest topology that a loop has adopted; nil until the node has one.
    var users: UserDirectory? { known.withLock { $0?.users } }

    /// Returns the users of this topology, or of a newer one that another loop has adopted.
    @discardableResult
    func follow(_ topology: Topology) -> UserDirectory {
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
