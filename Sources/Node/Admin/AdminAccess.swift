internal import MartletAccessControl
internal import MartletLogging
internal import MartletPlatform
internal import MartletSettings

/// Who may use the admin port: decided for each request before anything else is looked at.
struct AdminAccess {
    /// Slows down guessing: a connection tries four passwords a second, and there are at most 64.
    static let failureDelayMs = 250

    enum Verdict {
        case admitted(User)
        case refused(HTTPResponse)
    }

    let configuration: Configuration
    let logins: LoginGuard
    /// Nil while the node is starting. Then the setting `password` shows only its progress.
    let users: UserDirectory?
    let audit: AuditLog?

    private static let starting = HTTPResponse.error(
        503, "the node is starting and has not loaded its users yet")

    /// Authenticates the request and checks that its user may make it.
    func check(_ request: HTTPRequest) -> Verdict {
        let verdict = authenticate(request)
        guard case .admitted(let user) = verdict else { return verdict }
        guard users != nil || request.isReadOnly && request.path != "/v1/config" else {
            return .refused(Self.starting)
        }
        guard let reason = AdminRights.refusal(of: request, by: user) else { return verdict }
        // A browser asks for credentials only after a 401.
        guard request.header("authorization") != nil else {
            return .refused(Self.challenge(reason))
        }
        audit?.record(
            .denied, user: user.name, client: request.client,
            ["reason": "http", "object": .text("\(request.method) \(request.path)")])
        return .refused(.error(403, reason))
    }

    /// The default user's password is accepted with any name, so that clients which send an
    /// arbitrary name keep working when somebody creates a user of that name.
    private func authenticate(_ request: HTTPRequest) -> Verdict {
        let directory = (users ?? UserDirectory()).configured(
            passwordDigest: configuration.password.digest,
            isRecovering: configuration.isRecoveringACL)
        let header = request.header("authorization")
        let credentials = header.flatMap(Self.credentials)
        let claimed = credentials.flatMap { directory[$0.name] } ?? directory.defaultUser
        if claimed.isOpen {
            let reason = "unknown host name: use an IP address, or set a 'password'"
            return hasTrustedHost(request) ? .admitted(claimed) : .refused(.error(403, reason))
        }
        // Asking without a password is how every browser begins; only a wrong one is slowed.
        guard let header else {
            return .refused(Self.challenge("the cluster's password is required"))
        }
        let nowNs = SystemClock.monotonicNs()
        var response =
            users == nil && credentials?.name != User.defaultName
            ? Self.starting : Self.challenge("the user name or the password is wrong")
        let pause = logins.pauseSeconds(for: request.client, nowNs: nowNs)
        if let pause {
            response = .error(
                429, "too many wrong passwords from this address: try again in \(pause) s")
            response.headers.append((name: "Retry-After", value: "\(pause)"))
        } else {
            if let digest = credentials.map({ Cryptography.sha256($0.password) }),
                let user = [claimed, directory.defaultUser].first(where: {
                    $0.hasPassword(digest: digest)
                })
            {
                return .admitted(user)
            }
            logins.noteWrong(Array(header.utf8), from: request.client, nowNs: nowNs)
        }
        audit?.record(
            .loginFailed, user: credentials?.name ?? [], client: request.client,
            ["protocol": "http", "throttled": .bool(pause != nil)])
        response.delayMs = Self.failureDelayMs
        return .refused(response)
    }

    private static func challenge(_ reason: String) -> HTTPResponse {
        var response = HTTPResponse.error(401, reason)
        response.headers.append((name: "WWW-Authenticate", value: "Basic realm=\"martlet\""))
        return response
    }

    /// Returns the refusal of a request that changes something, or nil.
    ///
    /// A web page of somebody else may send simple requests to this port through an admin's
    /// browser, with the password that the browser remembers. It cannot send JSON without asking
    /// first (which is never granted), and browsers say where a request comes from.
    func refusalToChange(of request: HTTPRequest) -> HTTPResponse? {
        let type = request.header("content-type")?.split(separator: ";").first
        guard type?.lowercased() == "application/json" else {
            return .error(415, "a change needs 'Content-Type: application/json'")
        }
        if let origin = request.header("origin"),
            origin != (request.isEncrypted ? "https://" : "http://")
                + (request.header("host") ?? "")
        {
            return .error(403, "cross-origin requests may not make changes")
        }
        return nil
    }

    /// Against DNS rebinding: a page of somebody else whose name is made to point to this machine
    /// sends that name. With a password there is no need, since the browser has none for that name.
    private func hasTrustedHost(_ request: HTTPRequest) -> Bool {
        guard let host = request.header("host") else { return true }
        guard let address = SocketAddress(host) ?? SocketAddress(host + ":80") else { return false }
        let known = [
            configuration.adminListen, configuration.adminAdvertise ?? configuration.adminListen,
        ]
        return address.isNumeric || address.isLoopback
            || known.contains { $0.host.lowercased() == address.host.lowercased() }
    }

    private static func credentials(in header: String) -> (name: [UInt8], password: [UInt8])? {
        let parts = header.split(separator: " ", maxSplits: 1)
        guard parts.count == 2 else { return nil }
        switch parts[0].lowercased() {
        case "bearer": return (User.defaultName, Array(parts[1].utf8))
        case "basic":
            guard let decoded = base64Decoded(parts[1]),
                let colon = decoded.firstIndex(of: UInt8(ascii: ":"))
            else { return nil }
            return (Array(decoded[..<colon]), Array(decoded[(colon + 1)...]))
        default: return nil
        }
    }

    /// RFC 4648 section 4; nil when a character is none of its alphabet.
    static func base64Decoded(_ text: Substring) -> [UInt8]? {
        var out: [UInt8] = []
        var bits: UInt32 = 0
        var count = 0
        for byte in text.utf8.reversed().drop(while: { $0 == UInt8(ascii: "=") }).reversed() {
            let digit: UInt8
            switch byte {
            case UInt8(ascii: "A")...UInt8(ascii: "Z"): digit = byte - UInt8(ascii: "A")
            case UInt8(ascii: "a")...UInt8(ascii: "z"): digit = byte - UInt8(ascii: "a") + 26
            case UInt8(ascii: "0")...UInt8(ascii: "9"): digit = byte - UInt8(ascii: "0") + 52
            case UInt8(ascii: "+"): digit = 62
            case UInt8(ascii: "/"): digit = 63
            default: return nil
            }
            bits = bits << 6 | UInt32(digit)
            count += 6
            if count >= 8 {
                count -= 8
                out.append(UInt8(truncatingIfNeeded: bits >> UInt32(count)))
            }
        }
        return out
    }
}
