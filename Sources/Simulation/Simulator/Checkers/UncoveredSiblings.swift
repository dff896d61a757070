internal import MartletCausality
internal import MartletObjects
internal import MartletRecords

/// Finds the moment at which a deletion removes a key's winning sibling without having seen a
/// losing one, which is visible from then on.
///
/// Writes that read first do not supersede each other when they race, so this can follow three
/// concurrent commands. No order of the commands explains it: see docs/consistency.md.
struct UncoveredSiblings {
    private struct Loss: Equatable {
        let loser: Dot
        let stamp: Timestamp
        let winner: Dot
    }

    /// Both are looked up and never iterated.
    private var losses: [ObjectKey: [Loss]] = [:]
    private(set) var firstNs: [ObjectKey: UInt64] = [:]

    mutating func noteStored(_ object: Object, of key: ObjectKey, atNs nowNs: UInt64) {
        guard object.entries.count > 1 || losses[key] != nil, firstNs[key] == nil else { return }
        let registers = object.entries.filter(\.isRegister)
        guard let winner = registers.max(by: { $0.stamp < $1.stamp }) else { return }
        let isUncovered = losses[key]?.contains { loss in
            loss.loser == winner.dot && loss.stamp == winner.stamp
                && object.context.contains(loss.winner)
                && !object.entries.contains { $0.dot == loss.winner }
        }
        if isUncovered == true { return firstNs[key] = nowNs }
        for entry in registers where entry.dot != winner.dot {
            let loss = Loss(loser: entry.dot, stamp: entry.stamp, winner: winner.dot)
            if losses[key]?.contains(loss) != true { losses[key, default: []].append(loss) }
        }
    }
}
