internal import MartletEssentials

/// What an admin wants replicas to compare now:
///
///     {}  {"node": 3}  {"partitions": [17, 20]}  {"slots": [0, 1023]}  {"key": "a"}
///
/// `node` goes with each of the others. A range has its first and its last.
public struct RepairOrder: Sendable, Equatable {
    public enum Part: Sendable, Equatable {
        case all
        case partitions(ClosedRange<Int>)
        case slots(ClosedRange<Int>)
        /// The partition of a key.
        case key([UInt8])
    }

    /// With whom; nil for all.
    public var node: Int?
    public var part: Part

    public init(node: Int? = nil, _ part: Part = .all) {
        self.node = node
        self.part = part
    }

    init(_ body: [UInt8]) throws(AdminError) {
        self.init()
        guard !body.isEmpty else { return }
        guard let json = try? JSON(parsing: body), case .object(let members) = json else {
            throw .refused("the body is not a JSON object")
        }
        for member in members {
            if member.name == "node", let number = member.value.integer {
                node = number
            } else if part == .all, let part = Self.part(member) {
                self.part = part
            } else {
                throw .refused(
                    "the body may have \"node\": NUMBER, and one of \"partitions\": [FIRST, LAST], "
                        + "\"slots\": [FIRST, LAST] and \"key\": TEXT")
            }
        }
    }

    private static func part(_ member: JSON.Member) -> Part? {
        if member.name == "key" { return member.value.string.map { .key(Array($0.utf8)) } }
        let ends = member.value.elements.compactMap(\.integer)
        guard ends.count == 2, ends.count == member.value.elements.count, ends[0] <= ends[1] else {
            return nil
        }
        switch member.name {
        case "partitions": return .partitions(ends[0]...ends[1])
        case "slots": return .slots(ends[0]...ends[1])
        default: return nil
        }
    }
}
