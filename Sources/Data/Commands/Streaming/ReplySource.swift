internal import MartletCausality
internal import MartletEssentials
internal import MartletObjects
public import MartletRESP

/// The elements that a read selects from one version of a collection.
struct ReplyElements: Sendable {
    let count: Int
    /// False if the reply may have more elements than `count`.
    var isCountExact = true
    /// The bytes of the elements at these positions; nil if the mean size is a good measure.
    var size: (@Sendable (Range<Int>) -> Int)?
    /// The reply for about `count` elements, and the position after them; 0 after the last.
    let read: @Sendable (_ position: Int, _ count: Int) -> (reply: Reply, next: Int)

    /// A range of ranks. `reply` gets a part of it, and must reverse that itself.
    init(
        _ ranks: Range<Int>, isReversed: Bool = false, isCountExact: Bool = true,
        size: @escaping @Sendable (Range<Int>) -> Int,
        reply: @escaping @Sendable (Range<Int>) -> Reply
    ) {
        let slice: @Sendable (Int, Int) -> Range<Int> = {
            isReversed ? ranks.dropLast($0).suffix($1) : ranks.dropFirst($0).prefix($1)
        }
        (count, self.isCountExact) = (ranks.count, isCountExact)
        self.size = { size(slice($0.lowerBound, $0.count)) }
        read = { (reply(slice($0, $1)), $0 + $1 < ranks.count ? $0 + $1 : 0) }
    }

    /// A whole hash or set, in the order of a scan.
    init<Element>(
        count: Int, scan: @escaping @Sendable (UInt64, Int) -> ElementPage<Element>,
        reply: @escaping @Sendable ([Element]) -> Reply
    ) {
        self.count = count
        read = {
            let page = scan(UInt64($0), $1)
            return (reply(page.elements), Int(clamping: page.cursor))
        }
    }

    /// One more element, and then `rest`, whose replies are arrays.
    init(first: @escaping @Sendable () -> Reply, then rest: ReplyElements) {
        (count, isCountExact, size) = (rest.count + 1, rest.isCountExact, rest.size)
        read = {
            let (reply, next) = rest.read($0, $1)
            guard $0 == 0, case .array(let items) = reply else { return (reply, next) }
            return (.array([first()] + items), next)
        }
    }
}

/// A snapshot from which a large reply is encoded in parts. It is immutable, so any thread can
/// read any part, any number of times.
public struct ReplySource: Sendable {
    /// What an element counts beside its bytes, which bounds the elements of a part.
    private static let elementOverhead = 64
    /// Elements per lookup in the collection.
    private static let stepMax = 64

    private let object: Object
    private let elements: ReplyElements
    private let partSize: Int
    private let step: Int

    /// Nil if the operation cannot be streamed, fails, or has a reply that fits one part.
    public init?(_ operation: Operation, _ input: EvaluationInput, partSize: Int) {
        // Ordinary evaluation reports the error.
        guard input.size > partSize, let object = input.collectionObject,
            case .command(let command) = operation,
            let elements = try? command.body.elements?(input), elements.count > 1
        else { return nil }
        (self.object, self.elements, self.partSize) = (object, elements, partSize)
        let countPerPart = partSize / (object.meanCellSize + Self.elementOverhead)
        step = max(1, min(Self.stepMax, countPerPart / 4))
        guard elements.count > countPerPart || hasLargeElements else { return nil }
    }

    /// About the bytes that it keeps in memory.
    public var residentSize: Int { object.residentSize }
    public var latestStamp: UInt64 { object.latestStamp.rawValue }

    /// The mean size says little about the elements of a range.
    private var hasLargeElements: Bool {
        guard let size = elements.size else { return false }
        var total = 0
        return stride(from: 0, to: elements.count, by: step).contains {
            total += size($0..<$0 + step)
            return total > partSize
        }
    }

    /// Returns an encoded `ReplyPart`, or null if the snapshot is corrupt. It reads pages.
    public func part(at cursor: ReplyCursor) -> Reply {
        var part = ReplyPart(bytes: [], next: cursor)
        var work = 0
        while work < partSize, !part.isLast {
            guard let size = extend(&part), !object.isCorrupt else { return .null }
            work += size
        }
        return part.encoded
    }

    /// Takes one step and returns its cost; nil if the elements do not match the reply's header.
    private func extend(_ part: inout ReplyPart) -> Int? {
        var (cursor, count, bytes) = (part.next, step, [UInt8]())
        let start = cursor.position
        while count > 1, elements.size?(start..<start + count) ?? 0 > partSize { count /= 2 }
        let (reply, next) = elements.read(start, count)
        ReplyEncoder(version: cursor.version).encode(reply, into: &bytes)
        guard let end = bytes.firstIndex(of: UInt8(ascii: "\r")),
            let length = Int64(decimal: Array(bytes[1..<end]))
        else { return nil }
        cursor.position = next
        if cursor.hasHeader {
            part.bytes += bytes[(end + 2)...]
            cursor.remaining -= Int(length)
            guard cursor.remaining == 0 || cursor.remaining > 0 && next != 0 else { return nil }
        } else {
            cursor.remaining += Int(length)
            if elements.isCountExact {
                let width = cursor.version == .two && reply.hasPairs ? 2 : 1
                (cursor.position, cursor.remaining) = (0, elements.count * width)
            }
            cursor.hasHeader = cursor.position == 0
            if cursor.hasHeader { part.bytes = [bytes[0]] + Array("\(cursor.remaining)\r\n".utf8) }
        }
        part.next = cursor
        return bytes.count + count * Self.elementOverhead
    }
}

extension Reply {
    fileprivate var hasPairs: Bool {
        if case .map = self { true } else if case .pairs = self { true } else { false }
    }
}
