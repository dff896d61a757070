import MartletRDB

/// Small `DUMP` payloads of very large values.
enum PackedPayload {
    /// What one LZF reference repeats.
    private static let runSize = 264

    /// A list of about `count` digits in each of `nodes` listpacks.
    static func digits(_ count: Int, nodes: Int = 1) -> [UInt8] {
        let node = [2] + listpack(head: [], digits: count)
        return seal([18] + length(nodes) + repeatElement(node, count: nodes).joined())
    }

    /// A list of `count` strings of about `size` bytes.
    static func strings(_ count: Int, size: Int) -> [UInt8] {
        let string = compressed(head: [], unit: [97], runs: size / runSize, tail: 97)
        return seal([1] + length(count) + repeatElement(string, count: count).joined())
    }

    /// The beginning of a stream whose entry has `count` fields.
    static func stream(fields count: Int) -> [UInt8] {
        let head: [UInt8] = [1, 1, 0, 1, 0xF3] + littleEndian(count, size: 4) + [5]
        return seal([15, 1, 16] + littleEndian(1, size: 16) + listpack(head: head, digits: count))
    }

    private static func listpack(head: [UInt8], digits count: Int) -> [UInt8] {
        let runs = 2 * count / runSize
        let header = littleEndian(9 + head.count + runs * runSize, size: 4) + [255, 255]
        return compressed(head: header + head, unit: [1, 1], runs: runs, tail: 255)
    }

    private static func compressed(head: [UInt8], unit: [UInt8], runs: Int, tail: UInt8) -> [UInt8]
    {
        let literal = head + unit
        var bytes = [UInt8(literal.count - 1)] + literal
        for _ in 0..<runs { bytes += [0xE0, 255, UInt8(unit.count - 1)] }
        bytes += [0, tail]
        let size = literal.count + runs * runSize + 1
        return [0xC3] + length(bytes.count) + length(size) + bytes
    }

    private static func seal(_ body: [UInt8]) -> [UInt8] {
        let bytes = body + [10, 0]
        return bytes + littleEndian(CRC64.checksum(bytes, in: bytes.indices), size: 8)
    }

    private static func length(_ count: Int) -> [UInt8] {
        [0x80] + littleEndian(count, size: 4).reversed()
    }

    private static func littleEndian(_ number: some BinaryInteger, size: Int) -> [UInt8] {
        (0..<size).map { UInt8(truncatingIfNeeded: number >> (8 * $0)) }
    }
}
