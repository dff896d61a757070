internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlatform
internal import MartletRESP
internal import MartletSettings
internal import MartletStorage

/// Drives the node's `CommonClock` on the first shard's loop, and tells everybody what it says.
///
/// Confined to its loop.
final class ClockShell {
    private unowned let host: any ControlHost
    private let services: any ControlServices
    private var clock: CommonClock
    private var effects: [CommonClock.Effect] = []
    private var timer: Timer?
    /// Whether it has been known since the start what time the members have.
    private var wasKnown = false
    private let mark: ClockMark
    /// What the mark tells.
    private var notedNs: Int64?
    /// Differences that are not worth a write.
    private static let markGrainNs: Int64 = 50_000_000

    init(_ host: any ControlHost, _ services: any ControlServices, _ topology: Topology) {
        self.host = host
        self.services = services
        mark = ClockMark(directory: host.configuration.dataDirectory)
        let now = host.loop.now
        clock = CommonClock(
            node: host.number, members: topology.activeMembers.map(\.number),
            boundMs: UInt64(host.configuration.clockDriftMsMax), now: now,
            rememberedNs: mark.commonMs().map {
                Int64(clamping: $0) * 1_000_000 - Int64(now.monotonicNs)
            })
        let timer = Timer(loop: host.loop) { [unowned self] in tick() }
        timer.set(afterMs: CommonClock.tickMs, repeatingEveryMs: CommonClock.tickMs)
        self.timer = timer
        services.clock.set(clock)
        if topology.activeMembers.count < 2 { services.clock.settle() }
    }

    func stop() { timer?.close() }

    private func tick() { apply(.ticked) }

    /// To be called before anybody serves by the topology: who has just joined may move the common
    /// clock, and nobody coordinates until it is known.
    func prepare(for topology: Topology) {
        apply(.members(of: topology))
    }

    /// - Parameter link: what answers leave on; 0 or nil: this node's own to the member.
    func apply(_ event: CommonClock.Event, on link: LinkID? = nil) {
        // The wall clock is the machine's here, and read now: what is compared is compared with
        // what the other side read at the end of a pass.
        clock.apply(event, now: host.loop.now, into: &effects)
        let wasShared = services.clock.isShared
        services.clock.set(clock)
        if clock.isShared, !wasShared, clock.judgement != .unknown {
            services.tellShards(.clockJudged(clock.judgement, isShared: true))
        }
        let produced = effects
        effects.removeAll(keepingCapacity: true)
        for effect in produced { carryOut(effect, link) }
        if clock.judgement != .unknown { services.clock.settle() }
        if clock.isShared { noteMark() }
    }

    private func noteMark() {
        let offsetNs = clock.offsetNs
        if let notedNs, abs(offsetNs - notedNs) < Self.markGrainNs { return }
        let isAccepted = services.backgroundWorkers.submit { [services, mark] in
            mark.note(commonMs: services.clock.nowMs())
        }
        if isAccepted { notedNs = offsetNs }
    }

    private func carryOut(_ effect: CommonClock.Effect, _ link: LinkID?) {
        switch effect {
        case .send(let node, let message):
            host.sendControl(ControlMessage.clock(message).encoded(), to: node)
        case .answer(let message):
            guard let link, link.rawValue != 0 else { return }
            let bytes = ControlMessage.clock(message).encoded()
            services.answer(link, control: bytes)
        case .judged(let judgement): judged(judgement)
        case .moved(let ms):
            services.log.warn(
                "the cluster clock has shifted", ["ms": .integer(Int(ms))])
        }
    }

    private func judged(_ judgement: ClockJudgement) {
        defer { wasKnown = judgement != .unknown }
        services.reachability.judgeClock(judgement)
        services.tellShards(.clockJudged(judgement, isShared: clock.isShared))
        switch judgement {
        case .unknown: break
        case .sound where !wasKnown: break
        case .sound:
            services.log.error(
                "this node's clock agrees with the cluster clock again: it coordinates requests",
                [:])
        case .ahead(let ms), .behind(let ms):
            let isAhead = judgement == .ahead(ms)
            services.log.error(
                "this node's clock is wrong: it coordinates no requests until the clock is "
                    + "corrected",
                [
                    isAhead ? "ahead_ms" : "behind_ms": .integer(Int(clamping: ms)),
                    "bound_ms": .integer(host.configuration.clockDriftMsMax),
                ])
        }
    }
}
