internal import Glibc

/// An address as the system's calls take it.
struct ResolvedAddress {
    private var storage = sockaddr_storage()
    private let size: socklen_t

    /// The addresses of a host, in the order in which the system advises to try them.
    ///
    /// A name may take the system seconds to look up; a number takes it none.
    ///
    /// - Parameter isNumber: take numeric addresses only; then a name has none.
    static func list(of endpoint: Endpoint, isNumber: Bool) -> Result<[ResolvedAddress], Problem> {
        var hints = unsafe addrinfo()
        unsafe hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        unsafe hints.ai_flags = AI_NUMERICSERV | (isNumber ? AI_NUMERICHOST : 0)
        var answer: UnsafeMutablePointer<addrinfo>?
        let status = unsafe getaddrinfo(endpoint.host, "\(endpoint.port)", &hints, &answer)
        guard status == 0 else {
            return .failure(Problem(description: unsafe String(cString: gai_strerror(status))))
        }
        defer { unsafe freeaddrinfo(answer) }
        var addresses: [ResolvedAddress] = []
        var next = unsafe answer
        while let info = unsafe next {
            if let address = unsafe ResolvedAddress(info.pointee) { addresses.append(address) }
            unsafe next = info.pointee.ai_next
        }
        return .success(addresses)
    }

    private init?(_ info: addrinfo) {
        let size = unsafe Int(info.ai_addrlen)
        guard let source = unsafe info.ai_addr, size <= MemoryLayout<sockaddr_storage>.size else {
            return nil
        }
        self.size = unsafe info.ai_addrlen
        unsafe withUnsafeMutableBytes(of: &storage) { target in
            unsafe target.copyMemory(from: UnsafeRawBufferPointer(start: source, count: size))
        }
    }

    var family: Int32 { Int32(storage.ss_family) }

    func withPointer<Result>(_ body: (UnsafePointer<sockaddr>, socklen_t) -> Result) -> Result {
        unsafe withUnsafePointer(to: storage) { pointer in
            unsafe pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                unsafe body($0, size)
            }
        }
    }
}

/// What the system says of a call that failed.
struct Problem: Error, CustomStringConvertible {
    let description: String

    init(description: String) { self.description = description }

    /// Of the call that has just failed.
    init(_ number: Int32 = errno) {
        description = unsafe String(cString: strerror(number))
    }
}
