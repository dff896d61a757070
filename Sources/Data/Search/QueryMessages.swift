internal import MartletEssentials
internal import MartletPlacement
internal import MartletQuery
internal import MartletRESP
internal import MartletRecords

// The messages of queries. On the wire, from feature level 5 on. Never reorder or reuse.
//
//     request   the words "martlet.query", a header, and the query with its options
//     header    u8 1 for a lead or 2 for a check; `QueryTask`; `Assignment` or `CheckRequest`
//     response  one string: u8 0, then `LeadResult` or `Difference`; or a `QueryFailure`
//
// Each type has its fields in their order. A list begins with its count, and an optional value with
// a byte. Digests and the bits of floating-point numbers are u64, and other numbers varints.

/// What every node knows of one attempt at a query.
struct QueryTask: Sendable {
    static let command = Array("martlet.query".utf8)

    let indexID: UInt32
    /// Of the coordinator's topology.
    var epoch: UInt64 = 0
    /// The last epoch at which a partition's replicas changed.
    var fence: UInt64 = 0
    /// What expires up to then is gone.
    let nowMs: UInt64
    var timeoutMs: UInt64 = 0
    /// Whether no other replicas are left to try, so that slow ones are waited for.
    var isPatient = false
    /// Whether only the total is wanted, and may be extrapolated.
    var isEstimate = false
    /// Whether only the lead's statistics are wanted.
    var isSampling = false
    /// What all leads score by. Nil for a lead that takes its own sample.
    var statistics: TextStatistics?
    let arguments: ArraySlice<[UInt8]>

    func words(kind: UInt8, _ body: (inout [UInt8]) -> Void) -> [[UInt8]] {
        var header = [kind]
        for number in [UInt64(indexID), epoch, fence, nowMs, timeoutMs] {
            header.appendVarint(number)
        }
        header.append((isPatient ? 1 : 0) | (isEstimate ? 2 : 0) | (isSampling ? 4 : 0))
        header.append(optional: statistics) { $1.encode(into: &$0) }
        body(&header)
        return [Self.command, header] + arguments
    }
}

extension QueryTask {
    init(from reader: inout ByteReader, arguments: ArraySlice<[UInt8]>) throws(DecodingError) {
        indexID = UInt32(try reader.readInteger(max: Int(UInt32.max)))
        (epoch, fence, nowMs) = try (reader.readVarint(), reader.readVarint(), reader.readVarint())
        timeoutMs = UInt64(try reader.readInteger(max: Int(UInt32.max)))
        let flags = try reader.readByte()
        (isPatient, isEstimate, self.arguments) = (flags & 1 != 0, flags & 2 != 0, arguments)
        isSampling = flags & 4 != 0
        statistics = try reader.readOptional(TextStatistics.init(from:))
    }
}

extension TextStatistics {
    fileprivate func encode(into bytes: inout [UInt8]) {
        for number in [keyCount, meanLength] { bytes.appendLittleEndian(number.bitPattern) }
        bytes.append(list: frequencies) { $0.appendLittleEndian($1.bitPattern) }
    }

    fileprivate init(from reader: inout ByteReader) throws(DecodingError) {
        self.init()
        (keyCount, meanLength) = try (reader.readDouble(), reader.readDouble())
        frequencies = try reader.readList { reader throws(DecodingError) in try reader.readDouble()
        }
    }
}

/// The slots for which one replica compares its candidates with a lead's.
struct Check: Sendable {
    let node: NodeNumber
    /// Of the keys that the node stores there; 0 for all.
    let shareID: UInt64
    var slots = SlotSet()

    func encode(into bytes: inout [UInt8]) {
        bytes.appendVarint(UInt64(node.rawValue))
        bytes.appendLittleEndian(shareID)
        slots.encode(into: &bytes)
    }
}

extension Check {
    init(from reader: inout ByteReader) throws(DecodingError) {
        try self.init(
            node: reader.readNode(), shareID: reader.readLittleEndian(),
            slots: SlotSet(from: &reader))
    }
}

/// The slots for which one replica evaluates a query, and who completes its read quorums.
struct Assignment: Sendable {
    static let kind: UInt8 = 1

    /// The lead.
    var own: Check
    var checks: [Check] = []

    func encode(into bytes: inout [UInt8]) {
        own.encode(into: &bytes)
        bytes.append(list: checks) { $1.encode(into: &$0) }
    }
}

extension Assignment {
    init(from reader: inout ByteReader) throws(DecodingError) {
        try self.init(own: Check(from: &reader), checks: reader.readList(Check.init(from:)))
    }
}

/// A lead's page, for one of its checkers.
struct CheckRequest: Sendable {
    static let kind: UInt8 = 2

    let check: Check
    let positions: ClosedRange<Position>
    let driver: [Int]?
    let digests: [UInt64]

    func encode(into bytes: inout [UInt8]) {
        check.encode(into: &bytes)
        for end in [positions.lowerBound, positions.upperBound] { bytes.appendVarint(end.rawValue) }
        bytes.append(optional: driver) { $0.append(list: $1) { $0.appendVarint(UInt64($1)) } }
        // Most are 0 for a small result.
        bytes.append(list: digests) { $0.appendVarint($1) }
    }
}

extension CheckRequest {
    init(from reader: inout ByteReader, leafCount: Int) throws(DecodingError) {
        check = try Check(from: &reader)
        let (first, last) = try (reader.readPosition(), reader.readPosition())
        driver = try reader.readOptional { reader throws(DecodingError) in
            try reader.readList { reader throws(DecodingError) in
                try reader.readInteger(max: leafCount - 1)
            }
        }
        digests = try reader.readList { reader throws(DecodingError) in try reader.readVarint() }
        guard first <= last, digests.count == CandidatePage.bucketCount else {
            throw .invalid("check")
        }
        positions = first...last
    }
}

// MARK: Responses

protocol QueryResponse: Sendable {
    func encode(into bytes: inout [UInt8])
    init(from reader: inout ByteReader) throws(DecodingError)
}

/// Why a replica has no part in a query.
struct QueryFailure: Error, Sendable {
    enum Cause: UInt8, Sendable {
        case silent = 1
        /// Its topology is another, or is not confirmed.
        case moved = 2
        case unreadable = 3
        case overloaded = 4
        case unindexed = 5
        case diverged = 6
        case timedOut = 7
        /// Some keys take too long to compare with the query, at any replica.
        case tooExpensive = 8
        /// See `Ranking.hasOverflowed`.
        case sortKeysTooLarge = 9
    }

    static let tooExpensiveText =
        "the query has too many terms or wildcards for values of this size"
    static let sortKeysText =
        "the values that SORTBY compares exceed \(Ranking.sortKeysSizeMax) bytes: lower the LIMIT"

    let node: NodeNumber
    let cause: Cause
}

extension Result where Success: QueryResponse, Failure == QueryFailure {
    var reply: Reply {
        var bytes: [UInt8] = [0]
        switch self {
        case .success(let response): response.encode(into: &bytes)
        case .failure(let failure):
            bytes[0] = failure.cause.rawValue
            bytes.appendVarint(UInt64(failure.node.rawValue))
        }
        return .bulk(bytes)
    }

    /// A node that sends anything else counts as silent.
    init(_ reply: Reply?, from node: NodeNumber) {
        self = .failure(QueryFailure(node: node, cause: .silent))
        guard case .bulk(let bytes) = reply, let status = bytes.first else { return }
        var reader = ByteReader(bytes, in: 1..<bytes.count)
        if let cause = QueryFailure.Cause(rawValue: status), let failed = try? reader.readNode() {
            self = .failure(QueryFailure(node: failed, cause: cause))
        } else if status == 0, let response = try? Success(from: &reader), reader.isAtEnd {
            self = .success(response)
        }
    }
}

/// How a checker's candidates differ from a lead's.
struct Difference: QueryResponse {
    /// A bit for each bucket whose digest differs, and the checker's versions in those.
    let buckets: UInt64
    let versions: [KeyVersion]
    let disputed: [ObjectKey]
    /// The first position that it has not read; nil if it has read all.
    let next: Position?
    let unindexed: SlotSet

    func encode(into bytes: inout [UInt8]) {
        bytes.appendVarint(buckets)
        bytes.append(list: versions) { bytes, version in
            bytes.appendSized(version.key.owner)
            bytes.appendLittleEndian(version.fingerprint)
        }
        bytes.append(list: disputed) { $0.appendSized($1.owner) }
        bytes.append(optional: next) { $0.appendVarint($1.rawValue) }
        unindexed.encode(into: &bytes)
    }
}

extension Difference {
    init(from reader: inout ByteReader) throws(DecodingError) {
        buckets = try reader.readVarint()
        versions = try reader.readList { reader throws(DecodingError) in
            try KeyVersion(key: reader.readKey(), fingerprint: reader.readLittleEndian())
        }
        disputed = try reader.readList { reader throws(DecodingError) in try reader.readKey() }
        next = try reader.readOptional { reader throws(DecodingError) in try reader.readPosition() }
        unindexed = try SlotSet(from: &reader)
    }
}

/// What a lead has found among the keys on which its quorums agree.
struct LeadResult: QueryResponse {
    var (total, invalidCount) = (0, 0)
    var hits: [Hit] = []
    /// The other keys, which the coordinator has to read.
    var disputed: [ObjectKey] = []
    var statistics = TextStatistics()
    /// The slots that some replica has no index of.
    var unindexed = SlotSet()

    init() {}

    func encode(into bytes: inout [UInt8]) {
        for count in [total, invalidCount] { bytes.appendVarint(UInt64(count)) }
        bytes.append(list: hits) { $1.encode(into: &$0) }
        bytes.append(list: disputed) { $0.appendSized($1.owner) }
        statistics.encode(into: &bytes)
        unindexed.encode(into: &bytes)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        (total, invalidCount) = try (reader.readInteger(), reader.readInteger())
        hits = try reader.readList(Hit.init(from:))
        disputed = try reader.readList { reader throws(DecodingError) in try reader.readKey() }
        statistics = try TextStatistics(from: &reader)
        unindexed = try SlotSet(from: &reader)
    }
}

extension Hit {
    func encode(into bytes: inout [UInt8]) {
        bytes.appendSized(Array(owner))
        bytes.appendLittleEndian(fingerprint)
        bytes.appendLittleEndian(score.bitPattern)
        bytes.append(optional: distance) { $0.appendLittleEndian($1.bitPattern) }
        bytes.append(optional: sortKey) { $0.appendSized(Array($1)) }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        try self.init(
            owner: reader.readSized()[...], fingerprint: reader.readLittleEndian(),
            score: reader.readDouble(),
            distance: reader.readOptional { reader throws(DecodingError) in
                try reader.readDouble()
            },
            sortKey: reader.readOptional { reader throws(DecodingError) in
                try reader.readSized()[...]
            })
    }
}

// MARK: Fields

extension [UInt8] {
    fileprivate mutating func append<Item>(list: [Item], _ encode: (inout [UInt8], Item) -> Void) {
        appendVarint(UInt64(list.count))
        for item in list { encode(&self, item) }
    }

    fileprivate mutating func append<Item>(optional: Item?, _ encode: (inout [UInt8], Item) -> Void)
    {
        append(optional == nil ? 0 : 1)
        if let optional { encode(&self, optional) }
    }
}

extension ByteReader {
    fileprivate mutating func readList<Item>(
        _ read: (inout ByteReader) throws(DecodingError) -> Item
    )
        throws(DecodingError) -> [Item]
    {
        var items: [Item] = []
        for _ in 0..<(try readCount()) { items.append(try read(&self)) }
        return items
    }

    fileprivate mutating func readOptional<Item>(
        _ read: (inout ByteReader) throws(DecodingError) -> Item
    )
        throws(DecodingError) -> Item?
    {
        try readByte() == 0 ? nil : read(&self)
    }

    fileprivate mutating func readNode() throws(DecodingError) -> NodeNumber {
        NodeNumber(rawValue: UInt16(try readInteger(max: Int(UInt16.max))))
    }

    fileprivate mutating func readPosition() throws(DecodingError) -> Position {
        Position(rawValue: try readVarint())
    }

    fileprivate mutating func readKey() throws(DecodingError) -> ObjectKey {
        ObjectKey(owner: try readSized()[...])
    }

    fileprivate mutating func readDouble() throws(DecodingError) -> Double {
        Double(bitPattern: try readLittleEndian())
    }
}
