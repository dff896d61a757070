internal import Essentials

/// What a node in doubt has found out.
struct Doubt: Sendable {
    /// The first answer of a node. Later ones add nothing to what the old node has promised,
    /// and a log that grows all the time would never be reached.
    struct Answer: Sendable {
        let node: NodeNumber
        let term: UInt64
        let last: LogPosition
        /// As of the last answer: who was named may have left since.
        var witnesses: [NodeNumber]
    }

    /// Tells answers of this life from those of earlier ones.
    let inquiry: UInt64
    /// Since when it runs; nil before it has been told the time.
    var sinceNs: UInt64?
    var askNs: UInt64 = 0
    var answers: [Answer] = []
    /// Nodes that have asked for its vote: it may have forgotten that they vote.
    var candidates: [NodeNumber] = []
    /// Members no more: nothing that they know can matter.
    var departed: [NodeNumber] = []
    var anchor: LogPosition?

    mutating func note(_ testimony: Testimony, term: UInt64, from node: NodeNumber) {
        if let index = answers.firstIndex(where: { $0.node == node }) {
            answers[index].witnesses = testimony.witnesses
        } else {
            answers.append(
                Answer(
                    node: node, term: term, last: testimony.last, witnesses: testimony.witnesses))
        }
        if let last = testimony.anchor { anchor = last }
    }
}
