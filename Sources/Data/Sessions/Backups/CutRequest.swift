internal import MartletEssentials
internal import MartletRESP

/// A step of a `BackupCut`, for all loops of a member. The response is OK or an error.
struct CutRequest: Sendable {
    /// On the wire. Never reorder or reuse.
    enum Step: UInt8, Sendable {
        /// Start no write. Respond when those that run key by key have ended. They may wait for
        /// transactions, which therefore still commit.
        case holdCommands = 1
        /// Respond when no transaction is committing. One that is running has stored nothing.
        case holdCommits
        /// Pin the files, once recoveries have ended and logs are applied.
        case pin
        /// Resume, and respond whether the barrier has held.
        case release
        /// Only respond. From feature level 7 on, as is the next.
        case probe
        /// Resume, and release the files.
        case abort
    }

    // On the wire: this word; the step (1), the cut, the epoch and the lease (8 each); `members`;
    // and `paused` (2 for each node). All little-endian.
    private static let word = Array("martlet.cut".utf8)
    /// A member waits for an obstacle for 0.4 of its lease, so that the coordinator hears of it.
    private static let waitNsPerLeaseMs: UInt64 = 400_000
    private static let leaseMsMax: UInt64 = 10_000

    var step: Step
    let cut: UInt64
    let epoch: UInt64
    /// The nodes that pin their files.
    var members: [NodeNumber]
    /// The nodes that hold their writes, which include `members`.
    var paused: [NodeNumber]
    /// After this time the member resumes by itself.
    var leaseMs: UInt64 = 1000

    var words: [[UInt8]] {
        var bytes = [step.rawValue]
        bytes.appendLittleEndian(cut)
        bytes.appendLittleEndian(epoch)
        bytes.appendLittleEndian(leaseMs)
        let lists = [members, paused].map { nodes in
            nodes.reduce(into: [UInt8]()) { $0.appendLittleEndian($1.rawValue) }
        }
        return [Self.word, bytes] + lists
    }

    func serve(on desk: ClientDesk, done: @escaping (Reply) -> Void) {
        let untilNs = desk.loop.now.monotonicNs + leaseMs * Self.waitNsPerLeaseMs
        poll(desk, untilNs: untilNs, desk.resuming(done))
    }

    private func poll(
        _ desk: ClientDesk, untilNs: UInt64, _ finish: @escaping @Sendable (Reply) -> Void
    ) {
        desk.node.gather(origin: desk.index, { $0.barrier.take(self) }) { desk, all in
            switch all.first(where: { $0 != .done }) ?? .done {
            case .done where step == .pin: desk.host.pinFiles(for: cut, done: finish)
            case .done: finish(.ok)
            case .waiting where desk.loop.now.monotonicNs < untilNs:
                desk.loop.after(ms: 1) { [weak desk] in
                    if let desk { poll(desk, untilNs: untilNs, finish) }
                }
            case .waiting(let reason), .failed(let reason):
                finish(.error("TRYAGAIN", .notDone, reason))
            }
        }
    }
}

extension CutRequest {
    /// Nil for any other request of a peer.
    init?(words: [[UInt8]]) {
        guard words.count == 4, words[0] == Self.word else { return nil }
        var reader = ByteReader(words[1])
        guard let step = try? Step(rawValue: reader.readByte()),
            let cut = try? reader.readLittleEndian(UInt64.self),
            let epoch = try? reader.readLittleEndian(UInt64.self)
        else { return nil }
        self.init(
            step: step, cut: cut, epoch: epoch, members: Self.nodes(in: words[2]),
            paused: Self.nodes(in: words[3]))
        leaseMs = min((try? reader.readLittleEndian()) ?? leaseMs, Self.leaseMsMax)
    }

    private static func nodes(in bytes: [UInt8]) -> [NodeNumber] {
        stride(from: 1, to: bytes.count, by: 2).map {
            NodeNumber(rawValue: UInt16(bytes[$0]) << 8 | UInt16(bytes[$0 - 1]))
        }
    }
}
