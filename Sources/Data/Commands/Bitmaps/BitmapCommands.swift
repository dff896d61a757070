internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// Strings as arrays of bits. Bit 0 is the most significant bit of the first byte.
enum BitmapCommands {
    static let all: [CommandSpec] = [
        CommandSpec(
            "getbit", arity: 3, group: .bitmap, since: "2.2.0",
            flags: [.readonly, .fast],
            categories: [.read, .bitmap, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            complexity: "O(1)",
            summary: "Returns the bit value at offset in the string value stored at key",
            run: .key(getBit)),
        CommandSpec(
            "setbit", arity: 4, group: .bitmap, since: "2.2.0",
            flags: [.write, .denyoom],
            categories: [.write, .bitmap, .slow],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .update])],
            complexity: "O(1)",
            summary: "Sets or clears the bit at offset in the string value stored at key",
            run: .key(setBit)),
        CommandSpec(
            "bitcount", arity: -2, group: .bitmap, since: "2.6.0",
            flags: [.readonly],
            categories: [.read, .bitmap, .slow],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            complexity: "O(N)",
            summary: "Count set bits in a string",
            run: .key(bitCount)),
        CommandSpec(
            "bitpos", arity: -3, group: .bitmap, since: "2.8.7",
            flags: [.readonly],
            categories: [.read, .bitmap, .slow],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            complexity: "O(N)",
            summary: "Find first bit set or clear in a string",
            run: .key(bitPosition)),
        CommandSpec(
            "bitfield", arity: -2, group: .bitmap, since: "3.2.0",
            flags: [.write, .denyoom],
            categories: [.write, .bitmap, .slow],
            keys: [
                KeySpec(
                    from: 1, last: 0, step: 1, [.readWrite, .access, .update, .variable],
                    notes: "This command allows both access and modification of the key",
                    conditional: KeySpec.ConditionalAccess(
                        options: [.set, .incrBy], from: 2, present: [.readWrite, .access, .update],
                        absent: [.readOnly, .access]))
            ],
            complexity: "O(1) for each subcommand specified",
            summary: "Perform arbitrary bitfield integer operations on strings",
            run: .key(bitField)),
        CommandSpec(
            "bitfield_ro", arity: -2, group: .bitmap, since: "6.0.0",
            flags: [.readonly, .fast],
            categories: [.read, .bitmap, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            complexity: "O(1) for each subcommand specified",
            summary: """
                Perform arbitrary bitfield integer operations on strings. Read-only variant of \
                BITFIELD
                """,
            run: .key(bitFieldReadOnly)),
        CommandSpec(
            "bitop", arity: -4, group: .bitmap, since: "2.6.0",
            flags: [.write, .denyoom],
            categories: [.write, .bitmap, .slow],
            keys: [
                KeySpec(from: 2, last: 0, step: 1, [.overwrite, .update]),
                KeySpec(from: 3, last: -1, step: 1, [.readOnly, .access]),
            ],
            complexity: "O(N)",
            summary: "Perform bitwise operations between strings",
            run: .plan(BitwiseCombination.init)),
    ]

    // MARK: Single bits

    private static func getBit(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let offset = try bitOffset(arguments.argument(2))
        return KeyOperation(.read, workload: .constant) { input throws(CommandFailure) in
            // The largest offset in Redis' longest string.
            guard offset <= UInt32.max else { throw CommandFailure.invalidBitOffset }
            return Outcome(.integer(try input.stringRanges()?.hasBit(Int(offset)) == true ? 1 : 0))
        }
    }

    private static func setBit(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let offset = try bitOffset(arguments.argument(2))
        let isOn = bitValue(arguments.integer(3))
        return KeyOperation(
            .readModifyWrite, workload: .writes(1, at: offset >> 3), traits: .mayBeRedundant
        ) {
            input throws(CommandFailure) in
            try check(offset, input)
            guard let isOn else {
                throw CommandFailure("ERR bit is not an integer or out of range")
            }
            return try writeBit(Int(offset), isOn, input)
        }
    }

    private static func writeBit(_ offset: Int, _ isOn: Bool, _ input: EvaluationInput)
        throws(CommandFailure) -> Outcome
    {
        var draft = try StringDraft(input)
        let (index, mask) = (offset >> 3, UInt8(0x80) >> UInt8(offset & 7))
        let old = draft.bytes(in: index..<index + 1)[0]
        let new = isOn ? old | mask : old & ~mask
        let isRedundant = new == old && index < draft.count
        try draft.write([new], at: index)
        return Outcome(
            .integer(old & mask == 0 ? 0 : 1), draft.mutation(new < old ? .edited : .bitsSet),
            isRedundant: isRedundant)
    }

    private static func check(_ offset: Int64, _ input: EvaluationInput) throws(CommandFailure) {
        guard offset >> 3 < Int64(input.stringSizeMax) else { throw .invalidBitOffset }
    }

    private static func bitValue(_ number: Int64?) -> Bool? {
        switch number {
        case 0: false
        case 1: true
        default: nil
        }
    }

    /// Parses a bit offset; `#n` is the nth field of `fieldBits`.
    private static func bitOffset(
        _ text: [UInt8], fieldBits: Int64? = nil
    ) throws(CommandFailure) -> Int64 {
        let isField = fieldBits != nil && text.first == UInt8(ascii: "#")
        guard let number = Int64(decimal: text, in: (isField ? 1 : 0)..<text.count) else {
            throw .invalidBitOffset
        }
        let (offset, overflow) = number.multipliedReportingOverflow(
            by: isField ? fieldBits ?? 1 : 1)
        guard !overflow, offset >= 0, offset <= .max - 64 else { throw .invalidBitOffset }
        return offset
    }

    // MARK: Ranges

    private static func bitCount(_ arguments: ArgumentList) -> KeyOperation {
        let range = parseRange(arguments, from: 2)
        return KeyOperation(.read) { input throws(CommandFailure) in
            _ = try countOnes(PagedStringView(plain: []), range)
            guard range.unit != nil else { throw .syntax }
            guard let string = try input.stringRanges() else { return Outcome(.integer(0)) }
            return Outcome(.integer(try countOnes(string, range)))
        }.processing { try range.pageCount(in: $0) }
    }

    private static func bitPosition(_ arguments: ArgumentList) throws(CommandFailure)
        -> KeyOperation
    {
        guard let isOn = bitValue(try arguments.requiredInteger(2)) else {
            throw CommandFailure("ERR The bit argument must be 1 or 0.")
        }
        let range = parseRange(arguments, from: 3)
        return KeyOperation(.read) { input throws(CommandFailure) in
            _ = try range.bits(in: 0, checksUnitFirst: true)
            guard let string = try input.stringRanges() else {
                return Outcome(.integer(isOn ? -1 : 0))
            }
            return Outcome(.integer(try firstPosition(of: isOn, string, range)))
        }.processing { try range.pageCount(in: $0) }
    }

    private static func parseRange(_ arguments: ArgumentList, from first: Int) -> BitRange {
        func bound(_ index: Int) -> BitRange.Bound {
            guard index < arguments.argumentCount else { return .missing }
            return arguments.integer(index).map { .at($0) } ?? .invalid
        }
        var range = BitRange()
        range.start = bound(first)
        range.end = bound(first + 1)
        if first + 2 < arguments.argumentCount {
            switch arguments.keyword(first + 2) {
            case .byte: range.unit = .bytes
            case .bit: range.unit = .bits
            default: range.unit = nil
            }
        }
        range.hasExcess = arguments.argumentCount > first + 3
        return range
    }

    private static func countOnes(_ string: PagedStringView, _ range: BitRange)
        throws(CommandFailure) -> Int64
    {
        if range.start != .missing, range.end == .missing { throw .syntax }
        guard let bits = try range.bits(in: string.count, checksUnitFirst: false) else { return 0 }
        var count = 0
        string.scan(bits.bytes) { _, run in
            count += run.span.onesCount
            return true
        }
        // What the first and the last byte hold outside of the range.
        let before = UInt8(truncatingIfNeeded: ~(0xFF >> (bits.lowerBound & 7)))
        let behind = UInt8(truncatingIfNeeded: 0x7F >> (bits.upperBound & 7))
        count -= (string.byte(withBit: bits.lowerBound) & before).nonzeroBitCount
        count -= (string.byte(withBit: bits.upperBound) & behind).nonzeroBitCount
        return Int64(count)
    }

    private static func firstPosition(of isOn: Bool, _ string: PagedStringView, _ range: BitRange)
        throws(CommandFailure) -> Int64
    {
        guard let bits = try range.bits(in: string.count, checksUnitFirst: true) else { return -1 }
        // A byte that cannot contain the bit.
        let skipped: UInt8 = isOn ? 0x00 : 0xFF
        var bit = bits.lowerBound
        string.scan(bits.bytes) { offset, run in
            guard isOn || bit >= 8 * offset else { return false }
            let bytes = run.span
            bit = max(bit, 8 * offset)
            while case let index = bit >> 3 - offset, index < bytes.count {
                if bytes[index] == skipped {
                    bit = 8 * (offset + bytes.end(ofRunOf: skipped, from: index))
                } else if bytes[index].hasBit(bit) == isOn {
                    return false
                } else {
                    bit += 1
                }
            }
            return true
        }
        if bit <= bits.upperBound, string.hasBit(bit) == isOn { return Int64(bit) }
        // Without an explicit end the string goes on with zeros.
        return isOn || range.end != .missing ? -1 : Int64(bits.upperBound + 1)
    }

    // MARK: Fields

    private static func bitField(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        operation(try parseFields(arguments, isReadOnly: false))
    }

    private static func bitFieldReadOnly(_ arguments: ArgumentList) throws(CommandFailure)
        -> KeyOperation
    {
        operation(try parseFields(arguments, isReadOnly: true))
    }

    private static func operation(_ steps: [BitFieldStep]) -> KeyOperation {
        let last = steps.filter { !$0.isRead }.map(\.offset).max()
        var workload = last.map { WorkEstimate.writes(9, at: $0 >> 3) } ?? .constant
        // Fields are read and written bit by bit.
        workload.fixed = 64 * steps.count
        return KeyOperation(last == nil ? .read : .readModifyWrite, workload: workload) {
            input throws(CommandFailure) in
            try apply(steps, input)
        }
    }

    private static func apply(
        _ steps: [BitFieldStep], _ input: EvaluationInput
    ) throws(CommandFailure) -> Outcome {
        var draft = try StringDraft(input)
        for step in steps {
            if step.isRead, step.lastBit <= UInt32.max { continue }
            try check(step.offset, input)
            guard step.lastBit <= UInt32.max else { throw .invalidBitOffset }
        }
        // The string grows to the last bit to be written even if an overflow then forbids it.
        if let lastBit = steps.lazy.filter({ !$0.isRead }).map(\.lastBit).max(),
            lastBit >> 3 >= draft.count
        {
            try draft.write([0], at: Int(lastBit >> 3))
        }
        var (replies, kind) = ([Reply](), StringEdits.Kind.bitsSet)
        for var step in steps {
            let range = (Int(step.offset)...Int(step.lastBit)).bytes
            let old = draft.bytes(in: range)
            var new = old
            step.offset &= 7
            replies.append(step.apply(to: &new).map { .integer($0) } ?? .null)
            guard new != old else { continue }
            try draft.write(new, at: range.lowerBound)
            if step.bits > 1 || new[0] < old[0] { kind = .edited }
        }
        return Outcome(.array(replies), draft.isChanged ? draft.mutation(kind) : nil)
    }

    private static func parseFields(
        _ arguments: ArgumentList, isReadOnly: Bool
    ) throws(CommandFailure) -> [BitFieldStep] {
        var steps: [BitFieldStep] = []
        var overflow = BitFieldStep.Overflow.wrap
        var index = 2
        while index < arguments.argumentCount {
            let left = arguments.argumentCount - index - 1
            let keyword = arguments.keyword(index)
            switch keyword {
            case .get where left >= 2:
                steps.append(try parseField(arguments, index, .get, overflow))
                index += 3
            case .set where left >= 3, .incrBy where left >= 3:
                var step = try parseField(arguments, index, .get, overflow)
                let amount = try arguments.requiredInteger(index + 3)
                step.action = keyword == .set ? .set(amount) : .increment(amount)
                steps.append(step)
                index += 4
            case .overflow where left >= 1:
                overflow = try parseOverflow(arguments.keyword(index + 1))
                index += 2
            default: throw .syntax
            }
        }
        if isReadOnly, !steps.allSatisfy(\.isRead) {
            throw CommandFailure("ERR BITFIELD_RO only supports the GET subcommand")
        }
        return steps
    }

    private static func parseOverflow(
        _ keyword: Keyword
    ) throws(CommandFailure) -> BitFieldStep.Overflow {
        switch keyword {
        case .wrap: .wrap
        case .sat: .saturate
        case .fail: .fail
        default: throw CommandFailure("ERR Invalid OVERFLOW type specified")
        }
    }

    private static func parseField(
        _ arguments: ArgumentList, _ index: Int, _ action: BitFieldStep.Action,
        _ overflow: BitFieldStep.Overflow
    ) throws(CommandFailure) -> BitFieldStep {
        let type = arguments.argument(index + 1)
        let isSigned = type.first == UInt8(ascii: "i")
        guard isSigned || type.first == UInt8(ascii: "u"),
            let bits = Int64(decimal: type, in: 1..<type.count), 1 <= bits,
            bits <= (isSigned ? 64 : 63)
        else {
            throw CommandFailure(
                """
                ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not \
                supported but i64 is.
                """)
        }
        let offset = try bitOffset(arguments.argument(index + 2), fieldBits: bits)
        return BitFieldStep(
            action, isSigned: isSigned, bits: Int(bits), offset: offset, overflow: overflow)
    }
}

extension CommandFailure {
    static let invalidBitOffset = CommandFailure(
        "ERR bit offset is not an integer or out of range")
}

extension UInt8 {
    /// - Parameter bit: counted from the start of its string.
    fileprivate func hasBit(_ bit: Int) -> Bool { self << UInt8(bit & 7) & 0x80 != 0 }
}

extension PagedStringView {
    fileprivate func byte(withBit bit: Int) -> UInt8 { bytes(in: (bit...bit).bytes)[0] }

    /// Bits behind the end are off.
    fileprivate func hasBit(_ bit: Int) -> Bool { byte(withBit: bit).hasBit(bit) }
}

extension ClosedRange<Int> {
    /// The bytes that have these bits.
    fileprivate var bytes: Range<Int> { lowerBound >> 3..<upperBound >> 3 + 1 }
}

extension BitRange {
    fileprivate func pageCount(in input: EvaluationInput) throws(CommandFailure) -> Int {
        let bits = try bits(in: input.stringRanges()?.count ?? 0, checksUnitFirst: false)
        return (bits?.bytes.count ?? 0) / SparseString.pageSize
    }
}
