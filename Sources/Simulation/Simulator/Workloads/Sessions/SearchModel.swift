internal import MartletEssentials
internal import MartletRESP

/// A hash or a document of `Searches`, as a client knows it. Nil fields are absent.
struct IndexedItem: Equatable {
    static let (tags, words) = (["a", "b", "c"], ["red", "green", "grey"])
    /// The bytes of a vector with one dimension, for a hash, and its value.
    static let vectors: [(bytes: String, value: Float)] = ["AAAA", "AAAB", "AAAC"].map {
        ($0, Float(bitPattern: $0.utf8.reversed().reduce(0) { $0 << 8 | UInt32($1) }))
    }

    var tag: String?
    var number: Int?
    var word: String?
    /// An index of `vectors`.
    var vector: Int?
    var exists = false
}

/// A write, and what it does to an `IndexedItem`.
struct ItemWrite {
    enum Effect {
        case tag(String), number(Int), increment(Int), word(String), vector(Int)
        case deletion
        /// It ends the use of its key.
        case expiry
    }

    static let lifeMs: UInt64 = 100

    let key: String
    let effect: Effect
    let call: Call

    init(_ effect: Effect, to key: String, isJSON: Bool, startNs: UInt64) {
        func set(_ field: String, _ value: String, json: String) -> [String] {
            isJSON
                ? ["JSON.MERGE", key, "$", "{\"\(field)\":\(json)}"] : ["HSET", key, field, value]
        }
        let words =
            switch effect {
            case .tag(let tag): set("t", tag, json: "\"\(tag)\"")
            case .number(let number): set("n", "\(number)", json: "\(number)")
            case .increment(let step): ["HINCRBY", key, "n", "\(step)"]
            case .word(let word): set("s", "the " + word, json: "\"the \(word)\"")
            case .vector(let index):
                set(
                    "v", IndexedItem.vectors[index].bytes,
                    json: "[\(IndexedItem.vectors[index].value)]")
            case .deletion: ["DEL", key]
            case .expiry: ["PEXPIRE", key, "\(Self.lifeMs)"]
            }
        (self.key, self.effect, call) = (key, effect, Call(.plain, [words], startNs: startNs))
    }

    /// Whether the result is the same in either order, and when both are concurrent.
    static func commute(_ first: Effect, _ second: Effect) -> Bool {
        if case (.increment, .increment) = (first, second) { return true }
        guard let one = field(of: first), let other = field(of: second) else { return false }
        return one != other
    }

    private static func field(of effect: Effect) -> String? {
        switch effect {
        case .tag: "t"
        case .number, .increment: "n"
        case .word: "s"
        case .vector: "v"
        case .deletion, .expiry: nil
        }
    }

    func apply(to item: inout IndexedItem) {
        item.exists = true
        switch effect {
        case .tag(let tag): item.tag = tag
        case .number(let number): item.number = number
        case .increment(let step): item.number = (item.number ?? 0) + step
        case .word(let word): item.word = word
        case .vector(let index): item.vector = index
        case .deletion, .expiry: item = IndexedItem()
        }
    }
}

/// A query, and its answer by brute force. It shares no code with the server's.
struct ItemQuery {
    private typealias Clause = (text: String, matches: (IndexedItem) -> Bool)

    let limit: Int
    let call: Call
    private let clause: Clause
    private let isNearest: Bool
    /// Whether its results are ordered by their scores, which the model does not compute.
    private let isScored: Bool
    /// Whether it counts and sums the matches for each tag.
    private let isAggregate: Bool

    static func schema(isJSON: Bool) -> [String] {
        let vector = "VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2"
        let fields: [(String, String)] = [
            ("t", "TAG"), ("n", "NUMERIC"), ("s", "TEXT"), ("v", vector),
        ]
        let texts: [String] = fields.map { isJSON ? "$.\($0) AS \($0) \($1)" : "\($0) \($1)" }
        return texts.flatMap { $0.split(separator: " ") }.map { String($0) }
    }

    /// - Parameter likely: what some key is thought to hold, so that narrow queries have results.
    init(
        of index: String, likely: IndexedItem, mayAggregate: Bool, startNs: UInt64,
        _ random: inout SeededRandom
    ) {
        var clause = Self.leaf(likely, &random)
        for _ in 0..<Int.random(in: 0...2, using: &random) {
            let (first, second) = (clause, Self.leaf(likely, &random))
            clause =
                switch Int.random(in: 0..<5, using: &random) {
                case 0:
                    (
                        "(\(first.text) | \(second.text))",
                        { first.matches($0) || second.matches($0) }
                    )
                case 1:
                    (
                        "(\(first.text) -\(second.text))",
                        { first.matches($0) && !second.matches($0) }
                    )
                default:
                    ("(\(first.text) \(second.text))", { first.matches($0) && second.matches($0) })
                }
        }
        if random.oneIn(8) { clause = ("*", { _ in true }) }
        (self.clause, limit, isNearest) = (clause, random.pick([1, 2, 10]), random.oneIn(4))
        isScored = !isNearest && clause.text.contains("@s:") && random.oneIn(2)
        let nearest: [String] = ["PARAMS", "2", "q", IndexedItem.vectors[0].bytes, "SORTBY", "d"]
        let words: [String] =
            isNearest
            ? ["(\(clause.text))=>[KNN \(limit) @v $q AS d]"] + nearest
            : [clause.text] + (isScored ? [] : ["SORTBY", "n"])
        let options = ["RETURN", "2", "t", "n", "LIMIT", "0", "\(limit)", "DIALECT", "2"]
        isAggregate = mayAggregate && !isNearest && random.oneIn(3)
        let steps = "GROUPBY 1 @t REDUCE TOLIST 1 @__key REDUCE COUNT 0 REDUCE SUM 1 @n DIALECT 2"
        let command =
            isAggregate
            ? ["FT.AGGREGATE", index, clause.text] + steps.split(separator: " ").map(String.init)
            : ["FT.SEARCH", index] + words + options
        call = Call(.plain, [command], startNs: startNs)
    }

    private static func leaf(_ likely: IndexedItem, _ random: inout SeededRandom) -> Clause {
        let tag = likely.tag ?? random.pick(IndexedItem.tags)
        let word = likely.word ?? random.pick(IndexedItem.words)
        let least = likely.number ?? Int.random(in: 0..<10, using: &random)
        let range = least...least + random.pick([0, 0, 5])
        return switch Int.random(in: 0..<6, using: &random) {
        case 0, 1: ("@t:{\(tag)}", { $0.tag == tag })
        case 2, 3: ("@n:[\(least) \(range.upperBound)]", { $0.number.map(range.contains) == true })
        case 4: ("@s:\(word)", { $0.word == word })
        default: ("@s:\(word.prefix(3))*", { $0.word?.hasPrefix(word.prefix(3)) == true })
        }
    }

    /// What is wrong with the reply; nil if nothing is.
    ///
    /// - Parameter items: by key, ascending. Nil for a key that may hold anything.
    func defect(of reply: [Reply], _ items: [(key: String, item: IndexedItem?)]) -> String? {
        if isAggregate { return defect(ofGroups: reply, items) }
        let openCount = items.count { $0.item == nil }
        var matches: [(key: String, item: IndexedItem, rank: Int)] = []
        for case (let key, let item?) in items where item.exists && clause.matches(item) {
            guard let rank: Int = isNearest ? item.vector : item.number ?? .max else { continue }
            matches.insert((key, item, rank), at: matches.count { $0.rank <= rank })
        }
        let (least, most) = (matches.count, matches.count + openCount)
        let totals =
            isNearest ? max(0, min(least, limit - openCount))...min(most, limit) : least...most
        guard case .integer(let total) = reply.first, totals.contains(Int(total)) else {
            return "the total should be in \(totals)"
        }
        let results = stride(from: 2, to: reply.count, by: 2).map {
            (key: reply[$0 - 1].summary, fields: reply[$0].strings)
        }
        guard results.count <= limit, Set(results.map(\.key)).count == results.count else {
            return "it has too many results, or one twice"
        }
        // A key that changes may take a place of the page, and even leave it empty.
        let known = results.filter { result in
            !items.contains { $0.key == result.key && $0.item == nil }
        }
        if isScored {
            matches = known.flatMap { result in matches.filter { $0.key == result.key } }
        }
        guard known.count >= min(least, limit - openCount),
            known.map(\.key) == matches.prefix(known.count).map(\.key)
        else { return "the matches are \(matches.map(\.key))" }
        for (result, (key, item, _)) in zip(known, matches) {
            var fields: [String] = item.tag.map { ["t", $0] } ?? []
            if let number = item.number { fields += ["n", "\(number)"] }
            if result.fields.sorted() != fields.sorted() { return "\(key) has \(fields)" }
        }
        return nil
    }

    private func defect(ofGroups reply: [Reply], _ items: [(key: String, item: IndexedItem?)])
        -> String?
    {
        var tags: [String: String] = [:]
        for case .array(let row) in reply.dropFirst() where row.count == 8 {
            let keys = row[3].strings
            guard row[5].summary == "\(keys.count)",
                keys.allSatisfy({ tags.updateValue(row[1].summary, forKey: $0) == nil })
            else { return "a key is counted twice" }
            let members = items.filter { keys.contains($0.key) }
            guard members.allSatisfy({ $0.item != nil }) else { continue }
            let sum = members.reduce(0) { $0 + ($1.item?.number ?? 0) }
            if row[7].summary != "\(sum)" { return "the sum of \(keys) is \(sum)" }
        }
        for case (let key, let item?) in items {
            let tag = item.exists && clause.matches(item) ? item.tag ?? Reply.null.summary : nil
            if tags[key] != tag { return "\(key) belongs in \(tag ?? "no group")" }
        }
        return nil
    }
}
