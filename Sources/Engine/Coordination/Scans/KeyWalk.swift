public import MartletCommands
public import MartletPlacement
public import MartletRESP

/// SCAN, KEYS and RANDOMKEY: what their client wants of all keys, read page after page until there
/// is an answer.
///
/// A cursor stands for a position, so nothing is held between two calls of SCAN, which may go on at
/// any node.
public struct KeyWalk: Sendable {
    public enum Step: Sendable {
        /// Read this page, and go on with it.
        case read(PageScan)
        case end(Reply)
    }

    private enum Aim: Sendable {
        case page
        /// All that match, of at most so many bytes.
        case list(bytesMax: Int)
        /// The first live one.
        case first
    }

    private let aim: Aim
    /// The next page to read.
    private var scan: PageScan
    /// Positions to look through when those of `scan` have shown nothing.
    private var rest: ClosedRange<Position>?
    private var found: [Reply] = []
    /// What they take on the wire, about.
    private var bytes = 0

    /// The marks, the size and the line ends of a bulk string.
    public static let bulkOverhead = 10
    /// Records to look at in the first step of RANDOMKEY: most are live. Each further step looks
    /// at four times as many.
    private static let randomKeyRecords = 100

    private init(_ aim: Aim, _ scan: PageScan, rest: ClosedRange<Position>? = nil) {
        self.aim = aim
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

    /// RANDOMKEY: the first live key from a position on that was drawn at random, or if there is
    /// none, before it.
    public static func first(from drawn: Position) -> KeyWalk {
        let start = ScanCursor(before: drawn).position
        return KeyWalk(
            .first,
            PageScan(
                positions: start...Position(rawValue: .max), recordsMax: randomKeyRecords,
                keysMax: 1),
            rest: Position(rawValue: 0)...start)
    }

    public var first: Step { .read(scan) }

    /// Takes the page that was asked for.
    public mutating func notePage(_ answer: ScanAnswer) -> Step {
        guard case .page(let page) = answer else { return .end(answer.reply) }
        switch aim {
        case .page: return .end(answer.reply)
        case .list(let bytesMax):
            for key in page.keys {
                found.append(.bulk(key))
                bytes += key.count + Self.bulkOverhead
            }
            guard bytes < bytesMax else {
                return .end(.error("ERR more keys than client-output-limit allows: use SCAN"))
            }
            return goOn(after: page) ?? .end(.array(found))
        case .first:
            if let key = page.keys.first { return .end(.bulk(key)) }
            scan.recordsMax = min(4 * scan.recordsMax, PageScan.pageRecordsMax)
            if let step = goOn(after: page) { return step }
            guard let rest else { return .end(.null) }
            self.rest = nil
            scan.positions = rest
            return .read(scan)
        }
    }

    /// The next page; nil where all positions were seen.
    private mutating func goOn(after page: PageScan.Page) -> Step? {
        guard let next = page.next?.position, next <= scan.positions.upperBound else { return nil }
        scan.positions = next...scan.positions.upperBound
        return .read(scan)
    }
}
