internal import MartletEssentials
public import MartletObjects
internal import MartletRDB
public import MartletRESP

/// The commands that write a key of a backup into a running cluster.
///
/// They are new writes, since a deletion after the backup has superseded the key's own dots. Each
/// may be repeated after an unknown outcome, at worst with one sibling twice.
public struct KeyRestore: Sendable {
    /// What has become of a key.
    public enum Result: Equatable, Sendable {
        case written
        /// It exists, and stays as it is.
        case skipped
        /// It is deleted or has expired in the backup.
        case absent
        case leftOut(String)
        /// The backup's value cannot be read.
        case corrupt
    }

    /// Up to this size, a collection that replaces a key is one write, so that no failure leaves
    /// the key without both values. That write takes several times the size in memory.
    public static let atomicSizeMax = 64 << 20
    private static let partSize = 256 << 10

    /// The arguments are the key, the type, the number of earlier elements without and with those
    /// that expire, and for each element its name, value and expiry time.
    static let spec = CommandSpec(
        "martlet.extend", arity: -8, group: .martlet, since: "0.3.0", flags: [.write, .denyoom],
        categories: [.write], keys: [KeySpec(at: 1, [.readWrite, .insert])],
        summary: "Add a part of a collection that is being restored", isInternal: true,
        run: .key(extend))

    /// All that most keys need.
    public let first: Operation
    private let object: Object
    private let nowMs: UInt64
    private let replaces: Bool
    /// Where the next part of a large collection begins.
    private var nextCell: Int?
    /// The elements of the parts so far.
    private var written = (lasting: 0, all: 0)
    private var last: [Operation] = []
    /// Follows the first part, so that a key that is never finished still expires.
    private var earlyExpiry: Operation?

    /// Nil if the key is deleted or has expired.
    ///
    /// - Parameter hasOriginal: whether the key is known to exist in the cluster.
    public init?(_ object: Object, replaces: Bool, hasOriginal: Bool = false, nowMs: UInt64) {
        guard let view = object.view(nowMs: nowMs) else { return nil }
        (self.object, self.nowMs, self.replaces) = (object, nowMs, replaces)
        let condition = replaces ? [] : [Array("NX".utf8)]
        let expiry = view.deadlineMs.map { [[UInt8](decimal: Int64(clamping: $0))] } ?? []
        if case .string(let shown) = view.contents {
            let siblings = object.collectionType == nil ? object.siblings(nowMs: nowMs) : []
            let values = siblings.filter { $0 != shown } + [shown]
            first = Operation(
                "SET",
                arguments: [values[0]] + condition + expiry.flatMap { [Array("PXAT".utf8), $0] })
            last = values.dropFirst().map { Operation("DPUT", arguments: [[], $0]) }
        } else if object.payloadSize <= (hasOriginal ? Self.atomicSizeMax : 4 * Self.partSize) {
            first = Operation(
                "martlet.store",
                arguments: [DumpPayload.encode(view.value), expiry.first ?? [UInt8](decimal: -1)]
                    + condition)
        } else {
            (first, nextCell) = (Operation(replaces ? "DEL" : "EXISTS"), 0)
        }
        if hasMore, !expiry.isEmpty { last.append(Operation("PEXPIREAT", arguments: expiry)) }
        if nextCell != nil { earlyExpiry = last.last }
    }

    public var hasMore: Bool { nextCell != nil || !last.isEmpty }

    /// Reads all of a large collection, and returns whether it is intact.
    public static func verify(_ object: Object, nowMs: UInt64) -> Bool {
        var next = object.isPaged ? 0 : nil
        while let start = next, !object.isCorrupt {
            next = object.elements(from: start, sizeMax: partSize, nowMs: nowMs).next
        }
        return !object.isCorrupt
    }

    /// After `written`, the caller sends what `next` returns.
    public func result(ofFirst reply: Reply) -> Result {
        if let error = reply.errorLine { return .leftOut(error.text) }
        return !replaces && (reply == .null || reply == .integer(1)) ? .skipped : .written
    }

    /// Check `Object.isCorrupt` before sending it.
    public mutating func next() -> Operation? {
        if written.all > 0, let expiry = earlyExpiry.take() { return expiry }
        while let start = nextCell, let type = object.collectionType {
            let elements: [HashField]
            (elements, nextCell) = object.elements(
                from: start, sizeMax: Self.partSize, nowMs: nowMs)
            guard !elements.isEmpty else { continue }
            let words = elements.flatMap(\.words)
            let counts = [written.lasting, written.all].map { [UInt8](decimal: Int64($0)) }
            written.lasting += elements.count { $0.deadlineMs == nil }
            written.all += elements.count
            return Operation("martlet.extend", arguments: [[type.rawValue]] + counts + words)
        }
        return last.isEmpty ? nil : last.removeFirst()
    }

    private static func extend(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let (least, most) = (try arguments.requiredInteger(3), try arguments.requiredInteger(4))
        let elements = HashField.all(in: arguments, from: 5)
        guard let type = arguments.argument(2).first.flatMap(CollectionType.init),
            let edits = Edits(adding: elements, to: type)
        else { throw .syntax }
        let size = elements.reduce(0) { $0 + $1.name.count + $1.value.count }
        let lasting = elements.count { $0.deadlineMs == nil }
        return KeyOperation(.readModifyWrite, payloadSize: size) { input throws(CommandFailure) in
            let changed = CommandFailure("ERR a client has changed the key during its restore")
            guard type != .string || input.plainStringSizeMax != nil else {
                throw CommandFailure("ERR a paged string needs feature level 6")
            }
            let count: Int
            switch (input.contents, type) {
            case (nil, _): count = 0
            case (.list(let list), .list): count = list.count
            case (.hash(let hash), .hash): count = hash.count
            case (.document(let document), .document): count = document.cellCount
            case (.set(let set), .set): count = set.count
            case (.sortedSet(let set), .sortedSet): count = set.count
            // Their parts are counted in cells, which no view shows.
            case (.stream, .stream), (.pagedString, .string): return Outcome(.ok, .edit(edits))
            case (.some, _): throw changed
            }
            let isRepeated = count - lasting >= least && count - elements.count <= most
            guard isRepeated || count >= least && count <= most else { throw changed }
            if isRepeated, type == .list { return Outcome(.ok) }
            return Outcome(.ok, .edit(edits))
        }
    }
}
