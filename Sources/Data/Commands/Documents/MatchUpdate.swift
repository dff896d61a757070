internal import MartletDocuments
internal import MartletRESP

/// Applies one change to many matches of a path.
///
/// As in Redis, a value that is matched twice is changed twice, and a value within another is
/// changed first.
struct MatchUpdate {
    /// - Parameter depth: the number of arrays and objects around the value in its document.
    typealias Change =
        @Sendable (JSONText, _ value: Range<Int>, _ depth: Int) throws(CommandFailure) -> (
            reply: Reply, splices: [Splice]
        )

    private let matches: [DocumentDraft.Match]
    private let change: Change
    private var budget: ReplyBudget
    private var results: [Reply]
    /// The indices of the matches that are still to be changed, in the order of the text.
    private var pending: ArraySlice<Int> = []
    /// Of all splices that the changes have returned.
    private var size = 0

    init(_ matches: [DocumentDraft.Match], budget: ReplyBudget, _ change: @escaping Change) {
        (self.matches, self.budget, self.change) = (matches, budget, change)
        results = Array(repeating: .null, count: matches.count)
    }

    /// Returns a reply for each match, which is null unless it is among `indices`.
    mutating func apply(to indices: [Int], in draft: inout DocumentDraft) throws(CommandFailure)
        -> [Reply]
    {
        pending =
            indices.sorted { matches[$0].value.lowerBound < matches[$1].value.lowerBound }[...]
        try draft.apply(splices(within: draft.text.root, &draft))
        return results
    }

    private mutating func splices(within outer: Range<Int>, _ draft: inout DocumentDraft)
        throws(CommandFailure) -> [Splice]
    {
        var all: [Splice] = []
        while let value = pending.first.map({ matches[$0].value }), outer.contains(value.lowerBound)
        {
            let own = pending.prefix { matches[$0].value == value }
            pending = pending[own.endIndex...]
            let inner = try splices(within: value, &draft)
            if inner.isEmpty, own.count == 1 {
                all += try run(own[own.startIndex], on: value, of: draft.text, draft)
                continue
            }
            var part = draft.text.applying(inner, to: value)
            for index in own {
                try draft.spend(part.bytes.count)
                part = part.applying(try run(index, on: part.root, of: part, draft))
            }
            all.append(Splice(value, with: part.bytes))
        }
        return all
    }

    private mutating func run(
        _ index: Int, on value: Range<Int>, of text: JSONText, _ draft: DocumentDraft
    ) throws(CommandFailure) -> [Splice] {
        let (reply, splices) = try change(text, value, matches[index].depth)
        size += splices.reduce(0) { $0 + $1.bytes.count }
        try draft.checkSize(size)
        try budget.spend(on: [reply])
        results[index] = reply
        return splices
    }
}
