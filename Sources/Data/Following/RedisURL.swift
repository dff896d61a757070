internal import MartletEssentials

/// `redis://[[user]:password@]host[:port]`, or `rediss://` for TLS.
public struct RedisURL: Sendable, Equatable, CustomStringConvertible {
    /// Why a text is no such URL. It does not quote the text, which may have a password.
    public struct Defect: Error, Equatable {
        public let reason: String
    }

    public let usesTLS: Bool
    public let host: String
    public let port: UInt16
    public var user: [UInt8]?
    public var password: [UInt8]?

    public init(_ text: String) throws(Defect) {
        let schemes = ["redis://", "valkey://", "rediss://", "valkeys://"]
        guard let scheme = schemes.first(where: text.hasPrefix) else {
            throw Defect(reason: "must begin with redis:// or rediss://")
        }
        usesTLS = scheme.hasSuffix("s://") && scheme != "redis://"
        var rest = text.dropFirst(scheme.count)
        if let at = rest.lastIndex(of: "@") {
            let parts = rest[..<at].split(
                separator: ":", maxSplits: 1, omittingEmptySubsequences: false
            ).map { [UInt8](percentEncoded: $0) }
            guard !parts.contains(nil) else { throw Defect(reason: "has an invalid % escape") }
            user = parts[0].flatMap { $0.isEmpty ? nil : $0 }
            password = parts.count == 2 ? parts[1] : nil
            rest = rest[at...].dropFirst()
        }
        // Applications' URLs often end like this, and all databases are copied anyway.
        if rest.hasSuffix("/0") { rest = rest.dropLast() }
        if rest.hasSuffix("/") { rest = rest.dropLast() }
        guard !rest.contains(where: "/?#".contains) else {
            throw Defect(reason: "takes no database or options: keys keep their databases")
        }
        var port: UInt16? = 6379
        if let colon = rest.lastIndex(of: ":"), !rest.hasSuffix("]") {
            (port, rest) = (UInt16(rest[colon...].dropFirst()), rest[..<colon])
        }
        let isBracketed = rest.hasPrefix("[") && rest.hasSuffix("]")
        host = String(isBracketed ? rest.dropFirst().dropLast() : rest)
        guard let port, port > 0, !host.isEmpty, isBracketed || !host.contains(":") else {
            throw Defect(reason: "needs a host, and a port from 1 to 65535")
        }
        self.port = port
    }

    /// `host:port`.
    public var address: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }

    /// Without the password.
    public var description: String {
        let name = user.map { $0.percentEncoded + "@" } ?? ""
        return "\(usesTLS ? "rediss" : "redis")://\(name)\(address)"
    }
}

extension [UInt8] {
    /// Nil if a `%` is not followed by two hexadecimal digits.
    public init?(percentEncoded text: some StringProtocol) {
        self = []
        var rest = Array(text.utf8)[...]
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "%") else {
                append(byte)
                continue
            }
            let digits = rest.prefix(2).compactMap { Character(Unicode.Scalar($0)).hexDigitValue }
            guard digits.count == 2 else { return nil }
            append(UInt8(digits[0] * 16 + digits[1]))
            rest = rest.dropFirst(2)
        }
    }
}

extension RedisURL: CustomReflectable {
    public var customMirror: Mirror { Mirror(self, children: ["url": description]) }
}
