public import MartletPlatform

/// One of the places where a node accepts clients.
public enum ListenAddress: Sendable, Equatable, CustomStringConvertible {
    case network(SocketAddress)
    case unix(path: String)

    public var tcp: SocketAddress? { if case .network(let address) = self { address } else { nil } }

    public var path: String? { if case .unix(let path) = self { path } else { nil } }

    public var description: String {
        switch self {
        case .network(let address): address.description
        case .unix(let path): "unix:" + path
        }
    }
}

/// `HOST:PORT`, `unix:PATH`, or an absolute path.
struct ListenAddressType: SettingType {
    private let network = Address(allowsPortZero: true)
    private let paths = BoundedText(range: 1...ListeningSocket.pathBytesMax, placeholder: "PATH")

    let placeholder = "HOST:PORT|unix:PATH"
    var rule: String { "\(network.rule), or unix:PATH (at most \(paths.range.upperBound) bytes)" }

    func parse(_ text: String) -> ListenAddress? {
        if let address = network.parse(text) { return .network(address) }
        guard text.hasPrefix("/") || text.hasPrefix("unix:") else { return nil }
        var path = text.trimmingPrefix("unix:")
        if path.hasPrefix("///") { path = path.dropFirst(2) }
        return paths.parse(String(path)).map { .unix(path: $0) }
    }

    func format(_ value: ListenAddress) -> String { value.description }
}

/// The permission bits of a file, in octal.
struct Permissions: SettingType {
    let placeholder = "MODE"
    let rule = "an octal mode from 0 to 777"

    func parse(_ text: String) -> Int? {
        Int(text, radix: 8).flatMap { 0...0o777 ~= $0 ? $0 : nil }
    }
    func format(_ value: Int) -> String { String(value, radix: 8) }
}
