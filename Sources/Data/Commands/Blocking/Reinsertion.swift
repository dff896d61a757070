internal import MartletCausality
internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// Pops that can be undone, for a client that has gone or a move that has failed.
///
/// The pop replies with a *receipt*: the key's expiry time and causal context. By it the
/// reinsertion restores the TTL, and leaves a key alone that was deleted or overwritten meanwhile.
enum Reinsertion {
    static let all: [CommandSpec] = [
        CommandSpec(
            "martlet.borrow", arity: 4, type: ListCommands.type, since: "0.3.0", flags: [.write],
            keys: [KeySpec(at: 1, [.readWrite, .access, .delete])],
            summary: "Pop elements that may have to be reinserted", isInternal: true,
            run: .key(borrow)),
        CommandSpec(
            "martlet.reinsert", arity: -5, type: ListCommands.type, since: "0.3.0",
            flags: [.write, .denyoom], keys: [KeySpec(at: 1, [.readWrite, .insert])],
            summary: "Reinsert popped elements, unless their key was deleted", isInternal: true,
            run: .key(reinsert)),
    ]

    /// On the wire: the expiry time in ms or 0 (8 bytes, little-endian), then the context.
    static func receipt(_ input: EvaluationInput) -> Reply {
        var bytes: [UInt8] = []
        bytes.appendLittleEndian(input.expiryMs ?? 0)
        input.collectionObject?.context.encode(into: &bytes)
        return .bulk(bytes)
    }

    /// - Parameter elements: in the order of the pop; in a sorted set each member before its score.
    static func operation(end: String, receipt: [UInt8], _ elements: [[UInt8]]) -> Operation {
        Operation("martlet.reinsert", arguments: [Array(end.utf8), receipt] + elements)
    }

    private static func end(_ arguments: ArgumentList) throws(CommandFailure) -> MultiPop.End {
        guard
            let end = MultiPop.End(rawValue: String(decoding: arguments.argument(2), as: UTF8.self))
        else { throw .syntax }
        return end
    }

    /// `martlet.borrow key end count` replies like the pop, or if that takes anything, with an
    /// array of its reply and the receipt.
    private static func borrow(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let (end, count) = (try end(arguments), try arguments.count(at: 3))
        let pop = Operation(end.command, String(count))
        return KeyOperation(.readModifyWrite) { input throws(CommandFailure) in
            let outcome = pop.evaluate(input)
            guard let mutation = outcome.mutation else { return outcome }
            let total = try end.isOfSortedSet ? input.sortedSet()?.count : input.list()?.count
            return Outcome(
                .array([outcome.reply, receipt(input)]), count < total ?? 0 ? mutation : .vacate)
        }
    }

    /// `martlet.reinsert key end receipt element...` replies OK, also if it drops the elements.
    private static func reinsert(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let (end, elements) = (try end(arguments), arguments.arguments(from: 4))
        var reader = ByteReader(arguments.argument(3))
        guard let ms = try? reader.readLittleEndian(UInt64.self), ms <= Int64.max,
            let context = try? CausalContext(from: &reader)
        else { throw .syntax }
        let members = end.isOfSortedSet ? try scored(elements) : []
        return KeyOperation(.readModifyWrite, traits: .undoesRemoval) {
            input throws(CommandFailure) in
            guard input.collectionObject?.isDiscarded(since: context) == false else {
                return Outcome(.ok)
            }
            guard input.exists else {
                guard ms == 0 || ms > input.nowMs else { return Outcome(.ok) }
                let value: Value =
                    end.isOfSortedSet
                    ? .sortedSet(members) : .list(end == .left ? elements : elements.reversed())
                return Outcome(.ok, .replace(value, deadline: ms == 0 ? .remove : .set(ms)))
            }
            guard end.isOfSortedSet else {
                _ = try input.list()
                let side: ListEnd = end == .left ? .left : .right
                return Outcome(.ok, .edit(.list([side.push(elements.reversed())])))
            }
            // A score that was written since is the newer one.
            let set = try input.sortedSet()
            let edits = members.filter { set?.score(of: $0.member) == nil }
                .map { SortedSetEdit.set($0.member, score: $0.score) }
            return Outcome(.ok, edits.isEmpty ? nil : .edit(.sortedSet(edits)))
        }
    }

    private static func scored(_ elements: [[UInt8]]) throws(CommandFailure) -> [ScoredMember] {
        guard elements.count.isMultiple(of: 2) else { throw .syntax }
        return try stride(from: 0, to: elements.count, by: 2).map { index throws(CommandFailure) in
            guard let score = Double(argument: elements[index + 1]), !score.isNaN else {
                throw .syntax
            }
            return ScoredMember(member: elements[index], score: score)
        }
    }
}

extension Operation {
    /// Whether it stores a popped element, which is lost if this is refused.
    public var isReinsertion: Bool { name == "martlet.reinsert" || name == "martlet.return" }
}
