public import MartletCommands
public import MartletEssentials
public import MartletMembership
internal import MartletPlacement
public import MartletRESP

/// Reads one page of a scan from a quorum of replicas.
///
/// It asks as many replicas as a read does, so at least one lists each acknowledged key. A key
/// exists if all responders that store it list it. Any other listed key is probed by a quorum read,
/// which also repairs it. So is a linearizable key with a write in a responder's log.
///
/// The caller carries out the effects, and reports their results as events.
public struct ScanRound: Sendable {
    public enum Event: Sendable {
        /// A replica has responded.
        case told(ScanAnswer, by: NodeNumber)
        /// The reply to `PageScan.probe` for a disputed key.
        case looked(at: [UInt8], Reply)
        /// A replica has not responded for a while.
        case slow(NodeNumber)
    }

    public enum Effect: Sendable, Equatable {
        /// Read the page from this node's own records.
        case read
        /// Send this command to the node.
        case ask(NodeNumber, [[UInt8]])
        /// Run `PageScan.probe` on the key, like a client's command.
        case look(at: [UInt8])
        /// The result. No effect follows it.
        case end(ScanAnswer)
    }

    /// Probes in flight: a page may hold thousands of disputed keys.
    static let probesMax = 64

    public let scan: PageScan
    public let own: NodeNumber
    private var replicas: ScanReplicas
    /// The keys of replicas that do not store all. Looked up and never iterated.
    private var shares: [NodeNumber: KeyShare] = [:]
    private var pages: [PageScan.Page] = []
    private var failure: Reply?
    /// Set once the quorums have responded. Disputed keys are added as probes find them.
    private var merged: PageScan.Page?
    private var probesInFlight = 0
    private var isOver = false

    /// - Parameter wanted: the connection's overrides.
    public init(
        _ scan: PageScan, _ wanted: ConsistencyOverride, _ rules: ConsistencyRules, own: NodeNumber,
        _ topology: Topology, canReach: (NodeNumber) -> Bool
    ) {
        let partition = topology.partitioning.partition(of: scan.positions.lowerBound)
        let holding = topology.holding(of: partition)
        let local = topology.localReplicas(of: partition, for: own)
        let row = local + holding.row.filter { !local.contains($0) }
        let nodes = row.filter { $0 == own } + row.filter { $0 != own && canReach($0) }
        // A pattern lets a scan of local keys do without other regions.
        let prefix = topology.regions.areSeveral ? scan.match?.literalPrefix ?? [] : []
        let quorums = rules.quorumsOfScan(
            wanted, holding, local: local, prefix: prefix, in: scan.database)
        self.init(scan, quorums, asking: nodes, own: own)
        for node in nodes { shares[node] = holding.share(readAt: node) }
    }

    /// - Parameter nodes: the replicas to ask, in order.
    init(_ scan: PageScan, _ quorums: [ScanQuorum], asking nodes: [NodeNumber], own: NodeNumber) {
        self.scan = scan
        self.own = own
        replicas = ScanReplicas(quorums, asking: nodes)
    }

    /// Call before `begin`.
    public mutating func askLast(where isSlow: (NodeNumber) -> Bool) {
        replicas.askLast(where: isSlow)
    }

    public mutating func begin(into effects: inout [Effect]) {
        guard let short = replicas.unattainable else { return ask(into: &effects) }
        let count = short.count(among: replicas.untried)
        let text = "\(count) of \(short.needed) replicas of these keys can be reached"
        end(count == 0 ? .unreachable : .failed(.error("NOQUORUM", .notDone, text)), into: &effects)
    }

    public mutating func apply(_ event: Event, into effects: inout [Effect]) {
        // A late response.
        guard !isOver else { return }
        switch event {
        case .told(let answer, let node): noteAnswer(answer, by: node, into: &effects)
        case .looked(let key, let reply): noteAnswer(key, reply, into: &effects)
        case .slow(let node):
            if merged == nil, let other = replicas.next(beside: node) {
                effects.append(request(to: other))
            }
        }
    }

    private mutating func ask(into effects: inout [Effect]) {
        while let node = replicas.next() { effects.append(request(to: node)) }
    }

    private func request(to node: NodeNumber) -> Effect {
        node == own ? .read : .ask(node, scan.arguments(of: shares[node]))
    }

    private mutating func noteAnswer(
        _ answer: ScanAnswer, by node: NodeNumber, into effects: inout [Effect]
    ) {
        guard merged == nil else { return }
        switch answer {
        case .page(var page):
            // It may still hold keys outside its share, until cleanup.
            if let share = shares[node] { page.keys = page.keys.filter(share.contains) }
            pages.append(page)
            replicas.noteResponse(from: node, hasSucceeded: true)
        case .failed(let reply):
            replicas.noteResponse(from: node, hasSucceeded: false)
            // Prefer to report a failure that a retry may resolve.
            if failure.map(ScanRetry.isTransient) != true { failure = reply }
        }
        if replicas.hasQuorums {
            merged = Self.merge(
                pages, of: scan, shares: replicas.answered.compactMap { shares[$0] })
            probe(into: &effects)
        } else if replicas.unattainable != nil {
            let few = Reply.error("NOQUORUM", .notDone, "too few replicas of these keys answered")
            end(.failed(failure ?? few), into: &effects)
        } else {
            ask(into: &effects)
        }
    }

    // MARK: Disputed keys

    private mutating func probe(into effects: inout [Effect]) {
        guard var page = merged else { fatalError("the pages have not been merged") }
        while probesInFlight < Self.probesMax, let key = page.disputed.popLast() {
            probesInFlight += 1
            effects.append(.look(at: key))
        }
        merged = page
        if probesInFlight == 0 { end(.page(page), into: &effects) }
    }

    private mutating func noteAnswer(_ key: [UInt8], _ reply: Reply, into effects: inout [Effect]) {
        probesInFlight -= 1
        if reply.isError { return end(.failed(reply), into: &effects) }
        if reply == scan.type.map(Reply.simple) ?? .integer(1), reply != .simple("none") {
            merged?.keys.append(key)
        }
        probe(into: &effects)
    }

    private mutating func end(_ answer: ScanAnswer, into effects: inout [Effect]) {
        isOver = true
        effects.append(.end(answer))
    }

    /// Merges the pages up to the earliest of their ends. Keys are in ring order as far as the
    /// pages agree.
    ///
    /// - Parameter shares: the keys of those responders that do not store all.
    static func merge(
        _ pages: [PageScan.Page], of scan: PageScan, shares: [KeyShare] = []
    ) -> PageScan.Page {
        guard let first = pages.first else { return PageScan.Page() }
        let areEqual = pages.allSatisfy { $0.next == first.next && $0.keys == first.keys }
        // Looked up and never iterated.
        let logged = Set(pages.flatMap(\.disputed))
        if areEqual, logged.isEmpty, scan.positions.upperBound == Position(rawValue: .max) {
            return first
        }
        var merged = PageScan.Page()
        merged.next = pages.compactMap(\.next).min()
        let end = merged.next
        // How many pages list each key, and the order of first appearance.
        var counts: [[UInt8]: Int] = [:]
        var order: [[UInt8]] = []
        for page in pages {
            for key in page.keys + page.disputed {
                let position = Position(of: key, in: scan.database)
                let isInside =
                    end.map { ScanCursor(before: position) < $0 } ?? true
                    && position <= scan.positions.upperBound
                guard isInside else { continue }
                if counts[key] == nil { order.append(key) }
                counts[key, default: 0] += 1
            }
        }
        for key in order {
            let holders = pages.count - shares.count { !$0.contains(key) }
            if counts[key] == holders, !logged.contains(key) {
                merged.keys.append(key)
            } else {
                merged.disputed.append(key)
            }
        }
        if let next = merged.next, next.position > scan.positions.upperBound { merged.next = nil }
        return merged
    }
}
