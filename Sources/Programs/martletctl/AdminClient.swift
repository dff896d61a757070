internal import MartletEssentials
internal import MartletPlatform
internal import MartletTLS

/// Asks the admin port of a node; every call is one connection and waits for the answer.
struct AdminClient {
    var address: SocketAddress
    let password: String?
    var tls: TLSClient?

    /// A client of another node, with the same credentials.
    func at(_ address: SocketAddress) -> AdminClient {
        var client = self
        client.address = address
        return client
    }

    func get(_ path: String) throws(Failure) -> [UInt8] {
        try send("GET", path, body: nil)
    }

    /// Nil for the default user.
    var user: String?

    private var authorization: String? {
        guard let user else { return password.map { "Bearer \($0)" } }
        return "Basic " + Array("\(user):\(password ?? "")".utf8).base64
    }

    func send(
        _ method: String, _ path: String, body: JSON?
    ) throws(Failure) -> [UInt8] {
        var request = "\(method) \(path) HTTP/1.1\r\nHost: \(address)\r\nConnection: close\r\n"
        if let authorization { request += "Authorization: \(authorization)\r\n" }
        let content = body.map { Array($0.text.utf8) } ?? []
        if body != nil {
            request += "Content-Type: application/json\r\nContent-Length: \(content.count)\r\n"
        }
        guard !(authorization ?? "").utf8.contains(where: { $0 < 0x20 }) else {
            throw .failed("the password has control characters, which HTTP cannot carry")
        }
        let response: HTTPReply
        do throws(HTTPFailure) {
            response = try HTTPReply(
                BlockingConnection.exchange(
                    Array((request + "\r\n").utf8) + content, with: address, tls: tls))
        } catch {
            guard !error.isAboutTLS else { throw .failed("TLS with \(address) failed: \(error)") }
            throw .failed(
                "no response from \(address): \(error) "
                    + "(is martlet running, and is this its admin port? use --admin HOST:PORT)")
        }
        switch response.status {
        case 200..<300: return response.body
        case 401:
            guard let password else {
                throw .failed(
                    "a password is needed: use --password-file FILE, or set MARTLET_PASSWORD")
            }
            let oddity = password.isEmpty ? "is empty" : Secrets.hiddenCharacter(in: password)
            let hint = oddity.map { ": the password \($0)" } ?? ""
            throw .failed((user == nil ? "" : "the user name or ") + "the password is wrong" + hint)
        case 414:
            throw .usage("the key or prefix is too long for the admin API")
        default:
            // Every refusal has its reason in it.
            let reason = (try? JSON(parsing: response.body))?["error"]?.string
            throw .failed(reason ?? "\(address) responded with HTTP status \(response.status)")
        }
    }

    /// Where to ask a member of this node's status; nil if it has no usable admin address.
    func address(of member: JSON) -> SocketAddress? {
        if member["self"]?.bool == true { return address }
        return SocketAddress(member["admin_address"]?.string ?? "")?.dialable(
            peer: SocketAddress(member["peer_address"]?.string ?? ""), reachedAt: address.host)
    }

    static func parse(_ body: [UInt8]) throws(Failure) -> JSON {
        do throws(JSON.ParsingError) {
            return try JSON(parsing: body)
        } catch {
            throw .failed("the response is not valid JSON: \(error)")
        }
    }

    /// As it stands in an address.
    static func encoded(_ text: String) -> String { text.utf8.percentEncoded }
}
