internal import MartletEssentials
internal import MartletPlacement

/// Some of the ring. Slots stay what they are when partitions are split.
typealias SlotSet = RangeSet<Int>

extension RangeSet<Int> {
    static let slotCount = Partitioning.countMax
    private static let shift = UInt64.bitWidth - slotCount.trailingZeroBitCount

    init(_ positions: ClosedRange<Position>) {
        self.init(Int(positions.lowerBound.slot)..<Int(positions.upperBound.slot) + 1)
    }

    static func positions(of slots: Range<Int>) -> ClosedRange<Position> {
        let end = UInt64(slots.upperBound) &<< shift
        return Position(rawValue: UInt64(slots.lowerBound) << shift)...Position(rawValue: end &- 1)
    }

    var count: Int { ranges.reduce(0) { $0 + $1.count } }

    func contains(_ position: Position) -> Bool { contains(Int(position.slot)) }

    func includes(_ other: SlotSet) -> Bool { other.subtracting(self).isEmpty }

    /// The share of these slots that lies before the position; more than 0.
    func share(before position: Position) -> Double {
        let whole = intersection(SlotSet(0..<Int(position.slot))).count
        let part = Double(position.rawValue % (1 << Self.shift) + 1) / Double(1 << Self.shift)
        return (Double(whole) + part) / Double(count)
    }

    /// On the wire: the number of runs, and for each its distance from the last and its length.
    func encode(into bytes: inout [UInt8]) {
        bytes.appendVarint(UInt64(ranges.count))
        var end = 0
        for run in ranges {
            bytes.appendVarint(UInt64(run.lowerBound - end))
            bytes.appendVarint(UInt64(run.count))
            end = run.upperBound
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        var runs: [Range<Int>] = []
        for _ in 0..<(try reader.readCount(max: Self.slotCount)) {
            let start = (runs.last?.upperBound ?? 0) + (try reader.readInteger(max: Self.slotCount))
            runs.append(start..<start + (try reader.readInteger(max: Self.slotCount - start)))
        }
        self.init(runs)
    }
}

extension ByteReader {
    /// A varint that is small enough to calculate with.
    mutating func readInteger(max: Int = 1 << 48) throws(DecodingError) -> Int {
        guard let value = Int(exactly: try readVarint()), value <= max else {
            throw .invalid("number out of range")
        }
        return value
    }
}

extension Position {
    static let ring = Position(rawValue: 0)...Position(rawValue: .max)
}
