/// Where a node listens for clients.
struct Endpoint: Hashable, Sendable, CustomStringConvertible {
    /// Where nodes listen that were not told otherwise.
    private static let usualPort: UInt16 = 7379

    let host: String
    let port: UInt16

    init(host: String, port: UInt16) {
        self.host = host
        self.port = port
    }

    /// Reads `host`, `host:port` or `[ipv6]:port`; nil for anything else.
    init?(_ text: String) {
        if text.hasPrefix("[") {
            guard let bracket = text.firstIndex(of: "]") else { return nil }
            let rest = text[text.index(after: bracket)...]
            self.init(text[text.index(after: text.startIndex)..<bracket], rest)
        } else {
            let colon = text.firstIndex(of: ":") ?? text.endIndex
            self.init(text[..<colon], text[colon...])
        }
    }

    /// - Parameter suffix: empty, or a colon and a port.
    private init?(_ host: Substring, _ suffix: Substring) {
        // A NUL would end the name early on its way to the resolver.
        // What precedes an `@` is a credential, which errors and events must not show.
        guard !host.isEmpty, !host.utf8.contains(0), !host.contains("@") else { return nil }
        guard !suffix.isEmpty else {
            self.init(host: String(host), port: Self.usualPort)
            return
        }
        guard suffix.hasPrefix(":"), let port = UInt16(suffix.dropFirst()), port > 0 else {
            return nil
        }
        self.init(host: String(host), port: port)
    }

    var description: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }
}
