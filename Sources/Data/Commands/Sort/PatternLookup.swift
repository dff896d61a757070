internal import MartletRESP

/// Finds the value of each pattern for each element, a batch of keys at a time.
struct PatternLookup: Sendable {
    /// Limits of one `SORT`'s weights, and of its result. The keys that are looked up count too.
    static let valueCountMax = 1 << 22
    static let bytesMax = 512 << 20
    /// The first batch is small, since the sizes of the values are unknown.
    private static let keysAtFirst = 16
    private static let keysAtOnceMax = 1024
    private static let bytesAtOnceMax = 4 << 20
    private static let valuesAtOnceMax = 16_384

    private static let tooLarge = CommandFailure(
        "ERR SORT exceeds maximum allowed size (\(valueCountMax) values or \(bytesMax) bytes)")

    private let elements: [[UInt8]]
    private let patterns: [SortPattern]
    /// By element and then by pattern; nil where there is no value.
    private(set) var values: [[UInt8]?] = []
    /// The places in `values` of the requests in flight.
    private var awaited: [Int] = []
    /// The bytes of the keys and fields that were looked up.
    private var lookupSize = 0
    /// The bytes of `values` alone, and their limit.
    private var size = 0
    private let sizeMax: Int
    private var largest: Int?

    init(_ patterns: [SortPattern], of elements: [[UInt8]], sizeMax: Int) {
        self.sizeMax = sizeMax
        self.patterns = patterns
        self.elements = elements
    }

    /// The number of leading `values` that are final.
    var knownCount: Int { awaited.first ?? values.count }

    /// The number of `values` if no key remains to be requested, and otherwise 0.
    var finalCount: Int {
        let total = elements.count * patterns.count
        let isLast = total - values.count < patterns.count || !patterns.contains(where: \.readsKeys)
        return isLast ? total : 0
    }

    /// Takes the replies to the previous step and returns the next; nil once `values` is complete.
    mutating func advance(_ replies: [Reply]) throws(CommandFailure) -> MultiKeyPlan.Step? {
        let total = elements.count * patterns.count
        for (place, reply) in zip(awaited, replies) {
            if case .bulk(let value) = reply { values[place] = value }
            size += reply.bulkBytes.count
            largest = max(largest ?? 1, reply.bulkBytes.count)
        }
        awaited = []
        let requests = total <= Self.valueCountMax ? nextBatch(total: total) : []
        guard total <= Self.valueCountMax, size + lookupSize <= Self.bytesMax else {
            throw Self.tooLarge
        }
        guard size <= sizeMax else {
            throw CommandFailure("ERR SORT exceeds maximum allowed size (\(sizeMax) bytes)")
        }
        guard requests.isEmpty else { return .requests(requests) }
        return values.count < total ? .later : nil
    }

    private mutating func nextBatch(total: Int) -> [KeyRequest] {
        let keysMax = largest.map { min(Self.keysAtOnceMax, Self.bytesAtOnceMax / $0 + 1) }
        let end = min(total, values.count + Self.valuesAtOnceMax)
        var requests: [KeyRequest] = []
        let lookupEnd = lookupSize + Self.bytesAtOnceMax
        while values.count < end, lookupSize < lookupEnd,
            requests.count < keysMax ?? Self.keysAtFirst
        {
            let element = elements[values.count / patterns.count]
            var value: [UInt8]?
            switch patterns[values.count % patterns.count] {
            case .element: value = element
            case .nothing: break
            case .lookup(let prefix, let suffix, let read):
                let keySize = prefix.count + element.count + suffix.count
                // No longer key can exist.
                guard keySize <= KeyRequest.keySizeMax else { break }
                lookupSize += keySize + read.payloadSize
                awaited.append(values.count)
                requests.append(KeyRequest(key: prefix + element + suffix, operation: read))
            }
            size += value?.count ?? 0
            values.append(value)
        }
        return requests
    }
}
