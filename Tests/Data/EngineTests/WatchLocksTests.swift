import MartletCommands
import MartletPlacement
import Testing

@testable import MartletEngine

/// Which keys a transaction locks, and in which order.
@Suite struct WatchLocksTests {
    private func batches(watching watched: [String], writing written: [String]) -> [[String]] {
        let commands = written.map { key in
            SlotTransaction.Command(
                words: ["INCR", key].map { Array($0.utf8) }, quorums: Quorums())
        }
        let watches = watched.map { SlotTransaction.Watch(key: Array($0.utf8), version: 1) }
        var locks = WatchLocks(SlotTransaction(watches: watches, commands: commands))
        var batches: [[String]] = []
        while let keys = locks.next() {
            batches.append(keys.map { String(decoding: $0.key, as: UTF8.self) })
        }
        return batches
    }

    @Test func `keys up to the last watched one are locked one at a time, in order`() {
        let locked = batches(watching: ["d", "b"], writing: ["e", "c", "b", "a", "c"])
        #expect(locked == [["a"], ["b"], ["c"], ["d"]])
        #expect(batches(watching: [], writing: ["a"]).isEmpty)
    }

    @Test func `a large transaction locks only what it watches`() {
        let many = (100..<140).map(String.init)
        #expect(batches(watching: ["z"], writing: many) == [["z"]])
        #expect(batches(watching: many, writing: ["0"]) == [many])
    }
}
