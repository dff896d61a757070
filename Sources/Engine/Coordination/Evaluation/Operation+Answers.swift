internal import MartletCommands

/// What a coordinator has to know of the answers of commands.
extension Operation {
    /// Whether the answer tells of values alone, and not of what replicas know of them.
    var showsNoContext: Bool {
        switch self {
        case .dynamoGet, .dynamoExport, .dynamoImport, .version: false
        case .get, .set, .setExpiring, .setIfAbsent, .getSet, .getEx, .getDel, .append, .size,
            .getRange, .setRange, .increment, .incrementDecimal, .getBit, .setBit, .bitCount,
            .bitPosition, .bitField, .exists, .type, .touch, .expire, .timeToLive, .expireTime,
            .persist, .delete, .objectEncoding, .objectRefcount, .objectIdleTime,
            .objectFrequency, .memoryUsage, .dump, .restore, .dynamoPut, .dynamoDelete,
            .readEntry, .deleteUnchanged, .transaction:
            true
        }
    }

    /// Whether it sets a value, or leaves the key as it is.
    var mayKeepValue: Bool {
        switch self {
        case .set, .setIfAbsent, .restore: true
        case .get, .setExpiring, .getSet, .getEx, .getDel, .append, .size, .getRange, .setRange,
            .increment, .incrementDecimal, .getBit, .setBit, .bitCount, .bitPosition, .bitField,
            .exists, .type, .touch, .expire, .timeToLive, .expireTime, .persist, .delete,
            .objectEncoding, .objectRefcount, .objectIdleTime, .objectFrequency, .memoryUsage,
            .dump, .dynamoGet, .dynamoPut, .dynamoDelete, .readEntry, .deleteUnchanged, .version,
            .dynamoExport, .dynamoImport, .transaction:
            false
        }
    }
}
