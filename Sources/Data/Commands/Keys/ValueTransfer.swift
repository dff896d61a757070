internal import MartletEssentials
internal import MartletObjects
internal import MartletRDB
internal import MartletRESP

/// The internal commands with which multi-key commands read, write and delete whole values.
///
/// A collection or a paged string travels as a `DUMP` payload, in one argument or reply. It is
/// about as large as what is stored, so it fits a peer frame.
enum ValueTransfer {
    static let all: [CommandSpec] = [
        CommandSpec(
            "martlet.read", arity: 2, group: .martlet, since: "0.1.0",
            flags: [.readonly, .fast], categories: [.read],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            summary: "Get a key's value and its expiry",
            isInternal: true,
            run: .key(read)),
        CommandSpec(
            "martlet.del", arity: 4, group: .martlet, since: "0.1.0",
            flags: [.write, .fast], categories: [.write],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .delete])],
            summary: "Delete a string if its value and expiry still are those given",
            isInternal: true,
            run: .key(deleteString)),
        CommandSpec(
            "martlet.store", arity: -4, group: .martlet, since: "0.2.0",
            flags: [.write, .denyoom], categories: [.write],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.overwrite, .update])],
            summary: "Replace a key by a collection",
            isInternal: true,
            run: .key(store)),
        CommandSpec(
            "martlet.drop", arity: 4, group: .martlet, since: "0.2.0",
            flags: [.write], categories: [.write],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .delete])],
            summary: "Delete a collection if its elements and expiry still are those given",
            isInternal: true,
            run: .key(deleteCollection)),
        KeyRestore.spec, KeyComparison.compare, KeyComparison.supplement,
    ]

    /// A value as `martlet.read` returned it.
    struct Snapshot: Sendable {
        /// The string, or the collection's payload.
        let bytes: [UInt8]
        let isCollection: Bool
        /// -1 for none.
        private let expiryMs: Int64
        private var version: [UInt8]?

        /// Nil if the key does not exist.
        init?(_ reply: Reply) {
            guard case .array(let parts) = reply, parts.count >= 2,
                case .bulk(let bytes) = parts[0],
                case .integer(let expiryMs) = parts[1]
            else { return nil }
            self.bytes = bytes
            self.expiryMs = expiryMs
            isCollection = parts.count > 2
            if case .bulk(let version) = parts.last { self.version = version }
        }

        /// With the zeros of a paged string.
        var expandedSize: Int {
            (isCollection ? DumpPayload.stringSize(in: bytes) : nil) ?? bytes.count
        }

        func value() throws(CommandFailure) -> Value {
            isCollection
                ? try Value(payload: bytes, sizeMax: Object.payloadSizeMax) : .string(bytes)
        }

        /// Writes the value and its TTL to another key. Replies OK, or null if the key exists and
        /// may not be replaced.
        func write(replacing replaces: Bool) -> Operation {
            let condition = replaces ? [] : [Array("NX".utf8)]
            let time = [UInt8](decimal: expiryMs)
            if isCollection {
                return Operation("martlet.store", arguments: [bytes, time] + condition)
            }
            let expiry = expiryMs >= 0 ? [Array("PXAT".utf8), time] : []
            return Operation("SET", arguments: [bytes] + condition + expiry)
        }

        /// Deletes the key that the value was read from, unless it has changed since.
        var deleteIfUnchanged: Operation {
            Operation(
                isCollection ? "martlet.drop" : "martlet.del",
                arguments: [version ?? bytes, [UInt8](decimal: expiryMs)])
        }
    }

    /// Replies with the value, its expiry time (-1 for none) and, for a collection only, a 1 or
    /// its version.
    private static func read(_: ArgumentList) -> KeyOperation {
        KeyOperation(.read) { input throws(CommandFailure) in
            try input.checkCopy()
            guard let contents = input.contents else { return Outcome(.null) }
            let expiry = Reply.integer(input.expiryMs.map { Int64(clamping: $0) } ?? -1)
            if case .string(let bytes) = contents {
                return Outcome(.array([.bulk(bytes), expiry]))
            }
            return Outcome(
                .array([
                    .bulk(DumpPayload.encode(contents.value)), expiry,
                    input.version.map(Reply.bulk) ?? .integer(1),
                ]))
        }.processing { _ in .max }
    }

    private static func expiryMs(_ arguments: ArgumentList) throws(CommandFailure) -> UInt64? {
        UInt64(exactly: try arguments.requiredInteger(3))
    }

    private static func deleteString(_ arguments: ArgumentList) throws(CommandFailure)
        -> KeyOperation
    {
        let (expected, expiryMs) = (arguments.argument(2), try expiryMs(arguments))
        return KeyOperation(.readModifyWrite, workload: .readsValue) { input in
            guard case .string(expected) = input.contents, input.expiryMs == expiryMs else {
                return Outcome(.integer(0))
            }
            return Outcome(.integer(1), .delete)
        }
    }

    private static func deleteCollection(_ arguments: ArgumentList) throws(CommandFailure)
        -> KeyOperation
    {
        let (payload, expiryMs) = (arguments.argument(2), try expiryMs(arguments))
        return KeyOperation(.readModifyWrite, workload: .readsValue) {
            input throws(CommandFailure) in
            // No payload is as short as a version.
            if payload.count == MemoryLayout<UInt64>.size {
                return input.version == payload
                    ? Outcome(.integer(1), .delete) : Outcome(.integer(0))
            }
            try input.checkCopy()
            let expected = try Value(payload: payload, sizeMax: Object.payloadSizeMax)
            guard input.contents?.value == expected.live(nowMs: input.ttlClockMs),
                input.expiryMs == expiryMs
            else { return Outcome(.integer(0)) }
            return Outcome(.integer(1), .delete)
        }
    }

    private static func store(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let (payload, expiryMs) = (arguments.argument(2), try expiryMs(arguments))
        let replaces = arguments.argumentCount == 4
        guard replaces || arguments.keyword(4) == .nx else { throw .syntax }
        return KeyOperation(
            .readModifyWrite, payloadSize: payload.count, workload: .restores(payload.count),
            traits: KeyOperation.Traits(restoring: payload)
        ) { input throws(CommandFailure) in
            guard replaces || !input.exists else { return Outcome(.null) }
            let value = try input.value(ofPayload: payload)
            let plainSizeMax = input.plainStringSizeMax ?? .max
            return Outcome(
                .ok, input.replacement(by: value, expiryMs: expiryMs, plainSizeMax: plainSizeMax))
        }
    }
}

extension Operation {
    /// Replaces a key of any type by `value`, without a TTL; an empty collection deletes the key.
    /// The elements of a set, a sorted set or a hash must be distinct.
    static func store(_ value: Value) -> Operation {
        if case .string(let bytes) = value { return .set(bytes) }
        guard !value.isEmptyCollection else { return Operation("DEL") }
        return Operation(
            "martlet.store", arguments: [DumpPayload.encode(value), [UInt8](decimal: -1)])
    }
}

extension EvaluationInput {
    /// Decodes a `DUMP` payload within the limit of its type.
    func value(ofPayload payload: [UInt8], command: DumpPayload.CommandLimits? = nil)
        throws(CommandFailure) -> Value
    {
        let sizeMax = min(collectionSizeMax, Object.payloadSizeMax)
        guard let length = DumpPayload.stringSize(in: payload) else {
            return try Value(payload: payload, sizeMax: sizeMax, command: command)
        }
        let isPaged = valueSizeMax < length && length <= stringSizeMax
        let value = try Value(
            payload: payload, sizeMax: isPaged ? sizeMax : valueSizeMax, command: command)
        guard length <= stringSizeMax else { throw .tooLarge }
        return value
    }

    /// The write that replaces the key by `value`, of which nothing may be left by now.
    ///
    /// - Parameter plainSizeMax: a longer string is paged.
    func replacement(by value: Value, expiryMs: UInt64?, plainSizeMax: Int) -> Mutation? {
        let value = value.live(nowMs: ttlClockMs)
        guard !value.isEmptyCollection, expiryMs ?? .max > ttlClockMs else {
            return exists ? .delete : nil
        }
        let deadline = expiryMs.map(DeadlineChange.set) ?? .remove
        if case .string(let bytes) = value, bytes.count <= plainSizeMax {
            return .assign(bytes, deadline: deadline)
        }
        guard let string = value.sparse else {
            return .replace(value, deadline: .init(to: expiryMs))
        }
        return string.count <= plainSizeMax
            ? .assign(string.bytes, deadline: deadline)
            : .replace(.sparseString(string), deadline: .init(to: expiryMs))
    }
}

extension Value {
    /// Decodes a `DUMP` payload, with Redis' errors.
    init(payload: [UInt8], sizeMax: Int, command: DumpPayload.CommandLimits? = nil)
        throws(CommandFailure)
    {
        do {
            self = try DumpPayload.decode(payload, sizeMax: sizeMax, command: command)
        } catch {
            switch error {
            case .versionOrChecksum:
                throw CommandFailure("ERR DUMP payload version or checksum are wrong")
            case .badFormat: throw CommandFailure("ERR Bad data format")
            case .tooLarge where DumpPayload.stringSize(in: payload) != nil: throw .tooLarge
            case .tooLarge: throw .collectionTooLarge(sizeMax: sizeMax)
            case .elementTooLarge: throw .tooLarge
            case .expandsTooFar:
                throw CommandFailure(
                    "ERR the unpacked payload exceeds maximum allowed size: write the key in parts"
                )
            case .unsupported(let type):
                throw CommandFailure("ERR Bad data format: \(type) is not supported")
            }
        }
    }

    fileprivate var isEmptyCollection: Bool {
        switch self {
        case .string, .sparseString, .stream, .document: false
        case .hash(let fields): fields.isEmpty
        case .set(let members), .list(let members): members.isEmpty
        case .sortedSet(let members): members.isEmpty
        }
    }

    /// Without the hash fields that have expired.
    fileprivate func live(nowMs: UInt64) -> Value {
        guard case .hash(let fields) = self else { return self }
        return .hash(fields.filter { $0.deadlineMs ?? .max > nowMs })
    }
}
