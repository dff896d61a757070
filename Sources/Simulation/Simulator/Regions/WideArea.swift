internal import MartletEssentials

/// The network between regions. Its delay and faults come on top of the `FaultProfile`.
struct WideArea {
    /// Bytes of the frames that were sent between regions.
    struct Traffic {
        /// Raft, failure detection and the cluster clock.
        var control = 0
        var data = 0
    }

    let layout: RegionLayout
    /// One way.
    var delayMs: Int
    /// A region whose frames to and from the others vanish, while its connections stay open.
    var silentRegion: Int?
    var lossOneIn: Int?
    private(set) var traffic = Traffic()

    init(_ layout: RegionLayout) { (self.layout, delayMs) = (layout, layout.delayMs) }

    private func separates(_ one: Int, _ other: Int) -> Bool {
        layout.region(of: one) != layout.region(of: other)
    }

    func isSilent(between one: Int, and other: Int) -> Bool {
        (layout.region(of: one) == silentRegion) != (layout.region(of: other) == silentRegion)
    }

    func delayNs(of envelope: Network.Envelope) -> UInt64 {
        separates(envelope.from, envelope.to) ? UInt64(delayMs) * 1_000_000 : 0
    }

    func slows(_ envelope: Network.Envelope) -> Bool {
        delayMs > layout.delayMs && separates(envelope.from, envelope.to)
    }

    /// Counts a frame, and returns whether it is lost.
    mutating func loses(_ envelope: Network.Envelope, _ random: inout SeededRandom) -> Bool {
        guard separates(envelope.from, envelope.to) else { return false }
        if envelope.isControl {
            traffic.control += envelope.frame.count
        } else {
            traffic.data += envelope.frame.count
        }
        return isSilent(between: envelope.from, and: envelope.to)
            || random.happens(oneIn: lossOneIn)
    }
}
