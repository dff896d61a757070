internal import MartletObjects
internal import MartletRESP

/// The result of combining sorted sets, one source at a time. No score in it is NaN.
struct ScoreCombination: Sendable {
    enum Kind: Sendable { case union, intersection, difference }

    enum Aggregate: Sendable {
        case sum, min, max
        /// The sum of the weights of the sources that have the member.
        case count

        init(_ keyword: Keyword) throws(CommandFailure) {
            switch keyword {
            case "sum": self = .sum
            case "min": self = .min
            case "max": self = .max
            case "count": self = .count
            default: throw .syntax
            }
        }

        /// What one source contributes.
        fileprivate func share(of score: Double, weight: Double) -> Double {
            self == .count ? weight : score * weight
        }

        /// `other` may be NaN, as infinity times a weight of 0.
        fileprivate func combine(_ score: Double, _ other: Double) -> Double {
            switch self {
            case .sum, .count: (score + other).zeroIfNaN
            case .min: other < score ? other : score
            case .max: other > score ? other : score
            }
        }
    }

    /// What a member counts towards the limit on the result, besides its bytes.
    private static let memberOverhead = 128

    let kind: Kind
    var aggregate = Aggregate.sum
    /// Set if every member that is added will be in a reply.
    var replyBudget: ReplyBudget?
    private(set) var hasSource = false
    /// Every member that has been in the result; nil once it has been removed.
    private var slots: [ScoredMember?] = []
    private var slotOfMember: [[UInt8]: Int] = [:]
    private var size = 0

    init(_ kind: Kind) { self.kind = kind }

    /// In no meaningful order.
    var members: [ScoredMember] { slots.compactMap { $0 } }

    /// At least the number of `members`.
    var slotCount: Int { slots.count }

    var count: Int { slotOfMember.count }

    /// Whether no further source can add a member.
    var staysEmpty: Bool { hasSource && kind != .union && slotOfMember.isEmpty }

    /// - Parameter value: nil for an absent key.
    mutating func add(_ value: Value?, weight: Double) throws(CommandFailure) {
        let source: [ScoredMember]
        switch value {
        case nil: source = []
        case .sortedSet(let members): source = members
        case .set(let members): source = members.map { ScoredMember(member: $0, score: 1) }
        case .string, .sparseString, .hash, .list, .stream, .document: throw .wrongType
        }
        defer { hasSource = true }
        switch hasSource ? kind : .union {
        case .union: try unite(source, weight)
        case .intersection: intersect(source, weight)
        case .difference:
            for other in source {
                if let slot = slotOfMember.removeValue(forKey: other.member) { slots[slot] = nil }
            }
        }
    }

    private mutating func unite(_ source: [ScoredMember], _ weight: Double) throws(CommandFailure) {
        for other in source {
            let score = aggregate.share(of: other.score, weight: weight).zeroIfNaN
            if let slot = slotOfMember[other.member], let old = slots[slot]?.score {
                slots[slot]?.score = aggregate.combine(old, score)
                continue
            }
            try replyBudget?.spend(bytes: other.member.count)
            size += other.member.count + Self.memberOverhead
            guard size <= Object.payloadSizeMax else {
                throw CommandFailure(
                    "ERR the result exceeds maximum allowed size (\(Object.payloadSizeMax) bytes)")
            }
            slotOfMember[other.member] = slots.count
            slots.append(ScoredMember(member: other.member, score: score))
        }
    }

    private mutating func intersect(_ source: [ScoredMember], _ weight: Double) {
        let (oldSlots, oldSlotOfMember) = (slots, slotOfMember)
        (slots, slotOfMember) = ([], [:])
        for other in source {
            guard let slot = oldSlotOfMember[other.member], var kept = oldSlots[slot] else {
                continue
            }
            kept.score = aggregate.combine(
                kept.score, aggregate.share(of: other.score, weight: weight))
            slotOfMember[kept.member] = slots.count
            slots.append(kept)
        }
    }
}

extension Double {
    fileprivate var zeroIfNaN: Double { isNaN ? 0 : self }
}
