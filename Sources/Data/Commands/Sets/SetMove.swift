internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// `SMOVE`.
///
/// The member is added to the destination first, and removed from the source only if nobody has
/// added it there again. So a failure, or a race with the opposite move, may leave it in both sets
/// but never in neither. Of several moves of one member, the one that removes it replies 1.
struct SetMove: MultiKeyCommand {
    static let specs: [CommandSpec] = [
        CommandSpec(
            "smove", arity: 4, group: .set, since: "1.0.0",
            flags: [.write, .fast],
            categories: [.write, .set, .fast],
            keys: [
                KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .delete]),
                KeySpec(from: 2, last: 0, step: 1, [.readWrite, .insert]),
            ],
            complexity: "O(1)",
            summary: "Move a member to another set",
            run: .plan { SetMove($0) }),
        CommandSpec(
            "martlet.member", arity: 3, group: .martlet, since: "0.2.0",
            flags: [.readonly, .fast], categories: [.read],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            summary: "Get the version of a set's member",
            isInternal: true,
            run: .key(readVersion)),
        CommandSpec(
            "martlet.srem", arity: 4, group: .martlet, since: "0.2.0",
            flags: [.write, .fast], categories: [.write],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .delete])],
            summary: "Remove a set's member if it still has the given version",
            isInternal: true,
            run: .key(removeUnchanged)),
    ]

    private enum Stage: Sendable {
        case new, reading, checkingType, removing
        case adding(version: [UInt8])
    }

    private let source: [UInt8]
    private let destination: [UInt8]
    private let member: [UInt8]
    private var stage = Stage.new

    private init(_ arguments: any RequestArguments) {
        source = arguments.argument(1)
        destination = arguments.argument(2)
        member = arguments.argument(3)
    }

    /// A client that disconnects must not leave the member in both sets.
    var outlivesClient: Bool {
        switch stage {
        case .new, .reading, .checkingType: false
        case .adding, .removing: true
        }
    }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        switch stage {
        case .new:
            stage = .reading
            return .each([source], Operation("martlet.member", arguments: [member]))
        case .reading:
            guard replies[0] != .null else { return .finished(.integer(0)) }
            guard case .bulk(let version) = replies[0] else {
                stage = .checkingType
                return .each([destination], Operation("SCARD"))
            }
            guard source != destination else { return .finished(.integer(1)) }
            stage = .adding(version: version)
            return .each([destination], Operation("SADD", arguments: [member]))
        case .checkingType: return .finished(.integer(0))
        case .adding(let version):
            stage = .removing
            return .each([source], Operation("martlet.srem", arguments: [member, version]))
        case .removing: return .finished(replies[0])
        }
    }

    /// Replies null if the key does not exist, and 0 if the member does not.
    private static func readVersion(_ arguments: ArgumentList) -> KeyOperation {
        let member = arguments.argument(2)
        return KeyOperation(.read, workload: .constant) { input throws(CommandFailure) in
            guard let set = try input.set() else { return Outcome(.null) }
            return Outcome(set.version(of: member).map { .bulk(String($0)) } ?? .integer(0))
        }
    }

    /// Replies whether the member was present. It stays if it was added again since.
    private static func removeUnchanged(_ arguments: ArgumentList) -> KeyOperation {
        let (member, expected) = (arguments.argument(2), arguments.argument(3))
        return KeyOperation(.readModifyWrite) { input throws(CommandFailure) in
            guard let version = try input.set()?.version(of: member) else {
                return Outcome(.integer(0))
            }
            let isUnchanged = String(version).utf8.elementsEqual(expected)
            return Outcome(.integer(1), isUnchanged ? .edit(.set([.remove(member)])) : nil)
        }
    }
}
