internal import MartletCommands
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// A job's result for some positions. Its size is bounded, and parts add up in any order.
struct Aggregate: Sendable, Equatable {
    /// A key among those with the greatest measurements.
    struct Ranked: Sendable, Equatable {
        let key: ObjectKey
        let type: String
        let value: Double

        func precedes(_ other: Ranked) -> Bool {
            if value != other.value { return value > other.value }
            if key.bytes == other.key.bytes { return key.database < other.key.database }
            return key.bytes.lexicographicallyPrecedes(other.key.bytes)
        }
    }

    /// Of the names in `top`, which ends early if they are very long.
    private static let topBytesMax = 1 << 20

    private(set) var totals = Totals()
    private(set) var types = Groups()
    private(set) var prefixes = Groups()
    private(set) var top: [Ranked] = []

    init() {}

    init(_ rows: some Sequence<JobPage.Row>, _ spec: JobSpec) {
        // Looked up, and sorted before they are iterated.
        var byType: [String: Totals] = [:]
        var byPrefix: [[UInt8]: Totals] = [:]
        var threshold = -Double.infinity
        for row in rows {
            let measurement = spec.measurement(of: row.facts)
            let one = Totals(size: row.facts.size, measurement: measurement)
            totals.add(one)
            byType[row.facts.type, default: Totals()].add(one)
            if let delimiter = spec.delimiter {
                let name = Groups.prefix(of: row.key.bytes, delimiter: delimiter, depth: spec.depth)
                byPrefix[name, default: Totals()].add(one)
            }
            guard spec.top > 0, let measurement, measurement >= threshold else { continue }
            top.append(Ranked(key: row.key, type: row.facts.type, value: measurement))
            guard top.count >= 2 * spec.top + 64 else { continue }
            rank(spec.top)
            threshold = top.last?.value ?? threshold
        }
        rank(spec.top)
        let named = byType.sorted { $0.key < $1.key }.map { (Array($0.key.utf8), $0.value) }
        (types, prefixes) = (Groups(Dictionary(uniqueKeysWithValues: named)), Groups(byPrefix))
    }

    mutating func add(_ other: Aggregate, _ spec: JobSpec) {
        totals.add(other.totals)
        types.add(other.types)
        prefixes.add(other.prefixes)
        top += other.top
        rank(spec.top)
    }

    /// The entry that passes the bound on bytes stays, so that none after it can take its place.
    private mutating func rank(_ count: Int) {
        var bytes = 0
        top = top.sorted { $0.precedes($1) }.prefix(count).prefix { entry in
            defer { bytes += entry.key.bytes.count }
            return bytes <= Self.topBytesMax
        }.map(\.self)
    }

    /// Names and values for a map.
    func fields(_ spec: JobSpec) -> [Reply] {
        var fields = totals.fields + [.bulk("types"), types.reply(naming: "type")]
        if spec.top > 0 {
            let entries = top.map {
                Reply.map([
                    .bulk("key"), .bulk($0.key.bytes), .bulk("db"), .count($0.key.database.index),
                    .bulk("type"), .bulk($0.type), .bulk("value"), .number($0.value),
                ])
            }
            fields += [.bulk("top"), .array(entries)]
        }
        guard spec.delimiter != nil else { return fields }
        return fields + [
            .bulk("groups"), prefixes.reply(naming: "prefix"),
            .bulk("prefix_bytes_max"), .count(prefixes.nameSize),
        ]
    }

    func encode(into out: inout [UInt8]) {
        totals.encode(into: &out)
        types.encode(into: &out)
        prefixes.encode(into: &out)
        out.appendVarint(UInt64(top.count))
        for entry in top {
            entry.key.encode(into: &out)
            out.appendSized(entry.type)
            out.appendLittleEndian(entry.value.bitPattern)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        totals = try Totals(from: &reader)
        (types, prefixes) = (try Groups(from: &reader), try Groups(from: &reader))
        for _ in 0..<(try reader.readCount(max: JobSpec.topMax)) {
            top.append(
                Ranked(
                    key: try ObjectKey(from: &reader), type: try reader.readSizedString(max: 32),
                    value: Double(bitPattern: try reader.readLittleEndian())))
        }
    }
}
