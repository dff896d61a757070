public import MartletCausality
internal import MartletEssentials
internal import MartletRESP

/// The command that decides a key's open proposals.
///
/// Its locking round adopts the highest of them. It then proposes the key unchanged, so that no
/// earlier proposal can be chosen any more.
public enum Settlement {
    /// What has become of the proposal that it was asked about.
    public enum Outcome: Int64, Sendable {
        case lost = 0
        case chosen = 1
        /// The key's context is at its limit, and may have dropped the dot.
        case unknown = 2
    }

    /// The arguments are the key and, optionally, a proposal's last dot (u64 and varint).
    static let spec = CommandSpec(
        "martlet.settle", arity: -2, group: .martlet, since: "0.5.0", flags: [.write],
        categories: [.write], keys: [KeySpec(at: 1, [.readWrite, .access, .update])],
        summary: "Decide the open proposals of a key", isInternal: true, run: .key(settle))

    public static var operation: Operation { Operation("martlet.settle") }

    /// Replies with an `Outcome`.
    public static func operation(about dot: Dot) -> Operation {
        var bytes: [UInt8] = []
        bytes.appendLittleEndian(dot.actor.rawValue)
        bytes.appendVarint(dot.counter)
        return Operation("martlet.settle", arguments: [bytes])
    }

    private static func settle(_ arguments: ArgumentList) -> KeyOperation {
        var reader = ByteReader(arguments.argumentCount > 2 ? arguments.argument(2) : [])
        let dot = try? Dot(
            actor: Actor(rawValue: reader.readLittleEndian()), counter: reader.readVarint())
        return KeyOperation(
            engine: .settle(dot), .readModifyWrite, workload: .constant,
            traits: [.noAccess, .alwaysLocks])
    }
}

extension Operation {
    private static let pops: Set = [
        "lpop", "rpop", "spop", "zpopmin", "zpopmax", "martlet.borrow", "martlet.take",
    ]

    public var isSettlement: Bool { alwaysLocks && name == Settlement.spec.name }

    /// Whether an element is lost if its outcome stays unknown.
    public var carriesElements: Bool { Self.pops.contains(name) || isReinsertion }
}
