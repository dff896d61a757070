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

    /// Read at once at first, when nobody knows how large they are.
    private static let sourcesAtFirst = 4
    private static let sourcesAtOnceMax = 1024
    /// Of what is read at once, if those that come are like those before.
    private static let bytesAtOnceMax = 4 << 20

    private let combining: Operator
    private let destination: [UInt8]
    private let sources: [[UInt8]]
    /// Of the sources, those that were asked for.
    private var asked = 0
    /// What the sources read so far have come to; nil before the first.
    private var result: [UInt8]?
    /// The union of the sources after the first; for `ONE`, the bits that several sources have.
    private var others: [UInt8] = []
    private var largest = 1
    /// Bytes of the result, once it is on its way.
    private var size: Int?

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
        sources =
            first + Self.withoutRepetitions(arguments.arguments(from: 3 + first.count), combining)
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

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        if let size { return .finished(.integer(Int64(size))) }
        for reply in replies { combine(reply.bulkBytes) }
        if asked < sources.count {
            let count =
                asked == 0
                ? Self.sourcesAtFirst : min(Self.sourcesAtOnceMax, Self.bytesAtOnceMax / largest)
            let next = sources[asked..<min(asked + max(1, count), sources.count)]
            asked = next.endIndex
            return .each(Array(next), .get)
        }
        let bytes = takeResult()
        size = bytes.count
        return .each([destination], bytes.isEmpty ? Operation("DEL") : .set(bytes))
    }

    /// Takes in one more source. What is shorter counts as if it went on with zeros.
    private mutating func combine(_ value: [UInt8]) {
        largest = max(largest, value.count)
        guard var bytes = result else {
            result = combining == .not ? value.map { ~$0 } : value
            return
        }
        result = nil
        bytes.pad(to: value.count)
        // So that the compiler sees that neither ends before.
        let shared = min(bytes.count, value.count)
        switch combining {
        case .and:
            for index in 0..<shared { bytes[index] &= value[index] }
            for index in shared..<bytes.count { bytes[index] = 0 }
        case .or: for index in 0..<shared { bytes[index] |= value[index] }
        case .xor, .not: for index in 0..<shared { bytes[index] ^= value[index] }
        case .one:
            others.pad(to: shared)
            for index in 0..<shared {
                others[index] |= bytes[index] & value[index]
                bytes[index] |= value[index]
            }
        case .diff, .diff1, .andOr:
            others.pad(to: shared)
            for index in 0..<shared { others[index] |= value[index] }
        }
        result = bytes
    }

    private mutating func takeResult() -> [UInt8] {
        var (bytes, mask) = (result ?? [], others)
        (result, others) = (nil, [])
        guard combining.comparesFirst || combining == .one else { return bytes }
        mask.pad(to: bytes.count)
        let invertsFirst: UInt8 = combining == .diff1 ? .max : 0
        let invertsMask: UInt8 = combining == .diff || combining == .one ? .max : 0
        for index in bytes.indices {
            bytes[index] = (bytes[index] ^ invertsFirst) & (mask[index] ^ invertsMask)
        }
        return bytes
    }
}

extension Reply {
    /// A missing value counts as an empty one.
    var bulkBytes: [UInt8] {
        if case .bulk(let bytes) = self { bytes } else { [] }
    }
}
