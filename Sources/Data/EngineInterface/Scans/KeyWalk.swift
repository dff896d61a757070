public import MartletCommands
public import MartletPlacement
public import MartletRESP

/// Runs `SCAN`, `KEYS` or `RANDOMKEY` by reading pages until it has a reply.
///
/// A cursor is a ring position, so no state is kept between calls, and any node can continue a
/// scan.
public struct KeyWalk: Sendable {
    public enum Step: Sendable {
        /// Read this page, and pass it to `notePage`.
        case read(PageScan)
        case end(Reply)
    }

    private enum Goal: Sendable {
        case page
        /// All matching keys, up to this total size.
        case list(bytesMax: Int)
        /// The first live key.
        case first
    }

    private let goal: Goal
    /// The next page to read.
    private var scan: PageScan
    /// Positions to read if those of `scan` hold no key.
    private var rest: ClosedRange<Position>?
    private var found: [Reply] = []
    /// The approximate encoded size of `found`.
    private var bytes = 0

    /// The type byte, length and line ends of a bulk string.
    public static let bulkOverhead = 10
    /// Records in the first page of `RANDOMKEY`; most are live. Each further page has four times as
    /// many.
    private static let randomKeyRecords = 100

    private init(_ goal: Goal, _ scan: PageScan, rest: ClosedRange<Position>? = nil) {
        self.goal = goal
        self.scan = scan
        self.rest = rest
    }

    /// SCAN: one page.
    public static func page(_ scan: PageScan) -> KeyWalk { KeyWalk(.page, scan) }

    /// KEYS: all keys that match, refused past `bytesMax` of them.
    public static func list(matching glob: Glob, bytesMax: Int) -> KeyWalk {
        KeyWalk(
            .list(bytesMax: bytesMax),
            PageScan(
                positions: Position(rawValue: 0)...Position(rawValue: .max),
                match: glob.matchesAll ? nil : glob, recordsMax: PageScan.pageRecordsMax))
    }

    /// RANDOMKEY: the first live key after a random position, wrapping around the ring.
    public static func first(from drawn: Position) -> KeyWalk {
        let start = ScanCursor(before: drawn).position
        return KeyWalk(
            .first,
            PageScan(
                positions: start...Position(rawValue: .max), recordsMax: randomKeyRecords,
                keysMax: 1),
            rest: Position(rawValue: 0)...start)
    }

    /// Call before the first step. The default is database 0.
    public mutating func select(_ database: Database) { scan.database = database }

    public var first: Step { .read(scan) }

    public mutating func notePage(_ answer: ScanAnswer) -> Step {
        guard case .page(let page) = answer else { return .end(answer.reply) }
        switch goal {
        case .page: return .end(answer.reply)
        case .list(let bytesMax):
            for key in page.keys {
                found.append(.bulk(key))
                bytes += key.count + Self.bulkOverhead
            }
            guard bytes < bytesMax else {
                return .end(.error("ERR more keys than client-output-limit allows: use SCAN"))
            }
            return nextRead(after: page) ?? .end(.array(found))
        case .first:
            if let key = page.keys.first { return .end(.bulk(key)) }
            scan.recordsMax = min(4 * scan.recordsMax, PageScan.pageRecordsMax)
            if let step = nextRead(after: page) { return step }
            guard let rest else { return .end(.null) }
            self.rest = nil
            scan.positions = rest
            return .read(scan)
        }
    }

    /// The next page; nil if all positions have been read.
    private mutating func nextRead(after page: PageScan.Page) -> Step? {
        guard let next = page.next?.position, next <= scan.positions.upperBound else { return nil }
        scan.positions = next...scan.positions.upperBound
        return .read(scan)
    }
}
