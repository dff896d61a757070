/// A pattern as in `KEYS` and `SCAN`: `*`, `?`, `[a-z]`, `[^a]`, and `\` before what is meant
/// literally.
///
/// Matches as Redis' `stringmatchlen` does, but without recursion: only the last star met can still
/// take more. If it has to do so too often, all positions in the pattern are followed at once, so a
/// byte of text costs at most a step for each 64 of them.
public struct Glob: Sendable, Equatable {
    private enum Part: Sendable, Equatable {
        case star
        case any
        case byte(UInt8)
        /// An index into `sets`.
        case oneOf(Int)
    }

    /// The bytes that stand for one place: 256 bits.
    private struct ByteSet: Sendable, Equatable {
        private var bits = SIMD4<UInt64>()

        mutating func insert(_ byte: UInt8) { bits[Int(byte >> 6)] |= 1 << UInt64(byte & 63) }

        mutating func invert() { bits = ~bits }

        func contains(_ byte: UInt8) -> Bool {
            bits[Int(byte >> 6)] >> UInt64(byte & 63) & 1 == 1
        }
    }

    /// Of a pattern with a star.
    private static let partsMax = 1024

    public let pattern: [UInt8]
    private let parts: [Part]
    private let sets: [ByteSet]

    public init(_ pattern: [UInt8]) {
        self.pattern = pattern
        var parts: [Part] = []
        var sets: [ByteSet] = []
        var place = 0
        while place < pattern.count {
            let byte = pattern[place]
            place += 1
            switch byte {
            case UInt8(ascii: "*"): if parts.last != .star { parts.append(.star) }
            case UInt8(ascii: "?"): parts.append(.any)
            case UInt8(ascii: "["):
                parts.append(.oneOf(sets.count))
                sets.append(Self.readSet(pattern, &place))
            case UInt8(ascii: "\\") where place < pattern.count:
                parts.append(.byte(pattern[place]))
                place += 1
            default: parts.append(.byte(byte))
            }
        }
        (self.parts, self.sets) = (parts, sets)
    }

    public init(_ pattern: String) { self.init(Array(pattern.utf8)) }

    /// Whether everything matches.
    public var matchesAll: Bool { parts == [.star] }

    /// Whether it matches every extension of what it matches.
    public var endsWithStar: Bool { parts.last == .star }

    /// The pattern that matches all keys with this prefix.
    public static func pattern(forPrefix prefix: [UInt8]) -> [UInt8] {
        prefix.flatMap { #"*?[\"#.utf8.contains($0) ? [UInt8(ascii: "\\"), $0] : [$0] }
            + [UInt8(ascii: "*")]
    }

    /// Whether all that matches must contain some given byte.
    public var hasLiteral: Bool { parts.contains { if case .byte = $0 { true } else { false } } }

    /// Whether it is short enough to be compared with any number of keys.
    public var isBounded: Bool { parts.count <= Self.partsMax || !parts.contains(.star) }

    public static let tooLong = CommandFailure(
        "ERR a pattern with '*' can be at most \(partsMax) characters long")

    public func matches(_ text: [UInt8]) -> Bool {
        var place = 0
        var index = 0
        /// Behind the last star met, and the first byte that it has not taken.
        var retry: (place: Int, index: Int)?
        var retriedMax = 4 * text.count + 256 * (sets.count + 16)
        while index < text.count {
            if place < parts.count, parts[place] == .star {
                place += 1
                if place == parts.count { return true }
                retry = (place, index)
            } else if place < parts.count, isMatch(parts[place], text[index]) {
                place += 1
                index += 1
            } else if let star = retry {
                retriedMax -= index - star.index
                guard retriedMax > 0 else { return matchesInParallel(text) }
                place = star.place
                index = star.index + 1
                retry = (star.place, index)
            } else {
                return false
            }
        }
        return place == parts.count || place == parts.count - 1 && parts[place] == .star
    }

    /// Shift-And (Baeza-Yates and Gonnet 1992): bit n says that n parts other than stars have
    /// matched.
    private func matchesInParallel(_ text: [UInt8]) -> Bool {
        let width = parts.count / 64 + 1
        var states = [UInt64](repeating: 0, count: width)
        // The states that a star keeps, those that any byte leads to, and those of each byte.
        var (kept, anyByte, byByte) = (states, states, [UInt64](repeating: 0, count: 256 * width))
        var last = 0
        for part in parts {
            if part != .star { last += 1 }
            let (word, bit) = (last / 64, UInt64(1) << UInt64(last % 64))
            switch part {
            case .star: kept[word] |= bit
            case .any: anyByte[word] |= bit
            case .byte(let byte): byByte[Int(byte) * width + word] |= bit
            case .oneOf:
                for byte in 0..<256 where isMatch(part, UInt8(byte)) {
                    byByte[byte * width + word] |= bit
                }
            }
        }
        states[0] = 1
        for byte in text {
            var carry: UInt64 = 0
            for word in 0..<width {
                let state = states[word]
                states[word] =
                    (state << 1 | carry) & (anyByte[word] | byByte[Int(byte) * width + word])
                    | state & kept[word]
                carry = state >> 63
            }
        }
        return states[last / 64] >> UInt64(last % 64) & 1 == 1
    }

    /// Whether some text that begins with `prefix` may match.
    public func mayMatch(prefix: ArraySlice<UInt8>) -> Bool {
        let head = parts.prefix { $0 != .star }
        return (head.count < parts.count || prefix.count <= head.count)
            && zip(head, prefix).allSatisfy { isMatch($0, $1) }
    }

    private func isMatch(_ part: Part, _ byte: UInt8) -> Bool {
        switch part {
        case .star: false
        case .any: true
        case .byte(let wanted): wanted == byte
        case .oneOf(let index): sets[index].contains(byte)
        }
    }

    /// Reads a class from behind its bracket on. One that is not closed ends with the pattern.
    private static func readSet(_ pattern: [UInt8], _ place: inout Int) -> ByteSet {
        var set = ByteSet()
        let isNegated = place < pattern.count && pattern[place] == UInt8(ascii: "^")
        if isNegated { place += 1 }
        while place < pattern.count, pattern[place] != UInt8(ascii: "]") {
            let left = pattern.count - place
            if pattern[place] == UInt8(ascii: "\\"), left >= 2 {
                set.insert(pattern[place + 1])
                place += 2
            } else if left >= 3, pattern[place + 1] == UInt8(ascii: "-") {
                let (one, other) = (pattern[place], pattern[place + 2])
                for byte in min(one, other)...max(one, other) { set.insert(byte) }
                place += 3
            } else {
                set.insert(pattern[place])
                place += 1
            }
        }
        place = min(place + 1, pattern.count)
        if isNegated { set.invert() }
        return set
    }
}

extension Glob {
    /// What every match begins with.
    public var literalPrefix: [UInt8] { Array(pattern.prefix { !"*?[\\".utf8.contains($0) }) }
}
