internal import MartletPlatform

/// `redis://[user[:password]@]host[:port]`, or `rediss://` for TLS.
struct TargetURL {
    let usesTLS: Bool
    /// With its port.
    let address: String
    private(set) var user: String?
    private(set) var password: String?

    /// Its errors do not quote the text, which may have a password.
    init(_ text: String) throws(Failure) {
        let schemes = ["redis://", "valkey://", "rediss://", "valkeys://"]
        guard let scheme = schemes.firstIndex(where: text.hasPrefix) else {
            throw .usage("the target must begin with redis:// or rediss://")
        }
        usesTLS = scheme >= 2
        var rest = text.dropFirst(schemes[scheme].count)
        if let at = rest.lastIndex(of: "@") {
            let parts = rest[..<at]
                .split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
                .map { Self.decode($0).flatMap { String(validating: $0, as: UTF8.self) } }
            guard !parts.contains(nil) else { throw .usage("the target has an invalid % escape") }
            user = parts[0] == "" ? nil : parts[0]
            password = parts.count == 2 ? parts[1] : nil
            rest = rest[at...].dropFirst()
        }
        if rest.hasSuffix("/0") { rest = rest.dropLast() }
        if rest.hasSuffix("/") { rest = rest.dropLast() }
        guard !rest.contains(where: "/?#".contains) else {
            throw .usage("the target takes no database or options: keys keep their databases")
        }
        address = rest.hasSuffix("]") || !rest.contains(":") ? rest + ":6379" : String(rest)
        guard let colon = address.lastIndex(of: ":"), colon > address.startIndex,
            UInt16(address[colon...].dropFirst()) ?? 0 > 0
        else { throw .usage("the target needs a host, and a port from 1 to 65535") }
    }

    /// Nil if a `%` is not followed by two hexadecimal digits.
    static func decode(_ text: some StringProtocol) -> [UInt8]? {
        var (bytes, rest) = ([UInt8](), Array(text.utf8)[...])
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "%") else {
                bytes.append(byte)
                continue
            }
            let digits = rest.prefix(2).compactMap { Character(Unicode.Scalar($0)).hexDigitValue }
            guard digits.count == 2 else { return nil }
            bytes.append(UInt8(digits[0] << 4 | digits[1]))
            rest = rest.dropFirst(2)
        }
        return bytes
    }
}
