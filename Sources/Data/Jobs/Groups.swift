internal import MartletEssentials
internal import MartletRESP

/// Totals by name, such as a key prefix or a type.
///
/// If there are too many names, all are cut to the greatest length at which they fit. Every total
/// stays exact, and the result does not depend on the order in which parts are added.
struct Groups: Sendable, Equatable {
    struct Group: Sendable, Equatable {
        var name: [UInt8]
        var totals: Totals
    }

    static let countMax = 4096
    static let nameSizeMax = 128

    /// Ascending by name, without repetition.
    private(set) var all: [Group] = []
    /// The length that names are cut to.
    private(set) var nameSize = Self.nameSizeMax

    init() {}

    init(_ totals: [[UInt8]: Totals]) {
        all = totals.sorted { $0.key.lexicographicallyPrecedes($1.key) }.map(Group.init)
        fit()
    }

    /// The key up to its `depth`-th delimiter, or its last if it has fewer. Empty without any.
    static func prefix(of key: [UInt8], delimiter: UInt8, depth: Int) -> [UInt8] {
        var (end, left) = (0, depth)
        for index in key.indices where key[index] == delimiter {
            (end, left) = (index + 1, left - 1)
            if left == 0 { break }
        }
        return Array(key.prefix(min(end, nameSizeMax)))
    }

    mutating func add(_ other: Groups) {
        // Two sorted runs are merged in linear time.
        all = (all + other.all).sorted { $0.name.lexicographicallyPrecedes($1.name) }
        nameSize = min(nameSize, other.nameSize)
        fit()
    }

    private mutating func fit() {
        // Two neighbours stay apart as long as names are longer than what they have in common.
        let common = zip(all, all.dropFirst()).filter { $0.name != $1.name }
            .map { zip($0.name, $1.name).prefix(while: ==).count }
        if common.count >= Self.countMax {
            nameSize = min(nameSize, common.sorted()[Self.countMax - 1])
        }
        var merged: [Group] = []
        for var group in all {
            if group.name.count > nameSize { group.name = Array(group.name.prefix(nameSize)) }
            if merged.last?.name == group.name {
                merged[merged.count - 1].totals.add(group.totals)
            } else {
                merged.append(group)
            }
        }
        all = merged
    }

    /// A map for each group, the largest first.
    func reply(naming field: String) -> Reply {
        .array(
            all.sorted { $0.totals.bytes > $1.totals.bytes }
                .map { .map([.bulk(field), .bulk($0.name)] + $0.totals.fields) })
    }

    func encode(into out: inout [UInt8]) {
        out.append(UInt8(nameSize))
        out.appendVarint(UInt64(all.count))
        for group in all {
            out.appendSized(group.name)
            group.totals.encode(into: &out)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        nameSize = Int(try reader.readByte())
        for _ in 0..<(try reader.readCount(max: Self.countMax)) {
            let name = try reader.readSized(max: Self.nameSizeMax)
            all.append(Group(name: name, totals: try Totals(from: &reader)))
        }
    }
}
