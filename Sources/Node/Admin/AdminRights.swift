internal import MartletAccessControl
internal import MartletCommands
internal import MartletEssentials
internal import MartletRESP

/// What a user may do at the admin port. It follows from the commands that the user may run, so the
/// port gives nobody what the ACL rules withhold.
enum AdminRights {
    static func hasFullAccess(_ user: User) -> Bool {
        user.mayRun(.configSet) && user.mayRun(.shutdown)
    }

    /// Why the user may not make the request; nil if it may.
    static func refusal(of request: HTTPRequest, by user: User) -> String? {
        let hasFullAccess = hasFullAccess(user)
        // The permissions of `DKEYS` apply to these.
        guard request.isReadOnly || AdminRouter.jobPaths.contains(request.path) else {
            return hasFullAccess ? nil : "this user may not change anything: it needs '+@admin'"
        }
        guard hasFullAccess || user.mayRun(.info) else {
            return "this user may not use the admin API: it needs '+info' or '+@admin'"
        }
        if request.path == "/v1/config", !user.mayRun(.configGet) {
            return "this user may not read settings: it needs '+config|get'"
        }
        if request.path == "/v1/explain", let key = request.parameter("key"),
            user.denial(of: ArgumentList([Array("DGET".utf8), key])) != nil
        {
            return "this user may not read this key: it needs '+dget' and a pattern for the key"
        }
        if let database = request.parameter("db").flatMap({ Int64(decimal: $0) }),
            !user.mayUse(Int(database), from: 0)
        {
            return "this user may not use this database: it needs '+select'"
        }
        return nil
    }
}

extension HTTPRequest {
    var isReadOnly: Bool { method == "GET" || method == "HEAD" }
}
