internal import MartletObjects
internal import MartletRESP

/// Commands on HyperLogLogs.
enum HyperLogLogCommands {
    static let all: [CommandSpec] = [
        CommandSpec(
            "pfadd", arity: -2, group: .hyperloglog, since: "2.8.9",
            flags: [.write, .denyoom, .fast],
            categories: [.write, .hyperLogLog, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .insert])],
            complexity: "O(N) for N elements",
            summary: "Add elements to a HyperLogLog",
            run: .key(add)),
        CommandSpec(
            "pfcount", arity: -2, group: .hyperloglog, since: "2.8.9",
            flags: [.readonly],
            categories: [.read, .hyperLogLog, .slow],
            keys: [
                KeySpec(
                    from: 1, last: -1, step: 1, [.readWrite, .access],
                    notes: "RW as in Redis, although the key is only read")
            ],
            complexity: "O(N) for N keys",
            summary: "Estimate the number of distinct elements in the union of HyperLogLogs",
            run: .keyOrPlan(count) { $0.argumentCount > 2 ? SketchUnion($0, stores: false) : nil }),
        CommandSpec(
            "pfmerge", arity: -2, group: .hyperloglog, since: "2.8.9",
            flags: [.write, .denyoom],
            categories: [.write, .hyperLogLog, .slow],
            keys: [
                KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .insert]),
                KeySpec(from: 2, last: -1, step: 1, [.readOnly, .access]),
            ],
            complexity: "O(N) for N keys",
            summary: "Add the contents of HyperLogLogs to another",
            run: .plan { SketchUnion($0, stores: true) }),
        CommandSpec(
            "martlet.pfmerge", arity: 3, group: .martlet, since: "0.2.0",
            flags: [.write, .denyoom], categories: [.write],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .insert])],
            summary: "Merge the given HyperLogLog string into a key",
            isInternal: true,
            run: .key(merge)),
    ]

    /// All registers are decoded, however short the string is.
    private static let workload = WorkEstimate(
        fixed: Operation.storingCost * HyperLogLog.registerCount)

    private static func add(_ arguments: ArgumentList) -> KeyOperation {
        let elements = arguments.arguments(from: 2)
        var workload = workload
        workload.fixed += arguments.size(from: 2)
        return KeyOperation(.readModifyWrite, workload: workload) { input throws(CommandFailure) in
            var sketch = try Sketch(input.shortString())
            let changes = elements.count { sketch.registers.add($0) }
            guard changes > 0 || !input.exists else { return Outcome(.integer(0)) }
            return Outcome(.integer(1), .edit(.hyperLogLog(sketch.bytes)))
        }
    }

    /// Uses a count that Redis has cached in the string, but caches none: it stays a read.
    private static func count(_: ArgumentList) -> KeyOperation {
        KeyOperation(.read, workload: workload) { input throws(CommandFailure) in
            guard let bytes = try input.shortString() else { return Outcome(.integer(0)) }
            if let cached = try Sketch.cachedCount(in: bytes) { return Outcome(.integer(cached)) }
            return Outcome(.integer(try Sketch(bytes).registers.estimate))
        }
    }

    private static func merge(_ arguments: ArgumentList) -> KeyOperation {
        let bytes = arguments.argument(2)
        return KeyOperation(.readModifyWrite, payloadSize: bytes.count, workload: workload) {
            input throws(CommandFailure) in
            var sketch = try Sketch(input.shortString())
            sketch.merge(try Sketch(bytes))
            return Outcome(.ok, .edit(.hyperLogLog(sketch.bytes)))
        }
    }
}

/// A decoded `HYLL` string. As in Redis, a dense one never becomes sparse again.
private struct Sketch: Sendable {
    var registers = HyperLogLog()
    private var isDense = false

    init() {}

    /// - Parameter bytes: nil for an absent key.
    init(_ bytes: [UInt8]?) throws(CommandFailure) {
        guard let bytes else { return }
        try Self.checkHeader(bytes)
        guard let registers = HyperLogLog(bytes: bytes) else {
            throw CommandFailure("INVALIDOBJ Corrupted HLL object detected")
        }
        self.registers = registers
        isDense = bytes[4] == 0
    }

    var bytes: [UInt8] { isDense ? registers.encoded(sparseSizeMax: 0) : registers.encoded() }

    mutating func merge(_ other: Sketch) {
        registers.merge(other.registers)
        isDense = isDense || other.isDense
    }

    /// Nil if the count in the header is marked as stale.
    static func cachedCount(in bytes: [UInt8]) throws(CommandFailure) -> Int64? {
        try checkHeader(bytes)
        return Int64(exactly: UInt64(littleEndianBytes: bytes[8..<HyperLogLog.headerSize]))
    }

    private static func checkHeader(_ bytes: [UInt8]) throws(CommandFailure) {
        guard bytes.count >= HyperLogLog.headerSize, bytes.starts(with: "HYLL".utf8),
            bytes[4] == 1 || bytes[4] == 0 && bytes.count == HyperLogLog.denseSize
        else { throw CommandFailure("WRONGTYPE Key is not a valid HyperLogLog string value.") }
    }
}

/// `PFMERGE`, and `PFCOUNT` of several keys. The union is merged into the destination, not assigned
/// to it, so a `PFADD` between the steps is not lost.
private struct SketchUnion: MultiKeyCommand {
    private static let keysAtOnceMax = 32

    private let destination: [UInt8]?
    private var unread: ArraySlice<[UInt8]>
    private var union = Sketch()
    private var isStoring = false

    init(_ arguments: any RequestArguments, stores: Bool) {
        destination = stores ? arguments.argument(1) : nil
        unread = arguments.arguments(from: 1)[...]
    }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        guard !isStoring else { return .finished(.ok) }
        do throws(CommandFailure) {
            for case .bulk(let bytes) in replies { union.merge(try Sketch(bytes)) }
        } catch {
            return .finished(.error(error.text))
        }
        guard unread.isEmpty else {
            let batch = unread.prefix(Self.keysAtOnceMax)
            unread = unread.dropFirst(batch.count)
            return .each(Array(batch), .get)
        }
        guard let destination else { return .finished(.integer(union.registers.estimate)) }
        isStoring = true
        return .each([destination], Operation("martlet.pfmerge", arguments: [union.bytes]))
    }
}
