internal import MartletEssentials
internal import MartletPeerProtocol

/// The clients that wait for one key, oldest first.
struct WaitLine: Sendable {
    struct WaiterID: Hashable, Sendable {
        let node: NodeNumber
        let waiter: UInt64
    }

    struct Waiter: Sendable {
        /// The latest message from its node, and the connection that it came on.
        let message: WaitMessage
        let node: NodeNumber
        let link: LinkID?
        let expiresNs: UInt64
        fileprivate var order: UInt64 = 0

        init(_ message: WaitMessage, from node: NodeNumber, link: LinkID?, expiresNs: UInt64) {
            self.message = message
            self.node = node
            self.link = link
            self.expiresNs = expiresNs
        }

        var id: WaiterID { WaiterID(node: node, waiter: message.waiter) }
    }

    /// Sorted by `order`: a time in ms. Those of one time stand in their order of arrival.
    private(set) var waiters: [Waiter] = []
    /// Looked up and never iterated.
    private var orders: [WaiterID: UInt64] = [:]
    /// The number of waiters that read a stream.
    private(set) var streamReaderCount = 0

    func contains(_ id: WaiterID) -> Bool { orders[id] != nil }

    /// Adds a new waiter behind all others, whatever their clocks have said.
    mutating func append(_ waiter: Waiter, nowMs: UInt64) {
        remove(waiter.id)
        insert(waiter, order: max(nowMs, waiters.last?.order ?? 0))
    }

    /// Renews a waiter. One that is not known takes its place by the time since it has waited.
    mutating func renew(_ waiter: Waiter) {
        guard let index = index(of: waiter.id) else {
            return insert(waiter, order: waiter.message.sinceMs)
        }
        let order = waiters[index].order
        count(waiters[index], -1)
        count(waiter, 1)
        waiters[index] = waiter
        waiters[index].order = order
    }

    mutating func remove(_ id: WaiterID) {
        guard let index = index(of: id) else { return }
        orders[id] = nil
        count(waiters.remove(at: index), -1)
    }

    mutating func removeAll(where isRemoved: (Waiter) -> Bool) {
        for waiter in waiters where isRemoved(waiter) {
            orders[waiter.id] = nil
            count(waiter, -1)
        }
        waiters.removeAll(where: isRemoved)
    }

    private mutating func insert(_ waiter: Waiter, order: UInt64) {
        var waiter = waiter
        waiter.order = order
        orders[waiter.id] = order
        waiters.insert(waiter, at: firstIndex { $0 > order })
        count(waiter, 1)
    }

    private mutating func count(_ waiter: Waiter, _ change: Int) {
        if waiter.message.want.isForStream { streamReaderCount += change }
    }

    private func index(of id: WaiterID) -> Int? {
        guard let order = orders[id] else { return nil }
        let index = waiters[firstIndex { $0 >= order }...].firstIndex { $0.id == id }
        invariant(index != nil, "a line has lost a waiter")
        return index
    }

    /// The first index whose order is late enough, by binary search.
    private func firstIndex(_ isLate: (UInt64) -> Bool) -> Int {
        var (low, high) = (0, waiters.count)
        while low < high {
            let middle = (low + high) / 2
            if isLate(waiters[middle].order) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
