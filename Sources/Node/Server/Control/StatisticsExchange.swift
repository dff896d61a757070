internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlatform

/// Requests the other members' statistics for the admin port, and responds to their requests.
///
/// Nothing is sent unless somebody asks the admin port, and nothing is retried: a member whose
/// response is lost or late is missing from that one report.
///
/// Confined to its loop.
final class StatisticsExchange {
    /// Each member's statistics as JSON text.
    typealias Responses = [NodeNumber: [UInt8]]

    private struct Round {
        var pending: [NodeNumber]
        var responses = Responses()
        let done: (Responses) -> Void
    }

    /// Requests that share one reading of this node's statistics. Further ones are dropped.
    private static let requestersMax = 256
    /// A reading that takes longer has been given up by its requesters.
    private static let readingNsMax: UInt64 = 2_000_000_000

    private unowned let host: any ControlHost
    private let services: any ControlServices
    /// By id. Bounded by the number of requests that the admin port serves at once.
    private var rounds: [UInt64: Round] = [:]
    private var lastID: UInt64 = 0
    private var requesters: [(link: LinkID, id: UInt64)] = []
    private var readingDeadlineNs: UInt64 = 0

    init(_ host: any ControlHost, _ services: any ControlServices) {
        self.host = host
        self.services = services
    }

    /// Calls `done` once all of `nodes` have responded, or after `timeoutMs` with those that have.
    func request(
        from nodes: [NodeNumber], timeoutMs: UInt64, done: @escaping (Responses) -> Void
    ) {
        let asked = nodes.filter { host.isControlReady($0) }
        guard !asked.isEmpty else { return done([:]) }
        lastID += 1
        let id = lastID
        rounds[id] = Round(pending: asked, done: done)
        let bytes = ControlMessage.statistics(.request(id: id)).encoded()
        for node in asked { host.sendControl(bytes, to: node) }
        host.loop.after(ms: timeoutMs) { [weak self] in self?.finish(id) }
    }

    func receive(_ message: StatisticsMessage, from node: NodeNumber, _ link: LinkID) {
        switch message {
        case .request(let id): enqueue(id, from: link)
        case .response(let id, let json):
            guard var round = rounds[id], round.pending.contains(node) else { return }
            round.pending.removeAll { $0 == node }
            round.responses[node] = json
            rounds[id] = round
            if round.pending.isEmpty { finish(id) }
        }
    }

    private func finish(_ id: UInt64) {
        guard let round = rounds.removeValue(forKey: id) else { return }
        round.done(round.responses)
    }

    private func enqueue(_ id: UInt64, from link: LinkID) {
        let nowNs = host.loop.now.monotonicNs
        if nowNs >= readingDeadlineNs { requesters.removeAll() }
        guard requesters.count < Self.requestersMax else { return }
        requesters.append((link, id))
        guard requesters.count == 1 else { return }
        readingDeadlineNs = nowNs + Self.readingNsMax
        let confined = Confined(self, to: host.loop)
        services.readStatistics(of: host.number, origin: host.index) { confined.value.respond($0) }
    }

    private func respond(_ json: [UInt8]) {
        for (link, id) in requesters {
            let message = ControlMessage.statistics(.response(id: id, json: json))
            services.answer(link, control: message.encoded())
        }
        requesters.removeAll()
    }
}
