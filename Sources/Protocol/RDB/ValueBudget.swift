internal import MartletObjects

/// What a value that is being decoded may still take.
///
/// A value that passes its size limit is skipped to its end, so that the next key of a file can be
/// read. One that passes the limits of a client's command ends the decoding with an error.
struct ValueBudget {
    /// A container can be larger than its contents: it has a header, scores as text, or deleted
    /// stream entries.
    private static let containerSlack = 1 << 20
    /// Counted for each name and value of a stream entry, which bounds the number of short ones.
    private static let fieldOverhead = 16
    /// A compressed payload may have one element for so many bytes of `expandedSizeMax`: about a
    /// million by default, which take the default memory budget while they are stored.
    private static let bytesPerElement = 64

    let sink: PartSink?
    /// What was spent since the last part.
    private var heldSize = 0
    private let command: DumpPayload.CommandLimits?
    /// Counted as in `Value.storedSize`; negative once the value is too large.
    private var left: Int
    private var containerBytesLeft: Int
    private var expandedSize = 0
    private var elementCount = 0
    private let payloadSize: Int

    init(
        sizeMax: Int, command: DumpPayload.CommandLimits? = nil, payloadSize: Int = 0,
        sink: PartSink? = nil
    ) {
        self.sink = sink
        self.payloadSize = payloadSize
        self.command = command
        left = min(sizeMax, .max / 4)
        containerBytesLeft = 2 * min(left, command?.expandedSizeMax ?? .max) + Self.containerSlack
    }

    var isExceeded: Bool { left < 0 }

    var elementsLeft: Int { left / Value.elementOverhead }

    var stringSizeMax: Int { min(left, command?.elementSizeMax ?? .max) }

    /// Nil unless the value is from a client.
    var expandedSizeMax: Int? { command?.expandedSizeMax }

    /// Counts the overhead of elements, before they are read.
    mutating func reserve(elements count: UInt64) {
        left = count > elementsLeft ? -1 : left - Int(count) * Value.elementOverhead
        if !isExceeded { elementCount += Int(count) }
    }

    /// Counts the bytes of elements. Returns whether the value still fits.
    mutating func spend(bytes size: Int) throws -> Bool {
        left = max(left - size, -1)
        heldSize += size + Value.elementOverhead
        if !isExceeded { try expand(by: size) }
        return !isExceeded
    }

    /// The sink, if the elements that are held must go to it now.
    mutating func endPartIfFull() -> PartSink? {
        guard let sink, heldSize > sink.partSize, !isExceeded else { return nil }
        heldSize = 0
        return sink
    }

    /// Counts the names and values of a stream entry, before they are read.
    mutating func reserve(fields count: Int) throws {
        try expand(by: count * Self.fieldOverhead)
    }

    func check(elementSize size: Int) throws {
        guard let command, size > command.elementSizeMax else { return }
        throw DumpPayload.Failure.elementTooLarge
    }

    /// Empty if the string does not fit. The caller counts its bytes.
    mutating func readString(from input: inout RDBInput) throws -> [UInt8] {
        if let bytes = try input.readString(sizeMax: stringSizeMax) { return bytes }
        guard stringSizeMax == left else { throw DumpPayload.Failure.elementTooLarge }
        left = -1
        return []
    }

    /// Nil if the container does not fit.
    mutating func readContainer(from input: inout RDBInput) throws -> [UInt8]? {
        guard let bytes = try input.readString(sizeMax: isExceeded ? -1 : containerBytesLeft) else {
            if let command, left > command.expandedSizeMax {
                throw DumpPayload.Failure.expandsTooFar
            }
            left = -1
            return nil
        }
        containerBytesLeft -= bytes.count
        return bytes
    }

    /// Call for a container that is no longer held. A client's payload gets nothing back, which
    /// bounds the time for deleted entries.
    mutating func release(containerSize size: Int) {
        if command == nil { containerBytesLeft += size }
    }

    private mutating func expand(by size: Int) throws {
        guard let command else { return }
        expandedSize += size
        // Without compression each element takes at least a byte of the payload. A value is
        // decoded into memory, so even then it may have only twice as many.
        let compressedCountMax = command.expandedSizeMax / Self.bytesPerElement
        let countMax = min(max(payloadSize, compressedCountMax), 2 * compressedCountMax)
        guard expandedSize <= command.expandedSizeMax, elementCount <= countMax else {
            throw DumpPayload.Failure.expandsTooFar
        }
    }
}
