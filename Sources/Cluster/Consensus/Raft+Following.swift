internal import MartletEssentials
internal import MartletInjection

// What a follower does with its leader's entries (thesis, section 3.5).

extension Raft {
    mutating func append(
        _ entries: [RaftEntry], after previous: LogPosition, leaderCommit: UInt64,
        from sender: NodeNumber, _ nowNs: UInt64
    ) {
        // Everything that is committed here is in the leader's log, too.
        if previous.index > commitIndex, log.term(at: previous.index) != previous.term {
            let hint = log.hint(before: previous, commitIndex: commitIndex)
            return send(sender, .mismatched(previousIndex: previous.index, hint: hint))
        }
        if injected(.truncatesTooMuch) { truncate(from: previous.index + 1) }
        for entry in entries where entry.index > commitIndex {
            if let known = log.term(at: entry.index) {
                if known == entry.term { continue }
                truncate(from: entry.index)
            }
            log.append(entry)
            write.appended.append(entry)
        }
        var match = max(previous.index + UInt64(entries.count), commitIndex)
        if injected(.confirmsTooMuch) { match = log.last.index }
        if leaderCommit > commitIndex { commit(to: min(leaderCommit, match)) }
        send(sender, .appended(matchIndex: match))
    }

    /// Drops the entry at `index` and those after it, but nothing that is committed.
    private mutating func truncate(from index: UInt64) {
        let index = max(index, commitIndex + 1)
        guard index <= log.last.index else { return }
        log.truncate(from: index)
        write.removedFrom = min(write.removedFrom ?? .max, index)
    }
}
