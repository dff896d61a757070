internal import MartletPlatform
internal import MartletTLS

/// One request and its answer over a blocking socket.
enum BlockingConnection {
    /// For all of it: the node itself gives up sooner, 20 s after a change of the members was asked
    /// for. A server that sends a byte now and then would keep a script waiting else.
    static let totalTimeoutMs: UInt64 = 30_000
    /// The largest answer is the ring of 16384 partitions: some 400 kB.
    private static let replyBytesMax = 64 << 20

    /// Sends `request` and returns everything up to the end of the connection.
    static func exchange(
        _ request: [UInt8], with address: SocketAddress, tls: TLSClient? = nil,
        timeoutMs: UInt64 = totalTimeoutMs
    ) throws(HTTPFailure) -> [UInt8] {
        let endNs = SystemClock.monotonicNs() + timeoutMs * 1_000_000
        var reply: [UInt8] = []
        do throws(BlockingSocket.Failure) {
            let socket = try BlockingSocket(to: address, tls: tls, untilNs: endNs)
            try socket.send(request, untilNs: endNs)
            while reply.count <= replyBytesMax, let chunk = try socket.receive(untilNs: endNs) {
                reply += chunk
            }
        } catch {
            throw HTTPFailure(description: error.description, isAboutTLS: error.isAboutTLS)
        }
        guard reply.count <= replyBytesMax else {
            throw HTTPFailure(description: "the response is larger than \(replyBytesMax) bytes")
        }
        return reply
    }
}
