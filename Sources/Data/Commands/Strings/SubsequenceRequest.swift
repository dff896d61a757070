internal import MartletRESP

/// `LCS`: the longest common subsequence of two values.
///
/// The table takes a bit for each pair of places, and a step for each 64 of them. It is refused
/// past `tableSizeMax`, which bounds memory and time alike: two values of 16 kB are compared. What
/// takes more than a part of a pass is done in parts.
struct SubsequenceRequest: MultiKeyCommand {
    static let spec = CommandSpec(
        "lcs", arity: -3, group: .string, since: "7.0.0",
        flags: [.readonly],
        categories: [.read, .string, .slow],
        keys: [KeySpec(from: 1, last: 1, step: 1, [.readOnly, .access])],
        complexity: "O(N*M) where N and M are the lengths of s1 and s2, respectively",
        summary: "Find longest common substring",
        run: .plan(SubsequenceRequest.init))

    private let left: [UInt8]
    private let right: [UInt8]
    private var wantsLength = false
    private var wantsRanges = false
    private var wantsRangeSizes = false
    private var rangeSizeMin: Int64 = 0
    /// Bytes.
    private static let tableSizeMax = 32 << 20
    /// Steps done in one go: some 0.5 ms.
    private static let stepsAtOnce = 1 << 17

    /// What has been compared so far.
    private var table: SubsequenceTable?

    init(_ arguments: any RequestArguments) throws(CommandFailure) {
        left = arguments.argument(1)
        right = arguments.argument(2)
        var index = 3
        while index < arguments.argumentCount {
            switch arguments.keyword(index) {
            case .idx: wantsRanges = true
            case .len: wantsLength = true
            case .withMatchLen: wantsRangeSizes = true
            case .minMatchLen where index + 1 < arguments.argumentCount:
                index += 1
                rangeSizeMin = max(0, try arguments.requiredInteger(index))
            default: throw .syntax
            }
            index += 1
        }
        if wantsLength, wantsRanges {
            throw CommandFailure(
                "ERR If you want both the length and indexes, please just use IDX.")
        }
    }

    var wrongTypeReply: Reply? { .error("ERR The specified keys must contain string values") }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        if table == nil, replies.isEmpty { return .each([left, right], .get) }
        if table != nil {
            table?.fill(stepsMax: Self.stepsAtOnce)
        } else if let refusal = begin(replies) {
            return .finished(refusal)
        }
        guard let table, table.isFull else { return .later }
        self.table = nil
        return .finished(reply(table))
    }

    /// What is short is done at once.
    private mutating func begin(_ replies: [Reply]) -> Reply? {
        let left = replies[0].bulkBytes
        let right = replies[1].bulkBytes
        // A row has whole words, however short the value is.
        let (size, overflow) = left.count.multipliedReportingOverflow(
            by: (right.count + 63) / 64 * 8)
        guard !overflow, size <= Self.tableSizeMax else {
            return .error(
                """
                ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len
                """)
        }
        var table = SubsequenceTable(left, right, isWalked: !wantsLength)
        if size / 8 <= Self.stepsAtOnce { table.fill(stepsMax: Self.stepsAtOnce) }
        self.table = table
        return nil
    }

    private func reply(_ table: SubsequenceTable) -> Reply {
        let length = Int64(table.length)
        if wantsLength { return .integer(length) }
        var walk = SubsequenceWalk(table)
        walk.run()
        guard wantsRanges else { return .bulk(walk.subsequence) }
        let matches = walk.ranges.filter { $0.left.count >= rangeSizeMin }.map(reply)
        return .map([.bulk("matches"), .array(matches), .bulk("len"), .integer(length)])
    }

    private func reply(_ match: SubsequenceWalk.Match) -> Reply {
        func bounds(_ range: Range<Int>) -> Reply {
            .array([.integer(Int64(range.lowerBound)), .integer(Int64(range.upperBound - 1))])
        }
        var parts = [bounds(match.left), bounds(match.right)]
        if wantsRangeSizes { parts.append(.integer(Int64(match.left.count))) }
        return .array(parts)
    }
}

/// For all beginnings of two values, whether the last byte of the second one makes their longest
/// common subsequence longer (Hyyrö 2004, "Bit-parallel LCS-length computation revisited").
private struct SubsequenceTable: Sendable {
    let left: [UInt8]
    let right: [UInt8]
    private let width: Int
    /// A row of bits for each byte of `left`: 0 where the subsequence becomes longer.
    private var rows: [UInt64] = []
    private let isWalked: Bool
    /// Where in `right` each byte of `left` is.
    private let places: [UInt64]
    private let starts: [Int]
    /// The last row.
    private var row: [UInt64]
    private var done = 0

    /// - Parameter isWalked: whether more is wanted than the length.
    init(_ left: [UInt8], _ right: [UInt8], isWalked: Bool) {
        self.left = left
        self.right = right
        self.isWalked = isWalked
        width = (right.count + 63) / 64
        (places, starts) = Self.places(of: left, in: right, width)
        row = [UInt64](repeating: .max, count: width)
    }

    var isFull: Bool { done == left.count }
    var length: Int { row.reduce(0) { $0 + (~$1).nonzeroBitCount } }

    /// Adds rows, of so many steps together; one at least.
    mutating func fill(stepsMax: Int) {
        let end = min(left.count, done + max(1, stepsMax / max(1, width)))
        if isWalked { rows.reserveCapacity(left.count * width) }
        for byte in left[done..<end] {
            var carry: UInt64 = 0
            // Bits beyond the last byte match nothing, and stay as they are.
            for index in 0..<width {
                let matches = row[index] & places[starts[Int(byte)] + index]
                let (sum, isOver) = row[index].addingReportingOverflow(matches)
                let (total, isOverNow) = sum.addingReportingOverflow(carry)
                carry = isOver || isOverNow ? 1 : 0
                row[index] = total | (row[index] & ~matches)
            }
            if isWalked { rows += row }
        }
        done = end
    }

    /// Where in `right` each byte of `left` is: bits, and where those of a byte begin.
    private static func places(
        of left: [UInt8], in right: [UInt8], _ width: Int
    ) -> (places: [UInt64], starts: [Int]) {
        var starts = [Int](repeating: -1, count: 256)
        var count = 0
        for byte in left where starts[Int(byte)] < 0 {
            starts[Int(byte)] = count
            count += width
        }
        var places = [UInt64](repeating: 0, count: count)
        for (index, byte) in right.enumerated() where starts[Int(byte)] >= 0 {
            places[starts[Int(byte)] + index / 64] |= 1 << UInt64(index % 64)
        }
        return (places, starts)
    }

    /// Whether the first `row` and `column` bytes have more in common than the same without the
    /// last of the column.
    func grows(_ row: Int, _ column: Int) -> Bool {
        rows[(row - 1) * width + (column - 1) / 64] & (1 << UInt64((column - 1) % 64)) == 0
    }
}

/// Goes through the table from its end to find the subsequence that Redis finds, last match first.
private struct SubsequenceWalk {
    struct Match {
        var left: Range<Int>
        var right: Range<Int>
    }

    private let table: SubsequenceTable
    private(set) var subsequence: [UInt8] = []
    private(set) var ranges: [Match] = []
    private var open: Match?

    init(_ table: SubsequenceTable) { self.table = table }

    mutating func run() {
        var row = table.left.count
        var column = table.right.count
        while row > 0, column > 0 {
            if table.left[row - 1] == table.right[column - 1] {
                row -= 1
                column -= 1
                subsequence.append(table.left[row])
                extend(row, column)
            } else {
                if table.grows(row, column) { row -= 1 } else { column -= 1 }
                close()
            }
        }
        close()
        subsequence.reverse()
    }

    /// Matches in a row touch: whatever lies between two of them has closed the range.
    private mutating func extend(_ row: Int, _ column: Int) {
        let match = open ?? Match(left: row..<row + 1, right: column..<column + 1)
        open = Match(
            left: row..<match.left.upperBound, right: column..<match.right.upperBound)
    }

    private mutating func close() {
        if let open { ranges.append(open) }
        open = nil
    }
}
