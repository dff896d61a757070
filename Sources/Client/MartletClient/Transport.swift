/// What stands between one connection and its socket: bytes in, bytes out, and no input or output
/// of its own. That is how TLS libraries work on buffers in memory.
///
/// It is called on the thread that has the client's sockets, and must not block. When it throws,
/// the connection is closed and made anew.
public protocol Transport {
    /// Takes bytes for the node, and appends what is to be sent now. The client speaks first, so
    /// the first call begins a handshake, until whose end the bytes are kept.
    mutating func send(_ plain: [UInt8], wire: inout [UInt8]) throws

    /// Takes what has arrived, in pieces of any size, and returns what the node has said by it.
    /// Appends what is to be sent in answer, or was kept until now.
    mutating func receive(_ arrived: [UInt8], wire: inout [UInt8]) throws -> [UInt8]
}

/// Makes the transport of a new connection to this host, whose certificate it has to check.
public typealias TransportMaker = @Sendable (_ host: String, _ port: UInt16) -> any Transport
