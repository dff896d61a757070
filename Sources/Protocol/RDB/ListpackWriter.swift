internal import MartletEssentials

/// Builds a listpack, the container that `PackedReader` reads.
struct ListpackWriter {
    private var body: [UInt8] = []
    private(set) var count = 0
    private let format: ListpackFormat

    init(_ format: ListpackFormat) { self.format = format }

    mutating func append(_ number: Int64) {
        let start = body.count
        if let small = Int8(exactly: number), small >= 0 {
            body.append(UInt8(small))
        } else if let short = Int16(exactly: number) {
            body.append(0xF1)
            body.appendLittleEndian(UInt16(bitPattern: short))
        } else {
            body.append(0xF4)
            body.appendLittleEndian(UInt64(bitPattern: number))
        }
        finishEntry(from: start)
    }

    mutating func append(_ string: [UInt8]) {
        let start = body.count
        if string.count < 1 << 6 {
            body.append(0x80 | UInt8(string.count))
        } else if string.count < 1 << 12 {
            body.appendBigEndian(0xE000 | UInt16(string.count))
        } else {
            body.append(0xF0)
            body.appendLittleEndian(UInt32(string.count))
        }
        body += string
        finishEntry(from: start)
    }

    func finish() -> [UInt8] {
        var bytes: [UInt8] = []
        // The total includes this header and the end marker.
        bytes.appendLittleEndian(UInt32(body.count + 7))
        bytes.appendLittleEndian(UInt16(clamping: count))
        return bytes + body + [0xFF]
    }

    /// Appends the entry's size in groups of seven bits.
    private mutating func finishEntry(from start: Int) {
        let size = body.count - start
        let width = format.width(ofSize: size)
        for group in (0..<width).reversed() {
            body.append(UInt8(size >> (7 * group) & 0x7F) | (group == width - 1 ? 0 : 0x80))
        }
        count += 1
    }
}
