extension Operation {
    /// What storing a byte costs beside reading one: it is copied, summed, logged and kept.
    public static let storingCost = 4
    /// How many bytes one byte of a compressed dump can stand for, and what those cost.
    private static let dumpCost = 128

    /// Bytes that have to be gone through to carry this out on a value of `size` bytes: an
    /// estimate, made without looking at the value.
    ///
    /// Where a value is changed, all of it is stored anew.
    public func workload(onValueOf size: Int) -> Int {
        switch self {
        case .exists, .type, .touch, .size, .getBit, .timeToLive, .expireTime, .delete,
            .objectEncoding, .objectRefcount, .objectIdleTime, .objectFrequency, .memoryUsage,
            .version, .increment, .incrementDecimal, .transaction:
            0
        case .getRange(let start, let end) where 0 <= start && start <= end:
            Int(min(end - start, Int64(size)))
        case .get, .getRange, .getEx(.keep), .getDel, .bitCount, .bitPosition, .readEntry,
            .deleteUnchanged, .dynamoGet, .dynamoExport:
            size
        case .dump: Self.storingCost * size
        case .set, .setExpiring, .setIfAbsent: Self.storingCost * payloadSize
        case .getSet: size + Self.storingCost * payloadSize
        case .getEx, .expire, .persist, .append, .dynamoPut, .dynamoDelete, .dynamoImport:
            Self.storingCost * (size + payloadSize)
        case .setRange(let offset, let value):
            Self.storingCost * max(size, Self.end(offset, value.count))
        case .setBit(let offset, _): Self.storingCost * max(size, Self.end(offset >> 3, 1))
        case .bitField(let steps): Self.workload(of: steps, onValueOf: size)
        case .restore: Self.dumpCost * payloadSize
        }
    }

    private static func workload(of steps: [BitFieldStep], onValueOf size: Int) -> Int {
        let written = steps.lazy.filter { !$0.isRead }.map { end($0.offset >> 3, 9) }.max()
        // Fields are read and written bit by bit.
        let fields = 64 * steps.count
        return fields + (written.map { storingCost * max(size, $0) } ?? 0)
    }

    /// Past the greatest size that a value may have, nothing is done.
    private static func end(_ offset: Int64, _ count: Int) -> Int {
        offset < Int64(valueSizeMaxOfRedis) ? Int(offset) + count : 0
    }
}
