internal import MartletEssentials
public import MartletObjects
internal import MartletRDB
public import MartletRESP

/// The commands that write a key of a backup into a running cluster.
///
/// They are new writes, since a deletion after the backup has superseded the key's own dots. Each
/// may be repeated after an unknown outcome, at worst with one sibling twice.
public struct KeyRestore: Sendable {
    private static let partSize = 256 << 10

    /// The arguments are the key, the type, the number of earlier elements, and for each element
    /// its name, value and expiry time.
    static let spec = CommandSpec(
        "martlet.extend", arity: -7, group: .martlet, since: "0.3.0", flags: [.write, .denyoom],
        categories: [.write], keys: [KeySpec(at: 1, [.readWrite, .insert])],
        summary: "Add a part of a collection that is being restored", isInternal: true,
        needsCollections: true, run: .key(extend))

    /// All that most keys need.
    public let first: Operation
    private let object: Object
    private let nowMs: UInt64
    private let replaces: Bool
    /// Where the next part of a large collection begins.
    private var nextCell: Int?
    private var last: [Operation] = []

    /// Nil if the key is deleted or has expired.
    public init?(_ object: Object, replaces: Bool, nowMs: UInt64) {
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
        } else if object.payloadSize <= 4 * Self.partSize {
            first = Operation(
                "martlet.store",
                arguments: [DumpPayload.encode(view.value), expiry.first ?? [UInt8](decimal: -1)]
                    + condition)
        } else {
            (first, nextCell) = (Operation(replaces ? "DEL" : "EXISTS"), 0)
        }
        if hasMore, !expiry.isEmpty { last.append(Operation("PEXPIREAT", arguments: expiry)) }
    }

    public var hasMore: Bool { nextCell != nil || !last.isEmpty }

    /// Whether the reply to `first` says that the key exists, and stays as it is.
    public func isSkipped(after reply: Reply) -> Bool {
        !replaces && (reply == .null || reply == .integer(1))
    }

    /// Check `Object.isCorrupt` before sending it.
    public mutating func next() -> Operation? {
        while let start = nextCell, let type = object.collectionType {
            let elements: [HashField]
            (elements, nextCell) = object.elements(
                from: start, sizeMax: Self.partSize, nowMs: nowMs)
            guard !elements.isEmpty else { continue }
            let words = elements.flatMap {
                [
                    $0.name, $0.value,
                    [UInt8](decimal: $0.deadlineMs.map { Int64(clamping: $0) } ?? -1),
                ]
            }
            return Operation(
                "martlet.extend",
                arguments: [[type.rawValue], [UInt8](decimal: Int64(start))] + words)
        }
        return last.isEmpty ? nil : last.removeFirst()
    }

    private static func extend(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let offset = try arguments.requiredInteger(3)
        let elements = stride(from: 4, to: arguments.argumentCount - 2, by: 3).map { index in
            HashField(
                name: arguments.argument(index), value: arguments.argument(index + 1),
                deadlineMs: arguments.integer(index + 2).flatMap { UInt64(exactly: $0) })
        }
        guard let type = arguments.argument(2).first.flatMap(CollectionType.init),
            let edits = Edits(adding: elements, to: type)
        else { throw .syntax }
        let size = elements.reduce(0) { $0 + $1.name.count + $1.value.count }
        return KeyOperation(.readModifyWrite, payloadSize: size) { input throws(CommandFailure) in
            let changed = CommandFailure("ERR a client has changed the key during its restore")
            switch (input.contents, type) {
            case (.list(let list), .list):
                if list.count - elements.count == offset { return Outcome(.ok) }
                guard list.count == offset else { throw changed }
            // All earlier fields of a hash may have expired.
            case (nil, _): guard offset == 0 || type == .hash else { throw changed }
            case (.hash, .hash), (.set, .set), (.sortedSet, .sortedSet), (.stream, .stream): break
            case (.some, _): throw changed
            }
            return Outcome(.ok, .edit(edits))
        }
    }
}
