internal import MartletEssentials
internal import MartletPlacement
public import MartletRESP
public import MartletRecords

/// Estimates of how often keys are read and written, from one or several `HotKeySketch`es.
public struct HotKeys: Sendable, Equatable {
    struct Entry: Sendable, Equatable {
        let key: ObjectKey
        let isWrite: Bool
        /// Requests a second.
        var rate: Double
    }

    /// Of each kind.
    public static let countMax = 256

    /// The greatest rates first.
    private(set) var entries: [Entry] = []

    init(_ all: [Entry]) {
        // Looked up and never iterated.
        var places: [[ObjectKey: Int]] = [[:], [:]]
        for entry in all {
            if let place = places[entry.isWrite ? 1 : 0][entry.key] {
                entries[place].rate += entry.rate
            } else {
                places[entry.isWrite ? 1 : 0][entry.key] = entries.count
                entries.append(entry)
            }
        }
        entries.sort { $0.rate > $1.rate }
        var counts = [0, 0]
        entries.removeAll {
            counts[$0.isWrite ? 1 : 0] += 1
            return counts[$0.isWrite ? 1 : 0] > Self.countMax
        }
    }

    public init(adding parts: [HotKeys]) { self.init(parts.flatMap(\.entries)) }

    /// Reads and writes a second, by key.
    public var rates: [ObjectKey: Double] {
        Dictionary(entries.map { ($0.key, $0.rate) }, uniquingKeysWith: +)
    }

    /// Names and values for a map.
    public func fields(count: Int, isShown: (ObjectKey) -> Bool) -> [Reply] {
        [false, true].flatMap { isWrite -> [Reply] in
            let shown = entries.filter { $0.isWrite == isWrite && isShown($0.key) }
            let maps = shown.prefix(count).map {
                Reply.map([
                    .bulk("key"), .bulk($0.key.bytes), .bulk("db"), .count($0.key.database.index),
                    .bulk("per_second"), .double(($0.rate * 100).rounded() / 100),
                ])
            }
            return [.bulk(isWrite ? "writes" : "reads"), .array(maps)]
        }
    }

    // MARK: Between nodes

    /// Asks a node for the sum of its sketches.
    public static let request = [Array("martlet.hot".utf8)]

    public var response: Reply {
        var out: [UInt8] = []
        for entry in entries {
            entry.key.encode(into: &out)
            out.append(entry.isWrite ? 1 : 0)
            out.appendLittleEndian(entry.rate.bitPattern)
        }
        return .bulk(out)
    }

    /// Nil if it is an error or malformed.
    public init?(response: Reply) {
        guard case .bulk(let bytes) = response else { return nil }
        var (reader, all) = (ByteReader(bytes), [Entry]())
        while !reader.isAtEnd {
            guard let key = try? ObjectKey(from: &reader), let kind = try? reader.readByte(),
                let bits = try? reader.readLittleEndian(UInt64.self),
                case let rate = Double(bitPattern: bits), 0...1e15 ~= rate
            else { return nil }
            all.append(Entry(key: key, isWrite: kind == 1, rate: rate))
        }
        self.init(all)
    }
}
