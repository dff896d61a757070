internal import MartletEngine
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Who is refused for want of replicas is told of a number that the request runs under, and of
/// fewer than that: nobody is refused for what a policy of other keys asks for.
final class RefusalChecker: Checker {
    let rule = Rule.quorumErrors
    private(set) var cases = 0

    func observe(_ observation: Observation, in scene: Scene) {
        guard case .answered(let number, .error(let text)) = observation,
            let operation = scene.history.operation(number)
        else { return }
        // NOQUORUM 1 of 2 replicas can be reached
        let line = ErrorLine(text)
        let words = "\(line.code) \(line.message)".split(separator: " ")
        guard words.first == "NOQUORUM", words.count > 4 else { return }
        guard !scene.cluster.epochs.hasMoved(since: operation),
            !scene.cluster.epochs.haveRegionsChanged(since: operation)
        else {
            return scene.excuse(self, .partitionMoved)
        }
        cases += 1
        // It had all that it asked for, and something was beside what it wrote; or its node has
        // lost data, and reached nobody who could answer in its place.
        guard words[1] != "the", words[1] != "this" else { return }
        guard words[1] != "no" else {
            // It had the numbers asked for, and nobody who knows. With a context nobody needs to.
            guard !["DPUT", "DDEL"].contains(operation.name) else {
                return scene.fail(self, "\(operation.text) got: \(text)")
            }
            return
        }
        guard let there = Int(words[1]), let required = Int(words[3]), there < required,
            numbers(of: operation, ofPrimaries: words[4] == "primaries", scene).contains(required)
        else { return scene.fail(self, "\(operation.text) got: \(text)") }
    }

    /// Those that may be told, as asked for and as capped to the replicas that there are. Commands
    /// that write may have to read before.
    private func numbers(
        of operation: History.Operation, ofPrimaries: Bool, _ scene: Scene
    ) -> [Int] {
        let asked = operation.consistency
        let counts = scene.cluster.epochs.replicaCounts(of: operation.key, since: operation)
        let isRead = operation.name == "GET" || operation.name == "DGET"
        // A write of an `ordered` key can need a majority whatever it asks for. So can a read of at
        // least a majority, which may lock the key or share a proposal.
        let isOrdered = scene.cluster.epochs.topologies(since: operation).contains {
            $0.mode(of: operation.key.bytes, otherwise: scene.cluster.options.mode)
                == .ordered
        }
        let needing = counts.filter { !isRead || 2 * asked.bounded(by: $0).r > $0 }
        let majorities = isOrdered && !ofPrimaries ? needing.map { $0 / 2 + 1 } : []
        return majorities
            + ([asked] + counts.map(asked.bounded)).flatMap { numbers in
                ofPrimaries
                    ? [numbers.pr] + (isRead ? [] : [numbers.pw])
                    : [numbers.r, max(numbers.r, numbers.pr)]
                        + (isRead ? [] : [numbers.w, numbers.dw])
            }
    }
}
