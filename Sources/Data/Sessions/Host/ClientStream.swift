/// The byte stream under a client session: a `TCPStream`, which documents each member, or a buffer
/// in the simulator and in tests.
///
/// A stream reports to its session by `streamReceived`, `streamEnded`, `streamDrained` and, last,
/// `streamClosed`, and never from within one of these members. A closed stream ignores all calls.
/// Sessions call a stream once per read or write, not per command.
public protocol ClientStream: AnyObject {
    var peerAddress: String { get }
    var localAddress: String { get }
    /// Nil unless it is a Unix domain socket.
    var socketPath: String? { get }
    var descriptor: Int32 { get }
    var isPlaintext: Bool { get }

    var isReadingPaused: Bool { get }
    func isFullRead(of count: Int) -> Bool
    func pauseReading()
    func resumeReading()

    var queuedBytes: Int { get }
    var tookNs: UInt64 { get }
    func write(_ bytes: [UInt8])

    var isClosed: Bool { get }
    func close()
    func closeWhenDrained()
    func closeWhenHeard(bytesMax: Int)
}
