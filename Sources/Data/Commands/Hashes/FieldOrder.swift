internal import MartletRESP

/// Redis 8.4 also takes a command's options after its `FIELDS` block. They are moved in front of
/// it before the command is parsed, so a forwarded command has the order that all releases know.
struct FieldOrder: Sendable {
    static let ofExpire = FieldOrder(start: 3, width: 1, options: [.nx, .xx, .gt, .lt])
    static let ofGet = FieldOrder(start: 2, width: 1, options: expiries + [.persist])
    static let ofSet = FieldOrder(
        start: 2, width: 2, options: expiries + [.keepTTL, .nx, .xx, "fnx", "fxx"])

    private static let expiries: [Keyword] = [.ex, .px, .exAt, .pxAt]

    /// The index of the first option.
    let start: Int
    /// The number of arguments per field.
    let width: Int
    let options: [Keyword]

    /// Leaves the arguments as they are unless an option follows the fields, so that the parser
    /// reports a wrong count.
    func canonical(_ words: [[UInt8]]) -> [[UInt8]] {
        let arguments = ArgumentList(words)
        func fieldsKeyword(from first: Int) -> Int? {
            words.indices.dropFirst(first).first { arguments.keyword($0) == "fields" }
        }
        guard let block = fieldsKeyword(from: start), block + 1 < words.count,
            let count = arguments.integer(block + 1), count > 0, count < words.count
        else { return words }
        let end = block + 2 + Int(count) * width
        guard end < words.count, options.contains(arguments.keyword(end)),
            fieldsKeyword(from: end) == nil
        else { return words }
        return Array(words[..<block]) + words[end...] + words[block..<end]
    }
}

extension CommandTable {
    /// The command with its options in the order that Redis 7.4 requires.
    public static func canonical(_ words: [[UInt8]]) -> [[UInt8]] {
        CommandUse(in: ArgumentList(words))?.spec.fieldOrder?.canonical(words) ?? words
    }
}
