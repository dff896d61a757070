internal import MartletEssentials

/// The decoded pages of a shard's collections, bounded in bytes. Replacement is CLOCK.
public final class PageCache: Sendable {
    struct Key: Hashable {
        let file: UInt64
        let page: UInt64
    }

    /// The pages of one fold, which the storage lacks until their batch is written.
    struct Unwritten {
        let batch: UInt64
        let firstPage: UInt64
        let nodes: [PackedTree.Node]
    }

    private struct Slot {
        let key: Key
        let node: PackedTree.Node
        var isUsed = false
    }

    private struct State {
        var slots: [Slot?] = []
        var free: [Int] = []
        var places: [Key: Int] = [:]
        var hand = 0
        var unwritten: [UInt64: [Unwritten]] = [:]
        var folds = FIFO<(file: UInt64, batch: UInt64)>()
        var report = Report()
        var sizeMax: Int

        mutating func remove(_ key: Key) {
            guard let place = places.removeValue(forKey: key), let slot = slots[place].take()
            else { return }
            report.size -= slot.node.size
            free.append(place)
        }

        mutating func shrink(to size: Int) {
            while report.size > size {
                hand = (hand + 1) % slots.count
                guard let slot = slots[hand] else { continue }
                if slot.isUsed { slots[hand]?.isUsed = false } else { remove(slot.key) }
            }
        }

        mutating func insert(_ node: PackedTree.Node, for key: Key) {
            guard node.size <= sizeMax, places[key] == nil else { return }
            shrink(to: sizeMax - node.size)
            let place = free.popLast() ?? slots.count
            if place == slots.count { slots.append(nil) }
            (slots[place], places[key]) = (Slot(key: key, node: node), place)
            report.size += node.size
        }
    }

    /// The cache's size, and what has happened since the last report.
    public struct Report: Sendable {
        public var size = 0
        public var hasWaitedForDisk = false
        /// The record prefixes of the collections in which corruption was found.
        public var corrupt: [[UInt8]] = []
    }

    public let limits: PageLimits
    let storage: any PageStorage
    private let state: Locked<State>

    public init(_ storage: any PageStorage, sizeMax: Int, limits: PageLimits = PageLimits()) {
        self.storage = storage
        state = Locked(State(sizeMax: sizeMax))
        self.limits = limits
    }

    public func resize(to sizeMax: Int) {
        state.update { state in
            state.sizeMax = sizeMax
            state.shrink(to: sizeMax)
        }
    }

    public func takeReport() -> Report {
        state.update { exchange(&$0.report, with: Report(size: $0.report.size)) }
    }

    public func noteWritten(_ batch: UInt64) {
        state.update { state in
            while let fold = state.folds.first, fold.batch <= batch {
                _ = state.folds.popFirst()
                let rest = state.unwritten[fold.file]?.filter { $0.batch > batch } ?? []
                state.unwritten[fold.file] = rest.isEmpty ? nil : rest
            }
        }
    }

    func find(_ key: Key) -> PackedTree.Node? {
        state.update { state in
            guard let place = state.places[key] else {
                return state.unwritten[key.file]?[page: key.page]
            }
            state.slots[place]?.isUsed = true
            return state.slots[place]?.node
        }
    }

    func insert(_ node: PackedTree.Node, for key: Key) {
        state.update { $0.insert(node, for: key) }
    }

    func replace(_ pages: [UInt64], with new: Unwritten, in file: UInt64) {
        state.update { state in
            for page in pages { state.remove(Key(file: file, page: page)) }
            for (page, node) in zip(new.firstPage..., new.nodes) {
                state.insert(node, for: Key(file: file, page: page))
            }
            state.unwritten[file, default: []].append(new)
            state.folds.append((file, new.batch))
        }
    }

    func unwritten(of file: UInt64) -> [Unwritten] { state.update { $0.unwritten[file] ?? [] } }

    func read(_ key: [UInt8], from snapshot: (any PageStorage)? = nil) -> [UInt8]? {
        if let record = (snapshot ?? storage).read(key, mayBlock: false) { return record }
        state.update { $0.report.hasWaitedForDisk = true }
        return (snapshot ?? storage).read(key, mayBlock: true)
    }

    func noteCorruption(under prefix: [UInt8]) { state.update { $0.report.corrupt.append(prefix) } }
}

extension [PageCache.Unwritten] {
    subscript(page page: UInt64) -> PackedTree.Node? {
        guard let fold = last(where: { $0.firstPage <= page }) else { return nil }
        return fold.nodes.dropFirst(Int(clamping: page - fold.firstPage)).first
    }
}
