public import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPlacement
public import MartletRESP
public import MartletRecords

/// The write-once records that decide transactions which write several keys.
///
/// They are fields of hashes in the system database, so they are replicated, moved and repaired
/// like any data. The hash is in the partition of one of the transaction's keys, or below feature
/// level 4 one of a few per node. A commit record holds the writes that are not stored as intents;
/// an abort record is written by whoever gives up waiting for it. Each is written only if the other
/// is absent, under the hash's lock and with a majority of its primaries.
public enum TransactionDecision {
    /// One key's part of a commit record.
    public struct Write: Sendable {
        public let key: ObjectKey
        public let record: [UInt8]

        public init(key: ObjectKey, record: [UInt8]) {
            (self.key, self.record) = (key, record)
        }
    }

    private static let stripes: UInt64 = 16
    /// A commit record that reached only a replica which then failed must find the abort record
    /// when that replica returns. This is as long as hints are kept by default.
    private static let lifetimeMs: UInt64 = 7 * 86_400_000
    /// Intents wait for their decision on disk, also while the whole cluster is down.
    private static let intentLifetimeMs: UInt64 = 400 * 86_400_000
    private static let (commitTag, abortTag) = (UInt8(ascii: "c"), UInt8(ascii: "a"))

    /// The arguments are the key, the ID, the commit record if that is proposed, and the IDs whose
    /// commit records go with that. The reply is a `StepResult.Decision`.
    static let spec = CommandSpec(
        "martlet.decide", arity: -3, group: .martlet, since: "0.2.0", flags: [.write],
        categories: [.write], keys: [KeySpec(at: 1, [.readWrite, .access, .update])],
        summary: "Commit or abort a transaction, unless it is decided", isInternal: true,
        run: .key(decide))

    private static func decide(_ arguments: ArgumentList) -> KeyOperation {
        let (commit, abort) = (
            [commitTag] + arguments.argument(2), [abortTag] + arguments.argument(2)
        )
        let proposal = arguments.argumentCount > 3 ? arguments.argument(3) : nil
        let finished = (4..<max(4, arguments.argumentCount)).map {
            [commitTag] + arguments.argument($0)
        }
        var reader = ByteReader(arguments.argument(2))
        let keptMs =
            (try? TransactionID(from: &reader))?.usesIntents == true ? intentLifetimeMs : lifetimeMs
        return KeyOperation(
            .readModifyWrite, payloadSize: proposal?.count ?? 0,
            traits: [.undoesRemoval, .alwaysLocks]
        ) { input throws(CommandFailure) in
            let hash = try input.hash() ?? .empty
            // With both, the commit record was never acknowledged, nor read by a quorum.
            var isAborted = hash.field(named: abort) != nil
            if injected(.commitsAfterAbort) { isAborted = false }
            guard !isAborted else { return Outcome(StepResult.Decision.aborted.reply) }
            if let field = hash.field(named: commit) {
                let found: StepResult.Decision =
                    proposal == nil ? .committed(record: field.value) : .accepted
                return Outcome(found.reply)
            }
            let edit = HashEdit.set(
                proposal == nil ? abort : commit, value: proposal ?? [],
                deadline: .set(input.nowMs + keptMs))
            let made: StepResult.Decision = proposal == nil ? .aborted : .accepted
            let removals = finished.filter { hash.field(named: $0) != nil }.map {
                HashEdit.remove($0)
            }
            return Outcome(made.reply, .edit(.hash([edit] + removals)))
        }
    }

    /// - Parameter writes: nil to propose an abort.
    /// - Parameter finished: those of the same hash that a commit forgets. From feature level 6 on.
    public static func propose(
        _ writes: [Write]?, for id: TransactionID, forgetting finished: [TransactionID] = []
    ) -> KeyRequest {
        let arguments = [name(of: id)] + (writes.map { [encode($0)] + finished.map(name) } ?? [])
        return request(
            Operation("martlet.decide", arguments: arguments), on: key(of: id))
    }

    /// Removes the commit records of transactions whose writes are all stored. Only their driver's
    /// node may: it would take a later abort record for the decision.
    public static func forget(_ ids: [TransactionID]) -> [KeyRequest] {
        Dictionary(grouping: ids, by: key(of:)).sorted { $0.value[0] < $1.value[0] }.map {
            key, ids in
            request(Operation("HDEL", arguments: ids.map { [commitTag] + name(of: $0) }), on: key)
        }
    }

    /// Lists a node's records of feature level 3. Pass each reply to `committed(in:)`.
    public static func list(of node: NodeNumber, usesLogs: Bool) -> [KeyRequest] {
        (0..<(usesLogs ? 2 * stripes : stripes)).map {
            request(Operation("HKEYS"), on: key(node, stripe: $0))
        }
    }

    /// The transactions that have a commit record.
    public static func committed(in list: Reply) -> [TransactionID] {
        guard case .array(let fields) = list else { return [] }
        return fields.compactMap { field in
            guard case .bulk(let name) = field else { return nil }
            var reader = ByteReader(name)
            return (try? reader.readByte()) == commitTag ? try? TransactionID(from: &reader) : nil
        }
    }

    /// The hash that holds the transaction's record, in the system database.
    public static func key(of id: TransactionID) -> [UInt8] {
        var key = key(id.driver, stripe: id.run % stripes + (id.isLinearizable ? stripes : 0))
        if id.decisionRegion != 0 {
            key = TransactionID.regionalDecisions + [id.decisionRegion] + key
        }
        return id.decisionSlot.map { key + hashTag(tags[Int($0)]) } ?? key
    }

    /// Stripes from `stripes` on are linearizable keys.
    private static func key(_ node: NodeNumber, stripe: UInt64) -> [UInt8] {
        (stripe < stripes ? [] : TransactionID.linearizableDecisions)
            + "decisions:\(node.rawValue):\(stripe)".utf8
    }

    /// On disk: for each slot, the least two-byte hash tag without a closing brace that has it.
    private static let tags: [UInt16] = {
        var tags = [UInt16](repeating: 0, count: Partitioning.countMax)
        for tag in (0...UInt16.max).reversed() {
            let key = hashTag(tag)
            if key[1] != key[3], key[2] != key[3] { tags[Int(Position(of: key).slot)] = tag }
        }
        return tags
    }()

    private static func hashTag(_ tag: UInt16) -> [UInt8] {
        [UInt8(ascii: "{"), UInt8(tag >> 8), UInt8(tag & 0xFF), UInt8(ascii: "}")]
    }

    private static func request(_ operation: Operation, on key: [UInt8]) -> KeyRequest {
        var consistency = ConsistencyOverride()
        (consistency.quorums.r, consistency.quorums.pr) = (.quorum, .quorum)
        (consistency.quorums.w, consistency.quorums.pw) = (.quorum, .quorum)
        return KeyRequest(
            key: key, operation: operation,
            consistency: consistency, database: .system)
    }

    private static func name(of id: TransactionID) -> [UInt8] {
        var bytes: [UInt8] = []
        id.encode(into: &bytes)
        return bytes
    }

    // On disk: for each write a byte for its database, its key and its record (varint length,
    // bytes).
    private static func encode(_ writes: [Write]) -> [UInt8] {
        var bytes: [UInt8] = []
        for write in writes {
            bytes.append(write.key.database.number)
            bytes.appendSized(write.key.bytes)
            bytes.appendSized(write.record)
        }
        return bytes
    }

    public static func writes(in record: [UInt8]) throws(DecodingError) -> [Write] {
        var (reader, writes) = (ByteReader(record), [Write]())
        while !reader.isAtEnd {
            guard let database = Database(try reader.readByte()) else { throw .invalid("database") }
            let key = ObjectKey(try reader.readSized(), in: database)
            writes.append(Write(key: key, record: try reader.readSized()))
        }
        return writes
    }
}

extension Operation {
    /// Whether it proposes a transaction's commit or abort.
    public var isDecision: Bool { name == TransactionDecision.spec.name }
}
