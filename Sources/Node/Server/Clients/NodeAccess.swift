internal import MartletLogging
internal import MartletPlatform
internal import MartletSessions
internal import MartletSettings

/// The access control state that all loops and the admin port share. May be used from any thread.
final class NodeAccess: Sendable {

    let audit: AuditLog
    let sessionState = SharedSessionState(Mutexes())

    init(_ store: ConfigurationStore, _ log: Log) throws(PlatformError) {
        audit = try AuditLog(path: store.current.auditLogPath, log: log) { store.current.logFormat }
        if store.current.isRecoveringACL {
            log.warn("'acl-recovery' is on: the default user has all permissions on this node", [:])
        }
    }

}
