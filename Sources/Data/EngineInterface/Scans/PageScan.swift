public import MartletCommands
public import MartletEssentials
public import MartletMembership
public import MartletPlacement

/// A scan of a range of ring positions, one page at a time.
public struct PageScan: Sendable {
    public var positions: ClosedRange<Position>
    public var database: Database
    /// Nil for every key.
    public var match: Glob?
    /// As `TYPE` replies it; nil for every type.
    public var type: String?
    /// Records of the database to read. Those that share a cursor are read together, also past
    /// this bound.
    public var recordsMax: Int
    /// Keys after which the page ends.
    public var keysMax: Int
    /// In a peer's request: the ID of the `KeyShare` that it expects this node to store; 0 for all
    /// keys.
    public var share: UInt64?

    /// Some milliseconds of a worker's time.
    public static let pageRecordsMax = 10_000

    public struct Page: Sendable, Equatable {
        public var keys: [[UInt8]] = []
        /// Keys that a read must decide about: only some of the responding replicas have listed
        /// them, or one has a pending write of them.
        package var disputed: [[UInt8]] = []
        /// Where the next page starts; nil if all positions have been read.
        public var next: ScanCursor?
        /// Some records in the range are corrupt.
        public var isDamaged = false
        /// What this node has read for the page. Not sent to peers.
        package var recordCount = 0
        package var byteCount = 0

        public init() {}
    }

    public init(
        positions: ClosedRange<Position>, database: Database = .zero, match: Glob? = nil,
        type: String? = nil, recordsMax: Int,
        keysMax: Int = .max
    ) {
        self.positions = positions
        self.database = database
        self.match = match
        self.type = type
        self.recordsMax = recordsMax
        self.keysMax = keysMax
    }

    /// From the cursor to the end of the ring; nil if the cursor is past the end.
    public init?(_ request: ScanRequest) {
        guard let cursor = ScanCursor(rawValue: request.cursor) else { return nil }
        self.init(
            positions: cursor.position...Position(rawValue: .max), match: request.match,
            type: request.type, recordsMax: request.count)
    }

    /// Parses a peer's request; nil if its cursor is past the end of the ring.
    public static func asked(by arguments: [[UInt8]]) throws(CommandFailure) -> PageScan? {
        var arguments = arguments
        func take(_ option: [UInt8]) -> [UInt8]? {
            guard arguments.count >= 6, arguments[arguments.count - 2] == option else { return nil }
            defer { arguments.removeLast(2) }
            return arguments.last
        }
        let database = try take(databaseOption).map(Database.init(argument:)) ?? .zero
        let share = take(shareOption) ?? Array("0".utf8)
        var scan = PageScan(try ScanRequest(arguments: arguments))
        scan?.database = database
        scan?.share = UInt64(String(decoding: share, as: UTF8.self))
        return scan
    }

    /// The read that decides about a key on which replicas differ.
    public var probe: Operation { type == nil ? .exists : Operation("TYPE") }

    private static let databaseOption = Array("DB".utf8)
    private static let shareOption = Array("SHARE".utf8)

    /// The request for a peer that stores `share`; nil for all keys.
    func arguments(of share: KeyShare? = nil) -> [[UInt8]] {
        let cursor = ScanCursor(before: positions.lowerBound)
        var arguments = ["SCAN", "\(cursor.rawValue)", "COUNT", "\(recordsMax)"].map {
            Array($0.utf8)
        }
        if let match { arguments += [Array("MATCH".utf8), match.pattern] }
        if let type { arguments += [Array("TYPE".utf8), Array(type.utf8)] }
        if let share { arguments += [Self.shareOption, Array("\(share.id)".utf8)] }
        if database != .zero { arguments += [Self.databaseOption, Array("\(database)".utf8)] }
        return arguments
    }

    // MARK: What one node holds

    /// The part that `node` can read, up to the end of its run of partitions. Nil if it does not
    /// hold the first position, or stores fewer keys than expected. If replicas store different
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

    /// Turns a page of `part` into a page of the whole scan.
    public func page(_ page: Page, of part: PageScan) -> Page {
        let end = part.positions.upperBound
        guard page.next == nil, end < positions.upperBound else { return page }
        var page = page
        page.next = ScanCursor(before: Position(rawValue: end.rawValue + 1))
        return page
    }
}
