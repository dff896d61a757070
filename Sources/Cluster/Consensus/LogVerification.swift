internal import MartletEssentials

/// What a node in doubt has found out.
struct LogVerification: Sendable {
    /// The first answer of a node. Later ones add nothing to what the old node has promised,
    /// and a log that grows all the time would never be reached. Any answer is as valid as the
    /// first, so one with an older log replaces it: that node may have been restored as well.
    struct Answer: Sendable {
        let node: NodeNumber
        let term: UInt64
        var last: LogPosition
        /// As of the last answer: who was named may have left since.
        var witnesses: [NodeNumber]
    }

    /// Tells answers of this life from those of earlier ones.
    let inquiry: UInt64
    /// Since when it runs; nil before it has been told the time.
    var sinceNs: UInt64?
    var askNs: UInt64 = 0
    var answers: [Answer] = []
    /// Nodes that have asked for its vote or led it: it may have forgotten that they vote.
    var candidates: [NodeNumber] = []
    /// Members no more: nothing that they know can matter.
    var departed: [NodeNumber] = []
    var anchor: LogPosition?

    func silent(among witnesses: [NodeNumber]) -> [NodeNumber] {
        witnesses.filter { witness in !answers.contains { $0.node == witness } }
    }

    /// Whether a log that ends at `last` is as new as those of all who have answered.
    func isMatched(by last: LogPosition) -> Bool {
        answers.allSatisfy { last.isAsNew(as: $0.last) }
    }

    mutating func note(candidate: NodeNumber) {
        if !candidates.contains(candidate) { candidates.append(candidate) }
    }

    mutating func note(_ testimony: Testimony, term: UInt64, from node: NodeNumber) {
        let answer = Answer(
            node: node, term: term, last: testimony.last, witnesses: testimony.witnesses)
        if let index = answers.firstIndex(where: { $0.node == node }) {
            if !answer.last.isAsNew(as: answers[index].last) {
                answers[index].last = answer.last
            }
            answers[index].witnesses = answer.witnesses
        } else {
            answers.append(answer)
        }
        if let last = testimony.anchor { anchor = last }
    }
}
