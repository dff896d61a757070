internal import MartletEssentials
public import MartletObjects
internal import MartletRDB
public import MartletRESP

/// Compares a key of a backup with the cluster's, and can add the elements that the cluster's
/// lacks.
///
/// The backup's value is sent in parts, and the replies are counts, so that the size of the
/// cluster's value does not matter. A part may be repeated. From feature level 6 on.
public struct KeyComparison: Sendable {
    public enum Verdict: Equatable, Sendable {
        /// The cluster does not have the key.
        case new
        /// In value and expiry time.
        case equal
        case differing
        case failed(String)
    }

    private static let partSize = 256 << 10
    /// In place of a `CollectionType`: the only element is the `DUMP` payload of the whole value.
    private static let whole: UInt8 = 0

    /// The arguments are the key, the type, the key's expiry time, its number of elements, the
    /// index of the part's first element, and for each element its name, value and expiry time. The
    /// reply is null without a key. Otherwise it says whether the part and the key's totals are
    /// equal, and how many elements are missing, or -1 if they cannot be added.
    static let compare = CommandSpec(
        "martlet.compare", arity: -9, group: .martlet, since: "0.5.0", flags: [.readonly],
        categories: [.read], keys: [KeySpec(at: 1, [.readOnly, .access])],
        summary: "Compare a part of a key with a backup's", isInternal: true,
        run: .key { arguments throws(CommandFailure) in try operation(arguments, adds: false) })
    /// The same, and it adds the missing elements.
    static let supplement = CommandSpec(
        "martlet.supplement", arity: -9, group: .martlet, since: "0.5.0",
        flags: [.write, .denyoom],
        categories: [.write], keys: [KeySpec(at: 1, [.readWrite, .insert])],
        summary: "Add the elements of a backup that a collection lacks", isInternal: true,
        run: .key { arguments throws(CommandFailure) in try operation(arguments, adds: true) })

    public private(set) var verdict = Verdict.equal
    /// The backup's elements that the cluster's hash, set or sorted set lacks, or has lacked.
    public private(set) var missingCount = 0
    /// Whether the backup has a collection whose elements cannot be added: a list, a stream or a
    /// document that differs, or one whose key has another type now.
    public var isConflict: Bool { verdict == .differing && isCollection && !isMergeable }

    private let object: Object
    private let view: KeyView
    private let nowMs: UInt64
    private let adds: Bool
    private let isCollection: Bool
    private var isMergeable = false
    private var nextCell: Int? = 0
    private var sentCount = 0

    /// Nil if the backup's key is deleted or has expired.
    public init?(_ object: Object, adds: Bool, nowMs: UInt64) {
        guard let view = object.view(nowMs: nowMs) else { return nil }
        (self.object, self.view, self.nowMs, self.adds) = (object, view, nowMs, adds)
        isCollection = object.showsCollection(nowMs: nowMs)
    }

    public var isCorrupt: Bool { object.isCorrupt }

    /// Nil at the end. Check `isCorrupt` before sending it, and give its reply to `note`.
    public mutating func next() -> Operation? {
        guard let (type, count) = Self.shape(of: view.contents) else {
            guard nextCell.take() != nil else { return nil }
            // An empty payload equals no value.
            let payload =
                object.collectionType != nil && object.payloadSize > KeyRestore.atomicSizeMax
                ? [] : DumpPayload.encode(view.value)
            return part([HashField(name: [], value: payload, deadlineMs: nil)], Self.whole, of: 1)
        }
        while let start = nextCell {
            let elements: [HashField]
            (elements, nextCell) = object.elements(
                from: start, sizeMax: Self.partSize, nowMs: nowMs)
            if !elements.isEmpty { return part(elements, type.rawValue, of: count) }
        }
        return nil
    }

    private mutating func part(_ elements: [HashField], _ type: UInt8, of count: Int) -> Operation {
        let numbers = [
            view.deadlineMs.map { Int64(clamping: $0) } ?? -1, Int64(count), Int64(sentCount),
        ]
        sentCount += elements.count
        return Operation(
            adds ? "martlet.supplement" : "martlet.compare",
            arguments: [[type]] + numbers.map { [UInt8](decimal: $0) } + elements.flatMap(\.words))
    }

    public mutating func note(_ reply: Reply) {
        guard case .array(let counts) = reply, counts.count == 2,
            case .integer(let missing) = counts[1]
        else {
            (verdict, nextCell) = (reply.errorLine.map { .failed($0.text) } ?? .new, nil)
            return
        }
        isMergeable = missing >= 0
        missingCount += max(0, Int(missing))
        if counts[0] == .integer(0) { verdict = .differing }
        if verdict == .differing, !isMergeable { nextCell = nil }
    }

    /// Nil for a value that is compared as a whole.
    private static func shape(of contents: KeyView.Contents) -> (type: CollectionType, count: Int)?
    {
        switch contents {
        case .hash(let hash): (.hash, hash.count)
        case .set(let set): (.set, set.count)
        case .sortedSet(let set): (.sortedSet, set.count)
        case .list(let list): (.list, list.count)
        case .string, .pagedString, .stream, .document: nil
        }
    }

    // MARK: At the key

    private static func operation(_ arguments: ArgumentList, adds: Bool) throws(CommandFailure)
        -> KeyOperation
    {
        let (type, expiryMs) = (
            arguments.argument(2).first.flatMap(CollectionType.init),
            UInt64(exactly: try arguments.requiredInteger(3))
        )
        let (count, first) = (
            try arguments.requiredInteger(4), Int(try arguments.requiredInteger(5))
        )
        let elements = HashField.all(in: arguments, from: 6)
        guard (0..<Int.max - elements.count).contains(first) else { throw .syntax }
        let size = elements.reduce(0) { $0 + $1.name.count + $1.value.count }
        return KeyOperation(
            adds ? .readModifyWrite : .read, payloadSize: adds && type != nil ? size : 0
        ) { input throws(CommandFailure) in
            guard let contents = input.contents else { return Outcome(.null) }
            var isEqual = input.expiryMs == expiryMs
            func reply(missing: Int) -> Reply {
                .array([.integer(isEqual ? 1 : 0), .integer(Int64(missing))])
            }
            guard let type, let own = shape(of: contents), own.type == type else {
                // A stream that is far larger than any payload is not copied.

                isEqual =
                    isEqual && type == nil && shape(of: contents) == nil
                    && input.size <= 2 * KeyRestore.atomicSizeMax + input.valueSizeMax
                    && DumpPayload.encode(contents.value) == elements[0].value
                return Outcome(reply(missing: -1))
            }
            let matches = elements.indices.map { holds(contents, elements[$0], at: first + $0) }
            isEqual = isEqual && own.count == count && matches.allSatisfy { $0 == true }
            guard type != .list else { return Outcome(reply(missing: -1)) }
            let missing = zip(elements, matches).filter {
                $1 == nil && $0.deadlineMs ?? .max > input.ttlClockMs
            }.map(\.0)
            guard adds, !missing.isEmpty else { return Outcome(reply(missing: missing.count)) }
            guard let edits = Edits(adding: missing, to: type) else { throw .syntax }
            return Outcome(reply(missing: missing.count), .edit(edits))
        }.processing { _ in type == nil && size > partSize ? .max : elements.count }
    }

    /// Whether the element is the same; nil if it is missing.
    private static func holds(_ contents: KeyView.Contents, _ element: HashField, at index: Int)
        -> Bool?
    {
        switch contents {
        case .hash(let hash): hash.field(named: element.name).map { $0 == element }
        case .set(let set): set.contains(element.name) ? true : nil
        case .sortedSet(let set):
            set.score(of: element.name).map {
                $0 == Double(String(decoding: element.value, as: UTF8.self))
            }
        case .list(let list): index < list.count ? list.element(at: index) == element.value : nil
        case .string, .pagedString, .stream, .document: nil
        }
    }
}

/// An element of `Object.elements` as three arguments: its name, its value, and its expiry time or
/// -1.
extension HashField {
    var words: [[UInt8]] {
        [name, value, [UInt8](decimal: deadlineMs.map { Int64(clamping: $0) } ?? -1)]
    }

    static func all(in arguments: ArgumentList, from start: Int) -> [HashField] {
        stride(from: start, to: arguments.argumentCount - 2, by: 3).map { index in
            HashField(
                name: arguments.argument(index), value: arguments.argument(index + 1),
                deadlineMs: arguments.integer(index + 2).flatMap { UInt64(exactly: $0) })
        }
    }
}
