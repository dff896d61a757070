public import MartletCommands
public import MartletEssentials
public import MartletMembership
internal import MartletPlacement
public import MartletRESP

/// So many of these replicas have to show a page.
public struct ScanQuorum: Sendable, Equatable {
    public let needed: Int
    public let nodes: [NodeNumber]

    init(needed: Int, of nodes: [NodeNumber]) {
        self.needed = needed
        self.nodes = nodes
    }

    fileprivate func count(among some: [NodeNumber]) -> Int { some.count(where: nodes.contains) }
}

/// One page of a scan, as a quorum of replicas holds it.
///
/// As many replicas are asked for it as a read of one key asks, so each key whose write was
/// acknowledged is shown by one of them at least. What all show who keep it is there; what only
/// some show is read as any key is, which also brings it to those that were behind.
///
/// Whoever drives it carries out its effects and tells it what comes of them.
public struct ScanRound: Sendable {
    public enum Event: Sendable {
        /// One that was asked has answered.
        case told(ScanAnswer, by: NodeNumber)
        /// What `KeyScan.probe` says of a key that was to be looked at.
        case looked(at: [UInt8], Reply)
    }

    public enum Effect: Sendable, Equatable {
        /// Read the page from this node's own records.
        case read
        /// Have another node read it, by this command.
        case ask(NodeNumber, [[UInt8]])
        /// Ask whether there is such a key, as clients do.
        case look(at: [UInt8])
        /// The page, once and last.
        case end(ScanAnswer)
    }

    /// Keys that are looked at at once: a page may hold thousands.
    static let looksMax = 64

    public let scan: PageScan
    public let own: NodeNumber
    private let quorums: [ScanQuorum]
    /// What those keep who do not keep all. Looked up and never iterated.
    private var shares: [NodeNumber: KeyShare] = [:]
    private var untried: [NodeNumber]
    private var pages: [PageScan.Page] = []
    /// Who has shown them.
    private var answered: [NodeNumber] = []
    private var underWay: [NodeNumber] = []
    private var failure: Reply?
    /// What all replicas show, once they have told; keys that were looked at join it.
    private var merged: PageScan.Page?
    private var looksUnderWay = 0
    private var isOver = false

    /// - Parameter wanted: what the connection asks for.
    public init(
        _ scan: PageScan, _ wanted: ConsistencyOverride, _ rules: ConsistencyRules, own: NodeNumber,
        _ topology: Topology, canReach: (NodeNumber) -> Bool
    ) {
        let holding = topology.holding(
            of: topology.partitioning.partition(of: scan.positions.lowerBound))
        let nodes =
            holding.row.filter { $0 == own } + holding.row.filter { $0 != own && canReach($0) }
        self.init(scan, rules.quorumsOfScan(wanted, holding), asking: nodes, own: own)
        for node in nodes { shares[node] = holding.share(readAt: node) }
    }

    /// - Parameter nodes: whom to ask, in this order.
    init(_ scan: PageScan, _ quorums: [ScanQuorum], asking nodes: [NodeNumber], own: NodeNumber) {
        self.scan = scan
        self.own = own
        self.quorums = quorums
        untried = nodes
    }

    public mutating func begin(into effects: inout [Effect]) {
        guard let short = hopeless else { return ask(into: &effects) }
        let count = short.count(among: untried)
        let text = "\(count) of \(short.needed) replicas of these keys can be reached"
        end(count == 0 ? .unreachable : .failed(.error("NOQUORUM", .notDone, text)), into: &effects)
    }

    public mutating func apply(_ event: Event, into effects: inout [Effect]) {
        guard !isOver else { return }
        switch event {
        case .told(let answer, let node): noteAnswer(answer, by: node, into: &effects)
        case .looked(let key, let reply): noteAnswer(key, reply, into: &effects)
        }
    }

    /// A quorum that cannot be had any more.
    private var hopeless: ScanQuorum? {
        quorums.first { $0.count(among: answered + underWay + untried) < $0.needed }
    }

    /// Asks as many replicas as are still needed. The others help out for one that cannot answer.
    private mutating func ask(into effects: inout [Effect]) {
        for quorum in quorums {
            while quorum.count(among: answered + underWay) < quorum.needed,
                let index = untried.firstIndex(where: quorum.nodes.contains)
            {
                let node = untried.remove(at: index)
                underWay.append(node)
                effects.append(node == own ? .read : .ask(node, scan.words(of: shares[node])))
            }
        }
    }

    private mutating func noteAnswer(
        _ answer: ScanAnswer, by node: NodeNumber, into effects: inout [Effect]
    ) {
        guard merged == nil else { return }
        underWay.removeAll { $0 == node }
        switch answer {
        case .page(var page):
            // It may not have dropped all yet that is only others'.
            if let share = shares[node] { page.keys = page.keys.filter(share.contains) }
            pages.append(page)
            answered.append(node)
        case .failed(let reply):
            // A failure that another attempt may not have is the one to report.
            if failure.map(ScanRetry.isTransient) != true { failure = reply }
        }
        if quorums.allSatisfy({ $0.count(among: answered) >= $0.needed }) {
            merged = Self.merge(pages, of: scan, shares: answered.compactMap { shares[$0] })
            look(into: &effects)
        } else if hopeless != nil {
            let few = Reply.error("NOQUORUM", .notDone, "too few replicas of these keys answered")
            end(.failed(failure ?? few), into: &effects)
        } else {
            ask(into: &effects)
        }
    }

    // MARK: Doubtful keys

    private mutating func look(into effects: inout [Effect]) {
        guard var page = merged else { return }
        while looksUnderWay < Self.looksMax, let key = page.doubtful.popLast() {
            looksUnderWay += 1
            effects.append(.look(at: key))
        }
        merged = page
        if looksUnderWay == 0 { end(.page(page), into: &effects) }
    }

    private mutating func noteAnswer(_ key: [UInt8], _ reply: Reply, into effects: inout [Effect]) {
        looksUnderWay -= 1
        if reply.isError { return end(.failed(reply), into: &effects) }
        if reply == scan.type.map(Reply.simple) ?? .integer(1), reply != .simple("none") {
            merged?.keys.append(key)
        }
        look(into: &effects)
    }

    private mutating func end(_ answer: ScanAnswer, into effects: inout [Effect]) {
        isOver = true
        effects.append(.end(answer))
    }

    /// What the pages say together, up to where the first of them ends. In the order of positions,
    /// as far as all agree.
    ///
    /// - Parameter shares: what those of the pages speak for that do not for all keys.
    static func merge(
        _ pages: [PageScan.Page], of scan: PageScan, shares: [KeyShare] = []
    ) -> PageScan.Page {
        guard let first = pages.first else { return PageScan.Page() }
        let areEqual = pages.allSatisfy { $0.next == first.next && $0.keys == first.keys }
        if areEqual, scan.positions.upperBound == Position(rawValue: .max) { return first }
        var merged = PageScan.Page()
        merged.next = pages.compactMap(\.next).min()
        let end = merged.next
        // How many show each key, and in which order they came.
        var counts: [[UInt8]: Int] = [:]
        var order: [[UInt8]] = []
        for page in pages {
            for key in page.keys {
                let position = Position(of: key)
                let isInside =
                    end.map { ScanCursor(before: position) < $0 } ?? true
                    && position <= scan.positions.upperBound
                guard isInside else { continue }
                if counts[key] == nil { order.append(key) }
                counts[key, default: 0] += 1
            }
        }
        for key in order {
            if counts[key] == pages.count - shares.count(where: { !$0.contains(key) }) {
                merged.keys.append(key)
            } else {
                merged.doubtful.append(key)
            }
        }
        if let next = merged.next, next.position > scan.positions.upperBound { merged.next = nil }
        return merged
    }
}
