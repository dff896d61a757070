/// Why certificates could not be loaded, or why a TLS connection failed.
public struct TLSError: Error, Equatable, CustomStringConvertible {
    public let description: String

    public init(_ description: String) { self.description = description }

    static let outOfMemory = TLSError("OpenSSL is out of memory")
}
