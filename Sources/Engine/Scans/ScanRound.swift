public import Essentials
public import Placement
public import RESP

/// One page of a scan, as a quorum of replicas holds it.
///
/// As many replicas are asked for it as a read of one key asks, so each key whose write was
/// acknowledged is shown by one of them at least. What all of them show is there; what only some
/// show is read as any key is, which also brings it to those that were behind.
///
/// Whoever drives it carries out its effects and tells it what comes of them.
public struct ScanRound: Sendable {
    public enum Event: Sendable {
        /// One that was asked has answered.
        case told(ScanAnswer)
        /// What EXISTS says of a key that was to be looked at.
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

    public let scan: KeyScan
    private let own: NodeNumber
    private let needed: Int
    private var untried: [NodeNumber]
    private var pages: [KeyScan.Page] = []
    private var underWay = 0
    private var failure: Reply?
    /// What all replicas show, once they have told; keys that were looked at join it.
    private var merged: KeyScan.Page?
    private var looksUnderWay = 0
    private var isOver = false

    /// - Parameter replicas: how many of so many have to show the page.
    public init(
        _ scan: KeyScan, replicas: (Int) -> Int, own: NodeNumber, _ table: PlacementTable,
        canReach: (NodeNumber) -> Bool
    ) {
        let all = table.replicas(
            of: table.partitioning.partition(of: scan.positions.lowerBound))
        let nodes = all.filter { $0 == own } + all.filter { $0 != own && canReach($0) }
        self.init(scan, needed: replicas(all.count), of: nodes, own: own)
    }

    /// - Parameter nodes: whom to ask, in this order.
    init(_ scan: KeyScan, needed: Int, of nodes: [NodeNumber], own: NodeNumber) {
        self.scan = scan
        self.own = own
        self.needed = needed
        untried = nodes
    }

    public mutating func begin(into effects: inout [Effect]) {
        if untried.count >= needed { return ask(into: &effects) }
        let text =
            "NOQUORUM \(untried.count) of \(needed) replicas of these keys can be reached"
        end(untried.isEmpty ? .unreachable : .failed(.error(text)), into: &effects)
    }

    public mutating func apply(_ event: Event, into effects: inout [Effect]) {
        guard !isOver else { return }
        switch event {
        case .told(let answer): noteAnswer(answer, into: &effects)
        case .looked(let key, let reply): noteAnswer(key, reply, into: &effects)
        }
    }

    /// Asks as many replicas as are still needed. The others help out for one that cannot answer.
    private mutating func ask(into effects: inout [Effect]) {
        while pages.count + underWay < needed, !untried.isEmpty {
            underWay += 1
            let node = untried.removeFirst()
            effects.append(node == own ? .read : .ask(node, scan.words))
        }
    }

    private mutating func noteAnswer(_ answer: ScanAnswer, into effects: inout [Effect]) {
        guard merged == nil else { return }
        underWay -= 1
        switch answer {
        case .page(let page): pages.append(page)
        case .failed(let reply): failure = reply
        }
        if pages.count >= needed {
            merged = Self.merge(pages, of: scan)
            look(into: &effects)
        } else if pages.count + underWay + untried.count < needed {
            let few = Reply.error("NOQUORUM too few replicas of these keys answered")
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
        if reply == .integer(1) { merged?.keys.append(key) }
        look(into: &effects)
    }

    private mutating func end(_ answer: ScanAnswer, into effects: inout [Effect]) {
        isOver = true
        effects.append(.end(answer))
    }

    /// What the pages say together, up to where the first of them ends. In the order of positions,
    /// as far as all agree.
    static func merge(_ pages: [KeyScan.Page], of scan: KeyScan) -> KeyScan.Page {
        guard let first = pages.first else { return KeyScan.Page() }
        let areEqual = pages.allSatisfy { $0.next == first.next && $0.keys == first.keys }
        if areEqual, scan.positions.upperBound == Position(rawValue: .max) { return first }
        var merged = KeyScan.Page()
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
            if counts[key] == pages.count {
                merged.keys.append(key)
            } else {
                merged.doubtful.append(key)
            }
        }
        if let next = merged.next, next.position > scan.positions.upperBound { merged.next = nil }
        return merged
    }
}
