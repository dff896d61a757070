/// Effects that wait for their batches, in their order.
///
/// An effect behind one with a later batch waits longer than necessary, which keeps the order.
struct HeldEffects: Sendable {
    private struct Item {
        let batch: UInt64
        let sinceNs: UInt64
        /// Nil for a reply that timed out.
        var effect: ShardEffect?
    }

    private var items: [Item] = []
    private var head = 0
    /// Replies before this index have been checked for timeouts.
    private var firstUnexpired = 0

    var count: Int { items.count - head }

    mutating func append(_ effect: consuming ShardEffect, batch: UInt64, nowNs: UInt64) {
        items.append(Item(batch: batch, sinceNs: nowNs, effect: effect))
    }

    /// Takes the first effect unless it waits for a later batch.
    mutating func popFirst(upTo batch: UInt64) -> ShardEffect? {
        while head < items.count, items[head].batch <= batch {
            head += 1
            if let effect = items[head - 1].effect.take() { return effect }
        }
        if head == items.count {
            items.removeAll(keepingCapacity: items.count < 65_536)
            (head, firstUnexpired) = (0, 0)
        } else if head > 1024, 2 * head > items.count {
            items.removeSubrange(0..<head)
            (head, firstUnexpired) = (0, max(0, firstUnexpired - head))
        }
        return nil
    }

    /// For an injected bug: swaps the first two effects if both may leave.
    mutating func swapFirst(upTo batch: UInt64) {
        guard head + 1 < items.count, items[head].batch <= batch, items[head + 1].batch <= batch
        else { return }
        items.swapAt(head, head + 1)
    }

    /// Removes the replies held since before `ns` and returns their numbers.
    mutating func expireReplies(since ns: UInt64) -> [UInt64] {
        var numbers: [UInt64] = []
        firstUnexpired = max(firstUnexpired, head)
        while firstUnexpired < items.count, items[firstUnexpired].sinceNs < ns {
            if case .reply(let number, _, _) = items[firstUnexpired].effect {
                numbers.append(number)
                items[firstUnexpired].effect = nil
            }
            firstUnexpired += 1
        }
        return numbers
    }
}
