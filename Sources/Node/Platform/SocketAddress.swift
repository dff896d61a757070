internal import Glibc
internal import MartletCUV

/// An IP address (or a name yet to be resolved) and a port.
public struct SocketAddress: Hashable, Sendable, CustomStringConvertible {
    public let host: String
    public let port: UInt16

    public init(host: String, port: UInt16) {
        self.host = host
        self.port = port
    }

    /// Reads `host:port`, `[ipv6]:port` or `:port` (every interface); nil for anything else.
    public init?(_ text: String) {
        guard let colon = text.utf8.lastIndex(of: UInt8(ascii: ":")) else { return nil }
        guard let port = UInt16(text[text.index(after: colon)...]) else { return nil }
        var host = text[..<colon]
        if host.hasPrefix("["), host.hasSuffix("]") {
            host = host.dropFirst().dropLast()
        } else if host.contains(":") {
            return nil
        }
        self.init(host: String(host), port: port)
    }

    /// `host:port`, an IPv6 address in brackets.
    public var description: String {
        host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
    }

    /// What stands for one customer of a network: the address, of IPv6 the first 64 bits of it,
    /// since one machine has all that begin with these.
    public var neighbourhood: String {
        guard let native = NativeAddress(self), native.family == AF_INET6 else { return host }
        return native.networkPrefix.map { String($0, radix: 16) }.joined(separator: ":")
    }

    /// Whether only programs of this machine can reach it. Names other than `localhost` are not
    /// resolved, and taken for reachable from outside.
    public var isLoopback: Bool {
        if host == "localhost" { return true }
        guard let native = NativeAddress(self) else { return false }
        return native.isLoopback
    }
}

extension SocketAddress {
    /// Whether it stands for every interface, hence is nothing that another machine could dial.
    public var isWildcard: Bool { NativeAddress(self)?.isUnspecified ?? false }

    /// Whether the host is a numeric IPv6 address.
    public var isIPv6: Bool { NativeAddress(self)?.family == AF_INET6 }

    /// Where to dial a member that announces this address. A wildcard host is replaced by the host
    /// of the member's peer address. If that is loopback, all members share one machine, and the
    /// host under which the caller has reached that machine is used.
    public func dialable(peer: SocketAddress?, reachedAt: String) -> SocketAddress {
        guard host.isEmpty || isWildcard else { return self }
        guard let peer, !peer.isLoopback, !peer.isWildcard else {
            return SocketAddress(host: reachedAt, port: port)
        }
        return SocketAddress(host: peer.host, port: port)
    }

    /// Whoever the connected socket `descriptor` leads to; nil when it leads nowhere any more. The
    /// client of a Unix domain socket has no address, and is given the socket's path and port 0.
    public init?(peerOf descriptor: Int32) {
        var native = unsafe NativeAddress { unsafe getpeername(descriptor, $0, &$1) == 0 }
        if native?.family == AF_UNIX {
            native = unsafe NativeAddress { unsafe getsockname(descriptor, $0, &$1) == 0 }
        }
        guard let native else { return nil }
        self = native.address
    }
}

/// An address as the system's calls take it.
struct NativeAddress {
    private var storage: sockaddr_storage

    private init(storage: sockaddr_storage) { self.storage = storage }

    /// Converts a numeric address; nil when the host is a name.
    init?(_ address: SocketAddress) {
        var storage = sockaddr_storage()
        let port = Int32(address.port)
        let status = unsafe withUnsafeMutablePointer(to: &storage) { pointer in
            let raw = UnsafeMutableRawPointer(pointer)
            let asIPv4 = unsafe uv_ip4_addr(
                address.host, port, raw.assumingMemoryBound(to: sockaddr_in.self))
            if asIPv4 == 0 { return asIPv4 }
            return unsafe uv_ip6_addr(
                address.host, port, raw.assumingMemoryBound(to: sockaddr_in6.self))
        }
        guard status == 0 else { return nil }
        self.init(storage: storage)
    }

    /// The address of a Unix domain socket; nil when the path is too long.
    init?(path: String) {
        guard path.utf8.count <= ListeningSocket.pathBytesMax else { return nil }
        var storage = sockaddr_storage()
        storage.ss_family = sa_family_t(AF_UNIX)
        unsafe withUnsafeMutableBytes(of: &storage) { bytes in
            // The path follows two bytes of family.
            unsafe UnsafeMutableRawBufferPointer(rebasing: bytes[2...]).copyBytes(from: path.utf8)
        }
        self.init(storage: storage)
    }

    /// What a call that reports an address has filled in; `fill` returns whether it could.
    init?(filledBy fill: (UnsafeMutablePointer<sockaddr>, inout socklen_t) -> Bool) {
        var storage = sockaddr_storage()
        var size = socklen_t(MemoryLayout<sockaddr_storage>.size)
        let isFilled = unsafe withUnsafeMutablePointer(to: &storage) { pointer in
            unsafe pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                unsafe fill($0, &size)
            }
        }
        guard isFilled else { return nil }
        self.init(storage: storage)
    }

    /// Copies the addresses of a resolver's answer, in its order, which is the system's advice.
    static func list(_ answer: UnsafeMutablePointer<addrinfo>?) -> [NativeAddress] {
        var addresses: [NativeAddress] = []
        var next = unsafe answer
        while let info = unsafe next {
            let size = unsafe Int(info.pointee.ai_addrlen)
            if let address = unsafe info.pointee.ai_addr {
                var storage = sockaddr_storage()
                unsafe withUnsafeMutableBytes(of: &storage) { target in
                    unsafe target.copyMemory(
                        from: UnsafeRawBufferPointer(start: address, count: size))
                }
                addresses.append(NativeAddress(storage: storage))
            }
            unsafe next = info.pointee.ai_next
        }
        return addresses
    }

    var family: Int32 { Int32(storage.ss_family) }

    func withPointer<Result>(
        _ body: (_ address: UnsafePointer<sockaddr>, _ size: socklen_t) -> Result
    ) -> Result {
        let size =
            switch family {
            case AF_INET6: MemoryLayout<sockaddr_in6>.size
            case AF_UNIX: MemoryLayout<sockaddr_un>.size
            default: MemoryLayout<sockaddr_in>.size
            }
        return unsafe withUnsafePointer(to: storage) { pointer in
            unsafe pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                unsafe body($0, socklen_t(size))
            }
        }
    }

    var isLoopback: Bool {
        unsafe withUnsafeBytes(of: storage) { bytes in
            // The address follows two bytes of family and two of port; IPv6 has four of flow too.
            if family == AF_INET { return unsafe bytes[4] == 127 }
            return unsafe bytes[8..<23].allSatisfy { $0 == 0 } && bytes[23] == 1
        }
    }

    /// 0.0.0.0 or [::], also the former as IPv6 has it.
    var isUnspecified: Bool {
        unsafe withUnsafeBytes(of: storage) { bytes in
            if family == AF_INET { return unsafe bytes[4..<8].allSatisfy { $0 == 0 } }
            let mapping = unsafe (bytes[18], bytes[19])
            return unsafe bytes[8..<18].allSatisfy { $0 == 0 }
                && bytes[20..<24].allSatisfy { $0 == 0 }
                && (mapping == (0, 0) || mapping == (0xFF, 0xFF))
        }
    }

    /// Of an IPv6 address.
    var networkPrefix: [UInt8] {
        // The address follows two bytes of family, two of port and four of flow.
        unsafe withUnsafeBytes(of: storage) { bytes in unsafe Array(bytes[8..<16]) }
    }

    /// The numeric host, with the interface that a link-local IPv6 address needs.
    var scopedHost: String {
        let scope = unsafe withUnsafeBytes(of: storage) {
            unsafe $0.load(as: sockaddr_in6.self).sin6_scope_id
        }
        var name = [CChar](repeating: 0, count: Int(IF_NAMESIZE))
        guard family == AF_INET6, scope != 0, unsafe if_indextoname(scope, &name) != nil else {
            return address.host
        }
        let bytes = name.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }
        return address.host + "%" + String(decoding: bytes, as: UTF8.self)
    }

    /// The numeric form. The IPv4 client of a dual-stack socket has its IPv4 address.
    var address: SocketAddress {
        if family == AF_UNIX {
            let bytes = unsafe withUnsafeBytes(of: storage) { unsafe Array($0) }
            let path = bytes.dropFirst(2).prefix { $0 != 0 }
            return SocketAddress(host: String(decoding: path, as: UTF8.self), port: 0)
        }
        // The longest IPv6 text with an embedded IPv4 address and a NUL is 46 bytes.
        let host = unsafe withUnsafeTemporaryAllocation(of: CChar.self, capacity: 64) { text in
            guard let base = text.baseAddress else { return "" }
            let status = unsafe withPointer { address, _ in
                unsafe uv_ip_name(address, base, text.count)
            }
            return status == 0 ? unsafe String(cString: base) : ""
        }
        let port = unsafe withUnsafeBytes(of: storage) { bytes in
            unsafe UInt16(bytes[2]) << 8 | UInt16(bytes[3])
        }
        let mapping = "::ffff:"
        let isMapped = host.hasPrefix(mapping) && host.contains(".")
        return SocketAddress(
            host: isMapped ? String(host.dropFirst(mapping.count)) : host, port: port)
    }
}
