internal import Glibc
internal import MartletCLinux
internal import MartletCUV

/// Dealing with a peer that has fallen silent.
extension TCPStream {
    /// Linux rejects a longer `TCP_KEEPIDLE`, and keeps its default of two hours.
    public static let keepAliveSecondsMax = 32_767

    /// Makes the kernel probe a silent peer after `idleSeconds`, so that a dead one is noticed.
    public func setKeepAlive(idleSeconds: UInt32) {
        if state == .open { unsafe uv_tcp_keepalive(handle, 1, idleSeconds) }
    }

    /// Whether the peer's kernel acknowledges what is sent, which it does for a paused process too.
    /// One retry may be a lost segment.
    public var isAcknowledged: Bool { (0...1).contains(martlet_tcp_retries(descriptor)) }

    /// Like `close`, but the kernel also discards what it has not delivered. It would otherwise go
    /// on sending that for minutes.
    public func reset() {
        var option = linger(l_onoff: 1, l_linger: 0)
        let size = socklen_t(MemoryLayout<linger>.size)
        _ = unsafe setsockopt(descriptor, SOL_SOCKET, SO_LINGER, &option, size)
        close()
    }
}
