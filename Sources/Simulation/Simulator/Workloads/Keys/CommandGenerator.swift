internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// Fills the templates of a `CommandMix`. The checkers identify a write by its unique value.
struct CommandGenerator {
    static let ttlMsMax = 300
    private static let recentMax = 4

    private var random: SeededRandom
    private let valueSizeMax: Int
    private var serial = 0
    /// Each key's latest page. Never iterated.
    private var pages: [[UInt8]: Int] = [:]
    /// Each key's latest elements or contexts, and payloads under the empty key. Never iterated.
    private var recent: [[UInt8]: [[UInt8]]] = [:]

    init(_ options: ClusterOptions, _ random: inout SeededRandom) {
        self.random = SeededRandom(seed: random.next())
        valueSizeMax = min(options.valueSizeMax, 4096)
    }

    mutating func draw(_ mix: CommandMix, on key: [UInt8], and other: [UInt8] = []) -> [[UInt8]] {
        random.pick(mix.templates).map { word in
            switch word {
            case "K": key
            case "L": other
            case "#": unique()
            case "##": valueOfAnySize()
            // Sums of different increments differ, and are exact as floating-point numbers.
            case "%": number(in: 1...1 << 40)
            case "?": number(in: 0...24)
            case "T": number(in: 1...Self.ttlMsMax)
            case "@": newPage(of: key)
            case "+": remember(unique(), for: key)
            case "-": recall(key) ?? unique()
            case "C": random.oneIn(12) ? [] : recall(key) ?? []
            case "P": recall([]) ?? []
            default: Array(word.utf8)
            }
        }
    }

    /// Keeps the causal context or the payload of a reply.
    mutating func note(_ reply: Reply, to words: [[UInt8]]) {
        switch (String(decoding: words[0], as: UTF8.self), reply) {
        case ("DGET", .array(let parts)):
            if case .bulk(let context) = parts.first { remember(context, for: words[1]) }
        case ("DPUT", .bulk(let context)), ("DDEL", .bulk(let context)):
            remember(context, for: words[1])
        case ("DUMP", .bulk(let payload)): remember(payload, for: [])
        default: break
        }
    }

    @discardableResult
    private mutating func remember(_ bytes: [UInt8], for key: [UInt8]) -> [UInt8] {
        recent[key] = recent[key, default: []].suffix(Self.recentMax - 1) + [bytes]
        return bytes
    }

    private mutating func recall(_ key: [UInt8]) -> [UInt8]? {
        recent[key]?.randomElement(using: &random)
    }

    private mutating func number(in range: ClosedRange<Int>) -> [UInt8] {
        Array("\(Int.random(in: range, using: &random))".utf8)
    }

    /// Beyond the size of a plain string.
    private mutating func newPage(of key: [UInt8]) -> [UInt8] {
        pages[key, default: 8] += 1
        return Array("\(pages[key, default: 0] * SparseString.pageSize)".utf8)
    }

    /// No value is a prefix of another.
    private mutating func unique() -> [UInt8] {
        serial += 1
        return Array("v\(serial).".utf8)
    }

    /// Mostly short; sometimes empty, long or too long.
    private mutating func valueOfAnySize() -> [UInt8] {
        let value = unique()
        guard random.oneIn(5) else { return value }
        let size = random.pick([0, 20, 70, 200, valueSizeMax, valueSizeMax + 1])
        return Array((value + repeatElement(UInt8(ascii: "="), count: size)).prefix(size))
    }
}
