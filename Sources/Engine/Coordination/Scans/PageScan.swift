public import MartletCommands
public import MartletEssentials
public import MartletMembership
public import MartletPlacement

/// A look at the records of some positions, one page of it at a time.
public struct PageScan: Sendable {
    public var positions: ClosedRange<Position>
    /// Nil for every key.
    public var match: Glob?
    /// As `TYPE` replies it; nil for every type.
    public var type: String?
    /// Records to look at, at least; what shares a cursor is always read together.
    public var recordsMax: Int
    /// Keys to find.
    public var keysMax: Int
    /// Where another node asks: the id of the share that it takes this one to keep, 0 for all keys.
    var share: UInt64?

    /// Records of one page: some milliseconds of a worker's time.
    public static let pageRecordsMax = 10_000

    public struct Page: Sendable, Equatable {
        public var keys: [[UInt8]] = []
        /// Keys that some of the replicas that were asked show, and others do not.
        var doubtful: [[UInt8]] = []
        /// Where the next page begins; nil when all positions were seen.
        public var next: ScanCursor?
        /// Some of what lies in these positions cannot be read.
        public var isDamaged = false
        /// What this node has read for it. Not sent to others.
        var recordCount = 0
        var byteCount = 0

        public init() {}
    }

    public init(
        positions: ClosedRange<Position>, match: Glob? = nil, type: String? = nil, recordsMax: Int,
        keysMax: Int = .max
    ) {
        self.positions = positions
        self.match = match
        self.type = type
        self.recordsMax = recordsMax
        self.keysMax = keysMax
    }

    /// From the cursor to the end of the ring; nil where that is past its end.
    public init?(_ request: ScanRequest) {
        guard let cursor = ScanCursor(rawValue: request.cursor) else { return nil }
        self.init(
            positions: cursor.position...Position(rawValue: .max), match: request.match,
            type: request.type, recordsMax: request.count)
    }

    /// What another node has asked for by `words`; nil where that is past the end of the ring.
    public static func asked(by words: [[UInt8]]) throws(CommandFailure) -> PageScan? {
        let hasShare = words.count >= 6 && words[words.count - 2] == shareWord
        var scan = PageScan(try ScanRequest(arguments: words.dropLast(hasShare ? 2 : 0)))
        scan?.share = hasShare ? UInt64(String(decoding: words[words.count - 1], as: UTF8.self)) : 0
        return scan
    }

    /// The read that decides about a key on which replicas differ.
    public var probe: Operation { type == nil ? .exists : Operation("TYPE") }

    private static let shareWord = Array("SHARE".utf8)

    /// As a node is asked for its page of it, which keeps these keys; nil for all.
    func words(of share: KeyShare? = nil) -> [[UInt8]] {
        let cursor = ScanCursor(before: positions.lowerBound)
        var words = ["SCAN", "\(cursor.rawValue)", "COUNT", "\(recordsMax)"].map { Array($0.utf8) }
        if let match { words += [Array("MATCH".utf8), match.pattern] }
        if let type { words += [Array("TYPE".utf8), Array(type.utf8)] }
        if let share { words += [Self.shareWord, Array("\(share.id)".utf8)] }
        return words
    }

    // MARK: What one node holds

    /// The part that `node` can show: up to where its run of partitions ends; nil where it does not
    /// hold the first position, or fewer keys than it is taken to. Where replicas keep different
    /// keys, a run is one partition.
    public func part(heldBy node: NodeNumber, in topology: Topology) -> PageScan? {
        let (table, partitioning) = (topology.placement, topology.partitioning)
        var run = partitioning.partition(of: positions.lowerBound)
        guard table.place(of: node, in: run) != nil,
            share.map({ topology.holding(of: run).isShown($0, by: node) }) ?? true
        else { return nil }
        let last = partitioning.partition(of: positions.upperBound)
        while run < last, !topology.isTiered {
            let next = partitioning.partition(after: run)
            guard table.place(of: node, in: next) != nil else { break }
            run = next
        }
        var part = self
        let end = min(partitioning.positions(of: run).upperBound, positions.upperBound)
        part.positions = positions.lowerBound...end
        return part
    }

    /// Whether the node holds all of the scan's positions.
    public func isHeld(by node: NodeNumber, in topology: Topology) -> Bool {
        part(heldBy: node, in: topology)?.positions == positions
    }

    /// What a page of a part of this scan says of the whole.
    public func page(_ page: Page, of part: PageScan) -> Page {
        let end = part.positions.upperBound
        guard page.next == nil, end < positions.upperBound else { return page }
        var page = page
        page.next = ScanCursor(before: Position(rawValue: end.rawValue + 1))
        return page
    }
}
