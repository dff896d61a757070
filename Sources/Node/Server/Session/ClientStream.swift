internal import MartletPlatform

/// The byte stream under a client session: a `TCPStream`, which documents each member, or a buffer
/// in tests.
///
/// A stream reports to its session by `streamReceived`, `streamEnded`, `streamDrained` and, last,
/// `streamClosed`, and never from within one of these members. A closed stream ignores all calls.
/// Sessions call a stream once per read or write, not per command.
protocol ClientStream: AnyObject {
    var peer: SocketAddress { get }
    var local: SocketAddress? { get }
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
