internal import MartletEssentials
public import MartletObjects
internal import MartletRESP

/// Everything that the evaluation of a command may look at: the key's state, the time and limits.
public struct EvaluationInput: Sendable {
    /// Redis' default of `proto-max-bulk-len`.
    public static let valueSizeMaxOfRedis = 512 << 20

    /// A key that has held a collection. Boxed, so that commands on strings do not pay for it.
    private final class Typed: Sendable {
        let object: Object
        let view: KeyView?

        init(_ object: Object, nowMs: UInt64) {
            self.object = object
            view = object.view(nowMs: nowMs)
        }
    }

    /// The key's string, if `typed` is nil.
    private let current: StringView?
    private var typed: Typed?
    private var randomSeed: UInt64 = 0
    public var nowMs: UInt64
    /// False while the cluster follows a Redis.
    private var expires = true
    let valueSizeMax: Int
    public var replySizeMax = RequestLimits.replySizeMaxFloor
    private(set) var collectionSizeMax = Object.payloadSizeMax
    /// A longer string is paged when it is edited in place. Nil below feature level 6.
    public var plainStringSizeMax: Int?

    /// - Parameter string: nil if the key does not exist or has expired.
    public init(string: StringView?, nowMs: UInt64, valueSizeMax: Int = Self.valueSizeMaxOfRedis) {
        current = string
        self.nowMs = nowMs
        self.valueSizeMax = valueSizeMax
    }

    /// - Parameter randomSeed: should differ from one command to the next.
    public init(
        _ object: borrowing Object, nowMs: UInt64, valueSizeMax: Int, collectionSizeMax: Int,
        randomSeed: UInt64, expires: Bool = true
    ) {
        self.expires = expires
        self.collectionSizeMax = collectionSizeMax
        if object.needsCollections {
            current = nil
            typed = Typed(copy object, nowMs: expires ? nowMs : 0)
        } else {
            current = object.visible(nowMs: expires ? nowMs : 0)
        }
        self.nowMs = nowMs
        self.valueSizeMax = valueSizeMax
        self.randomSeed = randomSeed
    }

    /// What expires at this time or earlier is gone.
    public var ttlClockMs: UInt64 { expires ? nowMs : 0 }

    /// Whether the key has a value of any type.
    public var exists: Bool { current != nil || typed?.view != nil }

    /// When the key expires, in milliseconds since 1970; nil if it is absent or has no TTL.
    var expiryMs: UInt64? { current?.deadlineMs ?? typed?.view?.deadlineMs }

    /// The key's value of whichever type; nil if the key does not exist.
    var contents: KeyView.Contents? { current.map { .string($0.bytes) } ?? typed?.view?.contents }

    /// Nil unless the key holds or has held a collection.
    var collectionObject: Object? { typed?.object }

    /// As `TYPE` replies it.
    var typeName: String { exists ? typed?.object.typeName ?? "string" : "none" }

    /// The bytes that the value counts towards its size limit.
    var size: Int { current?.bytes.count ?? typed?.object.payloadSize ?? 0 }

    /// A generator for commands that pick elements at random.
    func makeRandom() -> SeededRandom { SeededRandom(seed: randomSeed) }

    // Each accessor returns nil if the key does not exist, and throws if it has another type.

    /// A HyperLogLog is a string too.
    @inline(__always)
    func string() throws(CommandFailure) -> StringView? {
        guard let view = typed?.view else { return current }
        return StringView(bytes: try bytes(of: view.contents), deadlineMs: view.deadlineMs)
    }

    private func bytes(of contents: KeyView.Contents) throws(CommandFailure) -> [UInt8] {
        if case .string(let bytes) = contents { return bytes }
        guard case .pagedString(let string) = contents else { throw .wrongType }
        return try bytes(in: 0..<string.count, of: string)
    }

    /// For a command that needs only a part of a string.
    func stringRanges() throws(CommandFailure) -> PagedStringView? {
        if case .pagedString(let string) = contents { return string }
        return try string().map { PagedStringView(plain: $0.bytes) }
    }

    /// For a command that rejects strings of more than 64 KiB: it gets just over that much of one.
    func shortString() throws(CommandFailure) -> [UInt8]? {
        guard case .pagedString(let string) = contents else { return try string()?.bytes }
        return string.bytes(in: 0..<min(string.count, 64 << 10 + 1))
    }

    func bytes(in range: Range<Int>, of string: PagedStringView) throws(CommandFailure) -> [UInt8] {
        guard string.isPaged, case let sizeMax = max(replySizeMax, valueSizeMax),
            range.count > sizeMax
        else { return string.bytes(in: range) }
        throw CommandFailure(
            "ERR the command would read more than \(sizeMax) bytes of a string: read it in parts, "
                + "with GETRANGE")
    }

    func hash() throws(CommandFailure) -> HashView? {
        guard let contents else { return nil }
        guard case .hash(let hash) = contents else { throw .wrongType }
        return hash
    }

    func set() throws(CommandFailure) -> SetView? {
        guard let contents else { return nil }
        guard case .set(let set) = contents else { throw .wrongType }
        return set
    }

    func sortedSet() throws(CommandFailure) -> SortedSetView? {
        guard let contents else { return nil }
        guard case .sortedSet(let set) = contents else { throw .wrongType }
        return set
    }

    func list() throws(CommandFailure) -> ListView? {
        guard let contents else { return nil }
        guard case .list(let list) = contents else { throw .wrongType }
        return list
    }

    func stream() throws(CommandFailure) -> StreamView? {
        guard let contents else { return nil }
        guard case .stream(let stream) = contents else { throw .wrongType }
        return stream
    }

    func document() throws(CommandFailure) -> DocumentView? {
        guard let contents else { return nil }
        guard case .document(let document) = contents else { throw .notDocument }
        return document
    }

    /// Rejects a string that is written whole if it exceeds the limit.
    @inline(__always)
    func checkSize(_ size: Int) throws(CommandFailure) {
        guard size <= valueSizeMax else { throw .tooLarge }
    }

    /// How long edits in place can make a string.
    var stringSizeMax: Int {
        plainStringSizeMax == nil ? valueSizeMax : SparseString.sizeMax(valueSizeMax: valueSizeMax)
    }

    /// Rejects a reply with `count` of the collection's elements if building it would hold the
    /// event loop for long. The limit is about 400,000 short elements.
    func checkReply(elements count: Int) throws(CommandFailure) {
        guard let object = typed?.object, object.cellCount > 0 else { return }
        let sizeMax = max(valueSizeMax, 16 << 20)
        guard min(count, object.cellCount) * (object.meanCellSize + 24) > sizeMax, count > 1,
            object.payloadSize > sizeMax
        else { return }
        // Cells that several nodes have incremented are much larger than what they show.
        if count >= object.cellCount / 64, size <= Object.payloadSizeMax, count <= sizeMax / 24,
            let contents,
            min(count, object.cellCount) * (contents.size / object.cellCount + 24) <= sizeMax
        {
            return
        }
        throw CommandFailure(
            "ERR the reply would exceed \(sizeMax) bytes: read the collection in parts, with "
                + "smaller ranges or HSCAN, SSCAN or ZSCAN")
    }

    /// Rejects a reply with `bytes` of the value, which are measured only if they can be too many.
    /// The mean size of the elements says little about those in a range.
    func checkReply(bytes: @autoclosure () -> Int) throws(CommandFailure) {
        guard size > replySizeMax, bytes() > replySizeMax else { return }
        throw .replyTooLarge(sizeMax: replySizeMax)
    }

    /// Rejects a command that would copy more elements than one peer frame carries.
    ///
    /// - Parameter count: nil for all.
    func checkCopy(elements count: Int? = nil) throws(CommandFailure) {
        guard let cells = typed?.object.cellCount, exists, size > Object.payloadSizeMax,
            count.map({ $0 * (size / max(1, cells)) > Object.payloadSizeMax }) ?? true
        else { return }
        throw CommandFailure(
            "ERR the command would copy more than \(Object.payloadSizeMax) bytes: process the "
                + "collection in parts")
    }

    /// 384 MiB by default: all of any collection that is kept in memory.
    var removalSizeMax: Int { 6 * min(replySizeMax, .max / 6) }

    /// How many elements one command may remove one by one. Its write names each of them.
    var removalCountMax: Int {
        guard let cells = typed?.object.cellCount, size > removalSizeMax else { return .max }
        return max(1, removalSizeMax / max(1, size / max(1, cells)))
    }

    func checkRemoval(elements count: Int) throws(CommandFailure) {
        guard count > removalCountMax else { return }
        throw CommandFailure(
            "ERR the command would remove more than \(removalSizeMax) bytes: remove at most "
                + "\(removalCountMax) elements at a time")
    }

    /// Identifies the state of a large collection or a paged string; nil for any other value.
    var version: [UInt8]? {
        guard let object = typed?.object,
            object.collectionType == .string || object.isPaged && size > 1 << 20
        else { return nil }
        var bytes: [UInt8] = []
        bytes.appendLittleEndian(object.lastingFingerprint)
        return bytes
    }

    func makeReplyBudget() -> ReplyBudget { ReplyBudget(sizeMax: replySizeMax) }

    /// Rejects a write that would take a collection beyond its bounds. Removals always pass.
    @inline(never)
    func checkBounds(ofCollectionAfter mutation: Mutation, sizeMax: Int) throws(CommandFailure) {
        let object = typed?.object ?? Object()
        var sizeMax = sizeMax
        if case .replace = mutation { sizeMax = min(sizeMax, Object.payloadSizeMax) }
        if object.wouldExceed(sizeMax, after: mutation, nowMs: ttlClockMs) {
            throw .collectionTooLarge(sizeMax: sizeMax)
        }
        if case .edit(let edits) = mutation, edits.isRemoval { return }
        guard object.hasRoomForElementWrite else {
            throw CommandFailure(
                "ERR the collection's causal context is full: RENAME it to a new key")
        }
    }
}
