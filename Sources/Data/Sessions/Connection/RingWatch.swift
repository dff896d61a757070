internal import MartletEssentials
internal import MartletMembership
internal import MartletRESP

/// What `CLUSTER SLOTS` depends on, as a client that has said `RINGWATCH` last heard of it.
struct RingWatch: Equatable {
    let epoch: UInt64
    private let unreached: [NodeNumber]

    init(_ host: any ClientHost) {
        epoch = host.topology.epoch
        unreached = host.topology.members.lazy.map(\.number).filter { !host.canReach($0) }
    }
}

extension ClientSession {
    /// Pushes `["ring", epoch]` after a change. Once a second at most, however many steps a move
    /// takes, and not while the client leaves other things unread.
    func tellOfRing() {
        guard let told = options.ringWatch, options.encoder.version == .three, state.isOpen,
            stream.queuedBytes == 0, !streaming.isInsideReply
        else { return }
        let current = RingWatch(desk.host)
        guard current != told else { return }
        options.ringWatch = current
        var bytes: [UInt8] = []
        options.encoder.encode(
            .push([.bulk("ring"), .integer(Int64(clamping: current.epoch))]), into: &bytes)
        stream.write(bytes)
        output.write(to: stream, nowNs: desk.loop.now.monotonicNs)
    }
}
