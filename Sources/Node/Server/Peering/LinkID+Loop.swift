internal import MartletPeerProtocol

extension LinkID {
    init(loop: Int, serial: UInt64) {
        self.init(rawValue: UInt64(loop) << 56 | serial & (1 << 56 - 1))
    }

    /// The loop that the connection lives on.
    var loop: Int { Int(rawValue >> 56) }
}
