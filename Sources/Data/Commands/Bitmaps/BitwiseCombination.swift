internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// `BITOP`: reads the sources, combines them bit by bit, writes the destination.
///
/// Sources are read a few at a time: hundreds of large values need not be in memory together, nor
/// be combined while all others wait.
struct BitwiseCombination: MultiKeyCommand {
    enum Operator: Sendable {
        case and, or, xor, not
        /// The bits that exactly one source has.
        case one
        /// These compare the first source with the union of the others: the bits of only the first,
        /// of only the others, and of both.
        case diff, diff1, andOr

        var comparesFirst: Bool { self == .diff || self == .diff1 || self == .andOr }
    }

    /// What the sources so far have come to in one page.
    private struct Page: Sendable {
        var result: [UInt8] = []
        /// The union of the sources after the first; for `ONE`, the bits that several sources have.
        var others: [UInt8] = []
    }

    private static let invertedZerosMax = 64 << 20

    private let combining: Operator
    private let destination: [UInt8]
    private var sources: ValueReader
    /// By index. Those that no source has stored are zeros.
    private var pages: [Int: Page] = [:]
    /// Of the longest source; nil before the first.
    private var count: Int?
    private var isWriting = false

    init(_ arguments: any RequestArguments) throws(CommandFailure) {
        switch arguments.keyword(1) {
        case .and: combining = .and
        case .or: combining = .or
        case .xor: combining = .xor
        case .not: combining = .not
        case "one": combining = .one
        case "diff": combining = .diff
        case "diff1": combining = .diff1
        case "andor": combining = .andOr
        default: throw .syntax
        }
        if combining.comparesFirst, arguments.argumentCount < 5 {
            let name = String(decoding: arguments.argument(1), as: UTF8.self).uppercased()
            throw CommandFailure("ERR BITOP \(name) must be called with at least two source keys.")
        }
        if combining == .not, arguments.argumentCount != 4 {
            throw CommandFailure("ERR BITOP NOT must be called with a single source key.")
        }
        destination = arguments.argument(2)
        let first = combining.comparesFirst ? [arguments.argument(3)] : []
        sources = ValueReader(
            first + Self.withoutRepetitions(arguments.arguments(from: 3 + first.count), combining))
    }

    /// A repeated source changes nothing, except that `XOR` cancels pairs and `ONE` any repetition.
    private static func withoutRepetitions(_ keys: [[UInt8]], _ combining: Operator) -> [[UInt8]] {
        var counts = Dictionary(keys.map { ($0, 1) }, uniquingKeysWith: +)
        return keys.flatMap { key -> [[UInt8]] in
            guard let count = counts.removeValue(forKey: key) else { return [] }
            let cancels =
                combining == .xor && count.isMultiple(of: 2) || combining == .one && count > 1
            return cancels ? [key, key] : [key]
        }
    }

    /// A page takes about as long as an element. A payload's zeros count in full.
    func elementCount(given replies: [Reply]) -> Int {
        guard !isWriting else { return 0 }
        let sizes = replies.lazy.compactMap(ValueTransfer.Snapshot.init).map(\.expandedSize)
        return sizes.reduce(count ?? 0, +) / SparseString.pageSize
    }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        guard !isWriting else { return .finished(.integer(Int64(count ?? 0))) }
        do throws(CommandFailure) {
            for reply in replies {
                guard let string = (try sources.value(in: reply) ?? .string([])).sparse else {
                    throw .wrongType
                }
                try combine(string)
            }
        } catch {
            return .finished(.error(error.text))
        }
        if let step = sources.next() { return step }
        isWriting = true
        return .each([destination], count == 0 ? Operation("DEL") : .store(takeResult()))
    }

    /// Takes in one more source. What is shorter counts as if it went on with zeros.
    private mutating func combine(_ source: SparseString) throws(CommandFailure) {
        let isFirst = count == nil
        count = max(count ?? 0, source.count)
        let added =
            combining == .not
            ? source.count / SparseString.pageSize : source.pages.count { pages[$0.index] == nil }
        guard (pages.count + added) * SparseString.pageSize <= Object.payloadSizeMax else {
            throw CommandFailure(
                "ERR the result exceeds maximum allowed size (\(Object.payloadSizeMax) bytes)")
        }
        // It alone makes pages of which no source has any, and each is copied several times.
        if combining == .not,
            (added - source.pages.count) * SparseString.pageSize > Self.invertedZerosMax
        {
            throw CommandFailure(
                "ERR the result exceeds maximum allowed size: BITOP NOT inverts at most "
                    + "\(Self.invertedZerosMax) bytes of pages of zeros")
        }
        var earlier = combining == .and ? exchange(&pages, with: [:]) : [:]
        for new in source.pages {
            guard !isFirst else {
                pages[new.index] = Page(result: new.bytes)
                continue
            }
            var page =
                pages.removeValue(forKey: new.index) ?? earlier.removeValue(forKey: new.index)
                ?? Page()
            var value = new.bytes
            let size = max(value.count, page.result.count)
            value.pad(to: size)
            page.result.pad(to: size)
            switch combining {
            case .and: page.result.combine(value, &)
            case .or: page.result.combine(value, |)
            case .xor, .not: page.result.combine(value, ^)
            case .one:
                value.combine(page.result, &)
                page.others.combine(value, |)
                page.result.combine(new.bytes, |)
            case .diff, .diff1, .andOr: page.others.combine(value, |)
            }
            pages[new.index] = page
        }
    }

    private mutating func takeResult() -> Value {
        let (count, size) = (count ?? 0, SparseString.pageSize)
        let last = (count - 1) / size
        var result = SparseString()
        let stored: [Int] = pages.sorted { $0.key < $1.key }.map(\.key).filter { $0 < last }
        for index in combining == .not ? Array(0...last) : stored + [last] {
            var page = pages.removeValue(forKey: index) ?? Page()
            page.result.pad(to: min(size, count - index * size))
            page.others.pad(to: page.result.count)
            switch combining {
            case .and, .or, .xor: break
            case .not: page.result.combine(page.others) { byte, _ in ~byte }
            case .one, .diff: page.result.combine(page.others) { $0 & ~$1 }
            case .diff1: page.result.combine(page.others) { ~$0 & $1 }
            case .andOr: page.result.combine(page.others, &)
            }
            result.append(page.result[...], at: index * size)
        }
        return Value(result)
    }
}

extension [UInt8] {
    /// Grows to the size of `other` first.
    @inline(__always)
    fileprivate mutating func combine(_ other: [UInt8], _ operation: (UInt8, UInt8) -> UInt8) {
        pad(to: other.count)
        // So that the compiler sees that neither ends before.
        for index in 0..<Swift.min(count, other.count) {
            self[index] = operation(self[index], other[index])
        }
    }
}

extension Reply {
    /// A missing value counts as an empty one.
    var bulkBytes: [UInt8] {
        if case .bulk(let bytes) = self { bytes } else { [] }
    }
}
